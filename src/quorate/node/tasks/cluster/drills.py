"""Run failover drills, which test the cluster with a deliberate failure.

The coordinator (the elected leader node) checks that a drill is safe, starts it, and records the result. The drill's
state is in etcd, so a new coordinator can resume the drill. The target node writes a marker to etcd before it injects
the failure, so that no failure is injected twice.
"""

from __future__ import annotations

import os
from typing import Final

from quorate.control.local_time import decision_time_at
from quorate.core.authority.authority_view import Versioned
from quorate.core.drills import (
    DrillOutcome,
    active_drill,
    drill_outcome,
    drill_violations,
    next_scheduled_drill_node,
    with_drill_drain,
    with_drill_outcome,
    without_drill_drain,
)
from quorate.core.incidents.interruptions import InterruptionRecorder
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.drills import Drill
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.history.change_id import ULID_RANDOM_BYTES, create_change_id
from quorate.model.records import Delete, Guard, KeyUnchanged, Put, Write, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.threads import in_thread
from quorate.wire.sentinel_channel import InjectFailure

CHECK_INTERVAL_S: Final = 0.5
SCHEDULE_CHECK_INTERVAL_S: Final = 60.0
MAX_DRILL_RECORDS: Final = 100
DRILL_ISOLATION_MARGIN_S: Final = 5.0


class DrillTask:
    """Runs the cluster's drills while this node is the coordinator, and injects this node's failures."""

    def __init__(self, context: NodeContext, recorder: InterruptionRecorder) -> None:
        self._context, self._view, self._recorder = context, context.view, recorder
        self._scheduled_at_s = 0.0

    async def run(self) -> None:
        """Advance the failover drills every half second. Never returns."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            try:
                await self.step()
            except StoreError as problem:
                log.retry("drill", detail=f"the drill cannot be recorded now: {problem}")

    async def step(self) -> None:
        """Inject a failure if a running drill targets this node. May raise StoreError.

        On the coordinator (the elected leader node), also schedule, start or finish a drill if that is due.
        """
        drill = active_drill(self._view)
        if drill is not None and drill.state == "running" and drill.node == self._context.node:
            await self._inject_failure(drill)
        if not self._context.leads():
            return
        wall_s = self._context.wall_time_s()
        if drill is None:
            if abs(wall_s - self._scheduled_at_s) >= SCHEDULE_CHECK_INTERVAL_S:
                self._scheduled_at_s = wall_s
                await self._schedule(wall_s)
        elif drill.state == "starting":
            await self._begin(drill, wall_s)
        elif (ending := drill_outcome(self._view, drill, self._recorder.ended, wall_s)) is not None:
            await self._end(drill, ending, wall_s)

    async def _inject_failure(self, drill: Drill) -> None:
        if drill.carried_out or drill.kind == "drain":
            return
        known = self._view.drills[drill.id]
        noted = Put(keys.DRILL + drill.id, encode(replace(drill, carried_out=True)))
        if (await self._context.store.commit([unchanged_guard(noted.key, known)], [noted])).succeeded:
            duration_s = 2 * self._context.timings.takeover_bound_s + DRILL_ISOLATION_MARGIN_S
            self._context.send_to_sentinel(InjectFailure(drill.kind, drill.resource, round(1000 * duration_s)))

    async def _violations(self, drill: Drill, wall_s: float) -> str:
        current = self._view.copy_with_writes(())
        found = await in_thread(drill_violations, current, drill, decision_time_at(current, wall_s, {}))
        return "; ".join(problem.what for problem in found)

    async def _begin(self, drill: Drill, wall_s: float) -> None:
        known = self._view.drills[drill.id]
        why = "somebody stopped it" if drill.stop else await self._violations(drill, wall_s)
        if why:
            refused = with_drill_outcome(self._view, drill, DrillOutcome("refused", why), (), wall_s)
            await self._write(known, refused)
            return
        member = self._view.authority.members.get(drill.node)
        if member is None:
            return  # the node was evicted meanwhile, so the next step refuses the drill
        begun = replace(drill, state="running", began_s=wall_s, incarnation=member.record.incarnation)
        intent = with_drill_drain(self._view.node_intent(drill.node), drill, wall_s) if drill.kind == "drain" else None
        if await self._write(known, begun, intent):
            log.info("drill", detail=f"drill {drill.id} begins: {drill.kind}")

    async def _end(self, drill: Drill, ending: DrillOutcome, wall_s: float) -> None:
        ended = with_drill_outcome(self._view, drill, ending, self._recorder.ended, wall_s)
        intent = without_drill_drain(self._view.node_intent(drill.node), drill)
        if await self._write(self._view.drills[drill.id], ended, intent):
            log.info("drill", detail=f"drill {drill.id} has ended: {ending.state} {ending.why}".strip())

    async def _write(self, known: Versioned[Drill] | None, drill: Drill, intent: NodeIntent | None = None) -> bool:
        """Write a drill to etcd, and update the target node with `intent` if given. Return False on conflict."""
        coordinator = self._view.authority.coordinator
        if coordinator is None:
            return False
        key = keys.DRILL + drill.id
        guards: list[Guard] = [KeyUnchanged(keys.COORDINATOR, coordinator.revision), unchanged_guard(key, known)]
        writes: list[Write] = [Put(key, encode(drill))]
        if intent is not None:
            own = f"{keys.INTENT_NODE}{drill.node}"
            guards.append(unchanged_guard(own, self._view.node_intents.get(drill.node)))
            writes.append(Put(own, encode(intent)))
        if known is None:  # a scheduled drill, for which nobody has sent a command
            writes.append(Put(keys.AUDIT + drill.id, encode(self._audit_record(drill))))
        surplus = sorted(self._view.drills)[: max(0, len(self._view.drills) - MAX_DRILL_RECORDS)]
        writes += [Delete(keys.DRILL + old) for old in surplus if old != drill.id]
        return (await self._context.store.commit(guards, writes)).succeeded

    def _audit_record(self, drill: Drill) -> AuditRecord:
        return AuditRecord(
            at=self._context.wall_time(),
            author=drill.author,
            verb=f"drill-{drill.kind}",
            kind="node",
            object_id=str(drill.node),
            object_name=self._view.nodes[drill.node].record.name,
            reason="scheduled drill",
        )

    async def _schedule(self, wall_s: float) -> None:
        node = next_scheduled_drill_node(self._view, decision_time_at(self._view, wall_s, {}).hour, wall_s)
        if not node:
            return
        own = create_change_id(wall_s, os.urandom(ULID_RANDOM_BYTES))
        kind = self._view.cluster_spec.drill_kind
        drill = Drill(id=own, kind=kind, node=node, author="schedule", requested_s=wall_s)
        why = await self._violations(drill, wall_s)
        if why:
            log.info("drill", detail=f"the scheduled drill must wait: {why}")
        else:
            await self._write(None, drill)
