"""Read one HTTP request that a resource's program sends to the cluster, and send the response.

The h11 library does the parsing, because clients such as curl may use chunked bodies or wait for `100 Continue`.
"""

from __future__ import annotations

import asyncio
import contextlib
import select
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Final
from urllib.parse import parse_qsl, unquote, urlsplit

import h11

from quorate.model.problems import error
from quorate.runtime.tasks import start_task
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest, error_response
from quorate.wire.request_body import receive_body

REQUEST_READ_TIMEOUT_S: Final = 10.0
MAX_HEADER_BYTES: Final = 8_192
MAX_BODY_BYTES: Final = 32_768


async def serve_request(
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    handler: Callable[[ProgramRequest], Coroutine[object, object, ProgramAnswer]],
    *,
    from_root: bool,
) -> None:
    """Read the request from a connection, and send the response that `handler` returns for it.

    Send nothing if the program closes the connection, or sends its request too slowly.
    """
    http = h11.Connection(h11.SERVER, max_incomplete_event_size=MAX_HEADER_BYTES)
    try:
        async with asyncio.timeout(REQUEST_READ_TIMEOUT_S):
            request = await _read(http, reader, writer, from_root=from_root)
    except TimeoutError, ConnectionError:
        return
    except h11.RemoteProtocolError as problem:
        _send(
            http, writer, error_response(problem.error_status_hint, error("program_request_invalid", problem=problem))
        )
        return
    if request is None:
        _send(http, writer, error_response(413, error("program_request_too_large", limit=MAX_BODY_BYTES)))
        return
    # A program that waits for a response may disconnect. Without this check, its connection would stay open.
    handling = start_task(handler(request), "response", raises=Exception)
    closing = start_task(_wait_for_hangup(writer), "end of the connection", raises=OSError)
    try:
        await asyncio.wait({handling, closing}, return_when=asyncio.FIRST_COMPLETED)
        if handling.done():
            _send(http, writer, handling.result())
    finally:
        handling.cancel()
        closing.cancel()
        await asyncio.gather(handling, closing, return_exceptions=True)


async def _read(
    http: h11.Connection, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, from_root: bool
) -> ProgramRequest | None:
    """Return the request, or None if it is too large. May raise ConnectionError or RemoteProtocolError."""

    async def next_event() -> object:
        while (event := http.next_event()) is h11.NEED_DATA:
            if http.they_are_waiting_for_100_continue:
                writer.write(http.send(h11.InformationalResponse(status_code=100, headers=[])) or b"")
            http.receive_data(await reader.read(MAX_HEADER_BYTES))
        return event

    async def parts() -> AsyncGenerator[bytes]:
        while isinstance(event := await next_event(), h11.Data):  # h11 raises an error if the body is truncated
            yield event.data

    if not isinstance(head := await next_event(), h11.Request):
        raise ConnectionResetError("the program has sent no request")
    async with contextlib.aclosing(parts()) as received:
        body = await receive_body(received, MAX_BODY_BYTES)
    return None if body is None else _request(head, body, from_root=from_root)


async def _wait_for_hangup(writer: asyncio.StreamWriter) -> None:
    """Wait until the client has fully closed the connection. After a half-close, it may still expect a response."""
    loop, left = asyncio.get_running_loop(), asyncio.Event()
    if writer.is_closing():
        return
    # Use a dup: asyncio closes its own descriptor after an error, which would remove it from epoll.
    with writer.get_extra_info("socket").dup() as connection, select.epoll() as hang_up:
        hang_up.register(connection, select.EPOLLHUP)
        loop.add_reader(hang_up, left.set)
        try:
            await left.wait()
        finally:
            loop.remove_reader(hang_up)


def _request(head: h11.Request, body: bytes, *, from_root: bool) -> ProgramRequest:
    target = urlsplit(head.target.decode("ascii"))
    headers = {name.decode(): value.decode(errors="replace").strip('" ') for name, value in head.headers}
    return ProgramRequest(
        method=head.method.decode(),
        path=unquote(target.path),
        query=dict(parse_qsl(target.query, keep_blank_values=True)),
        condition="0" if headers.get("if-none-match") == "*" else headers.get("if-match", ""),
        body=body,
        from_root=from_root,
        sender="program",
    )


def _send(http: h11.Connection, writer: asyncio.StreamWriter, result: ProgramAnswer) -> None:
    headers = [("Connection", "close")]
    if result.status != 204:
        headers.append(("Content-Length", str(len(result.body))))
        headers.append(("Content-Type", "application/json" if result.is_json else "application/octet-stream"))
    if result.version:
        headers.append(("ETag", f'"{result.version}"'))
    response = h11.Response(status_code=result.status, headers=headers)
    for event in (response, h11.Data(data=result.body), h11.EndOfMessage()):
        writer.write(http.send(event) or b"")
