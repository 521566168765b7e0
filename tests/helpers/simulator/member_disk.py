"""Simulate a node's etcd member: how far the log on its disk goes, and whether the member may vote.

The store itself is one engine (`simulator.store`). This module simulates that every acknowledged write is on a
majority of disks, and that a disk can be replaced by an older copy. The simulated member follows the same rules as
`node.etcd.rollback_guard`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from fakes.store_engine import MemoryEngine

from quorate.core.authority.messages import SentinelReport
from quorate.core.quorum.member_rollback import (
    DelayMemberStart,
    LogAheadOfCluster,
    LogRollback,
    decide_member_start,
    detect_running_rollback,
)
from quorate.model.quorum.member_log import RaftLogPosition
from simulator.connections import Media
from simulator.machine import Machine

REBUILT_S = 1.0
"""The time in seconds until a rebuilt etcd member votes again."""


class MemberDisk:
    """Simulates the etcd member of one node, with its disk."""

    def __init__(
        self,
        machine: Machine,
        *,
        media: Media,
        engine: MemoryEngine,
        disks: Mapping[int, MemberDisk],
        on_log: Callable[[RaftLogPosition, bool, bool], None],
    ) -> None:
        self.runs = False
        """True if the member runs and votes."""
        self.last_entry = 0
        self._machine = machine
        self._media = media
        self._engine = engine
        self._disks = disks
        self._on_log = on_log
        """Tells the sentinel the log, if the member runs, and if it has a leader."""
        self._timeline = machine.timeline
        self._made = 1
        self._seen: dict[int, RaftLogPosition] = {}
        """What the node remembers of the other members' logs, on the same disk as its own member."""
        self._asked_at: float | None = None
        self._rebuilt_at: float | None = None

    @property
    def seen(self) -> dict[int, RaftLogPosition]:
        """Return what the node remembers of the other members' logs, as a starting sentinel reads it from the disk."""
        return dict(self._seen)

    def stop(self) -> None:
        """Stop the etcd member, because the sentinel of its node has exited."""
        self.runs, self._asked_at, self._rebuilt_at = False, None, None

    def put_back(self, part: float) -> None:
        """Replace the disk by an older copy, which has only the given part (0 to 1) of the log."""
        self.last_entry = int(self.last_entry * part)

    def look(self, report: SentinelReport) -> None:
        """Decide from the last report of the sentinel whether the member runs, as the daemon of a real node does."""
        machine, now = self._machine, self._machine.clock()
        own = RaftLogPosition(f"{machine.number}.{self._made}", self.last_entry)
        for one in report.heard:
            known = self._seen.get(one.peer.node)
            if one.log is not None and one.log_in_use and not (known and one.log.is_older_than(known)):
                self._seen[one.peer.node] = one.log
        if machine.number not in self._disks:
            return
        self._asked_at = now if self._asked_at is None else self._asked_at
        self._decide(own, report, now - self._asked_at)
        self._on_log(own, self.runs, self.runs and bool(self._media.leader))

    def _decide(self, own: RaftLogPosition, report: SentinelReport, waited_s: float) -> None:
        """Start the member, or stop and rebuild it if its disk is older than what other nodes have seen of it."""
        led = self.runs and bool(self._media.leader)
        if detect_running_rollback(own, report.heard, len(self._disks), led=led) is not None:
            self.runs = False
            self._rebuild(self._machine.clock())
        elif not self.runs:
            others = [n for n in self._disks if n != self._machine.number]
            decision = decide_member_start(own, report.heard, self._seen, others, waited_s)
            self.runs = not isinstance(decision, LogRollback | LogAheadOfCluster | DelayMemberStart)

    def _rebuild(self, now: float) -> None:
        """Rebuild the member as soon as all other voters are up."""
        others = [one for one in self._disks.values() if one is not self]
        if not self._media.leader or not all(one._machine.powered and one.runs for one in others):
            self._rebuilt_at = None
        elif self._rebuilt_at is None:
            self._rebuilt_at = now + REBUILT_S
        elif now >= self._rebuilt_at:
            self._rebuilt_at, self.runs = None, True
            self._made += 1
            self.last_entry = self._engine.revision
            self._timeline.counts[(0, "member made anew")] += 1
