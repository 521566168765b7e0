"""API requests and responses for node checks: tests such as a ping, which every node runs periodically."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.schema.objects import Freshness

CheckDisplayState = Literal["passed", "failed", "recovering", "unknown"]


class CheckSettings(Value, frozen=True, kw_only=True):
    """The settings of a node check: a test such as a ping, which every node runs periodically."""

    targets: tuple[str, ...] = ()
    """What the check probes, such as `ping://192.0.2.1`. One target that succeeds is enough."""
    user: str = ""
    """The user that runs the targets which are commands."""
    interval_ms: int = 2_000
    timeout_ms: int = 2_000
    failures: int = 3
    """The number of consecutive failed attempts after which the check has failed."""
    recovery_ms: int = 60_000
    """The time without a failed attempt after which the check passes again."""
    description: str = ""
    managed_by: str = ""


class NewCheck(CheckSettings, frozen=True, kw_only=True):
    """The request to create a node check."""

    name: str


class CheckChange(Value, frozen=True, kw_only=True):
    """The request to change a node check. Fields that are None stay unchanged."""

    targets: tuple[str, ...] | None = None
    user: str | None = None
    interval_ms: int | None = None
    timeout_ms: int | None = None
    failures: int | None = None
    recovery_ms: int | None = None
    description: str | None = None
    managed_by: str | None = None


class NodeCheckResult(Value, frozen=True, kw_only=True):
    """The result of a check on one node. The result is `unknown` if the node is down or has not reported."""

    node: str
    state: CheckDisplayState
    since: str = ""
    problem: str = ""
    """The error that made the check fail."""


class CheckView(NewCheck, frozen=True, kw_only=True):
    """A node check, the groups that need it, and its result on each node."""

    groups: tuple[str, ...] = ()
    nodes: tuple[NodeCheckResult, ...] = ()


class CheckList(Value, frozen=True, kw_only=True):
    """All node checks."""

    as_of: Freshness
    checks: tuple[CheckView, ...]
