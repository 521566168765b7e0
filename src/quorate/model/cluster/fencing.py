"""Defines the records of fence devices, and of the results of fence agents (design §4 rule 10).

`core.fencing` decides when a fence agent is called, and `adapters.fencing` calls it.
"""

from __future__ import annotations

import re
from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.security.secret import Secret

FenceAction = Literal["off", "reboot"]

RESERVED_AGENT_PARAMETERS: Final = {"action", "option", "plug", "port", "nodename"}
"""Parameters that the cluster itself passes to a fence agent, and that users therefore cannot set."""

FOUND_OFF: Final = "it was off already"
"""The reason in the attestation of a level that had nothing to switch."""

DEFAULT_CALL_TIMEOUT_S: Final = 30
MAX_CALL_TIMEOUT_S: Final = 600
POWER_OFF_TEST_TIMEOUT_S: Final = 900.0
"""How long a node has to return after a power-off test. A large server needs 10 minutes to boot."""

_AGENT: Final = re.compile(r"fence_[a-z0-9_]{1,60}")


def is_fence_agent_name(name: str) -> bool:
    """Return True if `name` is a valid fence agent name, such as `fence_ipmilan`. A path is not valid."""
    return _AGENT.fullmatch(name) is not None


def is_unsafe_cycle_method(name: str, value: str) -> bool:
    """Return True for the fence agent parameter `method=cycle`, which can report success while the node still runs.

    With that method, the agent sends a reboot command without waiting until the power is off.
    """
    return name == "method" and value.strip('" ').lower() == "cycle"


class FenceDevice(Value, frozen=True, kw_only=True):
    """A device that can power off nodes, controlled by an agent from fence-agents."""

    name: str
    managed_by: str = ""
    """The label of the configuration file that manages this object, or empty."""
    agent: str
    """Name of the fence agent, which each node looks up in its own fence agent directory."""
    plugs: dict[str, str] = {}
    """The device's plug (port) name for each node that it can fence, by node number."""
    parameters: dict[str, str] = {}
    secrets: dict[str, Secret] = {}
    """Parameters that are stored encrypted and never shown."""
    action: FenceAction = "off"
    level: int = 1
    """Devices with the lowest level are used first. A level succeeds only if all its devices succeed."""
    delay_ms: int = 0
    """Delay before the first call of the fence agent. A node that returns during it is not fenced."""
    retries: int = 1
    timeout_s: int = DEFAULT_CALL_TIMEOUT_S
    """Timeout for one call of the fence agent. A slower agent is killed, and the call counts as failed. To switch the
    power, the default grows to what the agent allows itself."""


class FenceAttempt(Value, frozen=True, kw_only=True):
    """One call of a fence agent, and its result."""

    at: str
    device: str
    action: str
    succeeded: bool
    duration_ms: int
    by: int
    """The number of the node that called the agent."""
    detail: str = ""
    was_off: bool = False
    """True if the device has found the node off. Such a node is never powered on: it could be a saved guest."""
    incarnation: str = ""
    """The node's incarnation at the time of the call."""


class PowerOffTest(Value, frozen=True, kw_only=True):
    """A test in which one level of fence devices really powers a node off and on again."""

    id: str
    by: int
    """The number of the node that calls the agents."""
    level: str
    """The fingerprint of the level (`core.fencing.targets.level_fingerprint`)."""
    at_s: float
    """The Unix time of the request."""
    state: Literal["requested", "running", "passed", "failed"] = "requested"
    problem: str = ""

    @property
    def is_unfinished(self) -> bool:
        """True if the test has no result yet."""
        return self.state in {"requested", "running"}


class FenceHistory(Value, frozen=True, kw_only=True):
    """The most recent fencing attempts against one node, oldest first, and the tests of its devices."""

    attempts: tuple[FenceAttempt, ...] = ()
    test: PowerOffTest | None = None
    """The latest power-off test."""
    proven_ms: dict[str, int] = {}
    """How long each level needed in the power-off test that it has passed, by its fingerprint."""
