"""Attackers around a PostgreSQL database: on the wire, at the port of a primary, and in the place of a replica."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import struct
from collections.abc import AsyncIterator, Awaitable, Callable

from real_nodes.postgresql_replicas import PORT, ask

from quorate.resources.postgresql.server.postmaster import SSL_REQUEST

Reader = asyncio.StreamReader
Writer = asyncio.StreamWriter
ASK_FOR_PASSWORD = b"R" + struct.pack("!ii", 8, 3)
WELCOME = b"R" + struct.pack("!ii", 8, 0) + b"Z" + struct.pack("!i", 5) + b"I"


@contextlib.asynccontextmanager
async def _listening(node: int, serve: Callable[[Reader, Writer], Awaitable[None]]) -> AsyncIterator[None]:
    tasks = list[asyncio.Task[None]]()

    async def one(reader: Reader, writer: Writer) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
            await serve(reader, writer)

    def accept(reader: Reader, writer: Writer) -> None:
        tasks.append(asyncio.ensure_future(one(reader, writer)))

    server = await asyncio.start_server(accept, f"127.0.0.{node}", PORT)
    try:
        yield
    finally:
        server.close()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


@contextlib.asynccontextmanager
async def wire(node: int, to: int, delay_s: float = 0.0) -> AsyncIterator[bytearray]:
    """Pass on all connections from the address of one node to another node, and record their bytes."""
    seen = bytearray()

    async def pass_on(reader: Reader, writer: Writer) -> None:
        with contextlib.closing(writer):
            while data := await reader.read(1 << 16):
                seen.extend(data)
                if delay_s:
                    asyncio.get_running_loop().call_later(delay_s, writer.write, data)
                else:
                    writer.write(data)

    async def serve(reader: Reader, writer: Writer) -> None:
        answers, questions = await asyncio.open_connection(f"127.0.0.{to}", PORT)
        await asyncio.gather(pass_on(reader, questions), pass_on(answers, writer))

    async with _listening(node, serve):
        yield seen


@contextlib.asynccontextmanager
async def false_primary(
    node: int, tls: ssl.SSLContext | None, answer: bytes, visits: asyncio.Queue[None]
) -> AsyncIterator[bytearray]:
    """Give each login this response, and record what the client sends afterwards: a password, or a query."""
    got = bytearray()

    async def serve(reader: Reader, writer: Writer) -> None:
        visits.put_nowait(None)
        if (first := await reader.readexactly(8)) == SSL_REQUEST:
            writer.write(b"S" if tls else b"N")
            if tls:
                await writer.start_tls(tls)
            first = await reader.readexactly(8)
        await reader.readexactly(struct.unpack("!ii", first)[0] - 8)
        writer.write(answer)
        got.extend(await reader.read(1 << 16))

    async with _listening(node, serve):
        yield got


@contextlib.asynccontextmanager
async def false_standby(node: int, user: str, name: str) -> AsyncIterator[None]:
    """Log in as a client does, ask for the log under this name, and confirm a place far beyond its end."""
    reader, writer = await asyncio.open_connection(f"127.0.0.{node}", PORT)

    def send(kind: bytes, body: bytes) -> None:
        writer.write(kind + struct.pack("!i", len(body) + 4) + body)

    async def wait_for(wanted: bytes) -> None:
        kind = b""
        while kind != wanted:
            kind, length = struct.unpack("!ci", await reader.readexactly(5))
            body = await reader.readexactly(length - 4)
            assert kind != b"E", body

    with contextlib.closing(writer):
        words = ("user", user, "database", "postgres", "replication", "database", "application_name", name, "", "")
        send(b"", struct.pack("!hh", 3, 0) + "\0".join(words).encode())
        await wait_for(b"Z")
        send(b"Q", f"START_REPLICATION PHYSICAL {await ask(node, 'SELECT pg_current_wal_flush_lsn()')}\0".encode())
        await wait_for(b"W")
        send(b"d", b"r" + struct.pack("!qqqq?", *[1 << 40] * 3, 0, False))
        while not await ask(
            node,
            "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn = '100/0'"
            f" AND application_name = '{name}'",
        ):
            pass
        send(b"d", b"r" + struct.pack("!qqqq?", *[1 << 40] * 3, 0, True))  # only now it can count
        await wait_for(b"d")
        yield
