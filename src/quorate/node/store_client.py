"""Execute the daemon's reads and writes of the store, and return the outcome of each request."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import AsyncGenerator, Iterable, Mapping, Sequence
from itertools import accumulate
from pathlib import Path
from typing import Final

from quorate.core.authority.step_context import (
    CommitRequest,
    NotExecutedOutcome,
    Outcome,
    ReadRequest,
    ResponseOutcome,
    UnknownOutcome,
)
from quorate.core.authority.timings import Timings
from quorate.model.records import (
    CommitResult,
    Delete,
    Guard,
    KeyAbsent,
    KeyUnchanged,
    KeyValue,
    Put,
    StorePage,
    StoreSnapshot,
    ValueEquals,
    WatchBatch,
    WatchEvent,
    Write,
)
from quorate.ports.store import CommitOutcomeUnknown, Store, StoreAlarm, StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.telemetry import DurationHistogram, Measurements

THREAD_OFFLOAD_THRESHOLD_KEYS = 5000
RETRY_DELAY_S = 0.02
"""The pause after a store request that failed immediately. Without it, the daemon's retries would use a whole CPU."""


class PrefixedStore:
    """A `Store` that adds one cluster's key prefix, so that callers can omit it.

    `durations` records the latency of every request that gets a response.
    """

    def __init__(self, store: Store, prefix: str, durations: Mapping[str, DurationHistogram] | None = None) -> None:
        self._store = store
        self._prefix = prefix
        self._durations = durations if durations is not None else Measurements().store_latency

    async def read(
        self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
    ) -> StoreSnapshot:
        """Read keys and prefixes of the cluster, as `Store.read` describes."""
        sent_at = boot_time_s()
        snapshot = await self._store.read(
            keys=[self._prefix + key for key in keys],
            prefixes=[self._prefix + prefix for prefix in prefixes],
            timeout_s=timeout_s,
        )
        self._durations["read"].add(boot_time_s() - sent_at)
        # Process many keys in a thread, so that the daemon still shows progress.
        if len(snapshot.items) > THREAD_OFFLOAD_THRESHOLD_KEYS:
            return StoreSnapshot(snapshot.position, await in_thread(self._items, snapshot.items))
        return StoreSnapshot(snapshot.position, self._items(snapshot.items))

    async def read_page(self, prefix: str, limit: int, *, newest: bool, timeout_s: float = 1.0) -> StorePage:
        """Read a page of the cluster's keys, as `Store.read_page` describes."""
        found = await self._store.read_page(self._prefix + prefix, limit, newest=newest, timeout_s=timeout_s)
        return StorePage(self._items(found.items), found.total)

    async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float = 1.0) -> StoreSnapshot:
        """Read the cluster's next keys under a prefix, as `Store.read_after` describes."""
        found = await self._store.read_after(self._prefix + prefix, after, limit, timeout_s=timeout_s)
        return StoreSnapshot(found.position, self._items(found.items))

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> CommitResult:
        """Write to the store if all guards hold, as `Store.commit` describes."""
        sent_at = boot_time_s()
        result = await self._store.commit(
            [self._guard(guard) for guard in guards], [self._write(write) for write in writes], timeout_s=timeout_s
        )
        self._durations["write"].add(boot_time_s() - sent_at)
        return CommitResult(result.position, result.succeeded, self._items(result.current))

    async def watch(self, prefix: str, *, after_revision: int) -> AsyncGenerator[WatchBatch]:
        """Return the changes of all keys below a prefix, as `Store.watch` describes."""
        batches = self._store.watch(self._prefix + prefix, after_revision=after_revision)
        try:
            async for batch in batches:
                yield WatchBatch(batch.position, tuple(self._change(change) for change in batch.changes))
        finally:
            if isinstance(batches, AsyncGenerator):
                await batches.aclose()  # closing this watch also closes the connection that it uses

    def _change(self, change: WatchEvent) -> WatchEvent:
        key = change.key.removeprefix(self._prefix)
        return WatchEvent(key, change.value, change.mod_revision, change.create_revision)

    def _items(self, items: Iterable[KeyValue]) -> tuple[KeyValue, ...]:
        return tuple(
            KeyValue(item.key.removeprefix(self._prefix), item.value, item.create_revision, item.mod_revision)
            for item in items
        )

    def _guard(self, guard: Guard) -> Guard:
        match guard:
            case KeyAbsent(key=key):
                return KeyAbsent(self._prefix + key)
            case KeyUnchanged(key=key, mod_revision=revision):
                return KeyUnchanged(self._prefix + key, revision)
            case ValueEquals(key=key, value=value):
                return ValueEquals(self._prefix + key, value)

    def _write(self, write: Write) -> Write:
        match write:
            case Put(key=key, value=value):
                return Put(self._prefix + key, value)
            case Delete(key=key):
                return Delete(self._prefix + key)


TIMEOUT_PER_EXTRA_WRITE_S: Final = 0.002
"""How much each additional write extends a transaction's timeout.

The coordinator assigns all groups of a lost node in one transaction, just when its machine is busiest."""


MAX_READ_ATTEMPTS: Final = 3


async def _read(store: Store, request: ReadRequest, max_wait_s: float) -> ResponseOutcome:
    """Read from etcd, and repeat the request whenever no response comes within `max_wait_s`.

    Earlier attempts keep running, and the first response wins. May raise StoreError.
    """

    async def send(timeout_s: float) -> ResponseOutcome:
        sent_at = boot_time_s()
        return ResponseOutcome(sent_at, await store.read(keys=request.keys, timeout_s=timeout_s))

    attempts, done = list[asyncio.Task[ResponseOutcome]](), set[asyncio.Task[ResponseOutcome]]()
    try:
        for left in range(MAX_READ_ATTEMPTS, 0, -1):
            attempts.append(start_task(send(left * max_wait_s), "read", raises=Exception))
            done, _ = await asyncio.wait(attempts, timeout=max_wait_s, return_when=asyncio.FIRST_COMPLETED)
            if done:
                break
        return await next(iter(done), attempts[-1])
    finally:
        for task in attempts:
            task.cancel()
        await asyncio.gather(*attempts, return_exceptions=True)


RESEND_AT_TIMEOUT_FRACTIONS: Final = (0.25, 0.35)
SLOW_STORE_FACTOR: Final = 4
"""From this timeout multiplier on, earlier attempts have shown that the store is slow."""
SLOW_STORE_TIMEOUT_S: Final = 11.0
"""Seconds for which the first copy of a transaction waits for a slow store: two fsyncs of 5 s."""


async def _commit(store: Store, request: CommitRequest, timeout_s: float, *, is_slow: bool) -> CommitResult:
    """Execute an etcd transaction, and resend it if the response is slow. May raise StoreError.

    An etcd election can lose a request. Only compare-and-swap transactions are resent, as they cannot apply twice.
    If the store `is_slow`, the first copy waits longer, and a further one follows whenever `timeout_s` is over.
    """
    written = {write.key for write in request.writes}
    is_executed_once = any(guard.key in written for guard in request.guards if not isinstance(guard, ValueEquals))
    copies, ends_at_s = 0, boot_time_s() + timeout_s

    async def send(timeout_s: float) -> CommitResult:
        nonlocal copies
        copies += 1
        return await store.commit(request.guards, request.writes, timeout_s=timeout_s)

    async def resend(after_s: float) -> CommitResult:
        await asyncio.sleep(after_s)
        return await send(ends_at_s - boot_time_s())

    async def keep_resending() -> CommitResult:
        while True:
            await asyncio.sleep(RESEND_AT_TIMEOUT_FRACTIONS[0] * timeout_s)
            with contextlib.suppress(CommitOutcomeUnknown):
                return await send(timeout_s)

    if is_slow and (is_executed_once or not written):
        senders = [send(max(timeout_s, SLOW_STORE_TIMEOUT_S)), keep_resending()]
    else:
        fractions = accumulate(RESEND_AT_TIMEOUT_FRACTIONS if is_executed_once else ())
        senders = [send(timeout_s), *(resend(fraction * timeout_s) for fraction in fractions)]
    attempts = [start_task(sender, "commit", raises=Exception) for sender in senders]
    try:
        done, _ = await asyncio.wait(attempts, return_when=asyncio.FIRST_COMPLETED)
        committed = await next(attempt for attempt in attempts if attempt in done)
    except StoreError as problem:
        if copies > 1:
            raise CommitOutcomeUnknown(str(problem)) from problem
        raise
    finally:
        for attempt in attempts:
            attempt.cancel()
        await asyncio.gather(*attempts, return_exceptions=True)
    if copies > 1 and not committed.succeeded:
        raise CommitOutcomeUnknown("an earlier copy of the transaction may have been executed")
    return committed


async def execute_request(
    store: Store, request: ReadRequest | CommitRequest, timings: Timings, timeout_factor: int = 1
) -> Outcome:
    """Execute an etcd read or transaction, and return `ResponseOutcome`, `NotExecutedOutcome` or `UnknownOutcome`.

    After an immediate failure, sleep briefly to limit the retry rate. `timeout_factor` multiplies a transaction's
    timeout and the intervals between its attempts.
    """
    sent_at = boot_time_s()  # a renewed lease counts from the time before its request was sent (rule 1)
    try:
        if isinstance(request, ReadRequest):
            return await _read(store, request, timings.store_read_timeout_s)
        timeout_s = timeout_factor * timings.store_commit_timeout_s + TIMEOUT_PER_EXTRA_WRITE_S * (
            len(request.writes) - 1
        )
        is_slow = timeout_factor >= SLOW_STORE_FACTOR
        return ResponseOutcome(sent_at, await _commit(store, request, timeout_s, is_slow=is_slow))
    except CommitOutcomeUnknown:
        return UnknownOutcome() if isinstance(request, CommitRequest) else NotExecutedOutcome()
    except StoreError as problem:
        await asyncio.sleep(RETRY_DELAY_S)
        # etcd raises NOSPACE for the write that filled the quota, although it has applied that write.
        unknown = isinstance(problem, StoreAlarm) and isinstance(request, CommitRequest)
        return UnknownOutcome() if unknown else NotExecutedOutcome()


def tls_context(pki: Path) -> ssl.SSLContext:
    """Return a TLS context with the certificate in `pki`, the key directory of a node or witness host.

    It trusts only the cluster's node CA.
    """
    context = ssl.create_default_context(ssl.Purpose.SERVER_AUTH, cafile=str(pki / "node-ca.pem"))  # noqa: TID251 - our own CA
    context.load_cert_chain(pki / "node.pem", pki / "node.key")
    return context
