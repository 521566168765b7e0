"""Finish the procedures whose clients no longer wait, and delete the records of old ones."""

import asyncio
import importlib
from typing import Final

from quorate.control.execution.context import Context
from quorate.core.membership.versions import reported_software
from quorate.model import keys
from quorate.model.records import Delete, unchanged_guard
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter
from quorate.ports.store import StoreError
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 10.0
"""How often the task looks for old records, and, while procedures run, for new ones."""
PAUSE_S: Final = 0.2
RESULT_TTL_S: Final = 3600.0
FIRST_RELEASE_WITH_PROCEDURES: Final = 6


class ProcedureTask:
    """Carries out all running procedures, on one node of the cluster."""

    def __init__(self, context: Context, api_is_ready: asyncio.Event) -> None:
        self._context, self._api_is_ready = context, api_is_ready
        self.wake = StoreChangeWaiter((keys.PROCEDURE, keys.COORDINATOR), CHECK_INTERVAL_S)

    async def run(self) -> None:
        """Look at the procedures after each change of them. Never returns."""
        await self._api_is_ready.wait()  # the steps wait for the events of the API
        while True:
            await self.wake.wait()
            if self._context.view.procedures and self._is_responsible() and await self._work():
                await asyncio.sleep(PAUSE_S)  # while the daemon stops, every wait returns at once
                self.wake.trigger()

    def _is_responsible(self) -> bool:
        """Return True on the coordinator. If that is too old for procedures, the first newer node stands in."""
        view = self._context.view
        able = [n for n in view.authority.up() if reported_software(view, n).release >= FIRST_RELEASE_WITH_PROCEDURES]
        has_able_coordinator = (known := view.authority.coordinator) is not None and known.record.node in able
        return self._context.leads() or (not has_able_coordinator and self._context.node == min(able, default=0))

    async def _work(self) -> bool:
        """Work for a while. Return False if no procedure was running."""
        context = self._context
        for group, known in tuple(context.view.procedures.items()):
            if known.record.state != "running" and context.wall_time_s() - known.record.ended_s > RESULT_TTL_S:
                key = keys.PROCEDURE + group
                try:
                    await context.store.commit([unchanged_guard(key, known)], [Delete(key)])
                except StoreError as problem:
                    log.retry("procedures", detail=f"the record of an old procedure stays for now: {problem}")
        if running := [known.record for known in context.view.procedures.values() if known.record.state == "running"]:
            await in_thread(importlib.import_module, "quorate.api.procedures")  # large, so not at the start
            from quorate.api.procedures import carry_out

            await asyncio.gather(*(carry_out(context, one.group, one.verb, CHECK_INTERVAL_S) for one in running))
        return bool(running)
