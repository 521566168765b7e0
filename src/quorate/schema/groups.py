"""Defines the inputs of the API about groups."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue


class NewGroup(Value, frozen=True, kw_only=True):
    """The request to create a group. `preferred_owners` contains names of nodes, the best one first."""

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
    """True if the request should wait while the group cannot move.

    The request waits until the group can move, or until somebody cancels the move.
    """


class ReplicaChoice(Value, frozen=True, kw_only=True):
    """Names the node whose replica restarts, or gets a new copy."""

    node: str


class MaintenanceRequest(Value, frozen=True, kw_only=True):
    """The request to begin or end the maintenance of an object.

    The cluster records who begins the maintenance, and why.
    """

    on: bool = True
    for_s: int = 0
    """The number of seconds after which the maintenance ends automatically, or 0 if a person must end it."""


class AdoptionRequest(Value, frozen=True, kw_only=True):
    """The decision that the data on one node replace those of all other replicas."""

    node: str
    folder: str = ""
    """A folder beside the data folder, which then takes its place. Empty: the data folder itself."""
