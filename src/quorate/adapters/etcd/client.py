"""A client for the API of etcd v3, with one typed method for each call that Quorate uses.

The caller gives the endpoints, with the node's own member first. An endpoint that failed is asked last for a while. A
call that may be repeated asks all endpoints in turn until its time is over. A call that may not be repeated asks each
endpoint at most once. Such a call goes on to the next endpoint only if the failure proves that nothing was executed
(`errors`).

Every request except `status` has the header `hasleader`: because of this header, a member without a leader refuses the
request at once. Without the header, the member would keep the request until it finds a leader, and execute it late.
"""

from __future__ import annotations

import asyncio
import hashlib
import math
import ssl
from collections.abc import AsyncGenerator, Iterable, Sequence
from types import TracebackType
from typing import Literal, Self

from quorate.adapters.etcd.connections import (
    CONNECT_S,
    Connections,
    describe_error,
    frame,
    head,
    problem_of,
    take_message,
)
from quorate.adapters.etcd.errors import EtcdError, NoAnswer, NotSent, Refused
from quorate.adapters.etcd.http2 import Connection
from quorate.adapters.etcd.messages import (
    Alarm,
    AlarmRequest,
    AlarmResponse,
    Answered,
    CompactionRequest,
    DeleteRangeRequest,
    Empty,
    Member,
    MemberAddRequest,
    MemberAddResponse,
    MemberIdRequest,
    MemberListResponse,
    MemberUpdateRequest,
    RangeRequest,
    RangeResponse,
    RequestOp,
    Status,
    TxnRequest,
    TxnResponse,
    WatchCreate,
    WatchRequest,
    WatchResponse,
)
from quorate.adapters.etcd.protobuf import AnyMessage, Message, decode, encode
from quorate.runtime.threads import in_thread

_EMPTY_TRANSACTION = TxnRequest(failure=(RequestOp(request_delete_range=DeleteRangeRequest(b"\xff")),))
"""A transaction that changes nothing.

The transaction has no conditions, so etcd takes its empty branch. Because the other branch contains a write, etcd still
proposes the transaction to all members.
"""

RETRY_PAUSE_S = 0.02
"""The pause between two rounds over all endpoints, in seconds. Without a pause, refused connections would cause a busy
loop."""

LONG_PAUSE_S = 0.2
LONG_FAILURE_LIMITS = 40
"""If the database has failed for so many connection limits (10 s by default), each failure is followed by the long
pause. No election and no takeover lasts that long."""

ADMIN_S = 5.0
"""The time limit for changes of the members and for other rare calls, in seconds."""

DEFRAGMENT_S = 60.0

LARGE_BYTES = 1 << 20
"""An answer with more bytes than this number is decoded in a thread."""


class EtcdClient:
    """Sends requests to the members of one etcd cluster.

    Call `aclose` after use, or use the client as an asynchronous context manager. `endpoints` are URLs, the preferred
    one first. `tls` contains this node's certificate and the authority to trust, and is required for https. Every
    method may raise each kind of EtcdError, unless the description of the method says otherwise.

    `connect_s` is `connect_limit_s` of the cluster's profile. The other limits that depend on the distance of the
    members follow from it.
    """

    def __init__(
        self, endpoints: Sequence[str], *, tls: ssl.SSLContext | None = None, connect_s: float = CONNECT_S
    ) -> None:
        if tls is None and any(endpoint.startswith("https:") for endpoint in endpoints):
            raise ValueError("https endpoints need a TLS context")
        self._endpoints = tuple(endpoint.rstrip("/") for endpoint in endpoints)
        self._avoid_until: dict[str, float] = {}
        self._doubtful: frozenset[str] = frozenset()
        self._waits: dict[asyncio.Timeout, str] = {}
        """The endpoint of each watch that waits for its next message, by the time limit with which the wait can end."""
        self._fails_since = self._failed_at = -math.inf
        """The times of the first and the last of the failures that have followed each other without an answer."""
        self.tls = tls
        self._connections = Connections(tls, connect_s)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Close every connection to etcd."""
        self._connections.close()

    def use_connect_limit(self, connect_s: float) -> None:
        """Use another limit for new connections, and for the limits that follow from it."""
        self._connections.connect_s = connect_s

    @property
    def brief_s(self) -> float:
        """The time limit for a small question on a new connection. A failed endpoint is asked last for this time."""
        return 4 * self._connections.connect_s

    @property
    def _attempt_s(self) -> float:
        """The time limit for one attempt of a call that may be repeated, if another endpoint is left.

        The limit is longer than an election. So such a call waits for a new leader, and does not change the endpoint.
        """
        return 1.6 * self._connections.connect_s

    @property
    def retry_pause_s(self) -> float:
        """The seconds that a caller should wait after a failure. The pause is longer while the database is lost."""
        failed_s = self._failed_at - self._fails_since if self._has_just_failed() else 0.0
        return LONG_PAUSE_S if failed_s > LONG_FAILURE_LIMITS * self._connections.connect_s else RETRY_PAUSE_S

    def _has_just_failed(self) -> bool:
        return asyncio.get_running_loop().time() - self._failed_at < 2 * self.brief_s

    async def use_tls(self, tls: ssl.SSLContext) -> None:
        """Use this certificate and authority for new connections.

        The present connections are closed, and their requests end with an error.
        """
        former, self._connections, self.tls = self._connections, Connections(tls, self._connections.connect_s), tls
        former.close()

    def endpoints_by_preference(self) -> tuple[str, ...]:
        """Return the endpoints in the order in which they should be asked now."""
        now = asyncio.get_running_loop().time()

        def sort_key(endpoint: str) -> tuple[bool, bool]:
            return endpoint in self._doubtful, self._avoid_until.get(endpoint, now) > now

        return tuple(sorted(self._endpoints, key=sort_key))

    def use(self, endpoints: Sequence[str], doubtful: Iterable[str] = ()) -> None:
        """Send all further requests to these endpoints, the preferred one first.

        Requests that were already sent are not changed, but a watch of an endpoint that has become doubtful ends. The
        `doubtful` endpoints are asked after all others, even after endpoints that have just failed. A silent machine
        costs a request all its time. But an endpoint that has just refused because it had no leader may soon have a
        leader.
        """
        self._endpoints = tuple(endpoint.rstrip("/") for endpoint in endpoints)
        self._doubtful = frozenset(endpoint.rstrip("/") for endpoint in doubtful)
        for wait in [wait for wait, endpoint in self._waits.items() if self._is_doubtful(endpoint)]:
            del self._waits[wait]
            if not wait.expired():
                wait.reschedule(0.0)

    def _is_doubtful(self, endpoint: str) -> bool:
        """Return True if another endpoint should be asked instead of this one."""
        return endpoint in self._doubtful and not self._doubtful.issuperset(self._endpoints)

    def avoid(self, endpoint: str) -> None:
        """Ask this endpoint after all others for the next `brief_s` seconds."""
        self._avoid_until[endpoint] = asyncio.get_running_loop().time() + self.brief_s

    # Keys

    async def txn(
        self, request: TxnRequest, *, timeout_s: float, repeatable: bool, attempt_s: float = 0.0
    ) -> TxnResponse:
        """Execute one transaction.

        `repeatable` is True if a second execution does no harm. A repeatable transaction waits for each endpoint only
        a part of its time; `attempt_s` can make this part longer.
        """
        return await self._ask(
            "KV/Txn", request, TxnResponse, timeout_s=timeout_s, repeatable=repeatable, attempt_s=attempt_s
        )

    async def range(self, request: RangeRequest, *, timeout_s: float) -> RangeResponse:
        """Return the keys of one range by a linearizable read."""
        return await self._ask("KV/Range", request, RangeResponse, timeout_s=timeout_s, repeatable=True)

    async def compact(self, revision: int, *, timeout_s: float = ADMIN_S) -> None:
        """Delete the history before `revision`. Raises Refused if this history is already deleted."""
        request = CompactionRequest(revision)
        await self._ask("KV/Compact", request, Answered, timeout_s=timeout_s, repeatable=False)

    async def watch(self, endpoint: str, create: WatchCreate, *, silence_s: float) -> AsyncGenerator[WatchResponse]:
        """Yield the messages of one watch on one endpoint.

        The end of the stream is always an error. Raises NoAnswer after `silence_s` without a message. Therefore the
        watch must ask for progress messages that come more often. Raises NoAnswer at once if the endpoint becomes
        doubtful: heartbeats notice a lost node earlier.
        """
        connections = self._connections
        connection, content = await connections.take(endpoint), bytearray()
        try:
            connection.send(head(endpoint, _path("Watch/Watch")), frame(encode(WatchRequest(create))), more=True)
            while part := await self._next_part(endpoint, connection, silence_s):
                content += part
                while (message := take_message(content)) is not None:
                    yield _decode(message, WatchResponse)
        except OSError as error:
            raise NoAnswer(describe_error(error)) from error
        finally:
            connections.give_back(endpoint, connection)
        raise problem_of(connection.headers) or NoAnswer("etcd ended the watch stream")

    async def _next_part(self, endpoint: str, connection: Connection, silence_s: float) -> bytes:
        """Return the next part of a stream; nothing at its end. Raises NoAnswer if the endpoint is doubtful."""
        try:
            async with asyncio.timeout(0.0 if self._is_doubtful(endpoint) else silence_s) as wait:
                self._waits[wait] = endpoint
                try:
                    return await connection.read()
                finally:
                    self._waits.pop(wait, None)
        except TimeoutError as ended:
            raise NoAnswer("the node of this endpoint is unreachable") from ended

    # Members and maintenance

    async def status(self, endpoint: str, *, timeout_s: float | None = None) -> Status:
        """Return the status that one member reports about itself. A member without a leader answers, too."""
        return await self._post(
            endpoint, "Maintenance/Status", Empty(), Status, timeout_s or self.brief_s, with_leader=False
        )

    async def digest(self, endpoint: str, prefix: str, revision: int, *, timeout_s: float = ADMIN_S) -> str:
        """Return a checksum of all keys with a prefix, from the member's own copy at one revision."""
        start = prefix.encode()
        end = start[:-1] + bytes([start[-1] + 1])
        request = RangeRequest(start, end, revision=revision, serializable=True)
        answer = await self._post(endpoint, "KV/Range", request, RangeResponse, timeout_s)
        return await in_thread(_digest, answer)

    async def page(self, endpoint: str, path: str) -> str:
        """Return a page of the member at that endpoint, such as `/metrics`."""
        return await self._connections.get(endpoint, path, self.brief_s)

    async def members(self, *, timeout_s: float = ADMIN_S) -> tuple[Member, ...]:
        """Return all members of the cluster database.

        The list includes every change of the members that was answered before this call. An endpoint lists only the
        changes that it has applied, so its list may be old (etcd before 3.5 has no other list). Therefore the endpoint
        first executes a transaction that changes nothing. The answer to this transaction proves that the endpoint has
        applied all earlier changes. A database with the alarm CORRUPT executes no transaction, and the list of its
        members does not change.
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
                answer = await self._post(endpoint, "Cluster/MemberList", Empty(), MemberListResponse, left_s)
            except EtcdError as error:
                if error.is_final:
                    raise
                self.avoid(endpoint)
                last = error
            else:
                return answer.members
        raise last

    async def add_member(self, peer_urls: Sequence[str], *, learner: bool) -> MemberAddResponse:
        """Add a member before it starts. A learner gets all data, but has no vote."""
        request = MemberAddRequest(tuple(peer_urls), isLearner=learner)
        call = "Cluster/MemberAdd"
        return await self._ask(call, request, MemberAddResponse, timeout_s=ADMIN_S, repeatable=False)

    async def promote_member(self, member_id: int) -> tuple[Member, ...]:
        """Give a learner its vote. Raises Refused if the learner does not have all data yet."""
        return await self._change_member("Cluster/MemberPromote", member_id)

    async def remove_member(self, member_id: int) -> tuple[Member, ...]:
        """Remove a member for good. The folder of a removed member must never be used again."""
        return await self._change_member("Cluster/MemberRemove", member_id)

    async def move_member(self, member_id: int, peer_urls: Sequence[str]) -> tuple[Member, ...]:
        """Record the new address of a voter, never of a learner. It does no harm to repeat this call."""
        request = MemberUpdateRequest(member_id, tuple(peer_urls))
        call = "Cluster/MemberUpdate"
        answer = await self._ask(call, request, MemberListResponse, timeout_s=ADMIN_S, repeatable=True)
        return answer.members

    async def alarms(self) -> tuple[Alarm, ...]:
        """Return the alarms of etcd that are active."""
        return await self._alarm(AlarmRequest("GET"))

    async def withdraw_alarm(self, member_id: int, alarm: Literal["NOSPACE", "CORRUPT"]) -> tuple[Alarm, ...]:
        """Withdraw one alarm after its cause was removed. It does no harm to repeat this call."""
        return await self._alarm(AlarmRequest("DEACTIVATE", member_id, alarm))

    async def defragment(self, endpoint: str) -> None:
        """Free the unused disk space of one member. The member answers no requests during this time."""
        await self._post(endpoint, "Maintenance/Defragment", Empty(), Answered, DEFRAGMENT_S)

    # How a request is sent

    async def _change_member(self, call: str, member_id: int) -> tuple[Member, ...]:
        request = MemberIdRequest(member_id)
        answer = await self._ask(call, request, MemberListResponse, timeout_s=ADMIN_S, repeatable=False)
        return answer.members

    async def _alarm(self, request: AlarmRequest) -> tuple[Alarm, ...]:
        call = "Maintenance/Alarm"
        return (await self._ask(call, request, AlarmResponse, timeout_s=ADMIN_S, repeatable=True)).alarms

    async def _ask(
        self,
        call: str,
        request: Message,
        kind: type[AnyMessage],
        *,
        timeout_s: float,
        repeatable: bool,
        attempt_s: float = 0.0,
    ) -> AnyMessage:
        now = asyncio.get_running_loop().time
        deadline = now() + timeout_s
        last: EtcdError = NotSent("no etcd member is known")
        while True:
            order = self.endpoints_by_preference()
            for endpoint in order:
                left_s = deadline - now()
                if left_s <= 0:
                    raise last
                attempt_limit_s = (
                    min(left_s, max(attempt_s, self._attempt_s)) if repeatable and len(order) > 1 else left_s
                )
                try:
                    answer = await self._post(endpoint, call, request, kind, attempt_limit_s)
                except EtcdError as error:
                    if error.is_final:
                        raise
                    self._fails_since, self._failed_at = self._fails_since if self._has_just_failed() else now(), now()
                    self.avoid(endpoint)  # the caller's next call then asks another endpoint first
                    if not (repeatable or error.proves_not_executed):
                        raise
                    last = error
                else:
                    self._failed_at = -math.inf
                    return answer
            pause_s, left_s = self.retry_pause_s, deadline - now()
            if repeatable and left_s > pause_s:
                await asyncio.sleep(pause_s)
                continue
            if pause_s == LONG_PAUSE_S:  # otherwise the caller would ask again at once
                await asyncio.sleep(min(pause_s, left_s))
            raise last

    async def _post(
        self,
        endpoint: str,
        call: str,
        request: Message,
        kind: type[AnyMessage],
        timeout_s: float,
        *,
        with_leader: bool = True,
    ) -> AnyMessage:
        content = await self._connections.ask(
            endpoint, _path(call), encode(request), limit_s=timeout_s, with_leader=with_leader
        )
        if len(content) > LARGE_BYTES:
            # The answer may contain a whole database, and decoding it in the event loop would block the event loop.
            return await in_thread(_decode, content, kind)
        return _decode(content, kind)


def _digest(answer: RangeResponse) -> str:
    made = hashlib.sha256()
    for item in answer.kvs:
        head = f"{len(item.key)} {len(item.value)} {item.create_revision} {item.mod_revision} "
        made.update(head.encode() + item.key + item.value)
    return made.hexdigest()


def _decode(content: bytes, kind: type[AnyMessage]) -> AnyMessage:
    try:
        return decode(content, kind)
    except ValueError as error:
        raise NoAnswer(f"the response is not from etcd: {error}") from error


def _path(call: str) -> str:
    return f"/etcdserverpb.{call}"
