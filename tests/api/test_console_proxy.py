"""The proxy through which browsers reach the console of a node."""

from __future__ import annotations

import asyncio
import os
import ssl
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from in_memory.node_in_memory import make_pki

from quorate.api.listeners.console_proxy import MAX_CONNECTIONS_PER_ADDRESS, ConsoleProxy
from quorate.files import key_names
from quorate.node.config.paths import FilePaths

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Respond like a console that repeats what it gets."""
    while data := await reader.read(100):
        writer.write(data)
    writer.close()


@pytest.fixture
async def console(tmp_path: Path) -> AsyncIterator[Path]:
    server = await asyncio.start_unix_server(echo, tmp_path / "console.sock")
    yield tmp_path / "console.sock"
    server.close()


async def open_proxy(
    console: Path, user: int, start_console: Callable[[], None] = lambda: None
) -> tuple[ConsoleProxy, int]:
    """Return a proxy that browsers can use, and its port."""
    paths = FilePaths(console.parent)
    make_pki(paths)
    proxy = ConsoleProxy(console, user, start_console)
    await proxy.listen(("127.0.0.1", 0), paths.pki / key_names.NODE_CERT_FILE, paths.pki / key_names.NODE_KEY_FILE)
    (server,) = proxy._servers.values()
    return proxy, server.sockets[0].getsockname()[1]


async def browser(port: int) -> Connection:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return await asyncio.open_connection("127.0.0.1", port, ssl=context)


async def answers(connection: Connection) -> bool:
    """Return True if the console still responds over this connection."""
    reader, writer = connection
    try:
        writer.write(b"hello")
        return await reader.readexactly(5) == b"hello"
    except OSError, asyncio.IncompleteReadError:
        return False


async def test_one_address_with_too_many_connections_loses_the_one_that_is_silent_for_the_longest_time(
    console: Path,
) -> None:
    proxy, port = await open_proxy(console, os.geteuid())
    silent, busy, *others = [await browser(port) for _ in range(MAX_CONNECTIONS_PER_ADDRESS)]
    for connection in (silent, *others, busy):
        assert await answers(connection)
    further = await browser(port)
    assert await answers(further)
    assert await answers(busy)
    assert not await answers(silent)
    for _, writer in (silent, busy, *others, further):
        writer.transport.abort()
    await proxy.stop()


async def test_program_of_another_user_at_the_socket_gets_no_browser(console: Path) -> None:
    proxy, port = await open_proxy(console, os.geteuid() + 1)
    connection = await browser(port)
    assert not await answers(connection)
    connection[1].transport.abort()
    await proxy.stop()


async def test_first_browser_starts_the_console_and_waits_for_it(tmp_path: Path) -> None:
    started: list[asyncio.Task[asyncio.Server]] = []

    def start() -> None:
        started.append(asyncio.create_task(asyncio.start_unix_server(echo, tmp_path / "console.sock")))

    proxy, port = await open_proxy(tmp_path / "console.sock", os.geteuid(), start)
    connection = await browser(port)
    assert await answers(connection)
    another = await browser(port)
    assert await answers(another)
    assert len(started) == 1
    for _, writer in (connection, another):
        writer.transport.abort()
    await proxy.stop()
    (await started[0]).close()


async def test_proxy_knows_if_the_console_did_not_start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("quorate.api.listeners.console_proxy.CONSOLE_START_TIMEOUT_S", 0.0)
    proxy, port = await open_proxy(tmp_path / "console.sock", os.geteuid())
    first = await browser(port)
    assert (await answers(first), proxy.start_has_failed) == (False, True)
    async with await asyncio.start_unix_server(echo, tmp_path / "console.sock"):
        second = await browser(port)
        assert (await answers(second), proxy.start_has_failed) == (True, False)
        for _, writer in (first, second):
            writer.transport.abort()
        await proxy.stop()
