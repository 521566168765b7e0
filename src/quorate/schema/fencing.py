"""API requests and responses for fence devices."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.fencing import FenceAction
from quorate.schema.objects import Freshness


class NewFenceDevice(Value, frozen=True, kw_only=True):
    """The request to create a fence device.

    `plugs` maps each node name to the node's outlet or ID on the device.
    """

    name: str
    agent: str
    plugs: dict[str, str]
    parameters: dict[str, str] = {}
    secrets: dict[str, str] = {}
    action: FenceAction = "off"
    level: int = 1
    delay_ms: int = 0
    retries: int = 1
    timeout_s: int = 30
    managed_by: str = ""


class FenceDeviceChange(Value, frozen=True, kw_only=True):
    """The request to change a fence device. Omitted fields stay unchanged.

    A null value deletes a fence agent parameter. `plugs` replaces the whole mapping from nodes to outlets.
    """

    parameters: dict[str, str | None] = {}
    secrets: dict[str, str | None] = {}
    agent: str | None = None
    plugs: dict[str, str] | None = None
    action: FenceAction | None = None
    level: int | None = None
    delay_ms: int | None = None
    retries: int | None = None
    timeout_s: int | None = None
    managed_by: str | None = None


class FenceAttemptView(Value, frozen=True, kw_only=True):
    """One past attempt to fence a node: the call of the fence agent and its result."""

    at: str
    node: str
    device: str
    action: str
    succeeded: bool
    duration_ms: int
    by: str
    detail: str = ""


class FenceDeviceView(Value, frozen=True, kw_only=True):
    """The settings of a fence device. It contains the names of secret parameters, but not their values."""

    name: str
    agent: str
    plugs: dict[str, str]
    parameters: dict[str, str]
    secrets: tuple[str, ...]
    secrets_missing: tuple[str, ...] = ()
    """The names of secret parameters whose values are missing after a restore. An administrator must set them again."""
    action: str
    level: int
    delay_ms: int
    retries: int
    timeout_s: int
    history: tuple[FenceAttemptView, ...] = ()


class FenceDeviceList(Value, frozen=True, kw_only=True):
    """Lists all fence devices, and the nodes that none of them can fence."""

    as_of: Freshness
    devices: tuple[FenceDeviceView, ...]
    without: tuple[str, ...] = ()


class FenceCheck(Value, frozen=True, kw_only=True):
    """One call of the fence agent during a test, which powers nothing off.

    `node` is empty if the call checks the fence device as a whole.
    """

    action: str
    node: str = ""
    succeeded: bool
    found: str


class FenceTestResult(Value, frozen=True, kw_only=True):
    """The result of testing a fence device. `answered_by` names the node that ran the test."""

    device: str
    answered_by: str
    succeeded: bool
    checks: tuple[FenceCheck, ...]
