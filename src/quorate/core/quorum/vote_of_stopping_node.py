"""Decide whether a stopping node gives up its vote, so that the others keep quorum.

For example, if one of two voters stopped and kept its vote, the remaining node would lose quorum. `core.quorum.votes`
removes the vote, and the node gets it back after its next start. If a third voter has failed before, it loses its vote
first, while the stopping node still helps to commit that. So a failed third voter is no worse than none.
"""

from __future__ import annotations

from quorate.core.quorum.votes import has_majority
from quorate.core.view.cluster_view import ClusterView
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID


def is_going_away(view: ClusterView, node: int) -> bool:
    """Return True if the node is being stopped, or powered off to test its fence devices."""
    test = known.record.test if (known := view.fence_histories.get(node)) is not None else None
    return view.node_intent(node).stopping or (test is not None and test.is_unfinished)


def should_drop_vote_on_stop(view: ClusterView, node: int) -> bool:
    """Return True if `node` is going away, and the other nodes would lose quorum if it kept its vote."""
    return is_going_away(view, node) and stop_requires_vote_removal(view, node)


def stop_requires_vote_removal(view: ClusterView, node: int) -> bool:
    """Return True if stopping `node` would lose quorum, and removing votes would prevent that."""
    return bool(votes_to_drop_for_stop(view, node))


def votes_to_drop_for_stop(view: ClusterView, node: int) -> frozenset[int]:
    """Return the voters that must lose their votes, so that the other nodes keep quorum while `node` is stopped.

    These are the stopping nodes, and also the failed voters if that is not enough. The result is empty if no node keeps
    running. Otherwise a witness or quorum disk would be left with the only vote, and a starting node could not read
    etcd.
    """
    spec = view.quorum_spec
    if not spec.dynamic_votes or spec.model not in {"node_majority", "node_and_disk_majority"}:
        return frozenset()
    stopped = frozenset({node} | {other for other in view.nodes if view.node_intent(other).stopping})
    failed = _failed_voters(view)
    voters, left = view.authority.voters | stopped | failed, view.voters_up() - stopped
    if not left - {QUORUM_RESOURCE_VOTER_ID} or has_majority(voters, left):
        return frozenset()
    return next((gone for gone in (stopped, stopped | failed) if has_majority(voters - gone, left)), frozenset())


def _failed_voters(view: ClusterView) -> frozenset[int]:
    """Return the voters that are down. Pending votes count, so that the result holds until their removal is complete.

    A quorum storage never counts. Without its member, a node could take an empty mount point for a new storage.
    """
    voters, up = view.authority.voters | view.authority.pending_voters, view.authority.up()
    reports = map(view.quorum_status, up)
    if view.quorum_spec.kind != "witness" or not all(one is not None and not one.reached for one in reports):
        voters -= {QUORUM_RESOURCE_VOTER_ID}
    return frozenset(voters - up.keys())
