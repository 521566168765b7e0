"""Keep etcd small: compact old history, defragment, and report alarms (design §3).

The coordinator (the elected leader node) compacts history older than `HISTORY_RETENTION_S`. A node whose watch was
interrupted for longer must read all keys again.

Each node defragments its own etcd member. A member is unresponsive during defragmentation, so the nodes take turns, one
per minute, and skip etcd's leader. If etcd is out of space, all nodes defragment immediately.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.member_config import MAX_REQUEST_BYTES, QUOTA_BACKEND_BYTES
from quorate.adapters.etcd.messages import Member, StatusResponse
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QUORUM_MEMBER_NAME
from quorate.model.quorum.etcd_versions import defragments_safely
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s

CHECK_INTERVAL_S: Final = 60.0
HISTORY_RETENTION_S: Final = 600.0
DEFRAG_THRESHOLD_BYTES: Final = 64 * 1024**2
DEFRAG_EVERY_N_CHECKS: Final = 64
NOSPACE_ALARM_CLEAR_RATIO: Final = 0.9


class RevisionHistory:
    """Decides which revisions of the store are old enough to be compacted."""

    def __init__(self, keep_s: float = HISTORY_RETENTION_S) -> None:
        self._keep_s = keep_s
        self._samples: deque[tuple[float, int]] = deque()
        self._compacted = 0

    def record(self, revision: int, now: float) -> None:
        """Record that the store has reached this revision."""
        if not self._samples or revision > self._samples[-1][1]:
            self._samples.append((now, revision))

    def compactable_revision(self, now: float) -> int | None:
        """Return the etcd revision that was current `keep_s` seconds ago, or None if it is already compacted."""
        found = None
        while self._samples and now - self._samples[0][0] >= self._keep_s:
            found = self._samples.popleft()[1]
        if found is None or found <= self._compacted:
            return None
        self._compacted = found
        return found


def needs_defragmentation(status: StatusResponse, *, full: bool = False) -> bool:
    """Return True if etcd's data file has enough unused space to be worth defragmenting.

    The unused space must exceed `DEFRAG_THRESHOLD_BYTES`. Unless etcd is `full`, it must also exceed half the file,
    and the release must not risk its data by that. etcd reuses the space anyway.
    """
    waste = status.dbSize - status.dbSizeInUse
    return waste > DEFRAG_THRESHOLD_BYTES and (
        full or (2 * waste > status.dbSize and defragments_safely(status.version))
    )


def corruption_problem(name: str) -> Problem:
    """Return the error that reports the etcd member `name` as corrupt.

    The member on the quorum storage gets a different error, because only an operator can replace that member.
    """
    if name == QUORUM_MEMBER_NAME:
        return error("quorum_member_corrupt")
    return error("store_corrupt", member=name, node=name.removeprefix("node-"))


class CompactionTask:
    """Compacts etcd's history (on the coordinator), defragments the local etcd member, and reports etcd alarms."""

    def __init__(self, context: NodeContext, quota_bytes: int = QUOTA_BACKEND_BYTES) -> None:
        self._context = context
        self._etcd_client = context.etcd_client
        self.problems: tuple[Problem, ...] = ()
        """The problems from etcd's alarms at the last check."""
        self._store = EtcdStore(context.etcd_client)
        self._history = RevisionHistory()
        self._quota_bytes = quota_bytes
        self._checks = 0
        self._full = False

    async def run(self) -> None:
        """Run etcd compaction, defragmentation and the alarm check once a minute."""
        while True:
            await self._context.defer_to_leases()
            try:
                await self.check(boot_time_s())
            except (EtcdError, StoreError) as problem:
                log.retry("store", detail=f"the cleanup of the cluster database is delayed: {problem}")
            await asyncio.sleep(CHECK_INTERVAL_S)

    async def check(self, now: float) -> None:
        """Compact, defragment and read the alarms, if each is due. May raise EtcdError and StoreError."""
        self._checks += 1
        self._history.record(self._context.view.position.revision, now)
        due = self._history.compactable_revision(now)
        if due is not None and self._context.leads():
            await self._store.compact(due)
        await self._defragment()
        await self._check_alarms()

    async def _defragment(self) -> None:
        endpoint = self._context.local_member_url()
        if not endpoint or not (
            self._full or self._checks % DEFRAG_EVERY_N_CHECKS == self._context.node % DEFRAG_EVERY_N_CHECKS
        ):
            return
        status = await self._etcd_client.status(endpoint)
        if needs_defragmentation(status, full=self._full) and (
            self._full or status.leader not in {0, status.header.member_id}
        ):
            log.info(
                "store",
                detail=f"the etcd data file had {status.dbSize - status.dbSizeInUse} unused bytes and was defragmented",
            )
            await self._etcd_client.defragment(endpoint)

    async def _check_alarms(self) -> None:
        alarms = await self._etcd_client.alarms()
        self._full = any(alarm.alarm == "NOSPACE" for alarm in alarms)
        if not alarms:
            self.problems = ()
            return
        found = []
        members = {member.id: member for member in await self._etcd_client.members()}
        for alarm in alarms:
            member = members.get(alarm.memberID, Member(id=alarm.memberID, name=f"{alarm.memberID:x}"))
            name = member.name
            if alarm.alarm == "NOSPACE":
                if self._context.leads() and await self._has_space():
                    await self._etcd_client.disarm_alarm(alarm.memberID, alarm.alarm)
                    continue
                found.append(error("store_no_space", member=name))
            elif alarm.alarm == "CORRUPT":
                if self._context.leads() and not await self._responds(member):
                    await self._etcd_client.disarm_alarm(alarm.memberID, alarm.alarm)
                    continue
                found.append(corruption_problem(name))
        self.problems = tuple(found)

    async def _responds(self, member: Member) -> bool:
        for endpoint in member.clientURLs:
            with contextlib.suppress(EtcdError):
                await self._etcd_client.status(endpoint)
                return True
        return False

    async def _has_space(self) -> bool:
        # etcd raises the alarm when a request does not fit, so the file may be smaller than the quota by one request.
        limit_bytes = NOSPACE_ALARM_CLEAR_RATIO * self._quota_bytes - MAX_REQUEST_BYTES
        for endpoint in self._etcd_client.endpoints_by_preference():
            if (await self._etcd_client.status(endpoint)).dbSize > limit_bytes:
                return False
        return True
