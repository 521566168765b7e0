"""Monitor this node's etcd member, and report to the cluster if it fails.

The node writes the failure report through the other etcd members. The write is rejected if the node's cluster
membership or its previous report has changed meanwhile (design §4, rule 14).

etcd does not detect silent disk corruption. So after the local member starts, this node prefers the other members for
reads until a hash comparison shows that all have the same data.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.errors import EtcdError, NoResponse, NotSent
from quorate.adapters.process.proc import start_time_ticks
from quorate.core.authority.membership import MAX_JOIN_DELAY_S
from quorate.core.quorum.member_health import (
    MemberHealth,
    compare_data_hashes,
    find_corruption,
    find_failure_cause,
    parse_member_metrics,
    port_in_use_message,
)
from quorate.core.quorum.member_rollback import LogAheadOfCluster, LogRollback
from quorate.core.timings.member_timings import desired_election_timeout_ms, is_profile_changing
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.problems import Problem, error
from quorate.model.quorum.store_member import DiskDivergence, EtcdMemberStatus, NearlyFullDisk
from quorate.model.records import Guard, KeyUnchanged, Put, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.etcd.member import member_name
from quorate.node.etcd.port_check import PortConflictDetector
from quorate.node.etcd.rollback_guard import RollbackGuard
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 1.0
START_POLL_INTERVAL_S: Final = 0.05
IDLE_POLL_INTERVAL_S: Final = 5.0
"""Seconds between status requests to a healthy member while the store is idle and all nodes are reachable."""
FSYNC_METRICS_INTERVAL_S: Final = 30.0
DATA_COMPARISON_INTERVAL_S: Final = 900.0
DATA_COMPARISON_RETRY_S: Final = 10.0
START_TIME_TOLERANCE_S: Final = 2.0
LOG_TAIL_BYTES: Final = 64 << 10


class MemberHealthTask:
    """Monitors this node's etcd member and reports its failures."""

    def __init__(
        self,
        context: NodeContext,
        age: RollbackGuard,
        ports: PortConflictDetector,
        trust_changed: Callable[[], None],
        lost_changes: Callable[[], Problem | None],
        now: Callable[[], float] = boot_time_s,
        *,
        full_disks: Callable[[], tuple[NearlyFullDisk, ...]] = tuple,
    ) -> None:
        """Set up the monitor. The callback `lost_changes` reports whether etcd has lost committed changes."""
        self._context = context
        self._view = context.view
        self._store = context.store
        self._node = context.node
        self._etcd_client = context.etcd_client
        self._trust_changed = trust_changed
        self._age = age
        self._ports = ports
        self._full_disks = full_disks
        self._now = now
        self._lost_changes = lost_changes
        self._health = MemberHealth()
        self._measure_at = 0.0
        self._responses: tuple[int, ...] = ()
        """The cache revisions at the member's last two responses, if nothing has failed since."""
        self._responded_at = 0.0
        self.trusted = True
        """True if the member's data has been compared since it started, or if it ran before this daemon started."""
        self._pid = 0
        self._began_s = now()
        self._compare_at = self._began_s + DATA_COMPARISON_RETRY_S
        self._differs = ""
        self._disagrees = ""
        self._log = context.file_paths.log / "etcd.log"
        self._old_log_bytes: int | None = None
        """The size of the log at the first check, or when the member last worked. Earlier lines explain no failure."""
        self._silent_from: int | None = None
        """The size of etcd's log file when the member stopped responding. One crash does not prove corruption."""

    async def run(self) -> None:
        """Check this node's etcd member every `CHECK_INTERVAL_S`."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            try:
                await self.check()
            except StoreError:
                continue  # store problems are reported elsewhere; the next check writes the report

    async def until_member_has_started(self) -> None:
        """Wait for the first read of the store. Then wait until the member has a leader, or is not about to get one."""
        context = self._context
        while not context.cache_updated_at:
            await context.stepped()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MAX_JOIN_DELAY_S):
                while (endpoint := context.local_member_url()) and self._age.blocked_by is None:
                    with contextlib.suppress(EtcdError):
                        if (await self._etcd_client.status(endpoint)).leader:
                            return
                    await asyncio.sleep(START_POLL_INTERVAL_S)

    async def check(self) -> None:
        """Check this node's etcd member, and update its status record on a change. May raise StoreError."""
        endpoint = self._context.local_member_url()
        await self._ports.check()
        if self._old_log_bytes is None:
            self._old_log_bytes = await in_thread(_size, self._log)
        if not endpoint and (own := self._context.local_spec()).vote_pending:
            await self._check_learner(endpoint := own.client_url)
        elif not endpoint:
            self._health.reset()
            self._silent_from = None
            self._differs, self._disagrees = "", ""
        elif self._age.blocked_by is not None:
            self._differs = self._age.problem()
            self._trust(False)
        elif self._is_quiet():
            self._health.record_check(self._now(), responded=True)
        else:
            responses, self._responses = self._responses, ()
            try:
                revision, pid = self._view.position.revision, self._pid
                status = await self._etcd_client.status(endpoint)
                if status.leader and pid == self._pid:
                    self._responses, self._responded_at = (*responses[-1:], revision), self._now()
                self._silent_from = None
                self._age.record_progress(status.header.member_id, status.raftIndex, led=bool(status.leader))
                self._health.record_check(self._now(), responded=True)
                if self._now() >= self._compare_at:
                    await self._compare_data(endpoint, status.header.revision, has_leader=bool(status.leader))
                await self._measure(endpoint)
            except NotSent, NoResponse:
                self._health.record_check(self._now(), responded=False)
                await self._detect_corruption()
            except EtcdError:
                self._health.record_check(self._now(), responded=True)  # an error response, for example no leader
        fails = self._health.has_failed(self._now()) or bool(self._differs)
        await self._write_report(bool(self._ports.port) or (bool(endpoint) and fails))

    async def _detect_corruption(self) -> None:
        file_paths = self._context.file_paths
        size = await in_thread(_size, self._log)
        self._silent_from = size if self._silent_from is None else min(size, self._silent_from)
        if not self._health.has_failed(self._now()) or self._lost_changes() or self._age.damage:
            return
        if not file_status.exists(file_paths.store / member_name(self._node)):
            self._age.mark_corrupt("its data directory is missing")
        elif damage := find_corruption(await in_thread(_tail, self._log, self._silent_from)):
            self._silent_from = None
            self._age.mark_corrupt(damage)

    async def _check_learner(self, endpoint: str) -> None:
        """Record whether this node's etcd learner responds, so that a dead one is not shown as pending forever."""
        try:
            await self._etcd_client.status(endpoint)
        except EtcdError as problem:
            self._health.record_check(self._now(), responded=not isinstance(problem, NotSent | NoResponse))
        else:
            self._health.record_check(self._now(), responded=True)

    def _is_quiet(self) -> bool:
        """Return True if the cluster is idle, so that this health check need not poll the local etcd member.

        The last two polls must have seen the current revision, because the Raft log position lags by one poll.
        """
        context, revision = self._context, self._view.position.revision
        return (
            self._responses == (revision, revision)
            and self._now() < min(self._responded_at + IDLE_POLL_INTERVAL_S, self._compare_at)
            and context.cache_age_s() < CHECK_INTERVAL_S
            and not (context.report is None or context.report.silent)
        )

    def set_pid(self, pid: int) -> None:
        """Record the member's PID as reported by the sentinel; 0 if it is not running."""
        if pid != self._pid:
            self._responses = ()
        if pid == 0:
            self._age.ended()
        if pid in {0, self._pid}:
            return
        fresh = bool(self._pid) or _age_s(pid, self._now()) < self._now() - self._began_s + START_TIME_TOLERANCE_S
        self._pid = pid
        if fresh:
            self._differs, self._disagrees, self._compare_at = "", "", self._now()
            self._trust(False)

    def problem(self) -> Problem | None:
        """Return a problem if the etcd members have different data and etcd does not record that fact yet.

        A node with diverged data may be unable to write to etcd, and must then report the problem itself.
        """
        known, name = self._view.store_member_status(self._node), self._context.local_spec().name
        if not self._disagrees or (known is not None and known.data_difference):
            return None
        return error("store_members_disagree", where=f"node.{name}", node=name, difference=self._disagrees)

    def _trust(self, trusted: bool) -> None:
        if trusted != self.trusted:
            self.trusted = trusted
            self._trust_changed()

    async def _compare_data(self, endpoint: str, own_revision: int, *, has_leader: bool) -> None:
        revision = self._view.position.revision
        if not revision or (own_revision < revision and not has_leader):
            return
        others: dict[str, str] = {}
        for name, url in self._context.other_member_urls().items():
            try:
                others[name] = await self._etcd_client.digest(url, self._context.key_prefix, revision)
            except EtcdError:
                continue  # that member does not run, or has not reached this revision
        # A member with diverged data can stay below the others' revision for ever, because the guards of writes fail on
        # it. The others are read first: a member that is only slow then has this revision after it has caught up.
        if own_revision >= revision or await self._etcd_client.caught_up_revision(endpoint) >= revision:
            own = await self._etcd_client.digest(endpoint, self._context.key_prefix, revision)
        elif others:
            own = f"no revision {revision}"
        else:
            return
        distrusted, what = compare_data_hashes(own, others, len(self._view.authority.voters))
        self._differs, self._disagrees = (what, "") if distrusted else ("", what)
        if distrusted:
            self._trust(False)
            await self._age.block_diverged(what)
        self._trust(not what)
        self._compare_at = self._now() + (
            DATA_COMPARISON_INTERVAL_S if others and not what else DATA_COMPARISON_RETRY_S
        )

    async def _measure(self, endpoint: str) -> None:
        if self._now() >= self._measure_at:
            self._measure_at = self._now() + FSYNC_METRICS_INTERVAL_S
            self._old_log_bytes = await in_thread(_size, self._log)
            found = parse_member_metrics(await self._etcd_client.http_get(endpoint, "/metrics"))
            if found is not None:
                self._health.record_fsyncs(found.fsync_total_s, found.fsyncs)

    async def _write_report(self, fails: bool) -> None:
        member, known = self._view.authority.up().get(self._node), self._view.store_members.get(self._node)
        if member is None or not self._context.is_up():
            return  # a cloned machine must not report for the node
        port = self._ports.port
        if port:
            detail = port_in_use_message(port, self._ports.program)
        elif known is not None and known.record.fails and fails and not known.record.port:
            detail = known.record.detail  # keep the first text, because the last line of the log changes
        else:
            detail = find_failure_cause(await in_thread(_tail, self._log, self._old_log_bytes or 0)) if fails else ""
            detail = self._differs or detail
        status = EtcdMemberStatus(
            node=self._node,
            incarnation=member.record.incarnation,
            fails=fails,
            detail=detail,
            port=port,
            age=self._disk_age() if fails else "",
            data_difference="" if fails else self._disagrees,
            slow_ms=0 if fails else self._health.slow_ms,
            election_ms=self._election_ms(known.record.election_ms if known is not None else 0),
            full_disks=self._full_disks(),
            failed_tasks=self._context.supervisor.failures(),
            lost_changes=self._lost_changes(),
        )
        if known is not None and known.record == status:
            return
        if known is None and status == EtcdMemberStatus(node=status.node, incarnation=status.incarnation):
            return  # nothing to report, and no previous report to correct
        key = keys.node_status_key(self._node, "store")
        guards: list[Guard] = [KeyUnchanged(keys.member_key(self._node), member.revision), unchanged_guard(key, known)]
        if fails:
            log.warning(
                "database member", detail=f"this node's etcd member does not work: {detail or 'it does not respond'}"
            )
        await self._store.commit(guards, [Put(key, encode(status))])

    def _election_ms(self, reported_ms: int) -> int:
        """Return the local etcd member's election timeout if it is misconfigured or being changed, or else 0."""
        if not self._responses:
            return reported_ms
        found_ms = read_election_timeout_ms(self._pid)
        return found_ms if is_profile_changing(self._view) or found_ms != desired_election_timeout_ms(self._view) else 0

    def _disk_age(self) -> DiskDivergence:
        if isinstance(self._age.blocked_by, LogRollback):
            return "older"
        return "ahead" if isinstance(self._age.blocked_by, LogAheadOfCluster) or self._lost_changes() else ""


def read_election_timeout_ms(pid: int) -> int:
    """Return `--election-timeout` from an etcd process's command line, or 0 if the process has exited."""
    try:
        found = re.search(rb"--election-timeout=(\d+)", Path(f"/proc/{pid}/cmdline").read_bytes())
    except OSError:
        return 0
    return int(found[1]) if found else 0


def _age_s(pid: int, now: float) -> float:
    try:
        return now - start_time_ticks(pid) / os.sysconf("SC_CLK_TCK")
    except OSError:
        return 0.0


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except OSError:
        return 0


def _tail(path: Path, old_bytes: int) -> list[str]:
    try:
        with path.open("rb") as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(max(old_bytes if old_bytes <= size else 0, size - LOG_TAIL_BYTES))  # a shorter log was rotated
            return file.read().decode(errors="replace").splitlines()
    except OSError:
        return []
