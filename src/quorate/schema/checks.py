"""API requests and responses for node checks: tests such as a ping, which every node runs periodically."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.formats import TimestampOrEmpty
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness

CheckDisplayState = Literal["passed", "failed", "recovering", "unknown"]


class NewCheck(Value, frozen=True, kw_only=True):
    """The request to create a node check."""

    name: str
    """The name, without spaces. Groups list it in their property `needs_checks`."""
    properties: dict[str, PropertyValue] = {}
    """The properties by name, such as `targets` and `interval_ms`. `quorate config show check` lists all."""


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
