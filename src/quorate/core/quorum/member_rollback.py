"""Decide whether a node's etcd member may start with the data on its disk, or they were rolled back (decision 0130).

Every acknowledged change is on the disks of a majority of voters. If one of these disks is restored from an older
image, a majority may lack the change, and could elect a leader without it. So every node remembers how long the Raft
logs of the other members were, and queries the others before its own member starts. Heartbeats carry the query and the
responses, because etcd may not be running at that time.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final, Literal

from quorate.core.authority.messages import Heard
from quorate.model.base import LocalValue
from quorate.model.quorum.member_log import MemberLog

RESPONSE_TIMEOUT_S: Final = 2.0
"""How long a node waits for responses from the other voters before its member starts, in seconds.

A member that starts without responses does no harm, because it cannot win an election alone."""


class OlderLog(LocalValue):
    """Decision: the member must not vote with the log on its disk, because nodes have seen more of this log."""

    seen_by: tuple[int, ...]
    """The nodes that have seen more; empty if etcd no longer lists the member on this disk."""
    than_data: bool = False
    """True if the member's own data file shows that the log was longer."""


class StartLater(LocalValue):
    """Decision: the member must wait before it starts, because the node does not know enough yet."""

    older: tuple[int, ...] = ()
    """Voters whose members run with an older log than this node has seen of them."""
    refused_by: tuple[int, ...] = ()
    """Nodes that take another machine for this node. Two members with the same identity must not vote."""


class LogAhead(LocalValue):
    """Decision: the member must not start, because the store continued without changes that only this disk has.

    A majority of voters works, but it needs a member whose disk is older than the log that this node has seen of it. If
    this node's member started, it would corrupt its data, or crash repeatedly. An operator must check the nodes first.
    """

    of: tuple[int, ...]
    """The nodes with an older disk; empty if nobody knows which disks are older."""


class DifferentData(LocalValue):
    """Decision: the member must not run, because its data differ from the data of a majority.

    If a member with different data became leader, the others would follow a log that does not fit their data.
    """

    what: str


StartDecision = Literal["start"] | OlderLog | LogAhead | StartLater


def detect_rollback(own: MemberLog | None, heard: Iterable[Heard]) -> OlderLog | None:
    """Return which nodes have seen more of this member's log than its disk holds; None if no node has."""
    seen_by = {one.peer.node for one in heard if one.seen_log is not None and own and own.is_older_than(one.seen_log)}
    return OlderLog(tuple(sorted(seen_by))) if seen_by else None


def detect_local_rollback(own: MemberLog, remembered_log: MemberLog | None, node: int) -> OlderLog | None:
    """Return `OlderLog` if the member's disk lacks entries of which this node itself knows; otherwise None.

    In that case only the etcd data directory was rolled back, not the rest of the node's state. Without this check, the
    cluster could continue from the older disk. The node would later compare the store with what it had read before, and
    believe that its own disk has more.
    """
    return OlderLog((node,)) if remembered_log is not None and own.is_older_than(remembered_log) else None


def reason_to_stop(own: MemberLog | None, heard: Collection[Heard], voters: int, *, led: bool) -> OlderLog | None:
    """Return which nodes have seen more of the running member's log, if the member must stop because of them.

    `voters` is the number of all voters. If a working majority (`led`) needs this member, it is too late: the majority
    has already written more. Stopping the member would take the store down, and bring no lost change back.
    """
    older = detect_rollback(own, heard)
    if older is None or not led:
        return older
    return older if has_majority_without_member(heard, voters) else None


def has_majority_without_member(heard: Iterable[Heard], voters: int) -> bool:
    """Return True if the nodes' members prove that a majority of all voters works without this node's member."""
    return 2 * sum(one.log_led for one in heard if not one.silent) > voters


def seems_quorate_while_stopped(heard: Iterable[Heard], voters: int) -> bool:
    """Return True if a majority of all voters seems to work while this node's member is stopped.

    One member with a leader is enough: its majority cannot need a stopped member. This can be wrong for a moment after
    this node's member has exited, until the others notice. With two voters it is always wrong.
    """
    return voters > 2 and any(one.log_led and not one.silent for one in heard)


def decide_start(
    own: MemberLog | None,
    heard: Iterable[Heard],
    seen: Mapping[int, MemberLog],
    others: Collection[int],
    waited_s: float,
) -> StartDecision:
    """Decide whether this node's etcd member may start now.

    `own` is the log on this node's disk. `seen` holds the newest logs that this node has seen of the other members.
    `others` are the other nodes that vote, and `waited_s` is the time since this node first queried them.

    The response of one node that is up is enough, because that node heard this one until it stopped. After a power loss
    of all nodes none is up, so each node may be the only one that saw the newest log.
    """
    responses = [one for one in heard if not one.silent]
    older = detect_rollback(own, responses)
    if older is not None:
        return older
    refused_by = tuple(sorted(one.peer.node for one in responses if one.refuses))
    if refused_by:
        return StartLater(refused_by=refused_by)
    running = [one for one in responses if one.log is not None and one.log_in_use and one.peer.node in seen]
    late = sorted(one.peer.node for one in running if one.log and one.log.is_older_than(seen[one.peer.node]))
    if late:
        led = [one.peer.node for one in responses if one.log_led]
        needed = 2 * len(set(led) - set(late)) <= len(others) + 1
        if set(late) & set(led) and needed and waited_s >= RESPONSE_TIMEOUT_S:
            return LogAhead(tuple(late))
        return StartLater(tuple(late))  # heartbeats tell these voters that their disks are old
    if any(one.up for one in responses) or set(others) <= {one.peer.node for one in responses}:
        return "start"
    return "start" if waited_s >= RESPONSE_TIMEOUT_S else StartLater()
