"""Every route of the API and of the console limits the size of a request, and the time in which it must arrive."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import NamedTuple

import pytest
from servers.rest_server import rest_server
from starlette.applications import Starlette
from starlette.routing import Route
from uvicorn.server import ServerState

from quorate.api.app import build_app
from quorate.api.forwarding import Forwarder
from quorate.api.listeners.identity import AuthenticatingProtocol
from quorate.api.routes import MAX_BODY_BYTES, ROUTES
from quorate.web.app import Console
from quorate.web.daemon_client import DaemonClient
from quorate.web.security import MAX_FORM_BYTES
from quorate.web.server import BrowserProtocol, uvicorn_config
from quorate.web.sign_in_pages import SESSION_COOKIE_NAME

RETRY_FOR_S = 30.0


class Target(NamedTuple):
    """A route, with the socket of its server. `refuses` is False if the route responds without reading a body."""

    socket: Path
    line: str
    max_bytes: int
    refuses: bool

    @contextlib.asynccontextmanager
    async def begin(self, headers: str) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
        reader, writer = await asyncio.open_unix_connection(self.socket)
        writer.write(f"{self.line} HTTP/1.1\r\nHost: x\r\nCookie: {SESSION_COOKIE_NAME}=x\r\n{headers}".encode())
        try:
            async with asyncio.timeout(RETRY_FOR_S):
                yield reader, writer
        except TimeoutError:
            pytest.fail(f"{self.line} waits for more")
        finally:
            writer.transport.abort()


def routes_of(app: Starlette) -> Iterator[tuple[str, str]]:
    for route in app.routes:
        if isinstance(route, Route):
            yield from ((method, route.path) for method in sorted(route.methods or ()) if method != "HEAD")


def line(method: str, path: str) -> str:
    return f"{method} {re.sub(r'[{][^}]+[}]', 'x', path)}"


@pytest.fixture(params=["API", "console"])
async def targets(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[list[Target]]:
    if request.param == "API":
        limits = {(route.method, route.path): route.max_body_bytes for route in ROUTES}
        async with rest_server(tmp_path) as rest:
            yield [
                Target(tmp_path / "service.sock", line(*route), limits.get(route, MAX_BODY_BYTES), route in limits)
                for route in routes_of(build_app(rest.world, Forwarder(None, tuple)))
            ]
        return
    async with DaemonClient(tmp_path / "no service") as service:
        console, socket, state = Console(service), tmp_path / "console.sock", ServerState()
        protocol = functools.partial(BrowserProtocol, uvicorn_config(console, socket), state, {})
        async with await asyncio.get_running_loop().create_unix_server(protocol, socket, backlog=200):
            routes = (*routes_of(console.app()), ("POST", "/static/x"), ("POST", "/no/such/page/at/all"))
            yield [Target(socket, line(*route), MAX_FORM_BYTES, refuses=True) for route in routes]
            while state.connections or state.tasks:  # noqa: ASYNC110 - uvicorn has no event for this
                await asyncio.sleep(0.01)
        await console.stop()


@pytest.mark.slow
async def test_every_route_counts_the_bytes_of_a_body_whatever_its_headers_say(targets: list[Target]) -> None:
    assert len(targets) > 50
    for number, target in enumerate(targets):
        lie = "Content-Length: 1\r\n" if number % 5 else ""
        async with target.begin(f"{lie}Transfer-Encoding: chunked\r\n\r\n") as (reader, writer):
            writer.write(b"ffffffff\r\n" + bytes(target.max_bytes + 1))  # and the body goes on
            status = (await reader.readline()).split()[1]
            assert status == b"413" or not target.refuses, target.line


@pytest.mark.slow
@pytest.mark.parametrize("headers", ["Content-Length: 60000\r\n\r\n", "Slow: "], ids=["body", "head"])
async def test_every_route_ends_a_request_that_drips(
    targets: list[Target], headers: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for protocol in (AuthenticatingProtocol, BrowserProtocol):
        monkeypatch.setattr(protocol, "request_limit_s", 0.3)

    async def drip(target: Target) -> None:
        async with target.begin(headers) as (reader, writer):
            with contextlib.suppress(ConnectionError):
                while not reader.at_eof():
                    writer.write(b"x")
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(0.05):
                            await reader.read()

    chosen = targets if headers.endswith("\n") else targets[:1]  # no route sees a head before its end
    for first in range(0, len(chosen), 64):
        await asyncio.gather(*map(drip, chosen[first : first + 64]))


async def test_response_may_take_longer_than_the_timeout_for_its_request(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(AuthenticatingProtocol, "request_limit_s", 0.3)
    async with rest_server(tmp_path) as rest, rest.local() as http:
        assert (await http.get("/v1/events", params={"idle_s": "0.6"})).status_code == 200
