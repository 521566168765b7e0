"""Detect that the disk of a node's etcd member was rolled back, before the member starts.

If a voter's disk is restored from an older image, a majority may lack a committed change and elect a leader without it.
So every node remembers the Raft log positions of its peers. Before a node starts its member, it asks the peers which
position they last saw. This exchange uses heartbeats, because etcd may not be running.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final, Literal

from quorate.core.authority.messages import PeerObservation
from quorate.model.base import LocalValue
from quorate.model.quorum.member_log import RaftLogPosition

ROLLBACK_QUERY_TIMEOUT_S: Final = 2.0
"""How long a node waits for responses from the other voters before its member starts, in seconds.

A member that starts without responses does no harm, because it cannot win an election alone."""


class LogRollback(LocalValue):
    """Decision: the local etcd member must not vote, because its Raft log was rolled back."""

    seen_by: tuple[int, ...]
    """The nodes that have seen a longer Raft log; empty if etcd no longer lists the member on this disk."""
    than_data: bool = False
    """True if the etcd member's database file shows that its Raft log was once longer."""


class DelayMemberStart(LocalValue):
    """Decision: delay the start of the local etcd member until a disk rollback can be ruled out."""

    older: tuple[int, ...] = ()
    """Voters whose etcd members run with a shorter Raft log than this node last saw on them."""
    refused_by: tuple[int, ...] = ()
    """Nodes that have a different machine on record for this node. Two members with one identity must not vote."""


class LogAheadOfCluster(LocalValue):
    """Decision: the local etcd member must not start, because it has changes that the cluster has lost.

    The cluster lost them because another voter's disk was rolled back. If the local member started, it would corrupt
    its own data or crash repeatedly. An operator must check the nodes first.
    """

    of: tuple[int, ...]
    """The nodes whose disks were rolled back; empty if unknown."""


class DataMismatch(LocalValue):
    """Decision: the local etcd member must not run, because its data differs from the majority's.

    If it became leader, the others would follow a Raft log that does not match their data.
    """

    what: str


StartDecision = Literal["start"] | LogRollback | LogAheadOfCluster | DelayMemberStart


def detect_rollback(own: RaftLogPosition | None, heard: Iterable[PeerObservation]) -> LogRollback | None:
    """Return a rollback decision if peers have seen a longer Raft log than the local etcd member has, or None."""
    seen_by = {one.peer.node for one in heard if one.seen_log is not None and own and own.is_older_than(one.seen_log)}
    return LogRollback(tuple(sorted(seen_by))) if seen_by else None


def detect_local_rollback(
    own: RaftLogPosition, remembered_log: RaftLogPosition | None, node: int
) -> LogRollback | None:
    """Return `LogRollback` if the local Raft log position `own` is behind `remembered_log`; otherwise None.

    The node saves `remembered_log` outside etcd's data directory, so this detects a restore of that directory alone.
    """
    return LogRollback((node,)) if remembered_log is not None and own.is_older_than(remembered_log) else None


def detect_running_rollback(
    own: RaftLogPosition | None, heard: Collection[PeerObservation], voters: int, *, led: bool
) -> LogRollback | None:
    """Return `LogRollback` if the running etcd member must stop because its log was rolled back, or None.

    `voters` is the number of voters, and `led` is True if the member sees a Raft leader. As an exception, a rolled-back
    member keeps running if `led` is True and quorum needs its vote. Stopping would not recover the lost changes.
    """
    older = detect_rollback(own, heard)
    if older is None or not led:
        return older
    return older if has_majority_without_member(heard, voters) else None


def has_majority_without_member(heard: Iterable[PeerObservation], voters: int) -> bool:
    """Return True if peers' heartbeats show that a majority of etcd voters works without the local member."""
    return 2 * sum(one.log_led for one in heard if not one.silent) > voters


def peers_seem_to_have_quorum(heard: Iterable[PeerObservation], voters: int) -> bool:
    """Return True if a peer reports an etcd leader although this node's member is stopped.

    Such a report can be stale just after the member has exited. With only two voters, the result is always False.
    """
    return voters > 2 and any(one.log_led and not one.silent for one in heard)


def decide_member_start(
    own: RaftLogPosition | None,
    heard: Iterable[PeerObservation],
    seen: Mapping[int, RaftLogPosition],
    others: Collection[int],
    waited_s: float,
) -> StartDecision:
    """Decide whether the local etcd member may start now, or must not because a disk may have been rolled back.

    `own` is the local Raft log position, and `seen` holds the last known positions of the peers. `others` are the other
    voters, and `waited_s` is the time since this node first queried them.

    The peers report this node's last known position. One response from a node that is up is enough. If no node is up,
    as after a power loss, the start waits until all voters have responded or the query times out.
    """
    responses = [one for one in heard if not one.silent]
    older = detect_rollback(own, responses)
    if older is not None:
        return older
    refused_by = tuple(sorted(one.peer.node for one in responses if one.refuses))
    if refused_by:
        return DelayMemberStart(refused_by=refused_by)
    running = [one for one in responses if one.log is not None and one.log_in_use and one.peer.node in seen]
    late = sorted(one.peer.node for one in running if one.log and one.log.is_older_than(seen[one.peer.node]))
    if late:
        led = [one.peer.node for one in responses if one.log_led]
        needed = 2 * len(set(led) - set(late)) <= len(others) + 1
        if set(late) & set(led) and needed and waited_s >= ROLLBACK_QUERY_TIMEOUT_S:
            return LogAheadOfCluster(tuple(late))
        return DelayMemberStart(tuple(late))  # heartbeats tell these voters that their disks are old
    if any(one.up for one in responses) or set(others) <= {one.peer.node for one in responses}:
        return "start"
    return "start" if waited_s >= ROLLBACK_QUERY_TIMEOUT_S else DelayMemberStart()
