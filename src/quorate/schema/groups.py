"""API requests for groups."""

from __future__ import annotations

from typing import Annotated

from quorate.model.base import Value
from quorate.model.formats import one_of
from quorate.model.resources.properties import PropertyValue


class NewGroup(Value, frozen=True, kw_only=True):
    """The request to create a group."""

    name: str
    """The name, unique among groups."""
    preferred_owners: tuple[str, ...] = ()
    """The names of the nodes that the group prefers, the most preferred first. Empty means no preference."""
    failback: Annotated[str, one_of("", "prevent", "immediate")] = ""
    """`immediate` returns the group to a preferred owner that is available again, and `prevent` does not. If empty, the
    property `auto_failback_type` decides."""
    properties: dict[str, PropertyValue] = {}
    """Values for the properties of a group, such as `priority`. The others get their defaults."""


class MoveRequest(Value, frozen=True, kw_only=True):
    """The request to move a group to another node."""

    to: str = ""
    """The name of the target node. Empty means the best other node."""
    return_on_error: bool = True
    """Move the group back as soon as it fails to start on the target node. With false, it is restarted there, as after
    any failure. A group with replicas always goes back."""
    queue: bool = False
    """True to queue the request while the group cannot move.

    It stays queued until the group can move, or until the move is canceled."""
    force: bool = False
    """True to move a running group to a node that has failed a readiness check for it."""


class ReplicaActionRequest(Value, frozen=True, kw_only=True):
    """The request to restart or rebuild the replica on `node`."""

    node: str
    """The name of the node that has the replica."""


class MaintenanceRequest(Value, frozen=True, kw_only=True):
    """The request to put an object into maintenance mode, or to take it out.

    The cluster records who started the maintenance, and why.
    """

    on: bool = True
    """True starts the maintenance, and false ends it."""
    for_s: int = 0
    """The number of seconds after which the maintenance expires, or 0 if it must be ended manually."""


class ClusterMaintenanceRequest(MaintenanceRequest, frozen=True, kw_only=True):
    """The request to put the whole cluster into maintenance mode, or to take it out."""

    keep_running: bool = False
    """If true, groups keep running without a majority, and no node is fenced or declared down meanwhile."""


class AdoptionRequest(Value, frozen=True, kw_only=True):
    """The request to make the replica on `node` authoritative, overwriting the data of all other replicas."""

    node: str
    """The name of the node whose data is kept."""
    directory: str = ""
    """A directory beside the data directory, which then replaces it. Empty means the data directory itself."""
