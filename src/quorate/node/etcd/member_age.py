"""Prevent a database member with an older disk from voting, and remember the log positions of the other members.

`core.quorum.member_age` decides if a member may run. This module reads the last log position of this node's member from
the disk, and reports it to the sentinel. The sentinel sends this log position in heartbeats. This module also stores
the log positions that other nodes report in heartbeats. After a loss of power of all nodes, only the stored log
positions can show that a disk is older.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.data_file import has_wrong_log
from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.log_end import UnreadableLog, read_log_end
from quorate.core.authority.messages import Heard
from quorate.core.quorum.member_age import (
    DifferentData,
    LogAhead,
    OlderLog,
    StartLater,
    has_to_stop,
    is_older,
    lacks_own_entries,
    may_start,
    works_while_stopped,
    works_without,
)
from quorate.model.base import Damaged, Value, decode, encode
from quorate.model.quorum.member_log import MemberLog
from quorate.node.config.identity import write_file
from quorate.node.context import NodeContext
from quorate.node.etcd.member import member_name
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread
from quorate.wire import seen_logs
from quorate.wire.sentinel_channel import EndProcess, MemberProgress

CHECK_INTERVAL_S: Final = 0.2
SAVE_S: Final = 1.0
"""Seconds between two writes of the members' log positions to the disk."""
COMPARE_LIMIT_S: Final = 10.0
"""Seconds that the start of the member waits for a comparison with the database.

After that time, the member is started, and its data are compared later.
"""


class BlockedMember(Value, frozen=True, kw_only=True):
    """Stores why a database member must not run until a person has decided, even after a restart of the node."""

    ahead_of: tuple[int, ...] = ()
    differs: str = ""
    """How the member's data differ from those of other members.

    Empty if the member must not run because its disk has changes that the database lacks.
    """


class MemberAge:
    """Decides if this node's database member may run with the data on its disk."""

    def __init__(
        self, context: NodeContext, is_ahead: Callable[[], Awaitable[bool]], is_listed: Callable[[str], Awaitable[bool]]
    ) -> None:
        """Prepare the comparison.

        `is_ahead` returns True if the database lacks changes that this node had read. `is_listed` returns True if etcd
        has a member with that id. Both functions may raise StoreError.
        """
        self._context = context
        self._node = context.node
        self._data_dir = data_dir = context.file_paths.store / member_name(context.node)
        self._seen_file = seen_file = context.file_paths.seen_logs
        self.stopped: OlderLog | LogAhead | DifferentData | None = None
        """Why the member must not run until it has been rebuilt. None if the member may run."""
        self.damage = ""
        """Why the member cannot start with its files. Empty if no damage is known."""
        self._is_ahead = is_ahead
        self._is_listed = is_listed
        self._blocked_file = blocked_member_file(data_dir)
        self._own: MemberLog | None = None
        self._last_progress: MemberLog | None = None
        self._led = False
        self._removals = 0
        """How often the member was removed. What was found out before a removal says nothing about the new member."""
        self._compared = False
        """True if the database has been compared with what this node had read before.

        Only a database that works without this node's member can be compared.
        """
        self._seen = load_seen(seen_file)
        """The last known log position of every node's member, also of this node's own."""
        self._saved = dict(self._seen)

    @property
    def own_log(self) -> MemberLog | None:
        """The log of this node's member, if its data can be used."""
        return None if self.is_damaged else self._own

    @property
    def is_damaged(self) -> bool:
        """True if the member's files are broken, or have wrong values."""
        return bool(self.damage) or isinstance(self.stopped, DifferentData)

    @property
    def needs_rebuild(self) -> bool:
        """True if the member cannot run, and has no changes that a person must look at first."""
        return not isinstance(self.stopped, LogAhead) and (self.is_damaged or self.stopped is not None)

    def seen_of(self, node: int) -> MemberLog | None:
        """Return the newest log position that this node has seen of another node's member."""
        return self._seen.get(node)

    def damaged(self, what: str) -> None:
        """Note that the member cannot start with its files. Other nodes must not take them for the newest data."""
        self.damage = what
        self._context.send_to_sentinel(MemberProgress(None, in_use=False, led=False))

    async def may_start(self) -> bool:
        """Return True if the member may start with the data on its disk, as far as the other voters know."""
        removals = self._removals
        return await self._check_disk(removals) and removals == self._removals

    async def _check_disk(self, removals: int) -> bool:
        is_torn = await in_thread(has_wrong_log, self._data_dir)
        try:
            log_end = await in_thread(read_log_end, self._data_dir)
            if removals != self._removals:
                return False
            self._own = log_end
        except UnreadableLog as problem:
            log.warning("database member", detail=f"the age of the data on this disk is not known: {problem}")
        blocked_reason: OlderLog | LogAhead | DifferentData | None = load_blocked_reason(self._blocked_file)
        if blocked_reason is None and is_torn:
            blocked_reason = OlderLog((), than_data=True)
        if blocked_reason is not None:
            await self._block_member(blocked_reason)
            return False
        if self._own is None or not self._other_voters():
            self._compared = True
            return True  # a new member has nothing to lose; a sole voter has nobody to ask
        lost_entries = lacks_own_entries(self._own, self._seen.get(self._node), self._node)
        if lost_entries is not None:
            await self._block_member(lost_entries)
            return False
        self._context.send_to_sentinel(MemberProgress(self._own, in_use=False, led=False))
        began_s, logged = boot_time_s(), False
        while removals == self._removals:
            report = self._context.report
            heard = report.heard if report is not None else ()
            match may_start(self._own, heard, self._seen, self._other_voters(), boot_time_s() - began_s):
                case OlderLog() | LogAhead() as found:
                    await self._block_member(found)
                    return False
                case StartLater(older=running, refused_by=refused_by):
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
                case _ if self._has_to_compare(heard) and boot_time_s() - began_s < COMPARE_LIMIT_S:
                    # If the other members have written more entries than they had lost, the numbers of log entries do
                    # not show the loss.
                    await self._compare()
                    if self.stopped is not None or self._compared:
                        return self.stopped is None
                    await self._context.stepped()
                case _:
                    return True
        return False

    def _other_voters(self) -> tuple[int, ...]:
        """Return the other nodes that vote."""
        return tuple(spec.node for spec in self._context.nodes() if spec.votes and spec.node != self._node)

    def _voters(self) -> int:
        """Return the number of all votes: those of the nodes, and the vote of the quorum resource."""
        return len(self._other_voters()) + 1 + self._context.quorum_spec.votes

    def _has_to_compare(self, heard: Collection[Heard]) -> bool:
        """Return True if this node's stopped member must be compared with a database that works without it.

        A member that has already been compared starts again without delay, unless the other nodes prove that they do
        not need it.
        """
        return works_without(heard, self._voters()) or (
            not self._compared and works_while_stopped(heard, self._voters())
        )

    async def _compare(self) -> None:
        """Keep the member from running if its disk does not match the present state of the database.

        If the database does not answer, the next call tries again.
        """
        removals = self._removals
        try:
            former = self._own is not None and not await self._is_listed(self._own.member)
            ahead = await self._is_ahead()
        except StoreError:
            return
        self._compared = True
        if (ahead or former) and removals == self._removals:
            await self._block_member(LogAhead(()) if ahead else OlderLog(()))

    def looked(self, member: int, last_entry: int, *, led: bool) -> None:
        """Note the log position of the running member, and if the member has a leader.

        The sentinel gets each log position one call later. By then the log entry is certainly on the disk: a member
        counts an entry a moment before it has written the entry.
        """
        before, self._last_progress = self._last_progress, MemberLog(f"{member:x}", last_entry)
        self._led, self.damage = led, ""
        if before is not None and before.member == self._last_progress.member:
            self._own = before
            self._seen[self._node] = before
            self._context.send_to_sentinel(MemberProgress(before, in_use=True, led=led))

    def ended(self) -> None:
        """Report to the sentinel that the member's process has ended."""
        if self._last_progress is not None:
            self._last_progress, self._led = None, False
            self._context.send_to_sentinel(MemberProgress(self.own_log, in_use=False, led=False))

    def problem(self) -> str:
        """Return what is wrong with the disk of the member, as text for people. Return "" if nothing is wrong."""
        match self.stopped:
            case None:
                return ""
            case OlderLog(than_data=True):
                return "its data file is newer than its WAL: the files were copied while the member ran"
            case OlderLog(seen_by=()):
                return "its disk has the data of a removed etcd member: a copy or a snapshot was restored"
            case OlderLog(seen_by=(self._node,)):
                return (
                    "its disk is older than what this node remembers of it: a copy or a snapshot of the etcd "
                    "member was restored"
                )
            case OlderLog(seen_by=nodes):
                seen = ", ".join(map(str, nodes))
                return (
                    f"its disk is older than the data that node {seen} has seen on it: a copy or a snapshot was "
                    "restored"
                )
            case DifferentData(what=what):
                return what
            case LogAhead(of=nodes):
                older = f"an older disk of node {', '.join(map(str, nodes))}" if nodes else "older data"
                return (
                    "its disk has changes that the cluster database does not have: the cluster started without this "
                    f"node, from {older}"
                )

    def member_removed(self) -> None:
        """Forget the former member, because it was removed from etcd and its folder was archived."""
        self._removals += 1
        self.damage = ""
        self._blocked_file.unlink(missing_ok=True)
        self.stopped, self._own, self._last_progress, self._led = None, None, None, False
        self._compared = True  # the changes that this node had read are no longer on its disk
        self._context.send_to_sentinel(MemberProgress(None, in_use=False, led=False))

    async def run(self) -> None:
        """Check again and again if the member may run, and store the log positions of all members. Never returns."""
        save_at_s = 0.0
        while True:
            await self._context.rest(CHECK_INTERVAL_S)
            await self.check()
            if self._seen != self._saved and boot_time_s() >= save_at_s:
                save_at_s = boot_time_s() + SAVE_S
                await self.save()

    async def save(self) -> None:
        """Write the last known log positions to the disk. Log a warning if the write fails."""
        self._saved = dict(self._seen)
        try:
            await in_thread(write_file, self._seen_file, seen_logs.encode(self._saved))
        except OSError as problem:  # a full disk must not end the service
            log.warning("database member", detail=f"{self._seen_file} cannot be written: {problem}")

    async def check(self) -> None:
        """Note the log positions in heartbeats. Stop this node's member if it must not run with its data."""
        report = self._context.report
        if report is None:
            return
        for one in report.heard:
            known = self._seen.get(one.peer.node)
            if one.log is not None and one.log_in_use and not (known and one.log.is_older_than(known)):
                self._seen[one.peer.node] = one.log
        if self.stopped is not None:
            return
        if self._last_progress is not None and is_older(self._own, report.heard) is not None:
            led = await self._has_leader()
            older = has_to_stop(self._own, self._context.heard(), self._voters(), led=led)
            if older is not None:
                await self._block_member(older)
        if self.stopped is None and not self._compared and works_without(report.heard, self._voters()):
            await self._compare()
        if self.stopped is not None:
            self._context.send_to_sentinel(EndProcess("etcd"))

    async def _has_leader(self) -> bool:
        """Ask the member now: since its last answer, it may have elected a leader that needs it."""
        try:
            return bool((await self._context.etcd_client.status(self._context.own_member_url())).leader)
        except EtcdError:
            return self._led

    async def differs(self, what: str) -> None:
        """Stop the running member, because its data differ from the data on which a majority of members agrees."""
        await self._block_member(DifferentData(what))
        self._context.send_to_sentinel(EndProcess("etcd"))

    async def _block_member(self, found: OlderLog | LogAhead | DifferentData) -> None:
        """Keep this node's member from running.

        The reason is stored on the disk. Only an older disk is not stored as a reason, because the next start detects
        it again.
        """
        self.stopped, removals = found, self._removals
        self._context.send_to_sentinel(MemberProgress(self.own_log, in_use=False, led=False))
        log.warning("database member", detail=f"the etcd member does not run: {self.problem()}")
        try:
            match found:
                case LogAhead(of=nodes):
                    await in_thread(write_file, self._blocked_file, encode(BlockedMember(ahead_of=nodes)))
                case DifferentData(what=what):
                    await in_thread(write_file, self._blocked_file, encode(BlockedMember(differs=what)))
                case OlderLog():
                    pass
            if removals != self._removals:
                self._blocked_file.unlink(missing_ok=True)
        except OSError as problem:  # a full disk must not end the service
            log.warning("database member", detail=f"{self._blocked_file} cannot be written: {problem}")


def blocked_member_file(data_dir: Path) -> Path:
    """Return the path of the file that says why a member must not run.

    The file lies beside the member's data folder. If the file does not exist, the member may run.
    """
    return data_dir.with_name(f"{data_dir.name}.kept-down")


def load_blocked_reason(path: Path) -> LogAhead | DifferentData | None:
    """Return why a former service kept the member from running. Return None if the member may run."""
    try:
        found = decode(path.read_bytes(), BlockedMember, str(path))
    except FileNotFoundError:
        return None
    except (OSError, Damaged):
        return LogAhead(())  # the file exists, but its reason cannot be read
    return DifferentData(found.differs) if found.differs else LogAhead(found.ahead_of)


def load_seen(path: Path) -> dict[int, MemberLog]:
    """Return the last known log position of every node's member. Return nothing if the file is missing or damaged."""
    try:
        return seen_logs.decode(path.read_bytes())
    except (OSError, ValueError):
        return {}
