"""An HTTP request has a total timeout and a limit for the size of its response, whatever the server does."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import gc
import gzip
import itertools
import os
import select
import socket
import ssl
import struct
import traceback
from collections.abc import Awaitable, Callable
from typing import Any, override

import pytest
from servers.unfriendly_server import UnfriendlyServer, dripping, flooding

from quorate.runtime.direct_http import DirectHttpClient
from quorate.runtime.http_clients import BlockingHttpClient, HttpClient
from quorate.runtime.http_requests import HttpRequest, HttpResponse, NoResponse
from quorate.runtime.threads import in_thread

Send = Callable[[HttpRequest], Awaitable[HttpResponse]]
OK = b"HTTP/1.1 200 OK\r\n"


async def send_as_coroutine(request: HttpRequest) -> HttpResponse:
    async with contextlib.aclosing(HttpClient(tls=False)) as client:
        return await client.send(request)


async def send_blocking(request: HttpRequest) -> HttpResponse:
    with contextlib.closing(BlockingHttpClient(tls=False)) as client:
        return await in_thread(client.send, request)


async def send_directly(request: HttpRequest) -> HttpResponse:
    with contextlib.closing(DirectHttpClient(None)) as client:
        return await in_thread(client.send, request)


@pytest.fixture(params=[send_as_coroutine, send_blocking, send_directly])
def send(request: pytest.FixtureRequest) -> Send:
    chosen: Send = request.param
    return chosen


def get(server: UnfriendlyServer, timeout_s: float = 600.0, *, cuts: bool = False) -> HttpRequest:
    return HttpRequest("GET", f"http://{server.address}/", timeout_s=timeout_s, max_bytes=2000, truncate=cuts)


@pytest.mark.slow
@pytest.mark.parametrize("start", [OK + b"Slow: ", OK + b"\r\n"], ids=["head", "body"])
async def test_response_that_drips_ends_at_the_timeout_of_the_whole_request(send: Send, start: bytes) -> None:
    with UnfriendlyServer(lambda: dripping(start)) as server, pytest.raises(NoResponse) as raised:
        await send(get(server, 0.3))
    assert raised.value.timed_out


async def test_endless_response_is_refused_or_truncated(send: Send) -> None:
    with UnfriendlyServer(lambda: flooding(OK + b"\r\n")) as server:
        with pytest.raises(NoResponse, match="larger than 2000 bytes"):
            await send(get(server))
        assert await send(get(server, cuts=True)) == HttpResponse(200, b"x" * 2000)


async def test_response_is_not_unpacked_and_no_proxy_is_used(send: Send, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", "")
    packed = gzip.compress(bytes(1_000_000))
    head = OK + b"Content-Encoding: gzip\r\nContent-Length: %d\r\n\r\n" % len(packed)
    with UnfriendlyServer(lambda: [head, packed]) as server:
        assert (await send(get(server))).content == packed
    assert b"accept-encoding: identity" in server.requests[0].lower()


async def test_failure_says_if_the_server_can_have_received_the_request(send: Send) -> None:
    with UnfriendlyServer(lambda: [b"nonsense\r\n\r\n"]) as server, pytest.raises(NoResponse) as lost:
        await send(get(server))
    with pytest.raises(NoResponse) as refused:
        await send(get(server))
    assert (lost.value.was_sent, refused.value.was_sent) == (True, False)


async def test_request_that_is_cancelled_at_any_moment_before_tls_leaves_no_socket_open() -> None:
    with socket.create_server(("127.0.0.1", 0), backlog=128) as listener:  # the kernel accepts, and nobody responds
        request = HttpRequest("GET", f"https://127.0.0.1:{listener.getsockname()[1]}/", timeout_s=600, max_bytes=1)
        gc.disable()
        try:
            before = set(os.listdir("/proc/self/fd"))  # noqa: PTH208
            for rounds in range(40):
                sending = asyncio.ensure_future(send_as_coroutine(request))
                for _ in range(rounds):
                    await asyncio.sleep(0)
                sending.cancel()
                await asyncio.wait([sending])
                await asyncio.sleep(0)
                assert set(os.listdir("/proc/self/fd")) <= before, f"cancelled after {rounds} rounds"  # noqa: PTH208
        finally:
            gc.enable()


@pytest.mark.parametrize("kind", [BlockingHttpClient, DirectHttpClient])
def test_connection_that_is_reset_before_tls_leaves_no_socket_open(
    kind: type[BlockingHttpClient | DirectHttpClient],
) -> None:
    made = list[int]()

    class ResettingContext(ssl.SSLContext):
        @override
        def wrap_socket(self, sock: socket.socket, *arguments: Any, **named: Any) -> ssl.SSLSocket:
            with listener.accept()[0] as accepted:
                accepted.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # closing resets it
            select.select([sock], [], [])
            made.append(sock.fileno())
            return super().wrap_socket(sock, *arguments, **named)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        request = HttpRequest("GET", f"https://127.0.0.1:{listener.getsockname()[1]}/", timeout_s=600, max_bytes=1)
        with (
            contextlib.closing(kind(ResettingContext(ssl.PROTOCOL_TLS_CLIENT))) as client,
            pytest.raises(NoResponse) as raised,
        ):
            client.send(request)
        with pytest.raises(OSError, match="Bad file descriptor"):
            os.fstat(made[0])
    assert not raised.value.was_sent


CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"


@pytest.mark.parametrize(
    "answer",
    [OK + b"content-LENGTH: 3\r\n\r\nabc", CHUNKED + b"1;x=y\r\na\r\n2\r\nbc\r\n0\r\nLast: 1\r\n\r\n", OK + b"\r\nabc"],
    ids=["length", "chunks", "until the end"],
)
async def test_response_is_read_in_each_of_its_forms(send: Send, answer: bytes) -> None:
    with UnfriendlyServer(lambda: [answer], hangs_up=True) as server:
        assert await send(get(server)) == HttpResponse(200, b"abc")


@pytest.mark.parametrize(
    "answer",
    [
        b"",
        OK + b"Content-Le",
        OK + b"Content-Length: 4\r\n\r\nabc",
        OK + b"Content-Length: -1\r\n\r\nabc",
        CHUNKED + b"3\r\nabc\r\n",
        CHUNKED + b"3\r\nab",
        CHUNKED + b"-1\r\nabc\r\n0\r\n\r\n",
        CHUNKED + b"2\r\nabc\r\n0\r\n\r\n",
    ],
)
async def test_response_that_is_truncated_or_corrupt_is_no_response(send: Send, answer: bytes) -> None:
    with UnfriendlyServer(lambda: [answer], hangs_up=True) as server, pytest.raises(NoResponse):
        await send(get(server))


@pytest.mark.parametrize("answer", [b"", OK + b"Content-Length: 9\r\n\r\nabc"], ids=["lost", "truncated"])
async def test_failed_response_is_closed_before_the_garbage_collector_finds_it(answer: bytes) -> None:
    """Otherwise, Python 3.13 prints a traceback. Older versions hide that error."""
    with UnfriendlyServer(lambda: [answer], hangs_up=True) as server, pytest.raises(NoResponse) as raised:
        await send_directly(get(server))
    assert raised.value.__cause__ is not None
    frames = [frame for frame, _ in traceback.walk_tb(raised.value.__cause__.__traceback__)]
    assert {frame.f_locals["response"].closed for frame in frames if "response" in frame.f_locals} == {True}


@pytest.mark.parametrize("part", [b"x" * 1000, b"A: b\r\n" * 100], ids=["one line", "many lines"])
async def test_head_without_end_is_refused(send: Send, part: bytes) -> None:
    with (
        UnfriendlyServer(lambda: itertools.chain([OK], itertools.repeat(part))) as server,
        pytest.raises(NoResponse) as raised,
    ):
        await send(get(server))
    assert not raised.value.timed_out


async def test_header_cannot_add_lines_to_a_request(send: Send) -> None:
    with UnfriendlyServer(lambda: [OK + b"\r\n"], hangs_up=True) as server, pytest.raises(NoResponse):
        await send(dataclasses.replace(get(server), headers={"last-event-id": "1\r\nOther: 2"}))
