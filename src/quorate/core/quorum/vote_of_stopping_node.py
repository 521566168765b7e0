"""Decide whether a stopping node gives up its vote, so that the others keep quorum.

For example, if one of two voters stopped and kept its vote, the remaining node would lose quorum. `core.quorum.votes`
removes the vote, and the node gets it back after its next start.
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
    """Return True if stopping `node` would lose quorum, and removing the stopping nodes' votes would prevent that.

    Always False if no node keeps running. Otherwise a witness or quorum disk would be left with the only vote, and a
    starting node could not read etcd.
    """
    spec = view.quorum_spec
    if not spec.dynamic_votes or spec.model not in {"node_majority", "node_and_disk_majority"}:
        return False
    stopped = {node} | {other for other in view.nodes if view.node_intent(other).stopping}
    voters, left = view.authority.voters | stopped, view.voters_up() - stopped
    return (
        bool(left - {QUORUM_RESOURCE_VOTER_ID})
        and not has_majority(voters, left)
        and has_majority(voters - stopped, left)
    )
