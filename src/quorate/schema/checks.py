"""API requests and responses for node checks: tests such as a ping, which every node runs periodically."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.formats import TimestampOrEmpty
from quorate.schema.objects import Freshness

CheckDisplayState = Literal["passed", "failed", "recovering", "unknown"]


class CheckSettings(Value, frozen=True, kw_only=True):
    """The settings of a node check: a test such as a ping, which every node runs periodically."""

    targets: tuple[str, ...] = ()
    """What the check probes, such as `ping://192.0.2.1`. One target that succeeds is enough."""
    user: str = ""
    """The user that runs the targets which are commands."""
    interval_ms: int = 2_000
    """The time between two attempts, in milliseconds: 100 to 3,600,000."""
    timeout_ms: int = 2_000
    """The time after which an attempt counts as failed, in milliseconds: 100 to 600,000."""
    failures: int = 3
    """The number of consecutive failed attempts after which the check has failed."""
    recovery_ms: int = 60_000
    """The milliseconds without a failed attempt after which the check passes again."""
    description: str = ""
    """Free text for administrators."""
    managed_by: str = ""
    """The label of the configuration file that manages this object. Empty if no file does."""


class NewCheck(CheckSettings, frozen=True, kw_only=True):
    """The request to create a node check."""

    name: str
    """The name, without spaces. Groups list it in their property `needs_checks`."""


class CheckChange(Value, frozen=True, kw_only=True):
    """The request to change a node check. Fields that are None stay unchanged."""

    targets: tuple[str, ...] | None = None
    """What the check probes, such as `ping://192.0.2.1`. Replaces all previous targets."""
    user: str | None = None
    """The user that runs the targets which are commands."""
    interval_ms: int | None = None
    """The time between two attempts, in milliseconds: 100 to 3,600,000."""
    timeout_ms: int | None = None
    """The time after which an attempt counts as failed, in milliseconds: 100 to 600,000."""
    failures: int | None = None
    """The number of consecutive failed attempts after which the check has failed."""
    recovery_ms: int | None = None
    """The milliseconds without a failed attempt after which the check passes again."""
    description: str | None = None
    """Free text for administrators."""
    managed_by: str | None = None
    """The label of the configuration file that manages this object. Empty if no file does."""


class NodeCheckResult(Value, frozen=True, kw_only=True):
    """The result of a check on one node. The result is `unknown` if the node is down or has not reported."""

    node: str
    """The name of the node that runs the check."""
    state: CheckDisplayState
    """`recovering` means that the check succeeds again, but not yet for `recovery_ms`."""
    since: TimestampOrEmpty = ""
    """When the check entered this state. Empty if the state is `unknown`."""
    problem: str = ""
    """The error that made the check fail."""


class CheckView(NewCheck, frozen=True, kw_only=True):
    """A node check, the groups that need it, and its result on each node."""

    groups: tuple[str, ...] = ()
    """The names of the groups that run only on nodes where this check passes."""
    nodes: tuple[NodeCheckResult, ...] = ()
    """The result on each node, sorted by node number."""


class CheckList(Value, frozen=True, kw_only=True):
    """All node checks."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    checks: tuple[CheckView, ...]
    """The checks with their results, sorted by name."""
