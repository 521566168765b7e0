"""Define the result of a placement decision, and build assignments: the records that give a group to a node."""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import ReplicationRecord
from quorate.model.resources.workload import Assignment, AssignmentPhase, GroupMoveRequest, GroupSpec, Reason


class PrimaryChange(LocalValue):
    """A resource's updated replication record, to be written in the transaction that appoints its new primary."""

    resource: str
    record: ReplicationRecord


class Decision(LocalValue):
    """The coordinator's decision about a group: its new assignment, and any move request that this completes."""

    assignment: Assignment
    finishes_move: GroupMoveRequest | None = None
    guarded_nodes: tuple[int, ...] = ()
    """The nodes whose member records guard the transaction. It must fail if one of them was suspected, declared down
    or admitted again since the decision."""
    new_primary: PrimaryChange | None = None
    removes: bool = False
    """True if the assignment is deleted, because nothing of the clone instance runs any more."""


class DecisionResult(LocalValue):
    """What the coordinator decided about one group, or what the group waits for."""

    decisions: tuple[Decision, ...] = ()
    """The new assignment of the group, or new assignments of other groups that make room for the group."""
    waits: tuple[Reason, ...] = ()
    """Why the group is not yet on the right node or in its desired state; empty if it waits for nothing."""
    next_check_s: float | None = None
    """Wall-clock time at which to re-evaluate the group; None if the result does not depend on time."""
    room_on_node: int = 0
    """The node on which groups are preempted for this group, or 0. Until this group starts, groups of lower priority
    cannot take the freed capacity."""


NO_CHANGE = DecisionResult()


def incarnation_of(view: ClusterView, node: int) -> str:
    """Return a node's incarnation (the id of its membership session); "" if the node has never joined."""
    known = view.authority.members.get(node)
    return known.record.incarnation if known else ""


def result_from_assignment(
    made: Assignment, *guarded_nodes: int, finishes_move: GroupMoveRequest | None = None
) -> DecisionResult:
    """Wrap the single new group assignment `made` in a `DecisionResult`."""
    return DecisionResult((Decision(made, finishes_move, tuple(dict.fromkeys(guarded_nodes))),))


def build_first_assignment(
    view: ClusterView,
    group: GroupSpec,
    owner: int,
    reasons: tuple[Reason, ...],
    decision_time: DecisionTime,
    *,
    phase: AssignmentPhase = "run",
) -> Assignment:
    """Build the first assignment of a group: the record that gives the group to the node `owner`.

    Assignment numbers must keep increasing, even if the group is deleted and restored, because nodes reject lower
    numbers. So the first number is taken from the etcd revision, which exceeds all earlier numbers.
    """
    return Assignment(
        group=group.id,
        owner=owner,
        incarnation=incarnation_of(view, owner),
        number=view.position.revision + 1,
        phase=phase,
        cause="created",
        reasons=reasons,
        clear_failures=view.intent(group.id).clear_failures,
        at_s=decision_time.wall_s,
    )


def build_run_assignment(
    view: ClusterView,
    current: Assignment,
    owner: int,
    cause: str,
    reasons: tuple[Reason, ...],
    decision_time: DecisionTime,
    *,
    phase: AssignmentPhase = "run",
) -> Assignment:
    """Build the assignment record that tells the node `owner` to run the group."""
    asked = view.intent(current.group).clear_failures
    return Assignment(
        group=current.group,
        owner=owner,
        incarnation=incarnation_of(view, owner),
        number=current.number + 1,
        phase=phase,
        cause=cause,
        reasons=reasons,
        failovers=current.failovers if asked == current.clear_failures else (),
        failed_starts=current.failed_starts,
        clear_failures=asked,
        at_s=decision_time.wall_s,
        drained_from=current.drained_from,
        previous_owner=current.owner,
        no_failback_to=current.no_failback_to,
    )


def build_stop_assignment(
    current: Assignment, to: int, cause: str, reasons: tuple[Reason, ...], decision_time: DecisionTime
) -> Assignment:
    """Build the assignment record that tells the owner to stop the group, so that the group can move."""
    return replace(
        current,
        number=current.number + 1,
        phase="stop",
        to=to,
        cause=cause,
        reasons=reasons,
        at_s=decision_time.wall_s,
        drained_from=current.owner if cause == "drained" else 0,
        no_failback_to=(),
        returns_to=0,
    )
