"""Another program that uses a port of etcd is found and named. The tests use real sockets on loopback."""

from __future__ import annotations

import os
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from in_memory.task_context import GivenContext

from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.node.etcd.port_check import PortConflictDetector


class Watched:
    """A node whose member does not run, and a program that uses one of the member's ports."""

    def __init__(self, address: str, family: socket.AddressFamily) -> None:
        self.other = socket.create_server((address, 0), family=family)
        self.port: int = self.other.getsockname()[1]
        own = NodeSpec(node=1, name="n1", fabric_address="127.0.0.1", votes=1, client_port=1, peer_port=self.port)
        self.context = GivenContext(nodes=(own,))
        self.context.processes = {"service": 1}
        self.watch = PortConflictDetector(self.context)

    def change(self, **properties: Any) -> None:
        """Change the specification of the node."""
        (own,) = self.context.saved_cluster.nodes
        self.context.saved_cluster = replace(self.context.saved_cluster, nodes=(replace(own, **properties),))

    async def check(self) -> tuple[int, str]:
        """Check the ports twice, because only two equal results count. Return the port and the program."""
        await self.watch.check()
        await self.watch.check()
        return self.watch.port, self.watch.program


@pytest.mark.parametrize(
    ("address", "family"), [("127.0.0.1", socket.AF_INET), ("0.0.0.0", socket.AF_INET), ("::", socket.AF_INET6)]
)
async def test_program_on_a_port_of_etcd_is_named_until_it_exits(address: str, family: socket.AddressFamily) -> None:
    node = Watched(address, family)
    with node.other:
        name, number = (await node.check())[1].split(" (process ")
        assert (node.watch.port, number) == (node.port, f"{os.getpid()})")
        assert name
    assert await node.check() == (0, "")


@pytest.fixture
def unusual_name() -> Iterator[None]:
    """Give this process a name that is not UTF-8."""
    name = Path("/proc/self/comm")
    previous = name.read_bytes()
    name.write_bytes(b"caf\xe9")
    yield
    name.write_bytes(previous)


@pytest.mark.usefixtures("unusual_name")
async def test_program_whose_name_is_not_utf_8_is_named_too() -> None:
    node = Watched("127.0.0.1", socket.AF_INET)
    with node.other:
        assert (await node.check())[1] == f"caf\ufffd (process {os.getpid()})"


async def test_port_is_not_reported_if_the_member_runs_or_the_node_has_none() -> None:
    node = Watched("127.0.0.1", socket.AF_INET)
    with node.other:
        await node.watch.check()
        assert not node.watch.port, "the member may have started a moment ago"
        node.context.processes["etcd"] = 4711
        assert await node.check() == (0, "")
        del node.context.processes["etcd"]
        node.change(votes=0)
        assert await node.check() == (0, "")
        node.change(vote_pending=True)
        assert (await node.check())[0] == node.port
        node.change(fabric_address="127.0.0.2")
        assert await node.check() == (0, ""), "it listens at another address"
