"""API requests for groups."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue


class NewGroup(Value, frozen=True, kw_only=True):
    """The request to create a group. `preferred_owners` contains node names, the most preferred first."""

    name: str
    preferred_owners: tuple[str, ...] = ()
    failback: str = ""
    """`prevent` or `immediate`. If `failback` is empty, the property `auto_failback_type` decides."""
    properties: dict[str, PropertyValue] = {}


class MoveRequest(Value, frozen=True, kw_only=True):
    """The request to move a group to the node `to`. If `to` is empty, the group moves to the best other node."""

    to: str = ""
    return_on_error: bool = False
    """Move the group back if it does not come online on the target node. A group with replicas always goes back."""
    queue: bool = False
    """True to queue the request while the group cannot move.

    It stays queued until the group can move, or until the move is canceled."""


class ReplicaActionRequest(Value, frozen=True, kw_only=True):
    """The request to restart or rebuild the replica on `node`."""

    node: str


class MaintenanceRequest(Value, frozen=True, kw_only=True):
    """The request to put an object into maintenance mode, or to take it out.

    The cluster records who started the maintenance, and why.
    """

    on: bool = True
    for_s: int = 0
    """The number of seconds after which the maintenance expires, or 0 if it must be ended manually."""


class AdoptionRequest(Value, frozen=True, kw_only=True):
    """The request to make the replica on `node` authoritative, overwriting the data of all other replicas."""

    node: str
    directory: str = ""
    """A directory beside the data directory, which then replaces it. Empty means the data directory itself."""
