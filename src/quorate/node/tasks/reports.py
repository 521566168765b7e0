"""Helpers for the tasks that report this node's status to the cluster."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TypeVar

from quorate.core.authority.authority_view import Versioned
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.records import Put, Unchanged, WatchBatch, guard
from quorate.node.context import NodeContext

V = TypeVar("V", bound=Value)


class Waker:
    """Wakes a task when records with these key prefixes change, and periodically to catch local changes."""

    def __init__(self, watched_keys: tuple[str, ...], interval_s: float) -> None:
        self._watched_keys = watched_keys
        self._interval_s = interval_s
        self._event = asyncio.Event()

    def on_change(self, batch: WatchBatch | None) -> None:
        """Handle a store change. `batch` is None if everything may have changed."""
        if batch is None or any(change.key.startswith(self._watched_keys) for change in batch.changes):
            self._event.set()

    def trigger(self) -> None:
        """Make the next `wait` return immediately."""
        self._event.set()

    async def wait(self) -> None:
        """Wait for the next change, but not longer than the interval."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._interval_s):
                await self._event.wait()
        self._event.clear()


async def write_status(context: NodeContext, kind: keys.StatusKind, known: Versioned[V] | None, status: V) -> bool:
    """Write one of this node's status records. Return False if another write came first. Raises StoreError.

    `known` is the last record of this kind. Nothing is written after an eviction, or if another process has become this
    node.
    """
    key, member = keys.status(context.node, kind), context.view.authority.members[context.node]
    guards = (Unchanged(keys.member(context.node), member.revision), guard(key, known))
    return (await context.store.commit(guards, [Put(key, encode(status))])).succeeded
