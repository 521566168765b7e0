"""The interface to the cluster database, which is etcd (design §3).

A call can raise these subclasses of StoreError:

    StoreUnavailable      The request was not executed. Retry later.
    CommitOutcomeUnknown  The commit may have been executed. Read to find out, but note that the commit can still
                          be executed after that read (design §4 rule 8).
    RevisionCompacted     A watch requested a compacted revision. Read everything again, then watch.
    StoreRefused          The request is too large or malformed, which is a bug in Quorate.
    StoreAlarm            etcd has raised an alarm (NOSPACE, CORRUPT). An operator must act.

The adapter for etcd is in `adapters.etcd`, and the fake is in `fakes.store_memory`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from typing import Protocol

from quorate.model.records import CommitResult, Guard, StorePage, StoreSnapshot, WatchBatch, Write


class StoreError(Exception):
    """Base class of the errors that a call to the store can raise."""


class StoreUnavailable(StoreError):
    """Raised if the store certainly did not execute the request."""


class CommitOutcomeUnknown(StoreError):
    """Raised if it is unknown whether the store has executed a commit, or still will."""


class RevisionCompacted(StoreError):
    """Raised if the requested revision was compacted. `oldest` is the first revision that is left."""

    def __init__(self, oldest: int) -> None:
        super().__init__(f"the history before revision {oldest} was deleted")
        self.oldest = oldest


class StoreRefused(StoreError):
    """Raised if the store can never accept this request."""


class StoreAlarm(StoreError):
    """Raised if etcd reports an alarm. `name` is NOSPACE (no space left) or CORRUPT (corrupt data)."""

    def __init__(self, name: str) -> None:
        super().__init__(f"the cluster database reports the alarm {name}")
        self.name = name


class Store(Protocol):
    """Reads, changes and watches the cluster database."""

    async def read(
        self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
    ) -> StoreSnapshot:
        """Read keys and whole prefixes in one linearizable read, all at the same revision.

        Raises StoreUnavailable (also after `timeout_s`, because a read changes nothing) or StoreAlarm.
        """
        ...

    async def read_page(self, prefix: str, limit: int, *, newest: bool, timeout_s: float = 1.0) -> StorePage:
        """Read the `limit` keys under `prefix` whose last write is the oldest, or the `newest`. Raises like `read`."""
        ...

    async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float = 1.0) -> StoreSnapshot:
        """Read the first `limit` keys under `prefix` whose names sort after `prefix + after`. Raises like `read`."""
        ...

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> CommitResult:
        """Atomically apply all writes if all guards hold, and otherwise none.

        Raises StoreUnavailable (certainly not executed), CommitOutcomeUnknown (timeout or lost response after the
        request was sent), StoreRefused or StoreAlarm. The request is never retried automatically.
        """
        ...

    def watch(self, prefix: str, *, after_revision: int) -> AsyncIterator[WatchBatch]:
        """Yield every change of keys under `prefix` after `after_revision`, in order, without gaps or duplicates.

        After a lost connection, the watch reconnects and resumes. Raises RevisionCompacted if it cannot resume. It
        periodically yields an empty batch as a progress notification.
        """
        ...
