"""Report the health of quorum: the voters, the failures tolerated, and witness or storage faults."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from quorate.core.quorum.light_witness_view import light_witness_problem, may_continue_alone
from quorate.core.quorum.votes import failure_tolerance, has_majority, majority_size
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label, node_name
from quorate.model.base import LocalValue
from quorate.model.quorum.configuration import (
    QUORUM_RESOURCE_VOTER_ID,
    TIE_BREAKER_KINDS,
    TIE_BREAKER_MODELS,
)

QUORUM_RESOURCE_NAME = "quorum resource"
WITNESS_HOST_NAME = "witness host"


def voter_name(view: ClusterView, voter: int) -> str:
    """Return the display name of a voter: the name of its node, "witness host" or "quorum resource"."""
    if voter != QUORUM_RESOURCE_VOTER_ID:
        return node_name(view, voter)
    return WITNESS_HOST_NAME if view.quorum_spec.kind == "witness" else QUORUM_RESOURCE_NAME


def quorum_vote_obstacle(view: ClusterView) -> str:
    """Return why the quorum storage or witness host must not get an etcd vote yet; empty if it may.

    Quorum storage gets a vote only if all nodes that are up can use it, and see the same storage.
    """
    if view.quorum_spec.kind == "witness":
        return _witness_vote_obstacle(view)
    if view.quorum_spec.kind in TIE_BREAKER_KINDS:
        return ""  # a tie-breaker has no etcd member that could get a vote
    holder = view.quorum_holder()
    for node in sorted(view.authority.up()):
        name, status = node_label(view, node), view.quorum_status(node)
        if status is None:
            return f"{name} has not checked the quorum storage yet"
        if not status.reached or status.code:
            return f"{name} cannot use the quorum storage: {status.problem or 'no response'}"
        if status.controls_storage and node != holder:
            return (
                f"{node_label(view, holder)} and {name} control different storages, so the quorum storage is not shared"
            )
        if holder and status.seen_holder != holder:
            return (
                f"{name} does not see that {node_label(view, holder)} controls the quorum storage; it may not be shared"
            )
    return ""


def _witness_vote_obstacle(view: ClusterView) -> str:
    """Return why the witness host cannot be given a vote yet, or "" if at least one node can reach it."""
    quorum_report = view.quorum_member_report()
    if quorum_report is not None:
        return ""
    first_report = next((status for node in sorted(view.authority.up()) if (status := view.quorum_status(node))), None)
    return (
        f"no node reaches the witness host: {first_report.problem}"
        if first_report is not None
        else "no node has contacted the witness host yet"
    )


def quorum_storage_problem(view: ClusterView) -> str:
    """Return a message about a fault of the quorum storage or witness; an empty string if it works."""
    if view.quorum_spec.model == "light_witness":
        return light_witness_problem(view)
    if view.quorum_spec.model == "fenced_pair":
        return fenced_pair_problem(view)
    violation = quorum_vote_obstacle(view)
    if violation or view.quorum_spec.kind != "witness":
        return violation
    quorum_report = view.quorum_member_report()
    if quorum_report is not None and not quorum_report.runs:
        return f"the witness host responds, but its etcd member does not run: {quorum_report.problem}"
    for node in sorted(view.authority.up()):
        status = view.quorum_status(node)
        if status is not None and not status.reached:
            return f"{node_label(view, node)} does not reach the witness host: {status.problem}"
    return ""


def forced_out_voters(view: ClusterView) -> frozenset[int] | None:
    """Return the voters that were excluded by forcing quorum and may still rejoin; None if quorum was not forced.

    The result omits evicted nodes, and a witness or quorum storage that is no longer configured.
    """
    if view.forced is None:
        return None
    lost = view.forced.record.without
    return frozenset(v for v in lost if v in view.nodes or (v == QUORUM_RESOURCE_VOTER_ID and view.quorum_spec.kind))


class QuorumSummary(LocalValue):
    """The cluster's voters, those that are up, and the number needed for quorum."""

    voters: frozenset[int]
    up: frozenset[int]
    needed: int
    further: int
    """How many more voters may be lost, whichever they are; negative if the cluster has no majority now."""


def quorum_summary(view: ClusterView) -> QuorumSummary:
    """Return the voters, the voters that are up, and how many more voters may be lost."""
    voters = view.authority.voters
    up = view.voters_up()
    return QuorumSummary(voters, up, majority_size(len(voters)), failure_tolerance_without(view, frozenset()))


def failure_tolerance_without(view: ClusterView, lost: frozenset[int]) -> int:
    """Return how many more voters may fail once the voters in `lost` are gone; negative if quorum is then lost.

    The result allows for a file or object-store witness, which breaks the tie between two voters.
    """
    left = surviving_voters(view, lost)
    further = failure_tolerance(view.authority.voters, left)
    lets = view.quorum_spec.model in TIE_BREAKER_MODELS and QUORUM_RESOURCE_VOTER_ID not in lost
    if further == 0 and lets and all(keeps_quorum_without(view, lost | {voter}) for voter in left):
        further = min(1, len(left) - 1)
    return further


def surviving_voters(view: ClusterView, lost: Iterable[int]) -> frozenset[int]:
    """Return the voters that would be up after the permanent loss of the voters in `lost`.

    An etcd member on shared quorum storage stays up if a surviving node can reach that storage and run the member.
    """
    lost_voters = set(lost)
    left = set(view.voters_up()) - lost_voters
    holder = view.quorum_holder()
    if QUORUM_RESOURCE_VOTER_ID in left and holder in lost_voters:
        successors = (node for node in view.authority.up() if node not in lost_voters)
        if not any((status := view.quorum_status(node)) is not None and status.reached for node in successors):
            left.discard(QUORUM_RESOURCE_VOTER_ID)
    return frozenset(left)


def can_renew_without_store(view: ClusterView, up: Collection[int]) -> bool:
    """Return True if the nodes in `up` can renew their leases while etcd cannot commit (design §4 rule 4).

    `up` must be all nodes that are recorded as up, because such a renewal needs an acknowledgement from each of them.
    """
    return len(up) > 1 and view.authority.is_needed_for_quorum(up)


def keeps_quorum_without(view: ClusterView, lost: Iterable[int]) -> bool:
    """Return True if quorum survives the loss of the voters in `lost`, by majority or by a witness tie-break."""
    left = surviving_voters(view, lost)
    if len(left) != 1 or len(view.authority.voters) != 2:
        return has_majority(view.authority.voters, left)
    status = view.quorum_status(min(left))
    return may_continue_alone(view, min(left)) and status is not None and status.reached


def fenced_pair_problem(view: ClusterView) -> str:
    """Return why a node of a fenced pair could not continue by itself if the other one failed; empty if both could."""
    for node in sorted(view.authority.voters) if len(view.authority.voters) > 1 else ():
        status = view.quorum_status(node)
        if status is None or not status.may_continue:
            return f"{node_label(view, node)} is not paired yet"
        if not status.reached:
            return f"{node_label(view, node)} cannot fence the other node: {status.problem}"
        if status.problem:
            return status.problem
    return ""
