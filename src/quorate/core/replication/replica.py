"""Decide what a standby replica does: follow the primary, stop accepting its changes, or fully resync."""

from __future__ import annotations

from collections.abc import Mapping

from quorate.core.replication.adoption import authoritative_data_number
from quorate.core.replication.divergence import has_nothing_to_keep, is_diverged, without_divergence
from quorate.core.replication.durability import ActiveSyncSetting
from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import (
    EMPTY_REPLICA_DETAILS,
    CommitQuorum,
    ReplicaDetails,
    ReplicaRequest,
    ReplicaStatus,
    ReplicationPosition,
    ReplicationRecord,
)
from quorate.model.resources.workload import Assignment


class ReplicaState(LocalValue):
    """The state of the replica on this node, as reported by the process that manages it."""

    number: int = 0
    """Fencing token: the replica accepts no change from a primary with a smaller assignment number."""
    data: str = ""
    adoption: int = 0
    """Sequence number of the operator's data adoption that this replica's data comes from; 0 if none."""
    used_generation: int = 0
    """The highest data generation that the resource type found elsewhere (as in an archive) during adoption."""
    position: ReplicationPosition = ()
    is_exact: bool = True
    """False while the replica does not know its position, for example after a start."""
    has_crashed: bool = False
    public_key: str = ""
    complete: bool = False
    has_data: bool = False
    """True if the node has data that the cluster does not know yet."""
    fits: bool = True
    """False if the replica cannot catch up with the primary that it follows."""
    in_force: ActiveSyncSetting | None = None
    """The active synchronous replication setting; None if no primary runs on this node."""
    order: int = 0
    """Sequence number of the last synchronous replication setting that the primary has confirmed."""
    followers: Mapping[int, ReplicationPosition] = {}
    """The position of each replica that follows this primary, by node."""
    problem: str = ""
    """A fault of the replica that has lasted some seconds, such as a failing operation; empty if none."""
    is_not_followed: bool = False
    """True if the last promotion failed, or the next would, because the synchronous standbys do not connect."""
    details: ReplicaDetails = EMPTY_REPLICA_DETAILS
    request: str = ""
    """The id of the last user request that the replica has executed."""


class RejectOldPrimary(LocalValue, kw_only=True):
    """Replica step: durably reject primaries elected before election `number`, and report the final position."""

    number: int


class FollowPrimary(LocalValue, kw_only=True):
    """Replica step: replicate from the node `primary`."""

    primary: int
    number: int
    request: ReplicaRequest | None = None
    """A user's request, for which the replica first stops. For a full resync, it then reports that it does not fit."""


class MarkOutOfSync(LocalValue, kw_only=True):
    """Replica step: record in etcd (compare-and-swap) that this replica is out of sync.

    Only after etcd has confirmed the write may the data on disk be replaced.
    """

    record: ReplicationRecord


class MarkInSync(LocalValue, kw_only=True):
    """Replica step: record in etcd (compare-and-swap) that this replica may follow, so commits may rely on it."""

    record: ReplicationRecord


class RebuildReplica(LocalValue, kw_only=True):
    """Replica step: rebuild the replica with a full resync from the node `primary`."""

    primary: int
    number: int
    adoption: int = 0
    request: ReplicaRequest | None = None
    """The user's request that this rebuild fulfills."""


class OpenReplica(LocalValue, kw_only=True):
    """First replica step on every node: inspect the replica's data."""


class CloseReplica(LocalValue, kw_only=True):
    """Last replica step on a node that no longer needs the replica: stop it, but keep its data on disk."""


class CreateInitialData(LocalValue, kw_only=True):
    """Replica step on the group's first owner: initialize an empty data set, unless data exists."""


class Promotion(LocalValue, kw_only=True):
    """The parameters for promoting a replica to primary."""

    generation: int
    setting: CommitQuorum
    reached: ReplicationPosition = ()
    """The highest position that the replica has reported. Its data may have been replaced since."""


ReplicaStep = RejectOldPrimary | FollowPrimary | MarkOutOfSync | MarkInSync | RebuildReplica


def may_promote(node: int, record: ReplicationRecord, status: ReplicaStatus) -> bool:
    """Return True if `node` may start its replica as primary.

    The replica must have won the primary election. It must also still have all data that it has ever reported, which
    guards against a disk rollback.
    """
    chosen = record.durability[-1:] and record.durability[-1].primary == node
    return bool(chosen) and status.is_intact(record.data)


def next_replica_step(
    node: int, assignment: Assignment, record: ReplicationRecord, status: ReplicaStatus, *, fits: bool
) -> ReplicaStep | None:
    """Return the next step of the standby replica on `node`; None if it has to wait.

    `fits` is False if the replica cannot catch up with the primary.

    A full resync erases the replica, so etcd must first record the replica as out of sync. That is allowed only if no
    commit depends on the replica. The last copy of an acknowledged change is therefore never erased.
    """
    number = assignment.number
    if number < status.number:
        return None  # this node has not read the newest assignment yet
    if is_diverged(node, record, status):
        return _next_step_of_diverged(node, record, status, number)
    if assignment.phase == "choose" or (assignment.phase == "stop" and assignment.owner == node):
        return RejectOldPrimary(number=number) if status.number < number else None
    if assignment.phase != "run" or assignment.owner == node or not record.data:
        return None
    if record.adoption is not None or assignment.owner in record.incomplete:
        return None  # an operator has adopted other data, and no primary has it yet
    if not status.complete and not record.relies_on(node):
        return RebuildReplica(primary=assignment.owner, number=number, adoption=authoritative_data_number(record.data))
    if status.complete and status.data == record.data and fits:
        if node not in record.incomplete:
            return FollowPrimary(primary=assignment.owner, number=number)
        return MarkInSync(record=replace(record, incomplete=tuple(n for n in record.incomplete if n != node)))
    if record.relies_on(node):
        return None  # the primary removes this replica from the records first
    others = tuple(n for n in record.incomplete if n != node)
    return MarkOutOfSync(record=replace(record, incomplete=(*others, node)))


def _next_step_of_diverged(
    node: int, record: ReplicationRecord, status: ReplicaStatus, number: int
) -> RejectOldPrimary | MarkInSync | None:
    """Find out if the replica is ahead. No program is started on data that the cluster does not know."""
    if node in record.diverged and has_nothing_to_keep(node, record, status, number):
        return MarkInSync(record=without_divergence(record, node))
    needs_position = status.complete and (status.number < number or not status.is_exact)
    return RejectOldPrimary(number=number) if needs_position else None
