"""Helpers for the tasks that report this node's status to the cluster."""

from __future__ import annotations

import asyncio
import contextlib

from quorate.core.authority.authority_view import Versioned
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.records import KeyUnchanged, Put, WatchBatch, unchanged_guard
from quorate.node.context import NodeContext


class StoreChangeWaiter:
    """Wakes a task when a store key with one of the watched prefixes changes, and at least once per interval."""

    def __init__(self, watched_keys: tuple[str, ...], interval_s: float) -> None:
        self._watched_keys = watched_keys
        self._interval_s = interval_s
        self._event = asyncio.Event()

    def on_change(self, batch: WatchBatch | None) -> None:
        """Wake the waiting task if a watched key has changed. `batch` is None if any key may have changed."""
        if batch is None or any(change.key.startswith(self._watched_keys) for change in batch.changes):
            self._event.set()

    def trigger(self) -> None:
        """Make the next `wait` return immediately."""
        self._event.set()

    async def wait(self) -> None:
        """Wait until a watched store key changes, or the polling interval has passed."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._interval_s):
                await self._event.wait()
        self._event.clear()


async def write_status[V: Value](
    context: NodeContext, kind: keys.StatusKind, known: Versioned[V] | None, status: V
) -> bool:
    """Write this node's `status` to etcd if the stored record is still `known`. Return False on a conflict.

    The write also fails if the node's membership has changed, as after an eviction or a rejoin. May raise StoreError.
    """
    key, member = keys.node_status_key(context.node, kind), context.view.authority.members[context.node]
    guards = (KeyUnchanged(keys.member_key(context.node), member.revision), unchanged_guard(key, known))
    return (await context.store.commit(guards, [Put(key, encode(status))])).succeeded
