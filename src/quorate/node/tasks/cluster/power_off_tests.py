"""Prove that fence devices really power off their node.

The node must be silent when the agents return, and come back with another boot id.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from typing import Final, Literal

from quorate.control.execution.fence_agents import FenceCaller
from quorate.core.authority.messages import PeerObservation
from quorate.core.fencing.targets import (
    FenceLevel,
    active_power_off_test,
    configured_levels,
    fence_history,
    fence_history_transaction,
    level_fingerprint,
)
from quorate.core.membership.admission_rules import admission_obstacle
from quorate.core.membership.keep_running import should_keep_running
from quorate.core.quorum.quorum_health import surviving_voters
from quorate.core.quorum.votes import has_majority
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.fencing import POWER_OFF_TEST_TIMEOUT_S, FenceAttempt, PowerOffTest
from quorate.node.context import NodeContext
from quorate.node.fence_attempts import attempt_fencing, record_fence_attempt
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s

CHECK_INTERVAL_S: Final = 1.0
PREPARATION_TIMEOUT_S: Final = 60.0


class _TestFailed(Exception):
    """The message says why."""


class PowerOffTestTask:
    """Runs the power-off tests that were requested of this node, and ends those that no node runs any more."""

    def __init__(self, context: NodeContext, caller: FenceCaller) -> None:
        self._context, self._view, self._caller = context, context.view, caller

    async def run(self) -> None:
        """Run one test at a time. Never returns."""
        context = self._context
        while True:
            await context.wait_for_next_check(CHECK_INTERVAL_S)
            for node in list(self._view.fence_histories) if context.is_up() else ():
                test = fence_history(self._view, node).test
                if test is None or not test.is_unfinished:
                    continue
                is_active = active_power_off_test(self._view, node, context.wall_time_s()) is not None
                if test.by == context.node and test.state == "requested" and is_active:
                    await self._run_test(node, test)
                elif test.by == context.node or (context.leads() and not is_active):
                    why = f"{node_name(self._view, test.by)} was interrupted during the test; the plug may be its own"
                    await self._record(node, replace(test, state="failed", problem=why))

    async def _run_test(self, node: int, test: PowerOffTest) -> None:
        try:
            await self._until(
                lambda: self._is_ready(node), PREPARATION_TIMEOUT_S, "the cluster cannot do without the node"
            )
            levels = {level_fingerprint(level, node): level for level in configured_levels(self._view, node)}
            if test.level not in levels or not await self._record(node, replace(test, state="running")):
                raise _TestFailed("the devices were changed meanwhile")  # noqa: TRY301 - all failures end alike
            duration_ms = await self._power_cycle(node, levels[test.level])
        except _TestFailed as failure:
            await self._record(node, replace(test, state="failed", problem=str(failure)))
        else:
            await self._record(node, replace(test, state="passed"), duration_ms)

    def _is_ready(self, node: int) -> bool:
        """Return True if the node's loss will cost neither the majority nor a lease."""
        view, wall_s = self._view, self._context.wall_time_s()
        others = (known.record for other, known in view.authority.up().items() if other != node)
        return (
            not view.authority.pending_voters
            and has_majority(view.authority.voters, surviving_voters(view, {node}))
            and all(one.keeps_running_applied or not should_keep_running(view, one.node, wall_s) for one in others)
        )

    async def _power_cycle(self, node: int, level: FenceLevel) -> int:
        """Power the node off and on, and return how long fencing takes, in milliseconds. May raise _TestFailed."""
        context = self._context
        boots = {one.boot_id for one in self._heartbeats(node) if not one.silent}
        if not boots:
            raise _TestFailed("the node was unreachable before the test")
        off = await self._call(node, level, "off")
        ended_at = boot_time_s()
        await asyncio.sleep(2 * context.membership.timings.suspicion_s)
        last_at = max(one.at for one in self._heartbeats(node) if one.boot_id in boots)
        # Also after a failure, because another machine may be off. But what was off before may be a saved guest.
        on = await self._call(node, tuple(one for one, call in zip(level, off, strict=True) if not call.was_off), "on")
        for attempt in (*off, *on):
            await record_fence_attempt(context, node, attempt)
        if failed := next((one for one in (*off, *on) if not one.succeeded), None):
            raise _TestFailed(f"the action {failed.action} of {failed.device} has failed: {failed.detail}")
        if last_at > ended_at + context.timings.heartbeat_s:
            raise _TestFailed("the node still sent heartbeats after the agent had reported it as off")

        def is_back() -> bool:
            member = self._view.authority.up().get(node)
            heard = {one.boot_id for one in self._heartbeats(node) if not one.silent}
            if heard & boots:
                raise _TestFailed("the node has returned without a reboot, so it had not lost power")
            return bool(heard) and (self._is_refused(node) or bool(member and member.record.boot_id in heard))

        await self._until(is_back, POWER_OFF_TEST_TIMEOUT_S - 2 * PREPARATION_TIMEOUT_S, "the node has not returned")
        return sum(one.duration_ms for one in off)

    def _is_refused(self, node: int) -> bool:
        """Return True if the node asks to join, but will not be admitted soon, for example in a quarantine."""
        obstacle = admission_obstacle(self._view, node, self._context.wall_time_s())
        # A node that was just declared down waits only for the next write of the coordinator.
        return node in self._view.authority.joins and obstacle is not None and obstacle.code != "failure_not_counted"

    def _heartbeats(self, node: int) -> list[PeerObservation]:
        return [one for one in self._context.heard() if one.peer.node == node]

    async def _call(self, node: int, level: FenceLevel, action: Literal["off", "on"]) -> list[FenceAttempt]:
        target = node, node_name(self._view, node)
        return [
            await attempt_fencing(self._context, self._caller, device, target, action, may_power_on=True)
            for device in level
        ]

    async def _until(self, condition: Callable[[], bool], timeout_s: float, otherwise: str) -> None:
        try:
            async with asyncio.timeout(timeout_s):
                while not condition():
                    await self._context.stepped()
        except TimeoutError:
            raise _TestFailed(f"{otherwise} (waited {timeout_s:.0f} s)") from None

    async def _record(self, node: int, test: PowerOffTest, duration_ms: int | None = None) -> bool:
        """Store the test's new state. Return False if it has ended meanwhile. A failed call voids an earlier proof."""
        log.info("power-off test", node=node_name(self._view, node), state=test.state, detail=test.problem)
        while (known := (history := fence_history(self._view, node)).test) != test:
            if known is None or known.id != test.id or not known.is_unfinished:
                return False
            kept = {level_fingerprint(level, node) for level in configured_levels(self._view, node)}
            kept -= {test.level} if known.state == "running" else set()
            proven = {level: ms for level, ms in history.proven_ms.items() if level in kept}
            proven |= {} if duration_ms is None else {test.level: duration_ms}
            with contextlib.suppress(StoreError):
                await self._context.store.commit(
                    *fence_history_transaction(self._view, node, replace(history, test=test, proven_ms=proven))
                )
            await self._context.stepped()
        return True
