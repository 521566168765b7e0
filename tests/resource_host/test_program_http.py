"""A program that has sent its request gets the response, unless it has really left."""

from __future__ import annotations

import asyncio
import contextlib
import socket

import pytest

from quorate.resource_host.facilities.program_http import MAX_BODY_BYTES, serve_request
from quorate.wire.program_requests import NO_CONTENT_RESPONSE, ProgramAnswer, ProgramRequest

pytestmark = pytest.mark.usefixtures("in_virtual_time")

REQUEST = b"GET /v1/state HTTP/1.1\r\nHost: cluster\r\n\r\n"


async def serve(own: socket.socket, answer_after_s: float) -> None:
    async def answer(_: ProgramRequest) -> ProgramAnswer:
        await asyncio.sleep(answer_after_s)
        return NO_CONTENT_RESPONSE

    reader, writer = await asyncio.open_unix_connection(sock=own)
    with contextlib.closing(writer):
        await serve_request(reader, writer, answer, from_root=False)
    with contextlib.suppress(ConnectionError):
        await writer.wait_closed()


@pytest.mark.parametrize("more", [b"", b"\r\n"])
async def test_program_that_closes_its_sending_side_gets_a_late_response(more: bytes) -> None:
    own, program = socket.socketpair()
    with program:
        program.sendall(REQUEST + more)
        program.shutdown(socket.SHUT_WR)  # as socat does
        await serve(own, 0.05)
        assert program.recv(100).startswith(b"HTTP/1.1 %d " % NO_CONTENT_RESPONSE.status)


async def test_nothing_waits_for_the_response_to_a_program_that_has_left() -> None:
    own, program = socket.socketpair()
    with program:
        program.sendall(REQUEST)
        program.shutdown(socket.SHUT_WR)
        asyncio.get_running_loop().call_later(0.05, program.close)
        async with asyncio.timeout(60):
            await serve(own, 600)


async def test_body_in_chunks_is_counted_whatever_its_headers_say() -> None:
    own, program = socket.socketpair()
    with program:
        head = b"PUT /v1/keys/k HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"
        program.sendall(head + b"ffffff\r\n" + bytes(MAX_BODY_BYTES + 1))
        await serve(own, 0)
        assert program.recv(100).startswith(b"HTTP/1.1 413 ")
