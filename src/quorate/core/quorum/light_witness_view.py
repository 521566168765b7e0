"""Answer questions about the light witness (a file or object-store tie-breaker) from the cluster state."""

from __future__ import annotations

from quorate.core.quorum.vote_of_stopping_node import is_going_away
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label
from quorate.model.quorum.configuration import TIE_BREAKER_KINDS
from quorate.model.quorum.light_witness import WITNESS_ALLOWS_EITHER_NODE, WITNESS_ALLOWS_NO_NODE


def should_give_up_vote(view: ClusterView, node: int) -> bool:
    """Return True if `node` should give up its etcd vote in a cluster with a file or object-store witness.

    A node should if it is stopping, is evicted, has weight 0, or needs its etcd member rebuilt. If a stopping node kept
    its vote, etcd would be unavailable until the other node had won the tie-break.
    """
    known = view.nodes.get(node)
    return known is None or is_going_away(view, node) or must_remove_etcd_member(view, node) or known.record.weight == 0


def desired_witness_holder(view: ClusterView, node: int, other: int) -> int:
    """Return the node that the witness record should name. `other` is the second etcd voter, or 0 if none."""
    if view.quorum_spec.model != "light_witness":
        return WITNESS_ALLOWS_NO_NODE
    if not other:
        return node
    own_gives_up, other_gives_up = should_give_up_vote(view, node), should_give_up_vote(view, other)
    if own_gives_up == other_gives_up:
        return WITNESS_ALLOWS_EITHER_NODE
    return other if own_gives_up else node


def has_tie_break_priority(view: ClusterView, node: int, other: int) -> bool:
    """Return True if `node` may claim the witness first, because it owns groups or `other` owns none."""
    owners = {known.record.owner for known in view.assignments.values()}
    return node in owners or other not in owners


def is_witness_unused(view: ClusterView) -> bool:
    """Return True if every voter has reported that it no longer uses the file or object-store witness."""
    statuses = [view.quorum_status(node) for node, known in view.nodes.items() if known.record.votes]
    return bool(statuses) and all(status is not None and status.stopped_using_witness for status in statuses)


def may_continue_alone(view: ClusterView, node: int) -> bool:
    """Return True if `node` reports that it could win the tie-break if its peer failed."""
    status = view.quorum_status(node)
    known = view.nodes.get(node)
    if view.quorum_spec.model == "fenced_pair":
        return status is not None and status.may_continue
    allowed = (
        status is not None
        and status.reached
        and status.record_opened
        and status.seen_holder in {WITNESS_ALLOWS_EITHER_NODE, node}
    )
    return view.quorum_spec.model == "light_witness" and allowed and known is not None and bool(known.record.votes)


def witness_record_holder(view: ClusterView) -> int:
    """Return the node that the witness record names as the only one allowed to continue alone; 0 if none."""
    statuses = (view.quorum_status(node) for node in sorted(view.nodes))
    return next(
        (
            status.seen_holder
            for status in statuses
            if status is not None and status.record_opened and status.seen_holder > 0
        ),
        0,
    )


def is_witness_record_converged(view: ClusterView) -> bool:
    """Return True if every live voter has read the expected value from the file or object-store witness.

    If the cluster is switching to another quorum model, return True once the witness is no longer configured.
    """
    if view.quorum_spec.model == "fenced_pair":
        return all(may_continue_alone(view, node) for node in view.authority.voters)
    if view.quorum_spec.model != "light_witness":
        return view.quorum_spec.kind not in TIE_BREAKER_KINDS
    voters = sorted(view.authority.voters & view.authority.up().keys())
    statuses = [status for node in voters if (status := view.quorum_status(node)) is not None]
    wanted = (
        WITNESS_ALLOWS_EITHER_NODE
        if len(view.authority.voters) > 1
        else voters[0]
        if voters
        else WITNESS_ALLOWS_EITHER_NODE
    )
    return len(statuses) == len(voters) and all(
        f.reached and f.record_opened and f.seen_holder == wanted for f in statuses
    )


def light_witness_problem(view: ClusterView) -> str:
    """Return why the file or object-store witness could not break a tie now; empty if it could."""
    named = WITNESS_ALLOWS_EITHER_NODE
    for node in sorted(view.authority.voters & view.authority.up().keys()):
        status = view.quorum_status(node)
        if status is None:
            return f"{node_label(view, node)} has not contacted the light witness yet"
        if not status.reached:
            return f"{node_label(view, node)} does not reach the light witness: {status.problem}"
        if not status.record_opened:
            return status.problem or "the record of the light witness is not ready yet"
        named = status.seen_holder or named
    if named != WITNESS_ALLOWS_EITHER_NODE and len(view.authority.voters) > 1:
        return (
            f"the record of the light witness names {node_label(view, named)}, so only that node could continue alone"
        )
    return ""


def is_evicted_and_down(view: ClusterView, node: int) -> bool:
    """Return True if the node's eviction was requested and the node is down."""
    return view.node_intent(node).eviction is not None and node not in view.authority.up()


def must_remove_etcd_member(view: ClusterView, node: int) -> bool:
    """Return True if the node's etcd member must be removed, because of an eviction or a rebuild."""
    return is_evicted_and_down(view, node) or bool(view.node_intent(node).rebuild)
