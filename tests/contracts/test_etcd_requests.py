"""What a request to etcd proves after a broken connection, and how requests share the network."""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing, closing, suppress
from functools import partial
from pathlib import Path
from typing import override

import httpx2
import msgspec
import pytest
from loop_clock import leap
from servers.etcd_members import EtcdMembers, running_members
from servers.etcd_pki import certificates, client_context
from servers.http2_server import (
    CONTINUATION,
    DATA,
    END_HEADERS,
    END_STREAM,
    GOAWAY,
    HEADERS,
    PADDED,
    PING,
    PRIORITY,
    RESET,
    SETTINGS,
    encode_headers,
    frame,
    http2_server,
    message,
    refusal,
    result,
)

from quorate.adapters.etcd.client import DIGEST_BATCH_SIZE, OUTAGE_RETRY_DELAY_S, EtcdClient
from quorate.adapters.etcd.connections import ConnectionPool
from quorate.adapters.etcd.errors import EtcdError, NoResponse, NotSent, Refused
from quorate.adapters.etcd.http2 import Connection
from quorate.adapters.etcd.messages import (
    Event,
    MemberListResponse,
    PutRequest,
    RangeRequest,
    RangeResponse,
    RequestOp,
    ResponseHeader,
    StatusResponse,
    StoredKey,
    TxnRequest,
    WatchCreateRequest,
    WatchResponse,
)
from quorate.adapters.etcd.protobuf import encode
from quorate.core.authority.timings import WIDE_TIMINGS
from quorate.model.base import replace
from quorate.runtime.threads import in_thread

RETRY_FOR_S = 30.0
PUT = TxnRequest(success=(RequestOp(request_put=PutRequest(b"/k", b"1")),))
WATCH = WatchCreateRequest(key=b"/k/", range_end=b"/k0", start_revision=1, progress_notify=True, fragment=True)


@pytest.fixture(scope="module")
def member(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdMembers]:
    with running_members(Path(tmp_path_factory.mktemp("etcd")), ["a"]) as members:
        yield members


@pytest.fixture
async def etcd_client(member: EtcdMembers) -> AsyncIterator[EtcdClient]:
    async with EtcdClient(member.client_urls()) as made:
        yield made


async def put(url: str) -> EtcdError | None:
    """Send a transaction on a new connection, and return its error."""
    async with EtcdClient([url]) as etcd_client:
        try:
            await etcd_client.txn(PUT, timeout_s=RETRY_FOR_S, repeatable=False)
        except EtcdError as error:
            return error
    return None


# What an error proves


async def test_request_is_reported_as_not_sent_only_if_no_connection_was_made(tmp_path: Path) -> None:
    tls = client_context(certificates(tmp_path))
    requests: list[int] = []

    def answer(stream: int) -> bytes:
        requests.append(stream)
        leap(RETRY_FOR_S)
        return b""

    async with http2_server(answer) as url:
        assert type(await put(url)) is NoResponse
        assert requests == [1]
        async with EtcdClient(
            [url.replace("http:", "https:")], tls=tls
        ) as etcd_client:  # the server never responds to TLS
            with pytest.raises(NotSent):
                await etcd_client.txn(PUT, timeout_s=RETRY_FOR_S, repeatable=False)
        assert requests == [1]
    assert type(await put(url)) is NotSent


@pytest.mark.parametrize(
    "frames",
    [
        frame(RESET, 0, 1, bytes(4)),
        frame(HEADERS, END_HEADERS | END_STREAM, 1, encode_headers([(":status", "404")])),
        frame(HEADERS, END_HEADERS | END_STREAM, 1, b"\xff\xff\xff\xff"),
        message(1, b"\x0a\x7f") + result(1),
        frame(DATA, 0, 1, b"\0\0\0\0\x09") + result(1),
        b"HTTP/1.1 400 Bad Request\r\n\r\n",
    ],
)
async def test_response_that_does_not_come_from_etcd_proves_nothing(frames: bytes) -> None:
    def answer(_: int) -> bytes:
        if frames.startswith(b"HTTP"):  # this looks like the beginning of a long frame, so only the limit ends the wait
            asyncio.get_running_loop().call_later(0.05, leap, RETRY_FOR_S)
        return frames

    async with http2_server(answer) as url:
        assert type(await put(url)) is NoResponse


async def test_refusal_has_the_code_and_the_text_of_etcd() -> None:
    async with asyncio.timeout(RETRY_FOR_S), http2_server(lambda _: refusal(1, 14, "etcdserver: no leader%21")) as url:
        refused = await put(url)
    assert isinstance(refused, Refused)
    assert (refused.code, refused.message) == (14, "etcdserver: no leader!")


async def test_response_may_be_split_into_frames_as_the_server_likes() -> None:
    def answer(stream: int) -> bytes:
        block, ok = encode_headers([("grpc-status", "0")]), encode_headers([(":status", "200")])
        content = encode(StatusResponse(leader=stream))
        return (
            frame(PING, 0, 0, bytes(8))
            + frame(HEADERS, END_HEADERS | PADDED | PRIORITY, stream, b"\2" + bytes(5) + ok + bytes(2))
            + frame(DATA, PADDED, stream, b"\3\0\0\0" + bytes(3))
            + frame(DATA, 0, stream, b"\0" + bytes((len(content),)) + content)
            + frame(HEADERS, END_STREAM, stream, block[:3])
            + frame(CONTINUATION, END_HEADERS, stream, block[3:])
        )

    async with asyncio.timeout(RETRY_FOR_S), http2_server(answer) as url, EtcdClient([url]) as etcd_client:
        assert [(await etcd_client.status(url)).leader for _ in range(3)] == [1, 3, 5], "on one connection"


async def test_frames_of_extensions_are_ignored() -> None:
    """RFC 9113, section 5.5. The library hyperframe parses more of them than h2 handles."""
    origin, priority_update, unknown = frame(0x0C, 0, 0), frame(0x10, 0, 0, b"\0\0\0\1u=1"), frame(0xEE, 0, 0)

    def answer(stream: int) -> bytes:
        return origin + priority_update + unknown + message(stream, encode(StatusResponse(leader=7))) + result(stream)

    async with asyncio.timeout(RETRY_FOR_S), http2_server(answer) as url, EtcdClient([url]) as etcd_client:
        assert (await etcd_client.status(url)).leader == 7


async def test_member_that_stops_gets_no_further_request_and_ends_its_watches() -> None:
    def answer(stream: int) -> bytes:
        seen = WatchResponse(ResponseHeader(revision=5), events=(Event(StoredKey(b"/k/1", b"", 5, 5)),))
        return message(stream, encode(seen)) + (b"" if watching else result(stream)) + frame(GOAWAY, 0, 0, bytes(8))

    watching = False
    async with asyncio.timeout(RETRY_FOR_S), http2_server(answer) as url, EtcdClient([url]) as etcd_client:
        for _ in range(2):
            assert (await etcd_client.range(RangeRequest(b"/k"), timeout_s=RETRY_FOR_S)).header.revision == 5
        watching = True
        async with aclosing(etcd_client.watch(url, WATCH, idle_timeout_s=RETRY_FOR_S)) as messages:
            assert (await anext(messages)).events
            with pytest.raises(NoResponse, match="ends"):
                await anext(messages)


async def test_unused_connection_is_closed_if_its_server_has_said_that_it_ends() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, closing(ConnectionPool(None)) as connections:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        connections.release(url, first := await connections.acquire(url))
        first.data_received(frame(SETTINGS, 0, 0) + frame(GOAWAY, 0, 0, bytes(8)))
        assert await connections.acquire(url) is not first
        with listener.accept()[0] as accepted:
            accepted.settimeout(RETRY_FOR_S)
            while await in_thread(accepted.recv, 1000):
                pass


async def test_member_in_a_far_site_is_reached_with_the_profile_wide(tmp_path: Path) -> None:
    """The handshake takes longer than the other profiles allow for a connection, and for a whole attempt."""
    files = certificates(tmp_path)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(files.certificate, files.key)

    loop = asyncio.get_running_loop()

    def answer_late(listener: socket.socket) -> None:
        with listener.accept()[0] as plain:
            assert plain.recv(1, socket.MSG_PEEK), "the handshake has begun"
            loop.call_soon_threadsafe(leap, 0.45)
            with tls.wrap_socket(plain, server_side=True) as connection:
                while b"/k" not in (part := connection.recv(65_536)):
                    assert part
                head = frame(SETTINGS, 0, 0) + frame(HEADERS, END_HEADERS, 1, encode_headers([(":status", "200")]))
                connection.sendall(head + frame(DATA, 0, 1, bytes(5)) + result(1))
                with suppress(OSError):
                    while connection.recv(65_536):
                        pass

    with socket.create_server(("127.0.0.1", 0)) as listener:
        served = asyncio.ensure_future(in_thread(answer_late, listener))
        urls = [f"https://127.0.0.1:{listener.getsockname()[1]}", "https://127.0.0.1:1"]
        async with EtcdClient(urls, tls=client_context(files), connect_s=WIDE_TIMINGS.connect_timeout_s) as etcd_client:
            assert not (await etcd_client.range(RangeRequest(b"/k"), timeout_s=RETRY_FOR_S)).kvs
        await served


async def test_failure_or_a_long_pause_closes_the_unused_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    streams: list[int] = []

    def answer(stream: int) -> bytes:
        streams.append(stream)
        return message(stream) + result(stream) if len(streams) != 3 else b""

    async with asyncio.timeout(RETRY_FOR_S), http2_server(answer) as url, EtcdClient([url]) as etcd_client:
        await asyncio.gather(etcd_client.status(url), etcd_client.status(url))
        with pytest.raises(NoResponse):
            await etcd_client.status(url)
        await etcd_client.status(url)
        assert streams == [1, 1, 3, 1], "each connection numbers its requests with 1, 3, 5 ..."
        monkeypatch.setattr("quorate.adapters.etcd.connections.IDLE_TIMEOUT_S", -1.0)
        await etcd_client.status(url)
        await etcd_client.status(url)
        assert streams[4:] == [3, 1]


async def test_connection_is_replaced_before_its_stream_ids_run_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("quorate.adapters.etcd.http2._LAST_STREAM", 4)
    streams: list[int] = []

    def answer(stream: int) -> bytes:
        streams.append(stream)
        return message(stream) + result(stream)

    async with asyncio.timeout(RETRY_FOR_S), http2_server(answer) as url, EtcdClient([url]) as etcd_client:
        for _ in range(4):
            await etcd_client.status(url)
    assert streams == [1, 3, 5, 1]


@pytest.mark.parametrize(("wait_s", "next_stream"), [(RETRY_FOR_S, 5), (-1.0, 1)])
async def test_connection_is_reused_if_its_response_comes_soon_after_the_caller_gave_up(
    monkeypatch: pytest.MonkeyPatch, wait_s: float, next_stream: int
) -> None:
    monkeypatch.setattr("quorate.adapters.etcd.connections.LATE_RESPONSE_GRACE_S", wait_s)
    streams: list[int] = []

    def answer(stream: int) -> bytes:
        streams.append(stream)
        if len(streams) == 2:
            impatient.cancel()
        return message(stream) + (result(stream) if len(streams) != 2 or wait_s > 0 else b"")

    async with asyncio.timeout(RETRY_FOR_S), http2_server(answer) as url, EtcdClient([url]) as etcd_client:
        await etcd_client.status(url)
        impatient = asyncio.create_task(etcd_client.status(url))
        await asyncio.wait([impatient])
        await etcd_client.status(url)
        assert (impatient.cancelled(), streams) == (True, [1, 3, next_stream])


@pytest.mark.etcd
async def test_member_without_a_leader_refuses_watches_on_one_connection(tmp_path: Path) -> None:
    """After each refusal, etcd resets the stream. A new connection for each attempt took half of the daemons' time."""
    with running_members(tmp_path, ["a", "b"]) as members:
        members.kill("b")
        url = members.client_url("a")
        async with asyncio.timeout(RETRY_FOR_S), EtcdClient([url]) as etcd_client:
            while (await etcd_client.status(url, timeout_s=RETRY_FOR_S)).leader:  # noqa: ASYNC110
                await asyncio.sleep(0.05)
            for _ in range(5):
                with pytest.raises(Refused):
                    await anext(etcd_client.watch(url, WATCH, idle_timeout_s=RETRY_FOR_S))
                await etcd_client.status(url, timeout_s=RETRY_FOR_S)
            (*_, connection), *others = etcd_client._connections._idle
            assert (connection._stream > 20, others) == (True, [])


@pytest.mark.slow
@pytest.mark.usefixtures("in_virtual_time")
@pytest.mark.parametrize("repeatable", [False, True])
async def test_store_that_fails_for_long_is_queried_less_often_until_it_responds(*, repeatable: bool) -> None:
    asked, works = list[int](), False

    def answer(stream: int) -> bytes:
        asked.append(stream)
        return message(stream) + result(stream) if works else refusal(stream, 14, "etcdserver: no leader")

    async def attempts_in(seconds: float) -> int:
        asked.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while True:
                    with suppress(EtcdError):
                        await client.txn(PUT, timeout_s=0.3, repeatable=repeatable)
                    await asyncio.sleep(0.02)
        return len(asked)

    async with http2_server(answer) as url, EtcdClient([url]) as client:
        for answers_in_between in (True, False, False):
            assert await attempts_in(10.0) > 400, "no takeover must wait"
            assert 20 < await attempts_in(10.0) < 2 * 10.0 / OUTAGE_RETRY_DELAY_S
            works = answers_in_between
            await (attempts_in(0.5) if works else asyncio.sleep(60.0))  # an old failure says nothing about now
            works = False


async def test_next_caller_continues_the_handshake_of_one_that_gave_up(tmp_path: Path) -> None:
    """24 nodes on two cores did nothing but begin handshakes, so no etcd member finished one."""
    files, server_tls = certificates(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server_tls.load_cert_chain(files.certificate, files.key)
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        closing(ConnectionPool(client_context(files), RETRY_FOR_S)) as pool,
    ):
        listener.settimeout(RETRY_FOR_S)
        url = f"https://127.0.0.1:{listener.getsockname()[1]}"
        impatient = asyncio.create_task(pool.acquire(url))
        with (await in_thread(listener.accept))[0] as only:
            only.settimeout(RETRY_FOR_S)
            await in_thread(only.recv, 1, socket.MSG_PEEK)
            impatient.cancel()
            await asyncio.wait([impatient])

            taken, served = await asyncio.gather(
                pool.acquire(url), in_thread(server_tls.wrap_socket, only, server_side=True)
            )

            with served:
                assert taken.is_reusable


async def test_node_can_fall_silent_at_the_moment_when_its_watch_runs_out_of_time() -> None:
    """On an overloaded node, this crashed the daemon."""
    loop, other = asyncio.get_running_loop(), "http://127.0.0.1:1"
    used = asyncio.Event()

    def fall_silent() -> None:
        etcd_client.set_endpoints([url, other], suspect=[url])
        used.set()

    def answer(_: int) -> bytes:
        loop.call_later(RETRY_FOR_S + 1, fall_silent)
        leap(RETRY_FOR_S + 2)
        return frame(SETTINGS, 0, 0)

    async with http2_server(answer) as url, EtcdClient([url, other]) as etcd_client:
        with pytest.raises(NoResponse):
            await anext(etcd_client.watch(url, WATCH, idle_timeout_s=RETRY_FOR_S))
    assert used.is_set()


class PausedTransport(asyncio.Transport):
    """Sends nothing, and notes if the connection wants to receive."""

    receives = True

    @override
    def write(self, data: object) -> None: ...

    @override
    def pause_reading(self) -> None:
        self.receives = False

    @override
    def resume_reading(self) -> None:
        self.receives = True


async def test_watch_receives_no_more_while_much_is_unread() -> None:
    connection, transport = Connection(), PausedTransport()
    connection.connection_made(transport)
    connection.send([(":method", "POST")], b"request", more=True)
    connection.data_received(
        frame(SETTINGS, 0, 0) + frame(HEADERS, END_HEADERS, 1, encode_headers([(":status", "200")]))
    )
    part = frame(DATA, 0, 1, bytes(1 << 14))
    connection.data_received(part * 64)
    assert transport.receives
    connection.data_received(part)
    assert not transport.receives
    assert len(await connection.read()) == 65 << 14
    assert transport.receives


# With a real etcd


@pytest.mark.etcd
async def test_fields_have_the_numbers_of_etcd(member: EtcdMembers, etcd_client: EtcdClient) -> None:
    """etcd names the same fields in its JSON."""

    def in_json[Shown](path: str, kind: type[Shown]) -> Shown:
        text = httpx2.post(f"{url}{path}", content=b"{}", trust_env=False, timeout=RETRY_FOR_S).content
        return msgspec.json.decode(text.replace(b'"ID"', b'"id"'), type=kind, strict=False)

    url = member.client_url("a")
    status, shown = await etcd_client.status(url), in_json("/v3/maintenance/status", StatusResponse)
    assert replace(status, dbSize=0, dbSizeInUse=0) == replace(shown, dbSize=0, dbSizeInUse=0)
    assert 0 < status.dbSizeInUse <= status.dbSize
    listed = in_json("/v3/cluster/member/list", MemberListResponse)
    assert await etcd_client.members() == listed.members
    assert listed.members[0].clientURLs


@pytest.mark.etcd
async def test_small_requests_do_not_wait_for_a_large_response(etcd_client: EtcdClient) -> None:
    for number in range(20):
        large = TxnRequest(success=(RequestOp(request_put=PutRequest(b"/large/%d" % number, bytes(1 << 20))),))
        await etcd_client.txn(large, timeout_s=RETRY_FOR_S, repeatable=False)
    reading = asyncio.create_task(etcd_client.range(RangeRequest(b"/large/", b"/large0"), timeout_s=RETRY_FOR_S))
    small = 0
    while not reading.done():
        await etcd_client.txn(PUT, timeout_s=RETRY_FOR_S, repeatable=False)
        small += 1
    assert [len(item.value) for item in (await reading).kvs] == [1 << 20] * 20
    assert small > 2


@pytest.mark.etcd
async def test_digest_covers_every_batch_at_one_revision(member: EtcdMembers, etcd_client: EtcdClient) -> None:
    async def write(number: int, value: bytes) -> int:
        request = TxnRequest(success=(RequestOp(request_put=PutRequest(b"/digest/%04d" % number, value)),))
        return (await etcd_client.txn(request, timeout_s=RETRY_FOR_S, repeatable=False)).header.revision

    revisions = [[await write(number, b"old") for number in range(2 * DIGEST_BATCH_SIZE + 1)][-1]]
    digest = partial(etcd_client.digest, member.client_url("a"), "/digest/", timeout_s=RETRY_FOR_S)
    first = await digest(revisions[0])
    for number in (0, DIGEST_BATCH_SIZE - 1, DIGEST_BATCH_SIZE, 2 * DIGEST_BATCH_SIZE):
        revisions.append(await write(number, b"new"))
    digests = [await digest(revision) for revision in revisions]
    assert (digests[0], len(set(digests))) == (first, len(revisions))


async def test_digest_ends_if_a_corrupt_member_repeats_its_keys() -> None:
    batch = encode(RangeResponse(kvs=(StoredKey(b"/k/a"),) * DIGEST_BATCH_SIZE))
    requests: list[int] = []

    def answer(stream: int) -> bytes:
        requests.append(stream)
        return message(stream, batch) + result(stream) if len(requests) < 5 else refusal(stream, 3, "it loops")

    async with http2_server(answer) as url, EtcdClient([url]) as etcd_client:
        await etcd_client.digest(url, "/k/", 1, timeout_s=RETRY_FOR_S)
    assert len(requests) == 2


@pytest.mark.etcd
async def test_member_proves_its_address_and_new_keys_close_old_connections(tmp_path: Path) -> None:
    tls = certificates(tmp_path)
    with running_members(tmp_path, ["a"], tls=tls) as members:
        url = members.client_url("a")
        async with asyncio.timeout(RETRY_FOR_S), EtcdClient([url], tls=client_context(tls)) as etcd_client:
            with pytest.raises(NotSent, match="certificate"):
                await etcd_client.status(url.replace("127.0.0.1", "localhost"))
            assert "etcd_server_has_leader 1" in await etcd_client.http_get(url, "/metrics")
            async with aclosing(etcd_client.watch(url, WATCH, idle_timeout_s=RETRY_FOR_S)) as messages:
                assert (await anext(messages)).created
                await etcd_client.set_tls(client_context(tls))
                with pytest.raises(NoResponse, match="closed"):
                    await anext(messages)
            assert (await etcd_client.status(url)).leader
