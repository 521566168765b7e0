"""Connections to the REST server: limits for unidentified callers, addresses in use, and the stop of the server."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import socket
import ssl
import tracemalloc
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from free_ports import free_port
from servers.rest_server import TIMEOUT_S, Rest, read_events, rest_server

from quorate.api.listeners import identity
from quorate.api.listeners.console_proxy import ConsoleProxy
from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.api.listeners.unauthenticated import (
    LOOP_YIELDS_AFTER_ACCEPT,
    MAX_UNAUTHENTICATED_CONNECTIONS,
    MAX_UNAUTHENTICATED_PER_SOURCE,
    UnauthenticatedConnections,
)
from quorate.files import key_names
from quorate.runtime.threads import in_thread


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    async with rest_server(tmp_path) as made:
        yield made


async def test_idle_connection_ends_if_its_client_has_shown_no_certificate(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(identity, "UNAUTHENTICATED_CONN_TTL_S", 0.1)
    known, unknown = (ssl.create_default_context(cafile=rest.pki / key_names.NODE_CA_CERT_FILE) for _ in range(2))
    known.load_cert_chain(rest.root / "viewer" / "client.pem", rest.root / "viewer" / "client.key")
    viewer, viewers = await asyncio.open_connection("127.0.0.1", rest.port, ssl=known)
    stranger, strangers = await asyncio.open_connection("127.0.0.1", rest.port, ssl=unknown)
    async with asyncio.timeout(TIMEOUT_S):
        assert await stranger.read() == b""
    assert not viewer.at_eof()
    for writer in (viewers, strangers):
        writer.transport.abort()


async def test_connection_that_never_starts_tls_is_closed(rest: Rest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("quorate.api.listeners.unauthenticated.HANDSHAKE_TIMEOUT_S", 0.1)
    another = ApiServer()
    await another.start(rest.world, None, [("127.0.0.1", 0)], TlsPaths.in_directory(rest.pki))
    reader, writer = await asyncio.open_connection("127.0.0.1", another.ports[0])
    async with asyncio.timeout(TIMEOUT_S):
        with contextlib.suppress(ConnectionResetError):
            assert await reader.read() == b""
    writer.close()
    await another.stop()


def test_connections_of_cluster_nodes_are_closed_last_if_there_are_too_many() -> None:
    strangers = UnauthenticatedConnections(lambda: {"10.0.0.1"})
    pairs = [socket.socketpair() for _ in range(MAX_UNAUTHENTICATED_CONNECTIONS + 1)]
    for number, (connection, _) in enumerate(pairs):
        strangers.track(connection, "10.0.0.1" if number == 0 else f"10.0.1.{number}")
    for _, other in pairs:
        other.setblocking(False)
    assert pairs[1][1].recv(1) == b"", "the oldest that is no node"
    for number in (0, 2, MAX_UNAUTHENTICATED_CONNECTIONS):
        with pytest.raises(BlockingIOError):
            pairs[number][1].recv(1)
    for pair in pairs:
        for end in pair:
            end.close()


@pytest.mark.parametrize("listener", ["API", "console"])
async def test_memory_of_closed_connections_is_freed_without_the_garbage_collector(rest: Rest, listener: str) -> None:
    """TLS leaves objects that refer to each other. They once filled the memory of a daemon."""
    tls = ssl.create_default_context(cafile=rest.pki / key_names.NODE_CA_CERT_FILE)
    proxy, paths = ConsoleProxy(rest.root / "service.sock", os.geteuid(), lambda: None), TlsPaths.in_directory(rest.pki)
    port = rest.port if listener == "API" else free_port()
    if listener == "console":
        await proxy.listen(("127.0.0.1", port), paths.certificate, paths.key)

    def visit(times: int) -> None:
        for number in range(times):
            with socket.create_connection(("127.0.0.1", port)) as plain:
                plain.sendall((b"", b"no TLS at all", b"\x16\x03\x01")[number % 3])
            with tls.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost") as secure:
                secure.sendall(b"GET /v1/me HTTP/1.1\r\nHost: x\r\n\r\n")
                secure.recv(1)  # the rest is unread, so the connection is reset

    def sessions() -> int:
        return sum(isinstance(one, ssl.SSLObject) for one in gc.get_objects())

    await in_thread(visit, 1)
    gc.disable()
    tracemalloc.start()
    try:
        before = sessions()
        await in_thread(visit, 30)
        assert tracemalloc.get_traced_memory()[0] < 30 * 50_000
        assert sessions() - before <= 2 * MAX_UNAUTHENTICATED_PER_SOURCE
    finally:
        tracemalloc.stop()
        gc.enable()
        await proxy.stop()


def open_files() -> int:
    return sum(1 for _ in Path("/proc/self/fd").iterdir())


async def test_server_accepts_only_a_few_of_many_waiting_connections_at_a_time(rest: Rest) -> None:
    """TLS needs memory for each connection, even if that closes immediately. A flood of them once used 600 MiB."""
    waiting = [socket.socket() for _ in range(100)]
    try:
        for each in waiting:
            each.connect(("127.0.0.1", rest.port))
        before = maximum = open_files()
        for _ in range(200):
            await asyncio.sleep(0)
            maximum = max(maximum, open_files())
        assert 0 < maximum - before <= 60
    finally:
        for each in waiting:
            each.close()


async def test_idle_connections_without_certificate_do_not_shut_out_administrators(rest: Rest) -> None:
    sources = [("127.0.0.1", 0)] * 150 + [(f"127.0.3.{last}", 0) for last in range(1, 151)]
    async with rest.remote("administrator") as http, contextlib.AsyncExitStack() as stack:
        assert (await http.get("/v1/me")).status_code == 200
        strangers = []
        for source in sources:
            reader, writer = await asyncio.open_connection("127.0.0.1", rest.port, local_addr=source)
            stack.callback(writer.close)
            strangers.append(reader)
        async with asyncio.timeout(TIMEOUT_S):
            for ended in (*strangers[: 150 - MAX_UNAUTHENTICATED_PER_SOURCE], strangers[150]):
                with contextlib.suppress(ConnectionResetError):
                    assert await ended.read() == b""
        assert not strangers[-1].at_eof()
        assert (await http.get("/v1/me")).status_code == 200, "who has shown a certificate stays connected"
        async with rest.remote("administrator") as another:
            assert (await another.get("/v1/me")).status_code == 200


async def test_server_ends_streams_and_removes_its_socket_when_it_stops(rest: Rest) -> None:
    async with rest.local() as http:
        ready = asyncio.Event()
        following = asyncio.create_task(read_events(http, 99, ready=ready))
        await ready.wait()
        await rest.server.stop()
        assert await following == []
    assert not (rest.root / "service.sock").exists()


@pytest.mark.parametrize("rounds", range(6))
async def test_connection_that_arrives_while_the_server_stops_is_closed(rest: Rest, rounds: int) -> None:
    """A connection that was accepted but had no protocol yet stayed open for ever."""
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(rest.root / "service.sock"))
        for _ in range(rounds):
            await asyncio.sleep(0)
        await rest.server.stop()
        client.settimeout(TIMEOUT_S)
        with contextlib.suppress(ConnectionResetError):  # the connection was not accepted
            assert await asyncio.to_thread(client.recv, 1) == b""


async def test_connection_without_a_handshake_is_closed_when_the_server_has_stopped(rest: Rest) -> None:
    with socket.create_connection(("127.0.0.1", rest.server.ports[0])) as client:
        for _ in range(LOOP_YIELDS_AFTER_ACCEPT):
            await asyncio.sleep(0)
        await rest.server.stop()
        client.setblocking(False)
        with contextlib.suppress(ConnectionResetError):
            assert client.recv(1) == b"", "with an open connection, recv raises BlockingIOError"


async def test_server_stops_and_ends_a_connection_with_tls_that_it_was_closing_already(rest: Rest) -> None:
    """The second `close` of a connection made the stop raise AttributeError, and the connection stayed open."""
    async with rest.remote("viewer") as http:
        assert (await http.get("/v1/me")).is_success
        (connection,) = rest.server._remote_state.connections
        connection.shutdown()
        await rest.server.stop()
        async with asyncio.timeout(10):  # asyncio itself would end the connection after 30 s
            while rest.server._remote_state.connections:  # noqa: ASYNC110 - uvicorn has no event for this
                await asyncio.sleep(0)


async def test_address_that_cannot_be_served_is_reported_and_the_others_are_served(rest: Rest, tmp_path: Path) -> None:
    server = ApiServer()
    tls = TlsPaths.in_directory(rest.pki)
    (tmp_path / "in-the-way").write_text("a person's file")
    where = [("127.0.0.1", rest.port), ("127.0.0.1", 0)]
    problems = await server.start(rest.world, tmp_path / "in-the-way", where, tls)
    assert [problem.code for problem in problems] == ["cannot_listen", "cannot_listen"]
    assert len(server.ports) == 1
    assert (tmp_path / "in-the-way").read_text() == "a person's file"
    rest.world.events.closed = False
    await server.stop()


async def test_port_in_use_is_served_after_the_other_program_has_ended(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorate.api.listeners.server.LISTEN_RETRY_INTERVAL_S", 0.01)
    server, taken = ApiServer(), socket.create_server(("127.0.0.1", 0))
    port = taken.getsockname()[1]
    problems = await server.start(rest.world, None, [("127.0.0.1", port)], TlsPaths.in_directory(rest.pki))
    assert [problem.code for problem in problems] == ["cannot_listen"]
    taken.close()
    async with asyncio.timeout(TIMEOUT_S):
        while server.ports != (port,):  # noqa: ASYNC110 - what is waited for has no event
            await asyncio.sleep(0.01)
    rest.world.events.closed = False
    await server.stop()
