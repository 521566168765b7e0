"""Define the commands that a group's owner sends to the processes that run its resources (resource hosts)."""

from __future__ import annotations

from quorate.core.replication.replica import Promotion
from quorate.model.base import LocalValue
from quorate.model.resources.workload import ResourceSpec


class BringOnline(LocalValue):
    """Command: start the resource. `token` is the fencing token for this start."""

    spec: ResourceSpec
    token: int
    is_restart: bool = False
    """True if the resource has failed on this node, and is being restarted."""
    promotion: Promotion | None = None
    """How to promote the replica to primary. None for resources without replicas."""


class TakeOffline(LocalValue):
    """Command: take the resource offline gracefully."""

    resource: str
    token: int
    reason: str
    to: int = 0
    """The node to which the group moves; 0 if it stays, or if the target is not chosen yet."""


class ForceOffline(LocalValue):
    """Command: terminate the resource immediately, without a graceful stop."""

    resource: str
    token: int


class UpdateSpec(LocalValue):
    """Command: apply a new spec to the resource without stopping it."""

    spec: ResourceSpec
    maintained: bool | None = None
    """Whether the resource is in maintenance from now on; None if its maintenance does not change."""


Command = BringOnline | TakeOffline | ForceOffline | UpdateSpec
