"""The REST server: mutual TLS on the node's addresses, and a Unix socket for local root.

The server runs in the daemon's event loop. It opens the sockets itself instead of leaving that to uvicorn, because each
kind of socket authenticates callers differently.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import socket
import ssl
import stat
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from uvicorn.config import Config
from uvicorn.server import ServerState

from quorate.api.app import build_app
from quorate.api.forwarding import Forwarder
from quorate.api.listeners.identity import AuthenticatingProtocol, TlsPaths, server_tls_context
from quorate.api.listeners.unauthenticated import UnauthenticatedConnections, serve_tls, stop_listening, tcp_listener
from quorate.control.events.stream import EventContext
from quorate.model.base import LocalValue, replace
from quorate.model.problems import Problem, error
from quorate.model.security.users import Role
from quorate.runtime.tasks import start_supervised, start_task

LISTEN_BACKLOG: Final = 128
SHUTDOWN_GRACE_S: Final = 2.0

LISTEN_RETRY_INTERVAL_S: Final = 5.0

UVICORN_CONCURRENCY_LIMIT: Final = 256


class ConsoleSocket(LocalValue):
    """The path and owner UID of the Unix socket through which the local web console calls the API."""

    path: Path
    user_id: int


class ApiServer:
    """The REST server of one node."""

    def __init__(self) -> None:
        self._servers: list[asyncio.Server] = []
        # Each kind of socket has its own connection count, so that unauthenticated network clients cannot use up the
        # connections of local root.
        self._local_state, self._remote_state, self._console_state = ServerState(), ServerState(), ServerState()
        self._context: EventContext | None = None
        self._unix_path: Path | None = None
        self._revocation_task: asyncio.Task[None] | None = None
        self._retry_tasks: list[asyncio.Task[None]] = []
        self._forwarder: Forwarder | None = None
        self._paths: TlsPaths | None = None
        self._tls: ssl.SSLContext | None = None
        self._unauthenticated: UnauthenticatedConnections | None = None
        self._config: Config | None = None
        self._cluster_servers: dict[tuple[str, int], asyncio.Server] = {}
        """The listeners on the cluster's virtual IPs, which use the certificate that all nodes share."""
        self._cluster_tls: ssl.SSLContext | None = None
        self._self_signed_tls: ssl.SSLContext | None = None

    async def start(
        self,
        context: EventContext,
        unix_path: Path | None,
        tcp: Iterable[tuple[str, int]],
        tls: TlsPaths | None,
        console: ConsoleSocket | None = None,
    ) -> tuple[Problem, ...]:
        """Open all sockets of the REST server.

        Return a problem for each socket that could not be opened. The node keeps running without that socket.
        """
        self._context, self._paths = context, tls
        self._forwarder = Forwarder((tls.certificate, tls.key) if tls is not None else None, context.paths)
        app = build_app(context, self._forwarder)
        config = Config(
            app,
            http=AuthenticatingProtocol,
            ws="none",
            lifespan="off",
            log_config=None,
            access_log=False,
            proxy_headers=False,
            server_header=False,
            date_header=False,
            limit_concurrency=UVICORN_CONCURRENCY_LIMIT,
            interface="asgi3",
        )
        config.load()
        self._config = config
        problems: list[Problem] = []
        if unix_path is not None:
            problems += await self._listen_locally(config, unix_path)
        if console is not None:
            problems += await self._listen_for_console(config, console)
        if tls is not None:
            problems += await self._listen_tls(tcp, tls)
            self._revocation_task = start_supervised(
                "revoked callers", lambda: self._close_revoked_connections(context)
            )
        return tuple(problems)

    def reload_certificate(self) -> None:
        """Load this node's renewed certificate, and use it for all new connections."""
        if self._tls is not None and self._paths is not None:
            self._tls.load_cert_chain(self._paths.certificate, self._paths.key)
            for context in filter(None, (self._tls, self._cluster_tls, self._self_signed_tls)):
                context.load_verify_locations(self._paths.user_ca)
                context.load_verify_locations(self._paths.node_ca)
        # A scrape over an old connection would be taken as proof that the client trusts the new CA.
        for connection in tuple(self._remote_state.connections):
            if isinstance(connection, AuthenticatingProtocol) and connection.caller.role is Role.VIEWER:
                connection.shutdown()

    async def listen_for_cluster(self, endpoints: Iterable[tuple[str, int]], certificate: Path, key: Path) -> None:
        """Listen on the cluster's virtual IPs, with the certificate that all nodes share. May raise OSError.

        The node binds each IP in advance, so that clients are served as soon as the IP moves to this node.
        """
        if self._config is None or self._paths is None or self._unauthenticated is None:
            return
        wanted = set(endpoints)
        if unwanted := self._cluster_servers.keys() - wanted:
            await stop_listening(*map(self._cluster_servers.pop, unwanted))
        if not wanted:
            return
        # A TLS context holds one certificate per key type, so a new certificate needs a new context.
        self._cluster_tls = server_tls_context(replace(self._paths, certificate=certificate, key=key))
        for endpoint in sorted(wanted - self._cluster_servers.keys()):
            listener = tcp_listener(*endpoint, self._unauthenticated, freebind=True)
            context = server_tls_context(replace(self._paths, certificate=certificate, key=key))
            context.sni_callback = self._use_newest_certificate
            self._cluster_servers[endpoint] = await self._serve(listener, context, self._config, self._unauthenticated)

    def _use_newest_certificate(self, connection: ssl.SSLObject, _name: str | None, _previous: ssl.SSLContext) -> None:
        if self._cluster_tls is not None:
            connection.context = self._cluster_tls

    @property
    def ports(self) -> tuple[int, ...]:
        """Return the TCP ports, for tests that bind to an ephemeral port."""
        found = [s.getsockname() for server in self._servers for s in server.sockets if s.family != socket.AF_UNIX]
        return tuple(name[1] for name in found)

    async def _listen_locally(self, config: Config, path: Path) -> list[Problem]:
        try:
            listener = _unix_listener(path)
        except OSError as problem:
            return [_cannot_listen(str(path), problem)]
        self._unix_path = path
        protocol = functools.partial(AuthenticatingProtocol, config, self._local_state, {})
        self._servers.append(
            await asyncio.get_running_loop().create_unix_server(protocol, sock=listener, backlog=LISTEN_BACKLOG)
        )
        return []

    async def _listen_for_console(self, config: Config, console: ConsoleSocket) -> list[Problem]:
        def make_protocol() -> AuthenticatingProtocol:
            protocol = AuthenticatingProtocol(config, self._console_state, {})
            protocol.from_console = True
            return protocol

        try:
            listener = _unix_listener(console.path)
            if os.geteuid() == 0:
                os.chown(console.path, console.user_id, -1, follow_symlinks=False)
        except OSError as problem:
            return [_cannot_listen(str(console.path), problem)]
        self._servers.append(
            await asyncio.get_running_loop().create_unix_server(make_protocol, sock=listener, backlog=LISTEN_BACKLOG)
        )
        return []

    async def _listen_tls(self, tcp: Iterable[tuple[str, int]], tls: TlsPaths) -> list[Problem]:
        try:
            self._tls = server_tls_context(tls)
        except (OSError, ssl.SSLError) as unreadable:
            return [_cannot_listen(str(tls.certificate), unreadable)]
        self._unauthenticated = UnauthenticatedConnections(self._node_addresses)
        return await self.listen(tcp)

    async def listen(self, endpoints: Iterable[tuple[str, int]], self_signed: Path | None = None) -> list[Problem]:
        """Listen on additional addresses. Return a problem for each that fails, and retry it in the background.

        With `self_signed`, these listeners present that certificate instead of the one that the CA has signed.
        """
        config, unauthenticated, tls = self._config, self._unauthenticated, self._tls
        if config is None or unauthenticated is None or self._paths is None:
            return []  # this server has no TLS
        if self_signed is not None:
            tls = self._self_signed_tls or server_tls_context(replace(self._paths, certificate=self_signed))
            tls.load_cert_chain(self_signed, self._paths.key)  # also for the listeners of an earlier call
            self._self_signed_tls = tls

        async def open_listener(endpoint: tuple[str, int]) -> Problem | None:
            try:
                listener = tcp_listener(*endpoint, unauthenticated, freebind=True)
            except OSError as problem:
                return _cannot_listen(f"{endpoint[0]}:{endpoint[1]}", problem)
            self._servers.append(await self._serve(listener, tls, config, unauthenticated))
            return None

        async def retry(missing: list[tuple[str, int]]) -> None:
            while missing:
                await asyncio.sleep(LISTEN_RETRY_INTERVAL_S)
                missing = [endpoint for endpoint in missing if await open_listener(endpoint)]

        failed = {one: problem for one in dict.fromkeys(endpoints) if (problem := await open_listener(one))}
        if failed:
            self._retry_tasks.append(start_task(retry(list(failed)), "taken ports"))
        return list(failed.values())

    async def _serve(
        self,
        listener: socket.socket,
        tls: ssl.SSLContext | None,
        config: Config,
        unauthenticated: UnauthenticatedConnections,
    ) -> asyncio.Server:
        assert tls is not None
        return await serve_tls(listener, tls, functools.partial(self._make_protocol, unauthenticated, config))

    def _make_protocol(self, unauthenticated: UnauthenticatedConnections, config: Config) -> AuthenticatingProtocol:
        protocol = AuthenticatingProtocol(config, self._remote_state, {})
        protocol.caller_with_key = self._context.caller_with_key if self._context is not None else None
        protocol.unauthenticated = unauthenticated
        return protocol

    async def _close_revoked_connections(self, context: EventContext) -> None:
        while not context.events.closed:
            await context.events.wait_for_change()
            for connection in tuple(self._remote_state.connections):
                if isinstance(connection, AuthenticatingProtocol):
                    connection.check_access()

    def _node_addresses(self) -> set[str]:
        nodes = self._context.view.nodes.values() if self._context is not None else ()
        return {
            address for known in nodes for address in (known.record.fabric_address, *known.record.addresses.values())
        }

    async def stop(self) -> None:
        """Stop accepting requests, close event streams, wait briefly for open requests, and close all sockets."""
        for task in (self._revocation_task, *self._retry_tasks):
            if task is not None:
                task.cancel()
        await stop_listening(*self._servers, *self._cluster_servers.values())
        if self._context is not None:
            self._context.events.close()
        states = self._local_state, self._remote_state, self._console_state
        for connection in [one for state in states for one in state.connections]:
            connection.shutdown()
        unfinished = {task for state in states for task in state.tasks}
        if unfinished:
            _, late = await asyncio.wait(unfinished, timeout=SHUTDOWN_GRACE_S)
            for task in late:
                task.cancel()
        for connection in [one for state in states for one in state.connections]:
            transport = getattr(connection, "transport", None)
            if transport is not None:
                transport.abort()
        if self._unauthenticated is not None:
            await self._unauthenticated.close_all()
        if self._unix_path is not None:
            self._unix_path.unlink(missing_ok=True)
        self._servers.clear()
        self._cluster_servers.clear()


def _unix_listener(path: Path) -> socket.socket:
    """Create a Unix socket at `path` that only root can open.

    A stale socket from an earlier daemon is replaced. Any other kind of file at `path` is left alone.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(FileNotFoundError):
        if stat.S_ISSOCK(path.lstat().st_mode):
            path.unlink()
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        previous = os.umask(0o177)
        try:
            listener.bind(str(path))
        finally:
            os.umask(previous)
    except OSError:
        listener.close()
        raise
    return listener


def _cannot_listen(where: str, problem: OSError) -> Problem:
    return error("cannot_listen", where=where, address=where, problem=problem.strerror or problem)
