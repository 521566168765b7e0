"""A client for the etcd v3 API, with one typed method for each RPC that Quorate uses.

The client retries an idempotent call on each endpoint in turn, until the call times out. It retries any other call only
if the error proves that etcd did not execute the request.

Every request except `status` has the `hasleader` header, so that an etcd member without a leader rejects the request
immediately. Otherwise the member would queue the request until a leader is elected, and execute it late.
"""

from __future__ import annotations

import asyncio
import hashlib
import math
import ssl
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from types import TracebackType
from typing import Literal, Self

from quorate.adapters.etcd.connections import (
    CONNECT_TIMEOUT_S,
    ConnectionPool,
    build_headers,
    describe_error,
    frame_message,
    grpc_error,
    pop_message,
)
from quorate.adapters.etcd.errors import EtcdError, NoResponse, NotSent, Refused
from quorate.adapters.etcd.http2 import Connection
from quorate.adapters.etcd.messages import (
    Alarm,
    AlarmRequest,
    AlarmResponse,
    CompactionRequest,
    DeleteRangeRequest,
    EmptyRequest,
    HeaderOnlyResponse,
    Member,
    MemberAddRequest,
    MemberAddResponse,
    MemberIdRequest,
    MemberListResponse,
    MemberUpdateRequest,
    RangeRequest,
    RangeResponse,
    RequestOp,
    StatusResponse,
    StoredKey,
    TxnRequest,
    TxnResponse,
    WatchCreateRequest,
    WatchRequest,
    WatchResponse,
)
from quorate.adapters.etcd.protobuf import Message, decode, encode
from quorate.runtime.threads import in_thread

_EMPTY_TRANSACTION = TxnRequest(failure=(RequestOp(request_delete_range=DeleteRangeRequest(b"\xff")),))
"""A no-op transaction that goes through Raft.

It has no compares, so etcd takes the empty success branch. etcd still proposes it because the failure branch
contains a write."""

RETRY_DELAY_S = 0.02
"""Pause in seconds between two rounds over all endpoints, so that refused connections cause no busy loop."""

OUTAGE_RETRY_DELAY_S = 0.2
OUTAGE_THRESHOLD_FACTOR = 40
"""After failing for this many connect timeouts (10 s by default), the client backs off to `OUTAGE_RETRY_DELAY_S`. No
election or failover lasts that long."""

ADMIN_CALL_TIMEOUT_S = 5.0

DEFRAGMENT_TIMEOUT_S = 60.0

DIGEST_BATCH_SIZE = 500
"""How many keys are read at once for a hash. Reading the whole store would fragment the daemon's heap."""

MAX_INLINE_DECODE_BYTES = 1 << 20


class EtcdClient:
    """Sends requests to the members of one etcd cluster. Any request may raise EtcdError.

    `endpoints` are URLs, the preferred one first. `tls` is required for https. `connect_s` is the connect timeout, from
    which the other network timeouts are derived. Call `aclose` after use, or use `async with`.
    """

    def __init__(
        self, endpoints: Sequence[str], *, tls: ssl.SSLContext | None = None, connect_s: float = CONNECT_TIMEOUT_S
    ) -> None:
        if tls is None and any(endpoint.startswith("https:") for endpoint in endpoints):
            raise ValueError("https endpoints need a TLS context")
        self._endpoints = tuple(endpoint.rstrip("/") for endpoint in endpoints)
        self._avoid_until: dict[str, float] = {}
        self._suspect: frozenset[str] = frozenset()
        self._waits: dict[asyncio.Timeout, str] = {}
        """The endpoint of each watch that awaits its next message, keyed by the timeout that can interrupt it."""
        self._fails_since = self._failed_at = -math.inf
        """Times of the first and last failure in the current run of consecutive failures."""
        self.tls = tls
        self._connections = ConnectionPool(tls, connect_s)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Close every connection to etcd."""
        self._connections.close()

    def set_connect_timeout(self, connect_s: float) -> None:
        """Set the connect timeout. The client derives its other network timeouts from this value."""
        self._connections.connect_s = connect_s

    def connection_failure(self, endpoint: str) -> str:
        """Return why the last attempt to connect to `endpoint` has failed, or "" if it has not."""
        return self._connections.failures.get(endpoint, "")

    @property
    def short_timeout_s(self) -> float:
        """The timeout for a small request, including the time to connect, in seconds."""
        return 4 * self._connections.connect_s

    @property
    def _attempt_s(self) -> float:
        """The timeout for one attempt of an idempotent call. It is longer than an etcd leader election."""
        return 1.6 * self._connections.connect_s

    @property
    def retry_pause_s(self) -> float:
        """Seconds that a caller should wait after a failure. The pause grows during a long etcd outage."""
        failed_s = self._failed_at - self._fails_since if self._has_just_failed() else 0.0
        return (
            OUTAGE_RETRY_DELAY_S if failed_s > OUTAGE_THRESHOLD_FACTOR * self._connections.connect_s else RETRY_DELAY_S
        )

    def _has_just_failed(self) -> bool:
        return asyncio.get_running_loop().time() - self._failed_at < 2 * self.short_timeout_s

    async def set_tls(self, tls: ssl.SSLContext) -> None:
        """Switch to a new TLS context. Existing connections are closed, and their requests fail."""
        previous, self._connections, self.tls = self._connections, ConnectionPool(tls, self._connections.connect_s), tls
        previous.close()

    def endpoints_by_preference(self) -> tuple[str, ...]:
        """Return the endpoints in the order in which to try them now."""
        now = asyncio.get_running_loop().time()

        def sort_key(endpoint: str) -> tuple[bool, bool]:
            return endpoint in self._suspect, self._avoid_until.get(endpoint, now) > now

        return tuple(sorted(self._endpoints, key=sort_key))

    def set_endpoints(self, endpoints: Sequence[str], suspect: Iterable[str] = ()) -> None:
        """Replace the endpoints with a new list, the preferred one first.

        `suspect` lists the endpoints of nodes whose heartbeats are missing. These endpoints are tried last, because a
        request to an unreachable machine uses up its whole timeout. Watches on these endpoints are aborted.
        """
        self._endpoints = tuple(endpoint.rstrip("/") for endpoint in endpoints)
        self._suspect = frozenset(endpoint.rstrip("/") for endpoint in suspect)
        for wait in [wait for wait, endpoint in self._waits.items() if self._is_suspect(endpoint)]:
            del self._waits[wait]
            if not wait.expired():
                wait.reschedule(0.0)

    def _is_suspect(self, endpoint: str) -> bool:
        return endpoint in self._suspect and not self._suspect.issuperset(self._endpoints)

    def deprioritize(self, endpoint: str) -> None:
        """Try this endpoint last for the next `short_timeout_s` seconds."""
        self._avoid_until[endpoint] = asyncio.get_running_loop().time() + self.short_timeout_s

    # Keys

    async def txn(
        self, request: TxnRequest, *, timeout_s: float, repeatable: bool, attempt_s: float = 0.0
    ) -> TxnResponse:
        """Execute an etcd transaction. Set `repeatable` if the transaction is safe to retry.

        `timeout_s` limits all attempts together. `attempt_s` can raise the timeout of a single attempt.
        """
        return await self._request(
            "KV/Txn", request, TxnResponse, timeout_s=timeout_s, repeatable=repeatable, attempt_s=attempt_s
        )

    async def range(self, request: RangeRequest, *, timeout_s: float) -> RangeResponse:
        """Return the keys of one range by a linearizable read."""
        return await self._request("KV/Range", request, RangeResponse, timeout_s=timeout_s, repeatable=True)

    async def compact(self, revision: int, *, timeout_s: float = ADMIN_CALL_TIMEOUT_S) -> None:
        """Compact the history before `revision`. Raises Refused if it is already compacted."""
        request = CompactionRequest(revision)
        await self._request("KV/Compact", request, HeaderOnlyResponse, timeout_s=timeout_s, repeatable=False)

    async def watch(
        self, endpoint: str, create: WatchCreateRequest, *, idle_timeout_s: float
    ) -> AsyncGenerator[WatchResponse]:
        """Yield the responses of one watch on one endpoint, until the stream fails with an EtcdError.

        Raises NoResponse after `idle_timeout_s` without a message, so `create` must request progress notifications.
        Also raises NoResponse as soon as `set_endpoints` reports that the endpoint's node is missing heartbeats.
        """
        connections = self._connections
        connection, content = await connections.acquire(endpoint), bytearray()
        try:
            connection.send(
                build_headers(endpoint, _path("Watch/Watch")), frame_message(encode(WatchRequest(create))), more=True
            )
            while part := await self._next_chunk(endpoint, connection, idle_timeout_s):
                content += part
                while (message := pop_message(content)) is not None:
                    yield _decode(message, WatchResponse)
        except OSError as error:
            raise NoResponse(describe_error(error)) from error
        finally:
            connections.release(endpoint, connection)
        raise grpc_error(connection.headers) or NoResponse("etcd ended the watch stream")

    async def _next_chunk(self, endpoint: str, connection: Connection, idle_timeout_s: float) -> bytes:
        try:
            async with asyncio.timeout(0.0 if self._is_suspect(endpoint) else idle_timeout_s) as wait:
                self._waits[wait] = endpoint
                try:
                    return await connection.read()
                finally:
                    self._waits.pop(wait, None)
        except TimeoutError as ended:
            raise NoResponse("the node of this endpoint is unreachable") from ended

    # Members and maintenance

    async def status(self, endpoint: str, *, timeout_s: float | None = None) -> StatusResponse:
        """Return the status of the etcd member at `endpoint`. This works even without a leader."""
        return await self._post(
            endpoint,
            "Maintenance/Status",
            EmptyRequest(),
            StatusResponse,
            timeout_s or self.short_timeout_s,
            with_leader=False,
        )

    async def digest(
        self, endpoint: str, prefix: str, revision: int, *, timeout_s: float = ADMIN_CALL_TIMEOUT_S
    ) -> str:
        """Return a hash of all keys under a prefix, from the member's local data at one revision.

        `timeout_s` applies to each batch of keys.
        """
        start, hasher = prefix.encode(), hashlib.sha256()
        end = start[:-1] + bytes([start[-1] + 1])
        while True:
            request = RangeRequest(start, end, revision=revision, serializable=True, limit=DIGEST_BATCH_SIZE)
            items = (await self._post(endpoint, "KV/Range", request, RangeResponse, timeout_s)).kvs
            await in_thread(_hash_keys, hasher.update, items)  # large values would block the event loop
            # A corrupt member can return a key outside the range. Its hash then differs, so the read can stop.
            if len(items) < DIGEST_BATCH_SIZE or not start <= items[-1].key < end:
                return hasher.hexdigest()
            start = items[-1].key + b"\0"

    async def caught_up_revision(self, endpoint: str) -> int:
        """Return the revision of one member, after it has applied all writes that were committed before this call."""
        response = await self._post(endpoint, "KV/Txn", _EMPTY_TRANSACTION, TxnResponse, ADMIN_CALL_TIMEOUT_S)
        return response.header.revision

    async def http_get(self, endpoint: str, path: str) -> str:
        """GET an HTTP path such as `/metrics` from one member, and return the body."""
        return await self._connections.get(endpoint, path, self.short_timeout_s)

    async def members(self, *, timeout_s: float = ADMIN_CALL_TIMEOUT_S) -> tuple[Member, ...]:
        """Return all etcd members, including every membership change acknowledged before this call.

        etcd before 3.5 has no linearizable member list. So this method first runs a no-op transaction on the endpoint,
        which proves that the endpoint has caught up.
        """
        deadline = asyncio.get_running_loop().time() + timeout_s
        last: EtcdError = NotSent("no etcd member is known")
        for endpoint in self.endpoints_by_preference():
            left_s = deadline - asyncio.get_running_loop().time()
            if left_s <= 0:
                break
            try:
                try:
                    await self._post(endpoint, "KV/Txn", _EMPTY_TRANSACTION, TxnResponse, left_s)
                except Refused as refused:
                    if refused.alarm != "CORRUPT":
                        raise
                response = await self._post(endpoint, "Cluster/MemberList", EmptyRequest(), MemberListResponse, left_s)
            except EtcdError as error:
                if error.is_final:
                    raise
                self.deprioritize(endpoint)
                last = error
            else:
                return response.members
        raise last

    async def add_member(self, peer_urls: Sequence[str], *, learner: bool) -> MemberAddResponse:
        """Add a member before it starts. A learner gets all data, but has no vote."""
        request = MemberAddRequest(tuple(peer_urls), isLearner=learner)
        call = "Cluster/MemberAdd"
        return await self._request(call, request, MemberAddResponse, timeout_s=ADMIN_CALL_TIMEOUT_S, repeatable=False)

    async def promote_member(self, member_id: int) -> tuple[Member, ...]:
        """Promote a learner to a voting member. Raises Refused if it has not caught up yet."""
        return await self._change_member("Cluster/MemberPromote", member_id)

    async def remove_member(self, member_id: int) -> tuple[Member, ...]:
        """Remove a member permanently. Its data directory must never be reused."""
        return await self._change_member("Cluster/MemberRemove", member_id)

    async def update_member(self, member_id: int, peer_urls: Sequence[str]) -> tuple[Member, ...]:
        """Update the peer URLs of a voting member, never of a learner. Idempotent."""
        request = MemberUpdateRequest(member_id, tuple(peer_urls))
        call = "Cluster/MemberUpdate"
        response = await self._request(
            call, request, MemberListResponse, timeout_s=ADMIN_CALL_TIMEOUT_S, repeatable=True
        )
        return response.members

    async def alarms(self) -> tuple[Alarm, ...]:
        """Return the active etcd alarms."""
        return await self._alarm(AlarmRequest("GET"))

    async def disarm_alarm(self, member_id: int, alarm: Literal["NOSPACE", "CORRUPT"]) -> tuple[Alarm, ...]:
        """Disarm an alarm after its cause was fixed. Idempotent."""
        return await self._alarm(AlarmRequest("DEACTIVATE", member_id, alarm))

    async def defragment(self, endpoint: str) -> None:
        """Defragment one member's database. The member serves no requests meanwhile."""
        await self._post(endpoint, "Maintenance/Defragment", EmptyRequest(), HeaderOnlyResponse, DEFRAGMENT_TIMEOUT_S)

    # Sending requests

    async def _change_member(self, call: str, member_id: int) -> tuple[Member, ...]:
        request = MemberIdRequest(member_id)
        response = await self._request(
            call, request, MemberListResponse, timeout_s=ADMIN_CALL_TIMEOUT_S, repeatable=False
        )
        return response.members

    async def _alarm(self, request: AlarmRequest) -> tuple[Alarm, ...]:
        call = "Maintenance/Alarm"
        return (
            await self._request(call, request, AlarmResponse, timeout_s=ADMIN_CALL_TIMEOUT_S, repeatable=True)
        ).alarms

    async def _request[MessageT: Message](
        self,
        call: str,
        request: Message,
        kind: type[MessageT],
        *,
        timeout_s: float,
        repeatable: bool,
        attempt_s: float = 0.0,
    ) -> MessageT:
        now = asyncio.get_running_loop().time
        deadline = now() + timeout_s
        last: EtcdError = NotSent("no etcd member is known")
        while True:
            order = self.endpoints_by_preference()
            for endpoint in order:
                left_s = deadline - now()
                if left_s <= 0:
                    raise last
                attempt_timeout_s = (
                    min(left_s, max(attempt_s, self._attempt_s)) if repeatable and len(order) > 1 else left_s
                )
                try:
                    response = await self._post(endpoint, call, request, kind, attempt_timeout_s)
                except EtcdError as error:
                    if error.is_final:
                        raise
                    self._fails_since, self._failed_at = self._fails_since if self._has_just_failed() else now(), now()
                    self.deprioritize(endpoint)  # so the next call tries another endpoint first
                    if not (repeatable or error.proves_not_executed):
                        raise
                    last = error
                else:
                    self._failed_at = -math.inf
                    return response
            pause_s, left_s = self.retry_pause_s, deadline - now()
            if repeatable and left_s > pause_s:
                await asyncio.sleep(pause_s)
                continue
            if pause_s == OUTAGE_RETRY_DELAY_S:  # otherwise the caller would retry immediately
                await asyncio.sleep(min(pause_s, left_s))
            raise last

    async def _post[MessageT: Message](
        self,
        endpoint: str,
        call: str,
        request: Message,
        kind: type[MessageT],
        timeout_s: float,
        *,
        with_leader: bool = True,
    ) -> MessageT:
        content = await self._connections.call(
            endpoint, _path(call), encode(request), timeout_s=timeout_s, with_leader=with_leader
        )
        if len(content) > MAX_INLINE_DECODE_BYTES:
            # The response may contain the whole store, and decoding it would block the event loop.
            return await in_thread(_decode, content, kind)
        return _decode(content, kind)


def _hash_keys(update: Callable[[bytes], None], items: Iterable[StoredKey]) -> None:
    for item in items:
        head = f"{len(item.key)} {len(item.value)} {item.create_revision} {item.mod_revision} "
        update(head.encode() + item.key + item.value)


def _decode[MessageT: Message](content: bytes, kind: type[MessageT]) -> MessageT:
    try:
        return decode(content, kind)
    except ValueError as error:
        raise NoResponse(f"the response is not from etcd: {error}") from error


def _path(call: str) -> str:
    return f"/etcdserverpb.{call}"
