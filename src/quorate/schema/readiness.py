"""Readiness: whether a group would start on each of its possible owners, and what differs between them."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.formats import UnixTime
from quorate.schema.objects import Freshness

ReadinessState = Literal["ready", "not_ready", "unknown"]
DriftState = Literal["new", "warning", "accepted"]


class FindingView(Value, frozen=True, kw_only=True):
    """A readiness check that has failed on a node, or that was not possible there."""

    resource: str
    """The name of the resource within its group."""
    code: str
    """A stable identifier of the check, such as `config_test`. The resource type chooses it."""
    result: Literal["failed", "not_checked"]
    """`not_checked` never makes a node unready, and causes no warning."""
    what: str
    """The finding, as a sentence."""
    output: str = ""
    """The lines in which a test names its error. Only a request that needs the role operator returns them."""


class NodeReadinessView(Value, frozen=True, kw_only=True):
    """The readiness of one possible owner for a group."""

    node: str
    """The name of the node."""
    state: ReadinessState
    """`unknown`: the node is down, has not finished its check, or the group has failed there.

    Placement treats such a node as ready."""
    findings: tuple[FindingView, ...] = ()
    """The checks that have not passed."""


class DriftView(Value, frozen=True, kw_only=True):
    """A file or package that differs between the possible owners of a group."""

    name: str
    """The path of the file, or `package NAME`."""
    what: str
    """Which nodes differ, and where the item changed last, as a sentence."""
    state: DriftState
    """A `new` difference is younger than the resource's `drift_delay_s`."""


class GroupReadiness(Value, frozen=True, kw_only=True):
    """The readiness of a group's possible owners, and the drift between them."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    group: str
    """The name of the group."""
    nodes: tuple[NodeReadinessView, ...] = ()
    """One entry for each possible owner."""
    drift: tuple[DriftView, ...] = ()
    """The differences between the possible owners that are up. They never make a node unready."""
    late: tuple[str, ...] = ()
    """The nodes that were asked for a new check, but have not finished it in time. Their older results are shown."""


class ReadinessCheckRequest(Value, frozen=True, kw_only=True):
    """The request to one node to check its readiness now."""

    groups: tuple[str, ...]
    """The ids of the groups."""


class ReadinessCheckTicket(Value, frozen=True, kw_only=True):
    """Identifies a requested check in the status that the node stores afterwards."""

    requested_s: UnixTime
    """When the node received the request, by its own clock."""
