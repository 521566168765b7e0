"""The port for the cluster database (design §3).

A call of the database can raise these errors. Each line says what the error means and what to do:

    StoreError
    ├── StoreUnavailable    nothing was executed; try again later
    ├── OutcomeUnknown      the commit was executed, or may still be executed, or never will be; read to find out,
    │                       but expect that it may be executed after that read (design §4 rule 8)
    ├── Compacted           a watch asked for a revision that was deleted; read everything again, then watch
    ├── StoreRefused        the database will never accept this request (too large, wrong form); Quorate has a fault
    └── StoreAlarm          the database protects itself (NOSPACE, CORRUPT); an operator must act

The adapter for etcd is in `adapters.etcd`, and the twin is in `twins.store_memory`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from typing import Protocol

from quorate.model.records import Committed, Guard, Snapshot, WatchBatch, Write


class StoreError(Exception):
    """Base class of the errors that a call to the database may raise."""


class StoreUnavailable(StoreError):
    """Raised if the database certainly did not execute the request."""


class OutcomeUnknown(StoreError):
    """Raised if it is unknown whether the database has executed a commit, or will still execute it."""


class Compacted(StoreError):
    """Raised if the requested revision was deleted from the history. `oldest` is the first revision that is left."""

    def __init__(self, oldest: int) -> None:
        super().__init__(f"the history before revision {oldest} was deleted")
        self.oldest = oldest


class StoreRefused(StoreError):
    """Raised if the database can never accept this request."""


class StoreAlarm(StoreError):
    """Raised if the database reports an alarm. `name` is NOSPACE (no space left) or CORRUPT (damaged data)."""

    def __init__(self, name: str) -> None:
        super().__init__(f"the cluster database reports the alarm {name}")
        self.name = name


class Store(Protocol):
    """Reads, changes and watches the cluster database."""

    async def read(self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0) -> Snapshot:
        """Return the values of keys and of whole prefixes by one linearizable read, all at the same position.

        Raises StoreUnavailable (also after `timeout_s`, because a read changes nothing) and StoreAlarm.
        """
        ...

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> Committed:
        """Execute all writes if all guards are met. If one guard is not met, execute none.

        The check of the guards and the writes are one atomic step. Raises StoreUnavailable (certainly not executed),
        OutcomeUnknown (time-out or lost answer after the request was sent), StoreRefused and StoreAlarm. The request is
        never repeated automatically.
        """
        ...

    def watch(self, prefix: str, *, after_revision: int) -> AsyncIterator[WatchBatch]:
        """Yield every change of keys under `prefix` after `after_revision`, in order, without gaps or repetitions.

        After a lost connection the watch connects again and continues. Raises Compacted if the watch cannot continue.
        From time to time the watch yields an empty batch, whose position shows how far the watch has come.
        """
        ...
