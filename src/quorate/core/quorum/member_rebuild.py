"""Decide whether a node may rebuild its etcd member without an operator.

If a node's machine was cloned, a rebuild on one machine would take the etcd member away from the other. So there is no
automatic rebuild while a clone may exist.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from quorate.core.authority.messages import PeerObservation
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.quorum.member_log import RaftLogPosition

DUPLICATE_NODE_REBUILD_DELAY_S: Final = 60.0


def rebuild_obstacle(view: ClusterView, node: int, incarnation: str, wall_s: float) -> str:
    """Return the reason that blocks an automatic rebuild of the node's etcd member; empty if nothing does.

    `incarnation` is the id of the calling node's current run. `wall_s` is the current Unix time.
    """
    up, status = view.authority.up(), view.adapters.get(node)
    if node not in up or up[node].record.incarnation != incarnation:
        return "this node is not up"
    if not view.authority.voters - {node} <= view.voters_up():
        return "another voter is down"
    if any(node in known.record.duplicate_nodes for peer, known in view.paths.items() if peer in up):
        return "two machines use the identity of this node"
    if status is None or status.record.incarnation != incarnation:
        return "this node has not reported its network interfaces yet"
    if 0.0 <= wall_s - status.record.other_machine_at_s < DUPLICATE_NODE_REBUILD_DELAY_S:
        return "another machine used the identity of this node a minute ago"
    return ""


def only_other_voter(node: int, nodes: Collection[NodeSpec], quorum: QuorumSpec) -> NodeSpec | None:
    """Return the other voter if `node` is one of exactly two voters and there is no witness; else None.

    In such a cluster, the other voter has every committed change.
    """
    voters = {spec.node: spec for spec in nodes if spec.votes}
    if quorum.kind or len(voters) != 2 or node not in voters or any(spec.vote_pending for spec in nodes):
        return None
    return next(spec for spec in voters.values() if spec.node != node)


def can_resync_member(other: PeerObservation, seen: RaftLogPosition | None) -> bool:
    """Return True if `other`, the only other etcd voter, can resync this node's wiped etcd member.

    The Raft log of `other` must have reached `seen`, its last known position. `other` must also be reachable, and not
    be the Raft leader: a leader would crash the wiped member.
    """
    is_complete = other.log is not None and not (seen is not None and other.log.is_older_than(seen))
    return is_complete and not (other.silent or other.refuses or other.log_led)
