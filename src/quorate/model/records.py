"""Data types for reading, writing and watching the cluster database."""

from __future__ import annotations

from typing import Protocol

from quorate.model.base import LocalValue


class StorePosition(LocalValue, order=True):
    """A point in etcd's history, ordered by (generation, revision) (design §4 rule 9).

    `revision` is etcd's own counter. `generation` increases when the etcd cluster is restored or re-created.
    """

    generation: int
    revision: int


class KeyValue(LocalValue):
    """A stored key and value, with the revisions at which it was created and last modified."""

    key: str
    value: bytes
    create_revision: int
    mod_revision: int


class KeyAbsent(LocalValue):
    """A transaction guard (an etcd compare) that holds if the key does not exist."""

    key: str


class KeyUnchanged(LocalValue):
    """A transaction guard (an etcd compare) that holds if the key was last modified at `mod_revision`."""

    key: str
    mod_revision: int


class ValueEquals(LocalValue):
    """A transaction guard (an etcd compare) that holds if the key exists and has exactly this value."""

    key: str
    value: bytes


Guard = KeyAbsent | KeyUnchanged | ValueEquals


class HasRevision(Protocol):
    """A record read from the store, with its modification revision."""

    @property
    def revision(self) -> int:
        """Return the revision at which the record was last written."""
        ...


def unchanged_guard(key: str, known: HasRevision | None) -> Guard:
    """Return an etcd compare that holds if `key` still has the revision of `known`, or is absent if that is None."""
    return KeyAbsent(key) if known is None else KeyUnchanged(key, known.revision)


class Put(LocalValue):
    """A write that sets the value of a key."""

    key: str
    value: bytes


class Delete(LocalValue):
    """A write that deletes a key. It has no effect if the key does not exist."""

    key: str


Write = Put | Delete


class StoreSnapshot(LocalValue):
    """The result of a read: all requested keys that exist, as of one `position`."""

    position: StorePosition
    items: tuple[KeyValue, ...]

    def get(self, key: str) -> KeyValue | None:
        """Return the item with this key, or None."""
        return next((item for item in self.items if item.key == key), None)


class StorePage(LocalValue):
    """One page of the keys under a prefix, sorted by name. `total` counts all keys under the prefix."""

    items: tuple[KeyValue, ...]
    total: int


class CommitResult(LocalValue):
    """The result of an etcd transaction with guards (compares).

    `succeeded` is true if all guards held and the writes were applied. If a guard failed, `current` holds the values of
    the guarded keys as of `position`, omitting keys that do not exist.
    """

    position: StorePosition
    succeeded: bool
    current: tuple[KeyValue, ...] = ()


class WatchEvent(LocalValue):
    """One change that a watch reports. `value` is None if the key was deleted."""

    key: str
    value: bytes | None
    mod_revision: int
    create_revision: int = 0


class WatchBatch(LocalValue):
    """Watch events in revision order, complete up to `position`. An empty batch is a progress notification."""

    position: StorePosition
    changes: tuple[WatchEvent, ...]
