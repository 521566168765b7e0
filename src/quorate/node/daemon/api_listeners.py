"""Start and stop the API's listeners.

Importing the API code is slow, so a thread does the import, and the daemon does not appear hung. Before the import, the
daemon waits briefly for a lease renewal, which must not compete with the import for the CPU.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from quorate.certificates import preload_cryptography
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, warning
from quorate.model.records import WatchBatch
from quorate.node.config.console_user import console_uid_and_gid
from quorate.node.context import NodeContext
from quorate.node.daemon.api_context import ApiContext
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.log import log
from quorate.runtime.threads import in_thread
from quorate.schema import internal_api
from quorate.schema.cluster import KeysResponse
from quorate.wire.sentinel_channel import RunConsole

if TYPE_CHECKING:
    from quorate.api.forwarding import Forwarder
    from quorate.api.listeners.console_proxy import ConsoleProxy
    from quorate.api.listeners.identity import TlsPaths
    from quorate.api.listeners.server import ApiServer, ConsoleSocket
    from quorate.control.events.stream import EventBus

LEASE_WAIT_TIMEOUT_S: Final = 0.5
"""How long the API's start waits for the node's lease to be safe. A new daemon needs the CPU to renew it."""


class ApiListeners:
    """Starts and stops the API server of this node."""

    def __init__(self, context: NodeContext, run_loop: RunLoop, api: ApiContext) -> None:
        self._context = context
        self._run_loop = run_loop
        self._api = api
        self._server: ApiServer | None = None
        self._forwarder: Forwarder | None = None
        self._console_proxy: ConsoleProxy | None = None
        self._changing_cluster_listeners = asyncio.Lock()
        self.listening = asyncio.Event()
        self._own_addresses = set[str]()
        self._cluster_addresses: tuple[str, ...] = ()

    def start(self) -> None:
        """Start the listeners in the background. This method returns before the listeners are open."""
        self._run_loop.supervise("API", self._serve)

    async def _serve(self) -> None:
        await self.stop()  # an attempt that has failed may have opened some listeners
        with contextlib.suppress(TimeoutError):  # a node without a store or a lease needs an API, too
            async with asyncio.timeout(LEASE_WAIT_TIMEOUT_S):
                await self._run_loop.lease_is_safe.wait()
        server_type, tls_paths, bus_type = await in_thread(_load_server)
        context, api = self._context, self._api
        api.event_bus = bus_type(secrets.token_hex(4))
        if context.cache_updated_at:
            with context.supervisor.catch_errors("events"):
                api.event_bus.observe(context.view, context.wall_time(), None)  # start from the current state
        self._server = server_type()
        addresses = set(context.local_spec().addresses.values())
        tcp = [(address, context.settings.api_port) for address in sorted(addresses)]
        tls = tls_paths.in_directory(context.file_paths.pki)
        console = await in_thread(_load_console, context)
        own_socket = console[1] if console is not None else None
        _log_problems(await self._server.start(api, context.file_paths.daemon_socket, tcp, tls, own_socket))
        self._own_addresses, self._console_proxy = addresses, console[0] if console is not None else None
        self.listening.set()
        await self._open_console(addresses, "node")
        self._listen_at_new_addresses()
        await self._listen_for_cluster()

    def console_problem(self) -> Problem | None:
        """Return a warning if the web console, which starts on demand, failed its last start. Else None."""
        if self._console_proxy is None or not self._console_proxy.start_has_failed:
            return None
        node, file = self._context.local_spec().name, self._context.file_paths.log / "console.log"
        return warning("console_not_started", where=f"node.{node}", node=node, log=file)

    async def listen_for_metrics(self, addresses: Iterable[str]) -> None:
        """Open the metrics port at further addresses, and load the self-signed certificate. May raise OSError."""
        assert self._server is not None
        endpoints = [(address, self._context.settings.metrics_port) for address in sorted(addresses)]
        _log_problems(await self._server.listen(endpoints, self._context.file_paths.self_signed_certificate))

    def use_cluster_addresses(self, addresses: tuple[str, ...]) -> None:
        """Listen on the cluster's virtual IPs, with the cluster certificate from this node's files."""
        self._cluster_addresses = addresses
        if self._server is not None:
            self._run_loop.supervise("API", self._listen_for_cluster)

    async def _listen_for_cluster(self) -> None:
        assert self._server is not None
        context, paths = self._context, self._context.file_paths
        async with self._changing_cluster_listeners:  # concurrent calls would open the same address twice
            endpoints = [(address, context.settings.api_port) for address in self._cluster_addresses]
            try:
                await self._server.listen_for_cluster(endpoints, paths.cluster_certificate, paths.cluster_key)
            except OSError as problem:
                log.warning("api listener", detail=f"this node cannot listen at the cluster's address: {problem}")
            await self._open_console(self._cluster_addresses, "cluster")

    async def _open_console(self, addresses: Iterable[str], certificate: str) -> None:
        directory, port = self._context.file_paths.pki, self._context.settings.console_port
        if self._console_proxy is None:
            return
        for address in sorted(addresses):
            try:
                await self._console_proxy.listen(
                    (address, port), directory / f"{certificate}.pem", directory / f"{certificate}.key"
                )
            except OSError as problem:
                log.warning("api listener", detail=f"the web console cannot use {address} port {port}: {problem}")

    async def stop(self) -> None:
        """Close the event stream and the listeners."""
        if self._api.event_bus is not None:
            self._api.event_bus.close()
        if self._console_proxy is not None:
            await self._console_proxy.stop()
        if self._server is not None:
            await self._server.stop()

    def on_change(self, batch: WatchBatch | None) -> None:
        """Feed store changes into the event stream. `batch` is None after a full reload of the store."""
        changed = None if batch is None else [change.key for change in batch.changes]
        if self._api.event_bus is not None and (changed is None or changed):
            self._api.event_bus.observe(self._context.view, self._context.wall_time(), changed)
        if self._own_addresses:
            self._listen_at_new_addresses()

    def _listen_at_new_addresses(self) -> None:
        if new := set(self._context.local_spec().addresses.values()) - self._own_addresses:
            self._own_addresses |= new
            self._run_loop.supervise("API", lambda: self._listen(sorted(new)))

    async def _listen(self, addresses: list[str]) -> None:
        assert self._server is not None
        _log_problems(await self._server.listen([(one, self._context.settings.api_port) for one in addresses]))
        await self._open_console(addresses, "node")

    def reload_certificate(self) -> None:
        """Use this node's new certificate for new API connections. etcd reloads the certificate by itself."""
        context = self._context
        if context.etcd_client.tls is not None:
            context.etcd_client.tls.load_cert_chain(
                context.file_paths.pki / "node.pem", context.file_paths.pki / "node.key"
            )
        if self._server is not None:
            self._server.reload_certificate()
            self._run_loop.supervise("API", lambda: self._open_console(self._own_addresses, "node"))

    async def fetch_keys(self, node: NodeSpec) -> KeysResponse | None:
        """Request the shared keys from another node. This works even before this node's API has started.

        Return None if the other node does not respond, or does not know this node.
        """
        if self._forwarder is None:
            forwarder_type = await in_thread(_load_forwarder)
            directory = self._context.file_paths.pki
            self._forwarder = forwarder_type((directory / "node.pem", directory / "node.key"), self._api.paths)
        return await self._forwarder.query(node, internal_api.GET_SHARED_KEYS(), None)


def _log_problems(problems: Iterable[Problem]) -> None:
    for problem in problems:
        log.warning("api listener", detail=problem.what, code=problem.code, where=problem.where, remedy=problem.remedy)


def _load_console(context: NodeContext) -> tuple[ConsoleProxy, ConsoleSocket] | None:
    from quorate.api.listeners.console_proxy import ConsoleProxy
    from quorate.api.listeners.server import ConsoleSocket

    if not context.settings.console_port:
        return None
    paths, (user_id, _) = context.file_paths, console_uid_and_gid()
    proxy = ConsoleProxy(paths.console_socket, user_id, lambda: context.send_to_sentinel(RunConsole()))
    return proxy, ConsoleSocket(paths.console_daemon_socket, user_id)


def _load_forwarder() -> type[Forwarder]:
    from quorate.api.forwarding import Forwarder

    preload_cryptography()
    return Forwarder


def _load_server() -> tuple[type[ApiServer], type[TlsPaths], type[EventBus]]:
    """Import the code of the API server, and return its classes.

    The import takes about 0.3 s and must not delay the node's own work.
    """
    _load_forwarder()  # before starlette, which shares a library with `runtime.http_clients`
    from quorate.api.listeners.identity import TlsPaths
    from quorate.api.listeners.server import ApiServer
    from quorate.control.events.stream import EventBus

    return ApiServer, TlsPaths, EventBus
