"""Requests that one node forwards to another node: which address it uses, and responses that are lost."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.node_in_memory import make_pki, node_spec
from servers.rest_server import rest_server

from quorate.adapters.etcd import peers
from quorate.api.app import NODE_QUERY_TIMEOUT_S
from quorate.api.forwarding import CONNECT_TIMEOUT_S, MAX_RESPONSE_BYTES, CertificateFiles, Forwarder
from quorate.api.listeners.identity import TlsPaths, server_tls_context
from quorate.certificates import parse_certificate
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused
from quorate.core.authority.timings import PROFILES
from quorate.core.network.paths import PathState
from quorate.files import key_names
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.node.config.paths import FilePaths
from quorate.node.witness import rollback_guard

WHOLE = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}"


@contextlib.asynccontextmanager
async def node2(
    directory: Path, answer: bytes = WHOLE, heads: list[bytes] | None = None
) -> AsyncIterator[tuple[NodeSpec, CertificateFiles, list[str]]]:
    """Run a server as node 2. Return the node, this node's certificate, and the addresses that got a request.

    `heads` gets the first line and the headers of each request.
    """
    if not FilePaths(directory).pki.exists():
        make_pki(FilePaths(directory))
    tls, asked = TlsPaths.in_directory(FilePaths(directory).pki), list[str]()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if head := await reader.read(4096):
            if heads is not None:
                heads.append(head)
            asked.append(writer.get_extra_info("sockname")[0])
            writer.write(answer)
        writer.close()

    addresses = list(node_spec(2).addresses.values())
    server = await asyncio.start_server(serve, addresses[0], 0, ssl=server_tls_context(tls))
    port = server.sockets[0].getsockname()[1]
    other = await asyncio.start_server(serve, addresses[1], port, ssl=server_tls_context(tls))
    key = parse_certificate(
        ssl.PEM_cert_to_DER_cert((FilePaths(directory).pki / key_names.NODE_CERT_FILE).read_text())
    ).key_hash
    async with server, other:
        yield replace(node_spec(2), api_port=port, public_key=key), (tls.certificate, tls.key), asked


def path(network: str, *, heard: bool = True, loses_large_packets: bool = False) -> PathState:
    return PathState(2, network, heard, 0, 0, 0, 0, loses_large_packets=loses_large_packets)


@pytest.mark.parametrize("first", [path("a", heard=False), path("a", loses_large_packets=True)])
async def test_request_is_forwarded_over_a_working_network_first(tmp_path: Path, first: PathState) -> None:
    async with node2(tmp_path) as (spec, certificate, asked):
        forwarder = Forwarder(certificate, lambda: (first, path("b")))
        assert await forwarder.forward(spec, "GET", "/v1/me", b"", None) == (200, b"{}")
    assert asked == [spec.addresses["b"]]


async def test_forwarded_request_names_its_caller_and_role_and_has_no_text_of_the_caller_in_its_path(
    tmp_path: Path,
) -> None:
    heads = list[bytes]()
    async with rest_server(tmp_path) as rest, node2(tmp_path, heads=heads) as (spec, _, _):
        await rest.world.put((f"{keys.SPEC_NODE}2", spec))
        async with rest.remote("viewer") as http:
            await http.get("/v1/nodes/NODE2/facts", headers={"host": "x/v1/keys?"})
    (head,) = heads
    assert head.startswith(b"GET /v1/nodes/2/facts HTTP/1.1\r\n")
    assert b"x-quorate-on-behalf-of: ann\r\nx-quorate-role: viewer\r\n" in head


async def test_machine_with_another_key_than_the_node_gets_no_request(tmp_path: Path) -> None:
    async with node2(tmp_path) as (spec, certificate, asked):
        with pytest.raises(TemporarilyRefused, match="another machine"):
            await Forwarder(certificate, tuple).forward(
                replace(spec, public_key="another"), "POST", "/v1/x", b"{}", None
            )
    assert not asked


@pytest.mark.parametrize("answer", [b"", WHOLE[:-1]])
async def test_outcome_is_unknown_if_the_response_of_the_other_node_is_not_complete(
    tmp_path: Path, answer: bytes
) -> None:
    async with node2(tmp_path, answer) as (spec, certificate, asked):
        with pytest.raises(ChangeOutcomeUnknown):
            await Forwarder(certificate, tuple).forward(spec, "POST", "/v1/x", b"{}", None)
    assert len(asked) == 1, "a change is never sent twice"


async def test_response_of_another_node_that_is_too_long_is_not_read_to_its_end(tmp_path: Path) -> None:
    size = MAX_RESPONSE_BYTES + 1
    async with node2(tmp_path, WHOLE.replace(b": 2", b": %d" % size)[:-2] + b" " * size) as (spec, certificate, _):
        with pytest.raises(ChangeOutcomeUnknown, match="larger than"):
            await Forwarder(certificate, tuple).forward(spec, "GET", "/v1/x", b"", None)


@pytest.mark.parametrize("profile", PROFILES)
def test_node_that_is_near_enough_for_etcd_is_near_enough_for_all_other_requests(profile: str) -> None:
    round_trip_s = PROFILES[profile].connect_timeout_s / 2
    assert min(CONNECT_TIMEOUT_S, peers.ROUND_TRIP_TIMEOUT_S) > 2 * round_trip_s
    assert min(NODE_QUERY_TIMEOUT_S, rollback_guard.REQUEST_TIMEOUT_S) > 4 * round_trip_s, (
        "TCP, TLS, the request, and one in reserve"
    )
