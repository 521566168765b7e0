"""The cluster database as values in memory: keys, revisions, history, guards and writes.

This module knows no time, network or faults. `store_memory` adds callers and faults, and the simulator adds virtual
time.

Revisions are counted as in etcd, because guards and watches depend on them:

- an empty store has revision 1;
- a transaction that changes something raises the revision by one, however many keys it changes;
- a transaction that changes nothing does not raise the revision (a guard is not met, there are no writes, or only
  missing keys are deleted);
- a key that is deleted and written again counts as created again.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Sequence

from quorate.model.records import (
    CommitResult,
    Guard,
    KeyAbsent,
    KeyUnchanged,
    KeyValue,
    Put,
    StorePosition,
    StoreSnapshot,
    ValueEquals,
    WatchBatch,
    WatchEvent,
    Write,
)
from quorate.ports.store import RevisionCompacted, StoreRefused

FIRST_REVISION = 1
"""The revision of a store to which nothing was ever written, as in etcd."""

MAX_TXN_OPS = 2048
"""The largest number of guards, and also of writes, in one transaction. `adapters.etcd.member_config` sets the same
value with --max-txn-ops."""

MAX_REQUEST_BYTES = 1_572_864
"""Largest size of the keys and values in one transaction. The default of etcd for a request is 1.5 MiB."""


class MemoryEngine:
    """The whole cluster database in memory. Every method is one atomic step, and no method waits."""

    def __init__(self) -> None:
        self.generation = 1
        """A number in every position, which rises when the store is restored or formed again."""
        self.revision = FIRST_REVISION
        self.compacted_revision = 0
        self._items: dict[str, KeyValue] = {}
        self._keys: list[str] = []  # sorted, so that the keys with one prefix are a slice
        self._history: list[WatchBatch] = []  # one batch per revision that is still kept, oldest first

    @property
    def position(self) -> StorePosition:
        """The position of the newest revision in the history."""
        return StorePosition(self.generation, self.revision)

    def read(self, keys: Sequence[str] = (), prefixes: Sequence[str] = ()) -> StoreSnapshot:
        """Return all requested items that exist, each once, sorted by key. The prefix "" means all keys."""
        wanted = {key for key in keys if key in self._items}
        for prefix in prefixes:
            wanted.update(self._keys_under(prefix))
        return StoreSnapshot(self.position, tuple(self._items[key] for key in sorted(wanted)))

    def commit(self, guards: Sequence[Guard], writes: Sequence[Write]) -> CommitResult:
        """Execute all writes if all guards are met. Raises StoreRefused if etcd would never accept the request."""
        self._check_form(guards, writes)
        if not all(self._holds(guard) for guard in guards):
            guarded = self.read(keys=[guard.key for guard in guards])
            return CommitResult(self.position, succeeded=False, current=guarded.items)
        revision = self.revision + 1
        changes = tuple(change for write in writes if (change := self._apply(write, revision)) is not None)
        if changes:
            self.revision = revision
            self._history.append(WatchBatch(self.position, changes))
        return CommitResult(self.position, succeeded=True)

    def changes_after(self, revision: int, prefix: str = "") -> tuple[WatchBatch, ...]:
        """Return the changes that a watch at `revision` has not seen yet: one batch per revision that changed `prefix`.

        The result is complete up to `self.position`. Raises RevisionCompacted if a change after `revision` may be
        deleted from the history.
        """
        if revision < self.compacted_revision:
            raise RevisionCompacted(self.compacted_revision)
        batches = []
        start = bisect_right(self._history, revision, key=lambda batch: batch.position.revision)
        for batch in self._history[start:]:
            changes = tuple(change for change in batch.changes if change.key.startswith(prefix))
            if changes:
                batches.append(WatchBatch(batch.position, changes))
        return tuple(batches)

    def compact(self, revision: int) -> None:
        """Delete the history up to and including `revision`.

        The items stay, and a watch after `revision` still works. Raises RevisionCompacted if the history up to
        `revision` is already deleted, and StoreRefused if `revision` does not exist yet.
        """
        if revision <= self.compacted_revision:
            raise RevisionCompacted(self.compacted_revision)
        if revision > self.revision:
            raise StoreRefused(f"revision {revision} lies in the future, the database is at {self.revision}")
        self.compacted_revision = revision
        kept = bisect_right(self._history, revision, key=lambda batch: batch.position.revision)
        del self._history[:kept]

    def _keys_under(self, prefix: str) -> list[str]:
        start = bisect_left(self._keys, prefix)
        end = start
        while end < len(self._keys) and self._keys[end].startswith(prefix):
            end += 1
        return self._keys[start:end]

    def _holds(self, guard: Guard) -> bool:
        item = self._items.get(guard.key)
        match guard:
            case KeyAbsent():
                return item is None
            case KeyUnchanged(mod_revision=mod_revision):
                return item is not None and item.mod_revision == mod_revision
            case ValueEquals(value=value):
                return item is not None and item.value == value

    def _apply(self, write: Write, revision: int) -> WatchEvent | None:
        old = self._items.get(write.key)
        if isinstance(write, Put):
            created = revision if old is None else old.create_revision
            self._items[write.key] = KeyValue(write.key, write.value, created, revision)
            if old is None:
                insort(self._keys, write.key)
            return WatchEvent(write.key, write.value, revision, created)
        if old is None:
            return None
        del self._items[write.key]
        del self._keys[bisect_left(self._keys, write.key)]
        return WatchEvent(write.key, None, revision)

    def _check_form(self, guards: Sequence[Guard], writes: Sequence[Write]) -> None:
        if max(len(guards), len(writes)) > MAX_TXN_OPS:
            raise StoreRefused(f"more than {MAX_TXN_OPS} guards or writes in one transaction")
        if any(not part.key for part in (*guards, *writes)):
            raise StoreRefused("a key is empty")
        put = [write.key for write in writes if isinstance(write, Put)]
        deleted = {write.key for write in writes if not isinstance(write, Put)}
        if len(set(put)) != len(put) or deleted.intersection(put):
            raise StoreRefused("a key is written twice in one transaction")
        size = sum(len(part.key.encode()) for part in (*guards, *writes))
        size += sum(len(part.value) for part in (*guards, *writes) if isinstance(part, Put | ValueEquals))
        if size > MAX_REQUEST_BYTES:
            raise StoreRefused(f"a transaction of {size} bytes, more than {MAX_REQUEST_BYTES}")
