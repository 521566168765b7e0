"""API requests and responses for fence devices."""

from __future__ import annotations

from typing import Annotated, Literal, get_args

from quorate.model.base import Value
from quorate.model.cluster.fencing import FenceAction
from quorate.model.formats import Timestamp, one_of
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness


class NewFenceDevice(Value, frozen=True, kw_only=True):
    """The request to create a fence device."""

    name: str
    """The name, unique among fence devices."""
    plugs: dict[str, str]
    """The outlet or ID on the device for each node that it can fence, by node name."""
    parameters: dict[str, str] = {}
    """The parameters of the agent. One whose name suggests a secret, such as `password`, is stored as a secret."""
    secrets: dict[str, str] = {}
    """More parameters of the agent, which are stored encrypted and never shown."""
    properties: dict[str, PropertyValue] = {}
    """The properties by name. `agent` is required. `quorate config show fence_device` lists all."""


class FenceDeviceChange(Value, frozen=True, kw_only=True):
    """The request to change a fence device. What it omits stays unchanged."""

    parameters: dict[str, str | None] = {}
    """The parameters of the agent to set. None deletes one. A parameter that was a secret stays one."""
    secrets: dict[str, str | None] = {}
    """The parameters to store encrypted. None deletes one."""
    plugs: dict[str, str] | None = None
    """The outlet or ID on the device for each node, by node name. Replaces all previous plugs."""
    properties: dict[str, PropertyValue] = {}
    """The properties to set. None resets one. `quorate config show fence_device` lists all."""


class PowerOffTestRequest(Value, frozen=True, kw_only=True):
    """The request to test a fence device by really powering a node off and on again."""

    node: str
    """The name of the node. It must be up, and run no group."""


class FenceAttemptView(Value, frozen=True, kw_only=True):
    """One past attempt to fence a node: the call of the fence agent and its result."""

    at: Timestamp
    """When the fence agent was called."""
    node: str
    """The name of the node that was to be fenced."""
    device: str
    """The name of the fence device."""
    action: Annotated[str, one_of(*get_args(FenceAction), "on")]
    """What the agent was told to do with the node's power."""
    succeeded: bool
    """True if the agent reported success."""
    duration_ms: int
    """How long the call took, in milliseconds."""
    by: str
    """The name of the node that called the agent."""
    detail: str = ""
    """The error of the agent, or its exit status. After a success, it says if the node was off already."""


class FenceDeviceView(Value, frozen=True, kw_only=True):
    """The settings of a fence device. It contains the names of secret parameters, but not their values."""

    name: str
    """The name, unique among fence devices."""
    plugs: dict[str, str]
    """The outlet or ID on the device for each node that it can fence, by node name."""
    parameters: dict[str, str]
    """The parameters of the agent that are not secret."""
    secrets: tuple[str, ...]
    """The names of the secret parameters."""
    secrets_missing: tuple[str, ...] = ()
    """The names of secret parameters whose values are missing after a restore. An administrator must set them again."""
    proven_for: tuple[str, ...] = ()
    """The nodes that the device has powered off in a test, with its current agent, parameters and plug."""
    history: tuple[FenceAttemptView, ...] = ()
    """The most recent attempts to fence a node with this device, oldest first."""
    properties: dict[str, PropertyValue] = {}
    """All properties, such as `agent`. `quorate config show fence_device` lists all."""


class FenceDeviceList(Value, frozen=True, kw_only=True):
    """Lists all fence devices, and the nodes that none of them can fence."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    devices: tuple[FenceDeviceView, ...]
    """The devices, sorted by name."""
    without: tuple[str, ...] = ()
    """The names of the nodes that no device can fence. Empty if the cluster has no device at all."""


class FenceCheck(Value, frozen=True, kw_only=True):
    """One call of the fence agent during a test, which powers nothing off."""

    action: Literal["monitor", "status"]
    """`monitor` checks that the device responds. `status` queries the power of one plug."""
    node: str = ""
    """The name of the node whose plug was queried. Empty if the call checks the device as a whole."""
    succeeded: bool
    """False if the call failed, or if its result cannot be right, such as `off` for a running node."""
    found: str
    """The result as text: `answers`, `on`, `off`, or what is wrong."""


class FenceTestResult(Value, frozen=True, kw_only=True):
    """The result of testing a fence device."""

    device: str
    """The name of the fence device."""
    answered_by: str
    """The name of the node that ran the test."""
    succeeded: bool
    """True if all `status` checks succeeded. `monitor` does not count, because some agents fail it if a plug is off."""
    checks: tuple[FenceCheck, ...]
    """The calls of the agent, in their order."""
    accepted_for: tuple[str, ...] = ()
    """The nodes with a new machine for which the device counts from now on, because of this test."""
