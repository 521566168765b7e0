"""Requests that one node forwards to another node: which address it asks, and answers that are lost."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.node_in_memory import make_pki, node_spec

from quorate.api.forwarding import ANSWER_LIMIT_BYTES, CertificateFiles, Forwarder
from quorate.api.identity import TlsPaths, server_context
from quorate.certificates import read_certificate
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused
from quorate.core.network.paths import PathState
from quorate.files import key_names
from quorate.model.base import replace
from quorate.model.nodes import NodeSpec
from quorate.node.config.paths import FilePaths

WHOLE = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}"


@contextlib.asynccontextmanager
async def node2(folder: Path, answer: bytes = WHOLE) -> AsyncIterator[tuple[NodeSpec, CertificateFiles, list[str]]]:
    """Run a server as node 2. Return the node, this node's certificate, and the addresses that got a request."""
    make_pki(FilePaths(folder))
    tls, asked = TlsPaths.in_folder(FilePaths(folder).pki), list[str]()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if await reader.read(1):
            asked.append(writer.get_extra_info("sockname")[0])
            writer.write(answer)
        writer.close()

    addresses = list(node_spec(2).addresses.values())
    server = await asyncio.start_server(serve, addresses[0], 0, ssl=server_context(tls))
    port = server.sockets[0].getsockname()[1]
    other = await asyncio.start_server(serve, addresses[1], port, ssl=server_context(tls))
    key = read_certificate(ssl.PEM_cert_to_DER_cert((FilePaths(folder).pki / key_names.NODE).read_text())).key_hash
    async with server, other:
        yield replace(node_spec(2), api_port=port, public_key=key), (tls.certificate, tls.key), asked


def path(network: str, *, heard: bool = True, loses_large_packets: bool = False) -> PathState:
    return PathState(2, network, heard, 0, 0, 0, 0, loses_large_packets=loses_large_packets)


@pytest.mark.parametrize("first", [path("a", heard=False), path("a", loses_large_packets=True)])
async def test_request_is_forwarded_over_a_working_network_first(tmp_path: Path, first: PathState) -> None:
    async with node2(tmp_path) as (spec, certificate, asked):
        assert await Forwarder(certificate, lambda: (first, path("b"))).ask(spec, "/v1/me") == b"{}"
    assert asked == [spec.addresses["b"]]


async def test_machine_with_another_key_than_the_node_gets_no_request(tmp_path: Path) -> None:
    async with node2(tmp_path) as (spec, certificate, asked):
        with pytest.raises(TemporarilyRefused, match="another machine"):
            await Forwarder(certificate, tuple).forward(
                replace(spec, public_key="another"), "POST", "/v1/x", b"{}", "ann"
            )
    assert not asked


@pytest.mark.parametrize("answer", [b"", WHOLE[:-1]])
async def test_outcome_is_unknown_if_the_answer_of_the_other_node_is_not_complete(
    tmp_path: Path, answer: bytes
) -> None:
    async with node2(tmp_path, answer) as (spec, certificate, asked):
        with pytest.raises(ChangeOutcomeUnknown):
            await Forwarder(certificate, tuple).forward(spec, "POST", "/v1/x", b"{}", "ann")
    assert len(asked) == 1, "a change is never sent twice"


async def test_answer_of_another_node_that_is_too_long_is_not_read_to_its_end(tmp_path: Path) -> None:
    size = ANSWER_LIMIT_BYTES + 1
    async with node2(tmp_path, WHOLE.replace(b": 2", b": %d" % size)[:-2] + b" " * size) as (spec, certificate, _):
        with pytest.raises(ChangeOutcomeUnknown, match="too long"):
            await Forwarder(certificate, tuple).forward(spec, "GET", "/v1/x", b"", "ann")
