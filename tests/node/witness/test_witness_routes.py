"""A witness host moves the route to a node if something other than this node responds at the node's address."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import subprocess
from pathlib import Path

import pytest
from in_memory.node_in_memory import make_pki, node_spec
from real_nodes.cable import Namespace, cable, run

from quorate.adapters.etcd.peers import PeerClient
from quorate.control.nodes.join_witness import node_info_for_witness
from quorate.files import key_names
from quorate.model.base import replace
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import tls_context
from quorate.node.witness.routes import WitnessRoutes

__all__ = ["cable"]
pytestmark = pytest.mark.root

ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"


@pytest.mark.parametrize(("program", "moves"), [("node", False), ("foreign certificate", True), ("no tls", True)])
def test_route_to_a_node_moves_unless_the_node_itself_responds(
    cable: tuple[Namespace, Namespace], tmp_path: Path, program: str, moves: bool
) -> None:
    witness, neighbour = cable
    spec, own, foreign = node_spec(1), FilePaths(tmp_path / "own"), FilePaths(tmp_path / "foreign")
    make_pki(own)
    make_pki(foreign)  # with another CA
    run("ip", "-n", witness.name, "addr", "add", f"{spec.fabric_address}/32", "dev", "lo")

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            await reader.readuntil(b"\r\n\r\n")
            writer.write(ANSWER)
        writer.close()

    async def test_route() -> None:
        directory = foreign.pki if program == "foreign certificate" else own.pki
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(directory / key_names.NODE_CERT_FILE, directory / key_names.NODE_KEY_FILE)
        server = await asyncio.start_server(serve, spec.fabric_address, 0, ssl=None if program == "no tls" else tls)
        port = server.sockets[0].getsockname()[1]
        node = replace(node_info_for_witness(spec), addresses={"a": neighbour.own}, peer_port=port)
        peers = PeerClient(tls_context(own.pki))
        async with server, contextlib.aclosing(peers):
            with contextlib.closing(WitnessRoutes(witness.own, peers)) as routes:
                await routes.maintain([node])

    witness.inside(lambda: asyncio.run(test_route()))
    shown = subprocess.run(["ip", "-n", witness.name, "route"], check=True, capture_output=True, text=True).stdout
    assert (f"{spec.fabric_address} via {neighbour.own}" in shown) == moves
