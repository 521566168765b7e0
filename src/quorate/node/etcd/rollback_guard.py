"""Keep an etcd member whose disk was rolled back (restored from an old image) from voting.

Each node announces its member's Raft log position in heartbeats. This module saves the positions of all members on
disk, so that a rollback is detected even after all nodes lose power. `core.quorum.member_rollback` compares the
positions and decides whether the member may run.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.data_file import has_mismatched_wal
from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.wal import UnreadableWal, read_wal_end
from quorate.core.authority.messages import PeerObservation
from quorate.core.quorum.member_rollback import (
    DataMismatch,
    DelayMemberStart,
    LogAheadOfCluster,
    LogRollback,
    decide_member_start,
    detect_local_rollback,
    detect_rollback,
    detect_running_rollback,
    has_majority_without_member,
    peers_seem_to_have_quorum,
)
from quorate.model.base import CorruptData, Value, decode, encode
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.etcd.member import member_name
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread
from quorate.wire import seen_logs
from quorate.wire.sentinel_channel import MemberProgress, StopProcess

CHECK_INTERVAL_S: Final = 0.2
POSITION_SAVE_INTERVAL_S: Final = 1.0
"""Seconds between two writes of the members' log positions to the disk."""
DATA_COMPARISON_TIMEOUT_S: Final = 10.0
"""How long the member's start waits for a comparison with the store. After that, it starts and is compared later."""


class MemberBlockReason(Value, frozen=True, kw_only=True):
    """The persisted reason why the local etcd member must not start until an administrator intervenes."""

    ahead_of: tuple[int, ...] = ()
    differs: str = ""
    """How the member's data differs from the other members'. Empty if it is blocked because its disk has changes
    that the store lacks."""


class RollbackGuard:
    """Decides whether this node's etcd member may run with the data on its disk."""

    def __init__(
        self, context: NodeContext, is_ahead: Callable[[], Awaitable[bool]], is_listed: Callable[[str], Awaitable[bool]]
    ) -> None:
        """Load the saved Raft log positions of all etcd members.

        `is_ahead()` returns True if etcd has lost changes that this node once read. `is_listed(id)` returns True if
        etcd has a member with that ID. Both may raise StoreError.
        """
        self._context = context
        self._node = context.node
        self._data_dir = data_dir = context.file_paths.store / member_name(context.node)
        self._seen_file = seen_file = context.file_paths.seen_logs
        self.blocked_by: LogRollback | LogAheadOfCluster | DataMismatch | None = None
        """Why the member must not run until it has been rebuilt. None if the member may run."""
        self.damage = ""
        """Why the member cannot start with its files. Empty if no damage is known."""
        self._is_ahead = is_ahead
        self._is_listed = is_listed
        self._blocked_file = member_block_marker_path(data_dir)
        self._own: RaftLogPosition | None = None
        self._last_progress: RaftLogPosition | None = None
        self._had_leader = False
        self._removals = 0
        """How often the member was removed. Results from before a removal do not apply to the new member."""
        self._compared = False
        """True once the store has been compared with what this node had read. That requires a store that works
        without this node's member."""
        self._seen = load_log_positions(seen_file)
        """The last known log position of every node's member, also of this node's own."""
        self._saved = dict(self._seen)

    @property
    def local_log(self) -> RaftLogPosition | None:
        """The log position of this node's member, or None if its data is unusable."""
        return None if self.is_corrupt else self._own

    @property
    def is_corrupt(self) -> bool:
        """True if the member's files are corrupt, or its data differs from the other members'."""
        return bool(self.damage) or isinstance(self.blocked_by, DataMismatch)

    @property
    def needs_rebuild(self) -> bool:
        """True if the local etcd member's data is corrupt or rolled back, and can be discarded without loss."""
        return not isinstance(self.blocked_by, LogAheadOfCluster) and (self.is_corrupt or self.blocked_by is not None)

    def last_seen_log(self, node: int) -> RaftLogPosition | None:
        """Return the latest Raft log position received for a node's etcd member, or None."""
        return self._seen.get(node)

    def mark_corrupt(self, what: str) -> None:
        """Mark the etcd member's files as corrupt, so that peers do not treat them as the most recent data."""
        self.damage = what
        self._context.send_to_sentinel(MemberProgress(None, in_use=False, led=False))

    async def may_start(self) -> bool:
        """Return True if the local etcd member may start: its data is not known to be rolled back or diverged."""
        removals = self._removals
        return await self._check_disk(removals) and removals == self._removals

    async def _check_disk(self, removals: int) -> bool:
        is_torn = await in_thread(has_mismatched_wal, self._data_dir)
        try:
            log_end = await in_thread(read_wal_end, self._data_dir)
            if removals != self._removals:
                return False
            self._own = log_end
        except UnreadableWal as problem:
            log.warning("database member", detail=f"the age of the data on this disk is not known: {problem}")
        blocked_reason: LogRollback | LogAheadOfCluster | DataMismatch | None = load_blocked_reason(self._blocked_file)
        if blocked_reason is None and is_torn:
            blocked_reason = LogRollback((), than_data=True)
        if blocked_reason is not None:
            await self._block_member(blocked_reason)
            return False
        if self._own is None or not self._other_voters():
            self._compared = True
            return True  # a new member has nothing to lose; a sole voter has no peer to query
        lost_entries = detect_local_rollback(self._own, self._seen.get(self._node), self._node)
        if lost_entries is not None:
            await self._block_member(lost_entries)
            return False
        self._context.send_to_sentinel(MemberProgress(self._own, in_use=False, led=False))
        began_s, logged = boot_time_s(), False
        while removals == self._removals:
            report = self._context.report
            heard = report.heard if report is not None else ()
            match decide_member_start(self._own, heard, self._seen, self._other_voters(), boot_time_s() - began_s):
                case LogRollback() | LogAheadOfCluster() as found:
                    await self._block_member(found)
                    return False
                case DelayMemberStart(older=running, refused_by=refused_by):
                    if not logged and refused_by:
                        log.warning(
                            "database member",
                            detail="the etcd member is not started yet: another machine has the identity of "
                            f"this node (reported by node {', '.join(map(str, refused_by))})",
                        )
                    elif not logged and running:
                        log.warning(
                            "database member",
                            detail="the etcd member is not started yet: a member with an older disk must stop "
                            f"first (node {', '.join(map(str, running))})",
                        )
                    logged = logged or bool(running or refused_by)
                    await self._context.stepped()
                case _ if self._has_to_compare(heard) and boot_time_s() - began_s < DATA_COMPARISON_TIMEOUT_S:
                    # Entry counts hide the loss if the other members have since written more entries than they lost.
                    await self._compare()
                    if self.blocked_by is not None or self._compared:
                        return self.blocked_by is None
                    await self._context.stepped()
                case _:
                    return True
        return False

    def _other_voters(self) -> tuple[int, ...]:
        return tuple(spec.node for spec in self._context.nodes() if spec.votes and spec.node != self._node)

    def _total_votes(self) -> int:
        return len(self._other_voters()) + 1 + self._context.quorum_spec.votes

    def _has_to_compare(self, heard: Collection[PeerObservation]) -> bool:
        """Return True if the local etcd member's data should be checked against the cluster's before it starts.

        That is the case if the other members have quorum, or if they probably have and no check has completed yet.
        """
        return has_majority_without_member(heard, self._total_votes()) or (
            not self._compared and peers_seem_to_have_quorum(heard, self._total_votes())
        )

    async def _compare(self) -> None:
        """Block the local etcd member if etcd has removed it, or has lost changes that this node once read."""
        removals = self._removals
        try:
            previous = self._own is not None and not await self._is_listed(self._own.member)
            ahead = await self._is_ahead()
        except StoreError:
            return
        self._compared = True
        if (ahead or previous) and removals == self._removals:
            await self._block_member(LogAheadOfCluster(()) if ahead else LogRollback(()))

    def record_progress(self, member: int, last_entry: int, *, led: bool) -> None:
        """Record the running etcd member's Raft log position. `led` is True if the member has a leader.

        Heartbeats announce the position from the previous call, because etcd may not have flushed the newest entry yet.
        """
        before, self._last_progress = self._last_progress, RaftLogPosition(f"{member:x}", last_entry)
        self._had_leader, self.damage = led, ""
        if before is not None and before.member == self._last_progress.member:
            self._own = before
            self._seen[self._node] = before
            self._context.send_to_sentinel(MemberProgress(before, in_use=True, led=led))

    def ended(self) -> None:
        """Notify the sentinel that the etcd member's process has exited."""
        if self._last_progress is not None:
            self._last_progress, self._had_leader = None, False
            self._context.send_to_sentinel(MemberProgress(self.local_log, in_use=False, led=False))

    def problem(self) -> str:
        """Return a message that says why the etcd member is blocked from running, or "" if it is not blocked."""
        match self.blocked_by:
            case None:
                return ""
            case LogRollback(than_data=True):
                return "its data file is newer than its WAL: the files were copied while the member ran"
            case LogRollback(seen_by=()):
                return "its disk has the data of a removed etcd member: a copy or a snapshot was restored"
            case LogRollback(seen_by=(self._node,)):
                return (
                    "its disk is older than what this node remembers of it: a copy or a snapshot of the etcd "
                    "member was restored"
                )
            case LogRollback(seen_by=nodes):
                seen = ", ".join(map(str, nodes))
                return (
                    f"its disk is older than the data that node {seen} has seen on it: a copy or a snapshot was "
                    "restored"
                )
            case DataMismatch(what=what):
                return what
            case LogAheadOfCluster(of=nodes):
                older = f"an older disk of node {', '.join(map(str, nodes))}" if nodes else "older data"
                return (
                    "its disk has changes that the cluster database does not have: the cluster started without this "
                    f"node, from {older}"
                )

    def on_member_removed(self) -> None:
        """Reset all state after the local member was removed from etcd and its data directory archived."""
        self._removals += 1
        self.damage = ""
        self._blocked_file.unlink(missing_ok=True)
        self.blocked_by, self._own, self._last_progress, self._had_leader = None, None, None, False
        self._compared = True  # the changes that this node had read are no longer on its disk
        self._context.send_to_sentinel(MemberProgress(None, in_use=False, led=False))

    async def run(self) -> None:
        """Periodically check whether the member may run, and save all members' log positions. Never returns."""
        save_at_s = 0.0
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            await self.check()
            if self._seen != self._saved and boot_time_s() >= save_at_s:
                save_at_s = boot_time_s() + POSITION_SAVE_INTERVAL_S
                await self.save()

    async def save(self) -> None:
        """Write the last known log positions to the disk. Log a warning if the write fails."""
        self._saved = dict(self._seen)
        try:
            await in_thread(write_file_atomically, self._seen_file, seen_logs.encode(self._saved))
        except OSError as problem:  # a full disk must not crash the daemon
            log.warning("database member", detail=f"{self._seen_file} cannot be written: {problem}")

    async def check(self) -> None:
        """Record the Raft log positions from heartbeats, and stop the local etcd member if its data is unsafe."""
        report = self._context.report
        if report is None:
            return
        for one in report.heard:
            known = self._seen.get(one.peer.node)
            if one.log is not None and one.log_in_use and not (known and one.log.is_older_than(known)):
                self._seen[one.peer.node] = one.log
        if self.blocked_by is not None:
            return
        if self._last_progress is not None and detect_rollback(self._own, report.heard) is not None:
            led = await self._has_leader()
            older = detect_running_rollback(self._own, self._context.heard(), self._total_votes(), led=led)
            if older is not None:
                await self._block_member(older)
        if (
            self.blocked_by is None
            and not self._compared
            and has_majority_without_member(report.heard, self._total_votes())
        ):
            await self._compare()
        if self.blocked_by is not None:
            self._context.send_to_sentinel(StopProcess("etcd"))

    async def _has_leader(self) -> bool:
        """Return True if the local etcd member has a leader. If the query fails, return the last known answer."""
        try:
            return bool((await self._context.etcd_client.status(self._context.local_member_url())).leader)
        except EtcdError:
            return self._had_leader

    async def block_diverged(self, what: str) -> None:
        """Stop the local etcd member and block its restart, because its data differs from the majority's."""
        await self._block_member(DataMismatch(what))
        self._context.send_to_sentinel(StopProcess("etcd"))

    async def _block_member(self, found: LogRollback | LogAheadOfCluster | DataMismatch) -> None:
        """Block the local etcd member from starting, and log why. Except for a rollback, also persist the block."""
        self.blocked_by, removals = found, self._removals
        self._context.send_to_sentinel(MemberProgress(self.local_log, in_use=False, led=False))
        log.warning("database member", detail=f"the etcd member does not run: {self.problem()}")
        try:
            match found:
                case LogAheadOfCluster(of=nodes):
                    await in_thread(
                        write_file_atomically, self._blocked_file, encode(MemberBlockReason(ahead_of=nodes))
                    )
                case DataMismatch(what=what):
                    await in_thread(write_file_atomically, self._blocked_file, encode(MemberBlockReason(differs=what)))
                case LogRollback():
                    pass
            if removals != self._removals:
                self._blocked_file.unlink(missing_ok=True)
        except OSError as problem:  # a full disk must not crash the daemon
            log.warning("database member", detail=f"{self._blocked_file} cannot be written: {problem}")


def member_block_marker_path(data_dir: Path) -> Path:
    """Return the path of the marker file that blocks the etcd member from starting and holds the reason."""
    return data_dir.with_name(f"{data_dir.name}.kept-down")


def load_blocked_reason(path: Path) -> LogAheadOfCluster | DataMismatch | None:
    """Return the persisted reason why the etcd member must not start, or None if it may start."""
    try:
        found = decode(path.read_bytes(), MemberBlockReason, str(path))
    except FileNotFoundError:
        return None
    except OSError, CorruptData:
        return LogAheadOfCluster(())  # the file exists, but its reason cannot be read
    return DataMismatch(found.differs) if found.differs else LogAheadOfCluster(found.ahead_of)


def load_log_positions(path: Path) -> dict[int, RaftLogPosition]:
    """Return the last known log position of each node's member; empty if the file is missing or corrupt."""
    try:
        return seen_logs.decode(path.read_bytes())
    except OSError, ValueError:
        return {}
