"""Two nodes of a cluster in memory, which can be lost, and a saved certificate with which a client reaches them.

The cluster runs in its own thread, so that clients without asyncio can be tested, too.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Coroutine, Iterator
from pathlib import Path
from typing import Any, Final

from in_memory.command_line import CommandLine, command_line
from in_memory.node_in_memory import NodeInMemory, issue_client_certificate
from servers.tcp_proxy import TcpProxy

from quorate.adapters.contexts import ClientContext, write_context
from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.control.events.stream import EventBus
from quorate.control.execution.group_state import is_in_desired_state
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.workload import Assignment
from quorate.node.config.paths import FilePaths

USER: Final = "ann"


class TwoNodes:
    """A cluster whose nodes 1 and 2 serve clients, each behind a proxy."""

    def __init__(self, line: CommandLine) -> None:
        first = line.world
        second = NodeInMemory(first.signer, node=2, engine=first.engine, events=EventBus("second"))
        self.line, self.worlds = line, (first, second)
        self.proxies: tuple[TcpProxy, ...] = ()
        self._servers = (ApiServer(), ApiServer())
        self._replica: asyncio.Task[None] | None = None
        self._coordinator: asyncio.Task[None] | None = None

    @property
    def first(self) -> TcpProxy:
        """Return the proxy through which clients reach node 1."""
        return self.proxies[0]

    def do[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine in the thread of the cluster."""
        return self.line.do(work)

    def call(self, function: Callable[[], object]) -> None:
        """Call a function in the thread of the cluster."""

        async def work() -> None:
            function()

        self.do(work())

    def stop_coordinator(self) -> None:
        """Let nobody carry out requests, until `start_coordinator` is called."""
        assert self._coordinator is not None
        self.call(self._coordinator.cancel)

    def start_coordinator(self) -> None:
        """Carry out requests about groups, as the coordinator and the owners would."""
        self._coordinator = asyncio.create_task(_carry_out_requests(self.worlds[0]))

    async def start(self) -> None:
        """Start both nodes, and save a certificate for the client."""
        first, root = self.worlds[0], self.line.root
        tls = TlsPaths.in_directory(FilePaths(root).pki)
        self._replica = asyncio.create_task(self.worlds[1].follow())
        self.start_coordinator()
        for world, server in zip(self.worlds, self._servers, strict=True):
            assert not await server.start(world, None, [("127.0.0.1", 0)], tls)
            proxy = await TcpProxy(server.ports[0]).__aenter__()
            self.proxies = (*self.proxies, proxy)
            spec = replace(
                first.view.nodes[world.node].record,
                addresses={"a": "127.0.0.1"},
                api_port=proxy.port,
                public_key=first.public_key,
            )
            await first.put((f"{keys.SPEC_NODE}{world.node}", spec))
        await first.delete(f"{keys.SPEC_NODE}3")
        directory = root / "etc/quorate/profiles/alpha"
        await issue_client_certificate(first, directory, USER, "administrator")
        certificate, key, authority = ((directory / f).read_text() for f in ("client.pem", "client.key", "node-ca.pem"))
        urls = tuple(f"https://127.0.0.1:{proxy.port}" for proxy in self.proxies)
        made = ClientContext(
            cluster="alpha",
            endpoints=urls,
            certificate=certificate,
            key=key,
            authority=authority,
            servers=(first.public_key,),
        )
        write_context(directory, made)

    async def stop(self) -> None:
        """Stop both nodes."""
        for proxy in self.proxies:
            await proxy.__aexit__(None, None, None)
        for server in self._servers:
            await server.stop()
        for task in (self._replica, self._coordinator):
            if task is not None:
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)


async def _carry_out_requests(world: NodeInMemory) -> None:
    """Do what the coordinator and the owners of groups would do, so that groups move, start and stop."""
    while True:
        for group in list(world.view.groups):
            if await _carry_out_request(world, group):
                break
        else:
            await world.events.wait_for_change()


async def _carry_out_request(world: NodeInMemory, group: str) -> bool:
    """Take the next step for a group. Return False if there is nothing to do."""
    name, intent = world.view.groups[group].record.name, world.view.intent(group)
    known = world.view.assignments.get(group)
    if known is None:
        await world.assign(name, 1)
    elif intent.move is not None:
        owner = intent.move.to or 3 - known.record.owner
        number = known.record.number + 1
        moved = Assignment(group=group, owner=owner, incarnation=f"{owner}.a", number=number, cause="moved")
        answered = keys.INTENT_GROUP + group, replace(intent, move=None)
        await world.put(answered, (keys.ASSIGNMENT + group, moved))
    elif not is_in_desired_state(world.view, group):
        await world.report_desired_states(name)
    else:
        return False
    return True


@contextlib.contextmanager
def two_nodes(tmp_path: Path) -> Iterator[TwoNodes]:
    """Run the cluster. The group web is on node 1, and the group database on node 2."""
    with command_line(tmp_path) as line:
        cluster = TwoNodes(line)
        line.do(cluster.start())
        try:
            for name in ("web", "database"):
                line.run("group", "create", name)
                program = ("--set", "command_line=/bin/sleep 9", "--set", "user=root")
                line.run(
                    "resource", "create", f"{name}-server", "--group", name, "--type", "generic_application", *program
                )
            line.run("group", "start", "web", "--wait")
            line.run("group", "start", "database", "--to", "node2", "--wait")
            yield cluster
        finally:
            line.do(cluster.stop())
