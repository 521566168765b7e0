"""Decide how a node that has lost quorum can get a working cluster database again.

The node's own list of voters may be stale, so the decision also uses the etcd state in the peers' heartbeats.
"""

from __future__ import annotations

from collections.abc import Collection

from quorate.core.authority.forced_epoch import timeline_of
from quorate.core.authority.messages import PeerObservation
from quorate.model.base import LocalValue
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.quorum.member_log import RaftLogPosition


class ForceQuorumPlan(LocalValue):
    """Advice for an administrator: on which node to force quorum, and with which arguments."""

    node: int
    absent: frozenset[int]
    """The nodes that must be off."""
    without: frozenset[int]
    """The nodes and the quorum resource that the command must name."""
    last_entry: int
    """The index of the last Raft log entry on `node`; 0 if unknown. It compares nodes that do not hear each other."""


def nodes_with_etcd_leader(epoch: int, heard: Collection[PeerObservation]) -> frozenset[int]:
    """Return the peers whose etcd members have a leader.

    Forcing quorum starts a new cluster history, and peers with a different history are ignored. `epoch` is this node's
    leadership term, which identifies its history. If `epoch` is 0, the peers' highest epoch is used.
    """
    timeline = timeline_of(epoch or max((one.epoch for one in heard if not one.silent), default=0))
    return frozenset(
        one.peer.node
        for one in heard
        if one.log_led and one.epoch and not one.silent and timeline_of(one.epoch) == timeline
    )


def plan_force_quorum(
    node: int,
    log: RaftLogPosition | None,
    heard: Collection[PeerObservation],
    *,
    nodes: Collection[int],
    voters: frozenset[int],
    is_blocked: bool = False,
    has_data: bool = True,
) -> ForceQuorumPlan | None:
    """Choose the node on which to force quorum: the reachable node with the newest etcd data.

    Return None if forcing quorum is unnecessary or impossible. Three arguments describe the local etcd member: `log` is
    its Raft position, `is_blocked` means that it cannot start, and `has_data` that it has a data directory.
    """
    reachable = {one.peer.node: one for one in heard if not one.silent}
    absent = frozenset(nodes) - {node, *reachable}
    if any(one.log_led or one.acting for one in reachable.values()) or voters <= {QUORUM_RESOURCE_VOTER_ID}:
        return None
    if not is_blocked and (not absent or voters == {node}):
        return None
    logs = {node: log} | {other: one.log for other, one in reachable.items()}
    entries = {other: found.last_entry for other, found in sorted(logs.items()) if found is not None}
    if not entries and not has_data:
        return None
    newest = max(entries, key=entries.__getitem__, default=node)
    # Another node may know other voters than this one.
    without = (voters | (absent if newest == node else frozenset(nodes))) - {newest}
    return ForceQuorumPlan(newest, absent, without, entries.get(newest, 0))
