"""Run the configured node health checks periodically on this node, and report the results."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from quorate.core.authority.authority_view import Versioned
from quorate.core.eligibility.check_evaluator import CheckEvaluator
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.checks import CheckReport, CheckSpec
from quorate.model.records import Delete, KeyUnchanged, Put, WatchBatch, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.monitoring.check_targets import CheckProber
from quorate.node.tasks.reports import StoreChangeWaiter
from quorate.ports.store import StoreError

CONFIG_RECHECK_INTERVAL_S: Final = 60.0


class NodeCheckTask:
    """Runs one asyncio task for each configured node health check, while this node is a cluster member."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._wake = StoreChangeWaiter((keys.SPEC_CHECK, keys.MEMBER), CONFIG_RECHECK_INTERVAL_S)
        self._evaluators: dict[CheckEvaluator, asyncio.Event] = {}
        """The evaluators of the running checks, each with an event that triggers an early run."""

    @property
    def any_fails(self) -> bool:
        """True if the last run of a node check has failed here, even if the store does not know that."""
        return any(evaluator.has_just_failed for evaluator in self._evaluators)

    def on_change(self, batch: WatchBatch | None) -> None:
        """Recheck the health check configuration after a store change. `batch` is None after a full reload."""
        self._wake.on_change(batch)
        for evaluator, triggered in self._evaluators.items():
            if evaluator.needs_recheck():
                triggered.set()

    async def run(self) -> None:
        """Start and cancel one asyncio task per node health check as the configuration changes. Never returns."""
        view, node = self._context.view, self._context.node
        running: dict[tuple[str, int, str], asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as tasks:
            while True:
                incarnation = view.authority.members[node].record.incarnation if self._context.is_up() else ""
                wanted = {(name, one.revision, incarnation): one for name, one in view.checks.items() if incarnation}
                for gone in running.keys() - wanted.keys():
                    running.pop(gone).cancel()
                for new in wanted.keys() - running.keys():
                    running[new] = tasks.create_task(self._repeat(wanted[new], incarnation))
                for name in [name for name, of in view.check_reports.items() if node in of and name not in view.checks]:
                    await self._write(name, None, None)
                await self._wake.wait()

    async def _repeat(self, known: Versioned[CheckSpec], incarnation: str) -> None:
        context, spec, loop = self._context, known.record, asyncio.get_running_loop()
        evaluator, targets = CheckEvaluator(context.view, spec, context.node, incarnation), CheckProber(spec)
        triggered = self._evaluators[evaluator] = asyncio.Event()
        logged = ""
        try:
            while True:
                next_s = loop.time() + spec.interval_ms / 1000
                evaluator.begin_attempt()
                triggered.clear()
                evaluator.end_attempt(await targets.probe(), loop.time(), context.wall_time_s())
                if (result := evaluator.report_to_write()) is not None:
                    if result.state != logged:
                        logged = result.state
                        log.info(f"check {logged}", check=spec.name, detail=result.problem)
                    await self._write(spec.name, known, result)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout_at(next_s):
                        await triggered.wait()
        finally:
            del self._evaluators[evaluator]

    async def _write(self, name: str, spec: Versioned[CheckSpec] | None, result: CheckReport | None) -> None:
        node, own = self._context.node, name.casefold()
        member, key = self._context.view.authority.members.get(node), keys.check_status_key(node, own)
        if member is None:
            return
        guards = (KeyUnchanged(keys.member_key(node), member.revision), unchanged_guard(keys.SPEC_CHECK + own, spec))
        try:
            await self._context.store.commit(guards, [Delete(key) if result is None else Put(key, encode(result))])
        except StoreError as problem:
            log.warning("checks", detail=f"the result of check {name} waits: {problem}")
