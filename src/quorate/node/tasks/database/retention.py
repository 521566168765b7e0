"""Delete old audit records and used or expired tokens from etcd.

`core.housekeeping.history_retention` decides what to delete, and only the coordinator (the elected leader node)
deletes. Each transaction also records how far the audit history has been pruned.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from quorate.core.housekeeping.history_retention import HistoryRecordRef, records_to_delete, tokens_to_delete
from quorate.model import keys
from quorate.model.base import CorruptData, decode, encode
from quorate.model.cluster.enrolment import TokenRecord
from quorate.model.history.changes import HistoryPrunePoint
from quorate.model.records import Delete, KeyUnchanged, Put, StoreSnapshot, Write
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError

START_DELAY_S: Final = 120.0
CHECK_INTERVAL_S: Final = 3600.0
BUSY_CHECK_INTERVAL_S: Final = 60.0
BUSY_REVISIONS: Final = 1000
"""After so many writes, the next check does not wait for the hour. A script can fill the history in minutes."""
STORE_READ_TIMEOUT_S: Final = 15.0
PAGE_SIZE: Final = 800
"""How many audit records are read at once. Reading the whole history would fragment the daemon's heap."""
DELETE_BATCH_SIZE: Final = 400
"""How many audit records are deleted in one transaction. Each audit record needs two deletions."""


class RetentionTask:
    """Deletes old history and used tokens from the store while this node is the coordinator."""

    def __init__(self, context: NodeContext, page_size: int = PAGE_SIZE) -> None:
        self._context, self._page_size = context, page_size
        self._view = context.view
        self._store = context.store

    async def run(self) -> None:
        """Delete old history and used tokens once an hour, and up to once a minute while many changes are made."""
        await asyncio.sleep(START_DELAY_S)
        while True:
            await self._context.defer_to_leases()
            try:
                await self.check()
            except StoreError as problem:
                log.retry("history", detail=f"old history is not deleted yet: {problem}")
            busy_at = self._view.position.revision + BUSY_REVISIONS
            for _ in range(round(CHECK_INTERVAL_S / BUSY_CHECK_INTERVAL_S)):
                await asyncio.sleep(BUSY_CHECK_INTERVAL_S)
                if self._view.position.revision >= busy_at:
                    break

    async def check(self) -> None:
        """Delete the history and tokens that exceed their age or count limit. May raise StoreError."""
        known, coordinator = self._view.cluster, self._view.authority.coordinator
        if known is None or coordinator is None or not self._context.leads():
            return
        guard, cluster = KeyUnchanged(keys.COORDINATOR, coordinator.revision), known.record
        deleted, has_more = 0, True
        while has_more:
            oldest = await self._store.read_page(
                keys.AUDIT, self._page_size, newest=False, timeout_s=STORE_READ_TIMEOUT_S
            )
            unread = oldest.total - len(oldest.items)  # these are newer, so they are the first to be kept
            deletable = records_to_delete(
                (HistoryRecordRef(one.key.removeprefix(keys.AUDIT), one.mod_revision) for one in oldest.items),
                self._context.wall_time_s(),
                keep_days=cluster.history_keep_days,
                keep_number=max(0, cluster.history_keep_number - unread),
            )
            for first in range(0, len(deletable), DELETE_BATCH_SIZE):
                part = deletable[first : first + DELETE_BATCH_SIZE]
                writes: list[Write] = [
                    Delete(prefix + entry.id) for entry in part for prefix in (keys.AUDIT, keys.CHANGE_VALUES)
                ]
                writes.append(Put(keys.HISTORY_PRUNE_POINT, encode(HistoryPrunePoint(revision=part[-1].revision))))
                if not (await self._store.commit([guard], writes)).succeeded:
                    return
            deleted, has_more = deleted + len(deletable), len(deletable) == self._page_size
        snapshot = await self._store.read(prefixes=(keys.TOKEN,), timeout_s=STORE_READ_TIMEOUT_S)
        spent = tokens_to_delete(
            _tokens(snapshot),
            self._context.wall_time_s(),
            keep_days=cluster.token_keep_days,
            keep_number=cluster.token_keep_number,
        )
        for first in range(0, len(spent), DELETE_BATCH_SIZE):
            await self._store.commit([guard], [Delete(key) for key in spent[first : first + DELETE_BATCH_SIZE]])
        if deleted or spent:
            log.info("history", detail=f"deleted: old history ({deleted}), used or expired tokens ({len(spent)})")


def _tokens(snapshot: StoreSnapshot) -> list[tuple[str, TokenRecord]]:
    """Return the tokens that can be decoded. Corrupt ones are skipped, and so stay in etcd for inspection."""
    found = []
    for item in snapshot.items:
        with contextlib.suppress(CorruptData):
            found.append((item.key, decode(item.value, TokenRecord, item.key)))
    return found
