"""Track incidents (failures and the recovery from them) and planned moves, and record them in etcd.

Every node tracks incidents with `core.incidents`, and the coordinator (the elected leader node) writes them to etcd. So
if the coordinator fails, its successor can still record an incident. If its daemon restarts and misses one, another
node writes it later. If all daemons restart, they continue with what they have saved. All nodes derive the same ID for
an incident, so none is recorded twice.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection
from functools import partial
from typing import Final

from quorate.core.incidents.inherited import InheritedIncidents, UnstoredIncidents
from quorate.core.incidents.planned_moves import MoveRecorder
from quorate.core.incidents.recorder import IncidentRecorder
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.monitoring.incident import incident_sort_key
from quorate.model.records import Delete, Guard, KeyAbsent, KeyUnchanged, Put, Write, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.monitoring.saved_state import SavedState
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s

MAX_INCIDENT_RECORDS: Final = 100
MAX_PLANNED_MOVE_RECORDS: Final = 100
POLL_INTERVAL_S: Final = 1.0
RETRY_INTERVAL_S: Final = 5.0


class IncidentTask:
    """Tracks incidents and planned moves, and records them while this node is the coordinator."""

    def __init__(self, context: NodeContext, now_s: Callable[[], float] = boot_time_s) -> None:
        self._context, self._now_s = context, now_s
        self._view = context.view
        self._store = context.store
        self._recorder = IncidentRecorder(context.node)
        self._inherited = InheritedIncidents()
        self._moves = MoveRecorder()
        unstored = partial(self._inherited.unstored, self._recorder)
        self.saved = SavedState(context, context.file_paths.incidents, UnstoredIncidents, unstored, self._take_over)
        self._has_work, self._has_ended = asyncio.Event(), asyncio.Event()

    def on_change(self, changed: Collection[str] | None) -> None:
        """Update the tracked incidents and moves after a cache update.

        `changed` is None if any key may have changed.
        """
        known = set(self._recorder.ended)
        self._update(changed)
        if self._recorder.ended.keys() - known:
            self._has_ended.set()
        if self._is_busy():
            self._has_work.set()

    async def run(self) -> None:
        """Record finished incidents and moves in etcd. Poll once a second while any is still in progress."""
        while True:
            await self._has_work.wait()
            self._has_ended.clear()
            try:
                await self.write()
                pause_s = POLL_INTERVAL_S
            except StoreError as problem:
                log.retry("incident", detail=f"an incident or move is not recorded yet: {problem}")
                pause_s = RETRY_INTERVAL_S
            if self._is_busy():
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(pause_s):
                        await self._has_ended.wait()
                self._update(())
            else:
                self._has_work.clear()

    def _take_over(self, previous: UnstoredIncidents) -> None:
        self._inherited.take_over(self._view, previous, self._now_s(), self._context.wall_time_s())
        self._has_work.set()

    def _is_busy(self) -> bool:
        recorders = (self._recorder, self._moves)
        return self._inherited.in_progress or any(recorder.in_progress or recorder.ended for recorder in recorders)

    def _update(self, changed: Collection[str] | None) -> None:
        with self._context.supervisor.catch_errors("incidents"):  # what has ended is still recorded
            self._recorder.update(self._view, changed, self._now_s(), self._context.wall_time_s())
            self._inherited.update(self._view, self._now_s(), self._context.wall_time_s())
            self._moves.update(self._view, changed, self._now_s())
        self.saved.has_changed.set()

    async def write(self) -> None:
        """Record finished incidents and moves. Other nodes write only what the coordinator has missed.

        May raise StoreError.
        """
        leads, recorder, now_s = self._context.leads(), self._recorder, self._now_s()
        ended = recorder.ended.values() if leads else recorder.missed_incidents(self._view, now_s)
        for incident in (*ended, *self._inherited.missed_incidents(now_s)):
            made = replace(incident, recorded_by=self._context.node)
            guards: list[Guard] = [KeyAbsent(keys.INCIDENT + own) for own in incident.all_ids]
            if await self._write_record(keys.INCIDENT + incident.id, made, guards, self._surplus_incidents()):
                log.info("incident", detail=incident.summary)
                groups = len(incident.groups) + incident.more_groups
                self._context.measurements.count_failovers(incident.cause, groups, incident.durations)
        for revision, moves in tuple(self._moves.ended.items()) if self._context.leads() else ():
            key, known = f"{keys.PLANNED_MOVES}{revision}", self._view.planned_moves.get(revision)
            surplus = self._surplus_moves() if known is None else []
            if await self._write_record(key, moves, [unchanged_guard(key, known)], surplus):
                previous = known.record.total if known is not None else 0
                self._context.measurements.moves += moves.total - previous

    async def _write_record(self, key: str, made: Value, guards: list[Guard], surplus: list[str]) -> bool:
        """Write the incident or move `made` to etcd, and delete the old records `surplus`. Return True on success."""
        coordinator = self._view.authority.coordinator
        if coordinator is None:
            return False
        writes: list[Write] = [Put(key, encode(made)), *map(Delete, surplus)]
        has_same_coordinator = KeyUnchanged(keys.COORDINATOR, coordinator.revision)
        return (await self._store.commit((has_same_coordinator, *guards), writes)).succeeded

    def _surplus_incidents(self) -> list[str]:
        known = sorted(self._view.incidents, key=incident_sort_key)
        return [keys.INCIDENT + incident for incident in known[: max(0, len(known) + 1 - MAX_INCIDENT_RECORDS)]]

    def _surplus_moves(self) -> list[str]:
        known = sorted(self._view.planned_moves)
        return [f"{keys.PLANNED_MOVES}{old}" for old in known[: max(0, len(known) + 1 - MAX_PLANNED_MOVE_RECORDS)]]
