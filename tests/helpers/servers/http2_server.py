"""A server that responds to gRPC requests with frames that a test has chosen."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import asynccontextmanager, closing

from hpack import Encoder, NeverIndexedHeaderTuple

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, CONTINUATION = 0, 1, 3, 4, 6, 7, 9
END_STREAM, END_HEADERS, PADDED, PRIORITY = 1, 4, 8, 32


def encode_headers(headers: Iterable[tuple[str, str]]) -> bytes:
    """Return headers as a block that is valid on every connection."""
    return Encoder().encode([NeverIndexedHeaderTuple(name, value) for name, value in headers])


def frame(kind: int, flags: int, stream: int, content: bytes = b"") -> bytes:
    """Return one frame of HTTP/2."""
    return len(content).to_bytes(3) + bytes((kind, flags)) + stream.to_bytes(4) + content


def message(stream: int, content: bytes = b"") -> bytes:
    """Return the frames of one message of a response."""
    begin = frame(HEADERS, END_HEADERS, stream, encode_headers([(":status", "200")]))
    return begin + frame(DATA, 0, stream, b"\0" + len(content).to_bytes(4) + content)


def result(stream: int) -> bytes:
    """Return the frame that ends the response to a successful request."""
    return frame(HEADERS, END_HEADERS | END_STREAM, stream, encode_headers([("grpc-status", "0")]))


def refusal(stream: int, code: int, text: str) -> bytes:
    """Return the frame that refuses a request."""
    headers = [(":status", "200"), ("grpc-status", str(code)), ("grpc-message", text)]
    return frame(HEADERS, END_HEADERS | END_STREAM, stream, encode_headers(headers))


@asynccontextmanager
async def http2_server(answer: Callable[[int], bytes]) -> AsyncGenerator[str]:
    """Listen on loopback, and yield the URL.

    `answer` gets the number of a request's stream, and returns the frames of the response. The server closes the
    connection if there are none.
    """

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await reader.readuntil(b"SM\r\n\r\n")
            writer.write(frame(SETTINGS, 0, 0))
            while True:
                head = await reader.readexactly(9)
                await reader.readexactly(int.from_bytes(head[:3]))
                if head[3] == DATA:  # Quorate's small requests have one message
                    frames = answer(int.from_bytes(head[5:]))
                    if not frames:
                        break
                    writer.write(frames)
        except asyncio.IncompleteReadError, OSError:
            pass
        finally:
            writer.transport.abort()

    # `async with` would wait until the clients have closed their connections.
    with closing(await asyncio.start_server(serve, "127.0.0.1", 0)) as server:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
