"""The `Store` interface to the cluster database, implemented with etcd.

A commit is one etcd transaction. It is retried on another endpoint only if etcd provably did not execute it. If the
outcome is uncertain, the commit raises CommitOutcomeUnknown. Reads are retried until their timeout.

Each read is a transaction with a dummy write that never executes, which forces the read through the Raft log. etcd's
cheaper ReadIndex can return stale values before 3.4.42, 3.5.28 and 3.6.9 (etcd issue 20418). A lease renewed by a stale
read could give a group two owners (design §4, rule 3).
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.errors import EtcdError, Refused
from quorate.adapters.etcd.messages import (
    SORT_ASCENDING,
    SORT_BY_MOD_REVISION,
    SORT_DESCENDING,
    Compare,
    DeleteRangeRequest,
    PutRequest,
    RangeRequest,
    RequestOp,
    TxnRequest,
    TxnResponse,
)
from quorate.adapters.etcd.watch_state import WatchBroken, WatchState, decode_key, encode_key, range_end
from quorate.model.records import (
    CommitResult,
    Guard,
    KeyAbsent,
    KeyUnchanged,
    KeyValue,
    Put,
    StorePage,
    StorePosition,
    StoreSnapshot,
    ValueEquals,
    WatchBatch,
    Write,
)
from quorate.ports.store import (
    CommitOutcomeUnknown,
    RevisionCompacted,
    StoreAlarm,
    StoreError,
    StoreRefused,
    StoreUnavailable,
)
from quorate.runtime.threads import in_thread

WATCH_IDLE_TIMEOUT_S = 1.0
"""Seconds without a message after which a watch reconnects to another endpoint.

This spans several progress notifications (`program.WATCH_PROGRESS_INTERVAL_MS`)."""

MAX_WATCH_LAG_S = 2.0

_NEVER_WRITTEN = RequestOp(request_delete_range=DeleteRangeRequest(b"\xff"))
"""A dummy write that makes etcd propose a read-only Txn.

It is in the branch that is never taken, and its key is invalid UTF-8, so it cannot be a Quorate key."""


READ_ATTEMPT_TIMEOUT_RATIO = 0.4
"""Share of a read's timeout for one attempt, so that two endpoints can be tried."""


class EtcdStore:
    """Implements the `Store` interface with an etcd cluster. The caller must close the etcd client.

    `generation` increases each time etcd is restored or rebuilt. Create a new `EtcdStore` for each generation.
    """

    def __init__(self, etcd_client: EtcdClient, *, generation: int = 1) -> None:
        self.generation = generation
        self._etcd_client = etcd_client
        self._known_revision = 0

    def note_position(self, position: StorePosition) -> None:
        """Record a revision that etcd is known to have reached, so that a lagging watch can be detected.

        The call is ignored if `position` belongs to another etcd cluster, such as the one before a restore.
        """
        if position.generation == self.generation:
            self._known_revision = max(self._known_revision, position.revision)

    async def read(
        self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
    ) -> StoreSnapshot:
        """Read keys and prefixes at one revision, linearizably (see `Store.read`)."""
        txn_response = await self._read((*map(_read_key, keys), *map(_read_prefix, prefixes)), timeout_s)
        position = self._position_of(txn_response)
        if (
            sum(len(part.response_range.kvs) for part in txn_response.responses if part.response_range)
            > MAX_INLINE_DECODE_KEYS
        ):
            return StoreSnapshot(position, await in_thread(_items, txn_response))
        return StoreSnapshot(position, _items(txn_response))

    async def read_page(self, prefix: str, limit: int, *, newest: bool, timeout_s: float = 1.0) -> StorePage:
        """Read the oldest or the newest keys under a prefix (see `Store.read_page`)."""
        request = RangeRequest(
            encode_key(prefix),
            range_end(prefix),
            limit=limit,
            sort_order=SORT_DESCENDING if newest else SORT_ASCENDING,
            sort_target=SORT_BY_MOD_REVISION,
        )
        txn_response = await self._read((RequestOp(request_range=request),), timeout_s)
        total = sum(part.response_range.count for part in txn_response.responses if part.response_range)
        return StorePage(_items(txn_response), total)

    async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float = 1.0) -> StoreSnapshot:
        """Read the next keys under a prefix, by name (see `Store.read_after`)."""
        request = RangeRequest(encode_key(prefix + after) + b"\0", range_end(prefix), limit=limit)
        txn_response = await self._read((RequestOp(request_range=request),), timeout_s)
        return StoreSnapshot(self._position_of(txn_response), _items(txn_response))

    async def _read(self, ranges: tuple[RequestOp, ...], timeout_s: float) -> TxnResponse:
        request = TxnRequest(success=ranges, failure=(_NEVER_WRITTEN,))
        try:
            # Large responses are slow, so a longer timeout also gives each attempt more time.
            attempt_s = READ_ATTEMPT_TIMEOUT_RATIO * timeout_s
            return await self._etcd_client.txn(request, timeout_s=timeout_s, repeatable=True, attempt_s=attempt_s)
        except EtcdError as error:
            raise _store_error(error, default_error=StoreUnavailable) from error

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> CommitResult:
        """Apply `writes` atomically if all `guards` hold, as one etcd transaction (see `Store.commit`).

        If this raises StoreAlarm with NOSPACE, etcd may still have applied the writes. Read the keys to find out.
        """
        request = TxnRequest(
            compare=tuple(_compare(guard) for guard in guards),
            success=tuple(_write(write) for write in writes),
            failure=tuple(_read_key(key) for key in sorted({guard.key for guard in guards})),
        )
        try:
            txn_response = await self._etcd_client.txn(request, timeout_s=timeout_s, repeatable=False)
        except EtcdError as error:
            raise _store_error(error, default_error=CommitOutcomeUnknown) from error
        position = self._position_of(txn_response)
        return CommitResult(position, txn_response.succeeded, () if txn_response.succeeded else _items(txn_response))

    async def watch(self, prefix: str, *, after_revision: int) -> AsyncGenerator[WatchBatch]:
        """Yield the changes under `prefix` after a revision, reconnecting as needed (see `Store.watch`).

        Raises RevisionCompacted if compaction may have removed a change, and StoreUnavailable if no endpoint is known.
        """
        watch_state = WatchState(
            prefix, generation=self.generation, after_revision=after_revision, max_lag_s=MAX_WATCH_LAG_S
        )
        while True:
            endpoint = next(iter(self._etcd_client.endpoints_by_preference()), "")
            if not endpoint:
                raise StoreUnavailable("no etcd member is known")
            try:
                async with aclosing(self._read_stream(endpoint, watch_state)) as batches:
                    async for batch in batches:
                        yield batch
            except WatchBroken as error:
                if not error.same_endpoint:
                    self._etcd_client.deprioritize(endpoint)
            except EtcdError:
                self._etcd_client.deprioritize(endpoint)
                await asyncio.sleep(self._etcd_client.retry_pause_s)

    async def compact(self, revision: int) -> None:
        """Compact etcd's history up to `revision`. Watches at an older revision then fail.

        Raises RevisionCompacted if `revision` is already compacted. Can also raise the same errors as `commit`.
        """
        try:
            await self._etcd_client.compact(revision)
        except EtcdError as error:
            if isinstance(error, Refused) and "has been compacted" in error.message:
                raise RevisionCompacted(revision) from error
            raise _store_error(error, default_error=CommitOutcomeUnknown) from error

    async def _read_stream(self, endpoint: str, watch_state: WatchState) -> AsyncGenerator[WatchBatch]:
        now = asyncio.get_running_loop().time
        messages = self._etcd_client.watch(endpoint, watch_state.start_request(), idle_timeout_s=WATCH_IDLE_TIMEOUT_S)
        async with aclosing(messages):
            async for message in messages:
                batch = watch_state.receive(message)
                if batch is not None:
                    self.note_position(batch.position)
                    yield batch
                watch_state.check_lag(self._known_revision, now())

    def _position_of(self, txn_response: TxnResponse) -> StorePosition:
        position = StorePosition(self.generation, txn_response.header.revision)
        self.note_position(position)
        return position


def _read_key(key: str) -> RequestOp:
    return RequestOp(request_range=RangeRequest(encode_key(key)))


def _read_prefix(prefix: str) -> RequestOp:
    return RequestOp(request_range=RangeRequest(encode_key(prefix) or b"\0", range_end(prefix)))


def _write(write: Write) -> RequestOp:
    if isinstance(write, Put):
        return RequestOp(request_put=PutRequest(encode_key(write.key), write.value))
    return RequestOp(request_delete_range=DeleteRangeRequest(encode_key(write.key)))


def _compare(guard: Guard) -> Compare:
    key = encode_key(guard.key)
    match guard:
        case KeyAbsent():
            return Compare(key, "CREATE", create_revision=0)
        case KeyUnchanged(mod_revision=mod_revision):
            return Compare(key, "MOD", mod_revision=mod_revision)
        case ValueEquals(value=value):
            return Compare(key, "VALUE", value=value)


MAX_INLINE_DECODE_KEYS = 5000


def _items(txn_response: TxnResponse) -> tuple[KeyValue, ...]:
    """Return the key-value pairs in an etcd response, sorted by key and without duplicates."""
    found: dict[str, KeyValue] = {}
    for op in txn_response.responses:
        if op.response_range is not None:
            for stored in op.response_range.kvs:
                key = decode_key(stored.key)
                found[key] = KeyValue(key, stored.value, stored.create_revision, stored.mod_revision)
    return tuple(found[key] for key in sorted(found))


def _store_error(error: EtcdError, *, default_error: type[StoreError]) -> StoreError:
    """Convert an etcd client error to a StoreError. Use `default_error` if etcd may have executed the request."""
    if isinstance(error, Refused):
        if error.alarm is not None:
            return StoreAlarm(error.alarm)
        if error.is_bad_request:
            return StoreRefused(error.message)
    if error.proves_not_executed:
        return StoreUnavailable(str(error))
    return default_error(str(error))
