"""Decide what each replica does while it is not the primary: follow it, seal itself, or do a full resync."""

from __future__ import annotations

from collections.abc import Mapping

from quorate.core.replication.adoption import adoption_number
from quorate.core.replication.durability import ActiveSetting
from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import (
    NO_DETAILS,
    CommitQuorum,
    Position,
    ReplicaDetails,
    ReplicaRequest,
    ReplicaStatus,
    ReplicationRecord,
)
from quorate.model.resources.workload import Assignment


class ReplicaState(LocalValue):
    """What the resource host reports about the replica on this node."""

    number: int = 0
    """The replica accepts no change from a primary with a smaller assignment number."""
    data: str = ""
    adoption: int = 0
    """The number of the adoption from which this replica's data stem."""
    used_generation: int = 0
    """The highest generation that the type has found outside the cluster when it adopted data."""
    position: Position = ()
    is_exact: bool = True
    """False while the replica does not know its position, for example after a start."""
    complete: bool = False
    has_data: bool = False
    """True if the node has data that the cluster does not know yet."""
    fits: bool = True
    """False if the replica has diverged from the primary that it follows."""
    in_force: ActiveSetting | None = None
    """The setting of the primary. None if no primary runs here."""
    order: int = 0
    """The number of the last change of the setting that the primary has confirmed."""
    followers: Mapping[int, Position] = {}
    """The position of each replica that follows this primary, by node."""
    problem: str = ""
    """What has been wrong with the replica for some seconds, such as a step that fails. Empty if nothing is."""
    is_not_followed: bool = False
    """True if the last start as primary has failed because its members did not follow, or if the next one would."""
    details: ReplicaDetails = NO_DETAILS
    request: str = ""
    """The id of the last user request that the replica has executed."""


class Seal(LocalValue, kw_only=True):
    """Next step: accept nothing from a primary with a smaller number, store that on disk, and report the position."""

    number: int


class Follow(LocalValue, kw_only=True):
    """Next step: replicate from the node `primary`."""

    primary: int
    number: int
    request: ReplicaRequest | None = None
    """With a request, the replica first stops. To get a full resync, it then reports that it has diverged."""


class MarkIncomplete(LocalValue, kw_only=True):
    """Next step: write this record, if the one in the store has not changed.

    Once the store has *confirmed* the write, the data on the disk count as incomplete and can be replaced.
    """

    record: ReplicationRecord


class MarkComplete(LocalValue, kw_only=True):
    """Next step: write this record, if the one in the store has not changed.

    From then on, the primary may rely on this replica.
    """

    record: ReplicationRecord


class Rebuild(LocalValue, kw_only=True):
    """Next step: rebuild the replica with a full resync from the node `primary`."""

    primary: int
    number: int
    adoption: int = 0


class Open(LocalValue, kw_only=True):
    """First step on every node: inspect the replica's data."""


class Close(LocalValue, kw_only=True):
    """Last step on a node that no longer needs a replica: stop it. Its data stay on the disk."""


class Create(LocalValue, kw_only=True):
    """Next step of the first owner: initialize empty data, unless the replica already has data."""


class Promotion(LocalValue, kw_only=True):
    """The parameters for promoting a replica to primary."""

    generation: int
    setting: CommitQuorum
    reached: Position = ()
    """The highest position that the replica has reported. Its data can have been replaced since the last report."""


ReplicaStep = Seal | Follow | MarkIncomplete | MarkComplete | Rebuild


def may_promote(node: int, record: ReplicationRecord, status: ReplicaStatus) -> bool:
    """Return True if the owner may start its replica as primary.

    The cluster must have chosen this replica, and it must still have everything that it has ever reported, because its
    disk may have been rolled back. A primary whose processes have crashed may not know its position before it runs
    again.
    """
    chosen = record.durability[-1:] and record.durability[-1].primary == node
    return bool(chosen) and status.is_intact(record.data)


def replica_step(
    node: int, assignment: Assignment, record: ReplicationRecord, status: ReplicaStatus, *, fits: bool
) -> ReplicaStep | None:
    """Return the next step of the replica on `node`, which does not run as primary; None if it has to wait.

    `status` is the current status of the replica. `fits` is False if it has diverged: it has changes that the primary
    lacks.

    Before a full resync, the store must record the replica as incomplete. That is written only while no durability
    record relies on the replica, and the primary relies on no incomplete replica. So data that an acknowledged change
    needs are never deleted.
    """
    number = assignment.number
    if number < status.number:
        return None  # this node has not read the newest assignment yet
    if assignment.phase == "choose" or (assignment.phase == "stop" and assignment.owner == node):
        return Seal(number=number) if status.number < number else None
    if assignment.phase != "run" or assignment.owner == node or not record.data:
        return None
    if record.adoption is not None or assignment.owner in record.incomplete:
        return None  # an operator has adopted other data, and no primary has them yet
    if not status.complete and not record.relies_on(node):
        return Rebuild(primary=assignment.owner, number=number, adoption=adoption_number(record.data))
    if status.complete and status.data == record.data and fits:
        if node not in record.incomplete:
            return Follow(primary=assignment.owner, number=number)
        return MarkComplete(record=replace(record, incomplete=tuple(n for n in record.incomplete if n != node)))
    if record.relies_on(node):
        return None  # the primary removes this replica from the records first
    others = tuple(n for n in record.incomplete if n != node)
    return MarkIncomplete(record=replace(record, incomplete=(*others, node)))
