"""End a rolling update on the coordinator, after its client has rebooted its own machine."""

from __future__ import annotations

from typing import Final

from quorate.core.membership.rolling_update import end_after_reboot
from quorate.model import keys
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter
from quorate.ports.store import StoreError

RETRY_INTERVAL_S: Final = 10.0


class RollingUpdateTask:
    """Resumes the last node of a rolling update when it is back."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self.wake = StoreChangeWaiter((keys.MEMBER, keys.COORDINATOR, keys.INTENT_NODE), RETRY_INTERVAL_S)

    async def run(self) -> None:
        """Look at the update after each change of the membership. Never returns."""
        while True:
            await self.wake.wait()
            transaction = end_after_reboot(self._context.view) if self._context.leads() else None
            try:
                if transaction is not None and (await self._context.store.commit(*transaction)).succeeded:
                    log.info("rolling update", detail="the last node has rebooted, so the update has ended")
            except StoreError as problem:
                log.retry("rolling update", detail=f"the end of the update is delayed: {problem}")
