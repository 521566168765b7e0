"""Choose the node for each request, and retry if the node does not respond.

Read-only requests are retried, on the same node or another. Modifying requests are retried only if they have an
idempotency key, so that the cluster executes them at most once.

The methods are coroutines, but never suspend with a `BlockingTransport`, so they also work without asyncio.
"""

from __future__ import annotations

import os
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Iterable
from contextlib import aclosing, asynccontextmanager
from datetime import UTC, datetime
from typing import Final

from quorate.adapters.contexts import ClientContext, write_context
from quorate.client.endpoints import Endpoint, context_endpoints, no_connection_problem
from quorate.client.errors import CallFailed, NoConnection, OutcomeUnknown, Unavailable
from quorate.client.responses import Response, decode_response, raise_for_status
from quorate.client.transports import BlockingTransport, NodeTransport, Request, TransportError
from quorate.model.base import CorruptData, MutableState, Value, decode, field, replace
from quorate.model.history.change_id import ULID_RANDOM_BYTES, create_change_id
from quorate.model.problems import Problem, Refused, error
from quorate.runtime import file_status
from quorate.schema import api
from quorate.schema.api_operation import RESPONSE_TIMEOUT_S, ApiRequest
from quorate.schema.events import Event
from quorate.schema.objects import WhoAmI
from quorate.schema.users import CertificateRenewalRequest, IssuedCertificate

FIRST_RESPONSE_TIMEOUT_S: Final = 5.0
"""The timeout for a node's first response, in seconds, if there is another node to try."""

RECONNECT_DELAY_S: Final = 0.5

MAX_CONNECTION_AGE_S: Final = 86_400.0
"""The age at which a working connection is replaced, in seconds. With each new connection, the client learns the
current addresses of the nodes, and renews a certificate that expires soon."""

MAX_NODES_PER_RETRY_ROUND: Final = 3
"""The number of nodes that are tried in turn if each of them is temporarily unable to execute the request."""

STREAM_READ_TIMEOUT_S: Final = 40.0
"""The read timeout of an event stream, in seconds. A node sends a keepalive comment every 15 s."""

UNKNOWN_EVENT_ID: Final = "none"
"""An id that no event has. The node then starts the stream with the event `reconnected`."""

SSE_IDLE_TIMEOUT_COMMENT: Final = b": no event in time"
"""The comment with which a node ends an event stream when the client's idle timeout has passed."""
RENEW_BEFORE_EXPIRY_DAYS: Final = 60
"""A user's certificate is renewed when it has fewer than this many days left."""


class _NodeConnection(MutableState, eq=False):
    link: NodeTransport
    endpoint: Endpoint
    name: str
    time_s: float
    """The node's Unix time at its first response."""
    responded_s: float = field(default_factory=time.monotonic)
    """The time of this first response on the local monotonic clock."""
    requests: int = 0
    """The number of requests in flight."""
    is_released: bool = False


class _RetryState(MutableState):
    retry_for_s: float
    """For how many seconds the request is retried after the first failure."""
    end_s: float = 0.0
    failure: CallFailed | None = None
    lost: set[str] = set()
    """The nodes that closed the connection instead of responding."""
    avoided: list[_NodeConnection] = []
    """The nodes that are not tried again before the next pause."""

    def add(self, failure: CallFailed) -> None:
        """Record a failed attempt. Never overwrite an OutcomeUnknown error: that request may have succeeded."""
        if self.failure is None:
            self.end_s = time.monotonic() + self.retry_for_s
        if not isinstance(self.failure, OutcomeUnknown):
            self.failure = failure

    def reset(self) -> None:
        """Begin another round of retries over all nodes. If the retry period is over, raise the recorded error."""
        if self.failure is not None and time.monotonic() >= self.end_s:
            raise self.failure
        self.lost.clear()
        self.avoided.clear()


class Connection:
    """Sends requests to a cluster, through any of its nodes."""

    def __init__(
        self,
        endpoints: Iterable[Endpoint],
        link_type: type[NodeTransport],
        retry_for_s: float,
        on_outdated: Callable[[Problem], None] | None = None,
    ) -> None:
        """Prepare the connection, but send nothing yet.

        Once a connection has succeeded, failed requests are retried for `retry_for_s` seconds. `on_outdated` is called
        with the reason if a new connection leads to a node whose data is stale.
        """
        self._on_outdated = on_outdated
        self._endpoints = list(endpoints)
        self._link_type = link_type
        self.is_blocking = link_type is BlockingTransport
        self._retry_for_s = retry_for_s
        self._node: _NodeConnection | None = None
        self._was_open = False
        self._is_closed = False

    async def close(self) -> None:
        """Close the connection permanently. This also ends event streams."""
        self._is_closed = True
        await self.reset()

    async def open(self) -> _NodeConnection:
        """Connect to the first node that responds, if there is no connection yet. May raise NoConnection."""
        return await self._acquire(_RetryState(self._retry_for_s))

    async def reset(self) -> None:
        """Drop the connection, so that the next request opens a new one."""
        if self._node is not None:
            await self._release(self._node)

    async def pause(self, seconds: float) -> None:
        """Sleep, with or without asyncio."""
        await self._link_type.pause(seconds)

    async def new_change_id(self) -> str:
        """Return a new idempotency key for a change. May raise NoConnection.

        The id contains a timestamp from a node's clock, because the clock of this machine may be wrong.
        """
        node = await self.open()
        return create_change_id(node.time_s + time.monotonic() - node.responded_s, os.urandom(ULID_RANDOM_BYTES))

    async def send[V: Value](
        self, asked: ApiRequest[V], *, timeout_s: float | None = None, retry_for_s: float | None = None
    ) -> V:
        """Send a request, and return the decoded response. May raise Refused or CallFailed.

        If the response is lost, the request is resent only if it changes nothing or has an idempotency key.
        """
        operation, query = asked.operation, asked.query
        if "{name}" in operation.path and not asked.name:  # the path would mean something else
            raise Refused([error("name_empty", where="name", path=asked.path.split("/", 2)[2])])
        changes = operation.method != "GET" and not query.keys() & {"preview", "follow"}
        is_idempotent = "change_id" in query and changes
        request = _http_request(asked, timeout_s or operation.timeout_s + float(query.get("wait_s", 0)))
        attempts = _RetryState(self._retry_for_s if retry_for_s is None else retry_for_s)
        while True:
            node = await self._acquire(attempts)
            try:
                async with self._using(node):
                    response = await node.link.send(request)
            except TransportError as loss:
                await self._release(node)
                failure: CallFailed = NoConnection([no_connection_problem(str(loss), [node.endpoint])])
                if loss.timed_out:
                    seconds = f"{request.timeout_s:g}"
                    failure = NoConnection([error("response_late", receiver=node.name, seconds=seconds)])
                if changes and loss.was_sent:
                    failure = OutcomeUnknown([error("response_lost", receiver=node.endpoint.label, problem=loss)])
                    if not is_idempotent:
                        raise failure from loss
                attempts.add(failure)
                # A closed connection may just have been stale, so the same node is tried once more.
                if loss.timed_out or node.name in attempts.lost:
                    attempts.avoided.append(node)
                attempts.lost.add(node.name)
                continue
            try:
                raise_for_status(response)
            except Unavailable as problem:
                attempts.add(problem)
            except OutcomeUnknown as problem:
                if response.status != 504 or not is_idempotent:
                    raise
                attempts.add(problem)
            else:
                return decode_response(response, operation.response_type)
            await self._release(node)
            attempts.avoided.append(node)

    async def events(
        self, after: str, kinds: Collection[str], idle_s: float | None, *, reconnects: bool
    ) -> AsyncGenerator[Event]:
        """Yield every event after the event with the id `after`. May raise Refused or CallFailed.

        Without `after`, yield a `reconnected` event, and then all new events. If the connection is lost, resume the
        stream only if `reconnects` is True. With `idle_s`, stop when no event has come for that many seconds.
        """
        stream = _http_request(api.WATCH_EVENTS(kinds=",".join(kinds), idle_s=idle_s), STREAM_READ_TIMEOUT_S)
        sent_id = after = after or UNKNOWN_EVENT_ID
        while not self._is_closed:
            try:
                node = await self._acquire(_RetryState(retry_for_s=0.0))
            except NoConnection:
                if not self._was_open or not reconnects:
                    raise
                await self.pause(RECONNECT_DELAY_S)
                continue
            request = replace(stream, headers={"last-event-id": after})
            try:
                async with self._using(node), aclosing(node.link.lines(request)) as lines:
                    async for line in lines:
                        if self._is_closed or line == SSE_IDLE_TIMEOUT_COMMENT:
                            return
                        if line.startswith(b"id: "):
                            sent_id = line.removeprefix(b"id: ").decode(errors="replace")
                        elif line.startswith(b"data: "):
                            event = decode_response(Response(200, line.removeprefix(b"data: ")), Event)
                            after = event.id
                            yield event
                        elif not line:
                            after = sent_id  # also the id of an event that was filtered out
            except TransportError as loss:
                if not reconnects:
                    raise NoConnection([no_connection_problem(str(loss), [node.endpoint])]) from loss
            await self._release(node)
            if not reconnects:
                return
            await self.pause(RECONNECT_DELAY_S)

    async def _acquire(self, attempts: _RetryState) -> _NodeConnection:
        """Return a connection to a node. Raise CallFailed if no node responds within the retry period."""
        while True:
            if self._is_closed:
                raise RuntimeError("the connection to the cluster is closed")
            if self._node is not None:
                is_avoided = self._node.name in {node.name for node in attempts.avoided}
                if not is_avoided and time.monotonic() - self._node.responded_s < MAX_CONNECTION_AGE_S:
                    return self._node
                await self._release(self._node)
            if len(attempts.avoided) < MAX_NODES_PER_RETRY_ROUND:
                found = await self._connect(attempts.avoided)
                if isinstance(found, _NodeConnection):
                    if self._node is None:
                        self._node, self._was_open = found, True
                    else:  # another task was faster
                        await found.link.close()
                    continue
                if not self._was_open:
                    raise found
                if attempts.failure is None:
                    attempts.add(found)
            attempts.reset()
            await self.pause(RECONNECT_DELAY_S)

    async def _connect(self, avoided: Collection[_NodeConnection]) -> _NodeConnection | NoConnection:
        skipped, names = {node.endpoint.label for node in avoided}, {node.name for node in avoided}
        endpoints = [endpoint for endpoint in self._endpoints if endpoint.label not in skipped]
        timeout_s = FIRST_RESPONSE_TIMEOUT_S if len(endpoints) > 1 else RESPONSE_TIMEOUT_S
        why, cause, unknown = "no other node", None, ""
        for endpoint in endpoints:
            if endpoint.socket is not None and not file_status.exists(endpoint.socket):
                why = f"{endpoint.label}: no such file"
                continue
            link = self._link_type(endpoint)
            try:
                response = await link.send(_http_request(api.WHO_AM_I(), timeout_s))
                me = _who_am_i(response, endpoint)
                if me.node not in names:
                    await self._update_endpoints(endpoint, me, link)
                    if me.outdated is not None and self._on_outdated is not None:
                        self._on_outdated(me.outdated)
                    return _NodeConnection(link, endpoint, me.node, me.time_s)
            except TransportError as loss:
                why, cause = str(loss), loss
                unknown = unknown or (endpoint.label if loss.is_unknown_key else "")
            except BaseException:  # the caller has canceled the request
                await link.close()
                raise
            await link.close()
        failure = NoConnection([no_connection_problem(why, self._endpoints, unknown)])
        failure.__cause__ = cause
        return failure

    async def _update_endpoints(self, endpoint: Endpoint, me: WhoAmI, link: NodeTransport) -> None:
        """Update the saved node addresses from the response `me`, and make `endpoint` the first one to try."""

        async def post(request: ApiRequest[Value]) -> bytes:
            try:
                return (await link.send(_http_request(request, RESPONSE_TIMEOUT_S))).content
            except TransportError as loss:
                raise OSError(str(loss)) from loss

        known, current = endpoint.context, await _renew_context(endpoint, me, post)
        if known is not None and current is not None and endpoint.context_directory is not None:
            all_known = {one.url for one in self._endpoints}.issuperset(known.endpoints)
            if all_known:  # else the user chose one node
                self._endpoints = context_endpoints(current, endpoint.context_directory)
        self._endpoints.sort(key=lambda one: one.url != endpoint.url)

    @asynccontextmanager
    async def _using(self, node: _NodeConnection) -> AsyncGenerator[None]:
        """Keep the connection to a node open during a request."""
        node.requests += 1
        try:
            yield
        finally:
            node.requests -= 1
            if node.is_released and not node.requests:
                await node.link.close()

    async def _release(self, node: _NodeConnection) -> None:
        """Stop using this node. Its connection is closed once the requests in flight have finished."""
        if self._node is node:
            self._node = None
        if not node.is_released and not node.requests:
            await node.link.close()
        node.is_released = True


def _http_request(asked: ApiRequest[Value], timeout_s: float) -> Request:
    return Request(
        method=asked.operation.method, path=asked.path, query=asked.query, content=asked.content, timeout_s=timeout_s
    )


def _who_am_i(response: Response, endpoint: Endpoint) -> WhoAmI:
    """Decode a node's response to `GET /v1/me`, which identifies the user.

    If the response is invalid, return an empty identity instead of raising. The next request will report the error.
    """
    try:
        return decode(response.content, WhoAmI, "response")
    except CorruptData:
        return WhoAmI(name="", role="", node=endpoint.label)


# Keep a user's saved context up to date while it is in use. If the addresses or keys of the nodes have changed, the
# context gets the new ones. The user's certificate is renewed before it expires, with the same key. A failed renewal is
# harmless, because the next command tries again.
async def _renew_context(
    endpoint: Endpoint, me: WhoAmI, post: Callable[[ApiRequest[Value]], Awaitable[bytes]]
) -> ClientContext | None:
    """Update the node addresses, public keys and client certificate in the user's saved connection settings.

    Return these settings, or None if the endpoint has none. `me` is the node's response to `GET /v1/me`. `post` sends
    the request that renews the certificate.
    """
    context, directory = endpoint.context, endpoint.context_directory
    if context is None or directory is None or not me.servers:
        return context  # without servers, the node has not read the cluster database yet
    try:
        given = () if endpoint.url in me.endpoints else (endpoint.url,)  # an address that only this user uses
        current = replace(context, endpoints=(*given, *me.endpoints), servers=me.servers)
        if me.authority:
            current = replace(current, authority=me.authority)  # the CA is replaced after each eviction
        if (
            me.certificate_renews
            and me.certificate_expires_s - datetime.now(UTC).timestamp() < RENEW_BEFORE_EXPIRY_DAYS * 86_400
        ):
            current = await _with_new_certificate(current, post)
        if current != context:
            write_context(directory, current)
    except CorruptData, OSError:
        return context
    return current


async def _with_new_certificate(
    context: ClientContext, post: Callable[[ApiRequest[Value]], Awaitable[bytes]]
) -> ClientContext:
    """Return the client context with a renewed certificate. Raise CorruptData or OSError on failure."""
    from quorate.adapters import pki

    request = pki.create_csr(context.key.encode(), "user").decode()
    issued = decode(
        await post(api.RENEW_OWN_CERTIFICATE(body=CertificateRenewalRequest(certificate_request=request))),
        IssuedCertificate,
        "response",
    )
    if not pki.certificate_matches_key(issued.certificate.encode(), context.key.encode()):
        return context  # a certificate for another key would lock the user out
    return replace(context, certificate=issued.certificate, authority=issued.authority)
