"""A witness host protects itself and its files, renews its certificate, and leaves a cluster on request."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import json
import os
import socket
import ssl
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from free_ports import free_port
from in_memory.node_in_memory import faces_world, make_pki

from quorate.adapters import pki
from quorate.adapters.etcd.peers import parse_peer_response
from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.api.listeners.unauthenticated import MAX_UNAUTHENTICATED_PER_SOURCE
from quorate.certificates import parse_certificate
from quorate.control.cluster.users import EXPIRY_WARNING_DAYS
from quorate.core.quorum.member_rollback import ROLLBACK_QUERY_TIMEOUT_S, DelayMemberStart, LogRollback
from quorate.files import key_names
from quorate.files.log_rotation import MAX_LOG_BYTES
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.problems import Problem, Refused
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID, QuorumSpec
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.quorum.witness_host import EnrolledWitness, WitnessHostState, WitnessPeerNode, WitnessStatus
from quorate.node.config.paths import FilePaths
from quorate.node.etcd.witness_log import WitnessLogPositionFile
from quorate.node.keys.certificate_signer import CertificateSigner
from quorate.node.keys.node_certificate import RENEW_BEFORE_EXPIRY_DAYS
from quorate.node.quorum.witness_check import WitnessHostMonitor
from quorate.node.setup import join_witness
from quorate.node.witness import witness_host
from quorate.node.witness.files import WitnessDirectory, find_witness_directory, witness_root
from quorate.node.witness.rollback_guard import WitnessRollbackGuard
from quorate.node.witness.status import leave_cluster, witness_states
from quorate.node.witness.witness_host import WitnessMemberRunner

HERE = "127.0.0.1"
TIMEOUT_S = 60.0
OWN = "the URL of the server that answers"


def joined(root: Path) -> WitnessDirectory:
    """Make the files that a witness host has about a cluster. It cannot reach the nodes of this cluster."""
    if not FilePaths(root).pki.exists():
        make_pki(FilePaths(root))
    key = pki.generate_key()
    request = pki.create_csr(key, "third").decode()
    certificate, authority, _ = CertificateSigner(FilePaths(root)).witness_keys(request, "third", HERE)
    directory = WitnessDirectory(witness_root(FilePaths(root)) / "c")
    files = {
        key_names.NODE_CA_CERT_FILE: authority.encode(),
        key_names.NODE_CERT_FILE: certificate.encode(),
        key_names.NODE_KEY_FILE: key,
    }
    pki.write_pem_files(directory.pki, files)
    port = free_port()
    directory.write_record(
        WitnessHostState(
            cluster_id="c", cluster_name="alpha", profile="fast", name="third", address=HERE, peer_port=port, nodes=()
        )
    )
    return directory


@contextlib.asynccontextmanager
async def connections(directory: WitnessDirectory, count: int) -> AsyncIterator[list[asyncio.StreamReader]]:
    """Run the witness, and connect without TLS as soon as the witness listens."""
    working = asyncio.create_task(WitnessMemberRunner(directory, "").run())
    readers, writers = list[asyncio.StreamReader](), list[asyncio.StreamWriter]()
    try:
        async with asyncio.timeout(TIMEOUT_S):
            while len(readers) < count:
                try:
                    reader, writer = await asyncio.open_connection(HERE, directory.read_record().peer_port)
                except ConnectionRefusedError:
                    await asyncio.sleep(0.01)  # there is no event when the witness begins to listen
                    continue
                readers.append(reader)
                writers.append(writer)
            yield readers
    finally:
        for writer in writers:
            writer.close()
        working.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await working


async def ended(reader: asyncio.StreamReader) -> None:
    with contextlib.suppress(ConnectionResetError):
        assert await reader.read() == b""


async def test_connection_without_a_tls_handshake_is_closed_after_the_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorate.api.listeners.unauthenticated.HANDSHAKE_TIMEOUT_S", 0.1)
    async with connections(joined(tmp_path), 1) as (reader,):
        await ended(reader)


async def test_oldest_connection_is_closed_if_one_machine_opens_too_many(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorate.api.listeners.unauthenticated.HANDSHAKE_TIMEOUT_S", 60.0)
    async with connections(joined(tmp_path), MAX_UNAUTHENTICATED_PER_SOURCE + 1) as readers:
        await ended(readers[0])
        assert not any(reader.at_eof() for reader in readers[1:])


@pytest.mark.parametrize("rounds", range(5))
async def test_connection_that_arrives_while_the_small_server_ends_is_closed(tmp_path: Path, rounds: int) -> None:
    """asyncio accepts a connection in one round of the event loop, and gives it an owner in later ones."""
    directory = joined(tmp_path)
    with socket.socket() as client:
        async with WitnessMemberRunner(directory, "")._status_server("waiting"):
            client.connect((HERE, directory.read_record().peer_port))
            for _ in range(rounds):
                await asyncio.sleep(0)
    gc.collect()  # an open socket warns now, and a warning fails the test


def damaged(root: Path) -> WitnessDirectory:
    """Make a cluster beside the others whose record is half written; it comes first in every list."""
    directory = WitnessDirectory(witness_root(FilePaths(root)) / "a")
    directory.path.mkdir(parents=True)
    directory.record_path.write_bytes(b"{")
    return directory


async def test_a_damaged_record_costs_no_other_cluster_its_vote(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    damaged(tmp_path)
    port = joined(tmp_path).read_record().peer_port
    running: dict[str, asyncio.Task[None]] = {}
    try:
        witness_host._update_tasks(FilePaths(tmp_path), "", running)
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                with contextlib.suppress(ConnectionRefusedError):
                    _, writer = await asyncio.open_connection(HERE, port)
                    writer.close()
                    break
                await asyncio.sleep(0.01)  # nothing tells when it listens
    finally:
        for task in running.values():
            task.cancel()
        await asyncio.gather(*running.values(), return_exceptions=True)
    assert "witness: a: Refused" in capsys.readouterr().err


async def test_damaged_record_prevents_no_command(tmp_path: Path) -> None:
    file_paths, broken, good = FilePaths(tmp_path), damaged(tmp_path), joined(tmp_path)
    found = (await witness_states(file_paths)).clusters
    assert [(state.cluster_name, state.state) for state in found] == [("a", "damaged"), ("alpha", "not served")]
    assert (find_witness_directory(file_paths, "Alpha"), find_witness_directory(file_paths, "a")) == (good, broken)
    with pytest.raises(Refused, match="beta"):
        find_witness_directory(file_paths, "beta")
    assert join_witness._free_port(file_paths) == join_witness.FIRST_WITNESS_PEER_PORT
    (problem,) = join_witness._port_problems(file_paths, good.read_record().peer_port)
    assert problem.code == "witness_port_taken"
    (good.pki / key_names.NODE_CERT_FILE).write_bytes(b"")
    assert {state.state for state in (await witness_states(file_paths)).clusters} == {"damaged"}


async def test_running_witness_host_empties_the_log_of_its_member_if_it_is_too_long(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorate.node.log_size.CHECK_INTERVAL_S", 0.01)
    directory = joined(tmp_path)
    directory.log.touch()
    os.truncate(directory.log, MAX_LOG_BYTES + 1)
    async with connections(directory, 0), asyncio.timeout(TIMEOUT_S):
        while directory.log.stat().st_size > MAX_LOG_BYTES:  # noqa: ASYNC110 - a file reports no changes
            await asyncio.sleep(0.01)


# ---------------------------------------------------------------- its certificate


async def reported(root: Path, directory: WitnessDirectory) -> Problem | None:
    """Return the warning of a node about the certificate of this witness host, as soon as the host responds."""
    witness = QuorumSpec(kind="witness", path=f"{HERE}:{directory.read_record().peer_port}")
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            node = WitnessHostMonitor(FilePaths(root))
            await node.check(witness)
            await node.aclose()
            if node.storage_status is not None:
                return node.problem
            await asyncio.sleep(0.01)  # there is no event when the witness begins to listen


async def test_witness_host_renews_its_certificate_and_a_node_warns_if_this_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with faces_world(tmp_path) as world:
        with monkeypatch.context() as constants:
            constants.setattr(pki, "NODE_CERT_VALIDITY_DAYS", EXPIRY_WARNING_DAYS)
            directory = joined(tmp_path)
        before, key = directory.read_record(), (directory.pki / key_names.NODE_KEY_FILE).read_bytes()
        async with connections(directory, 1):  # the witness host cannot reach any node
            problem = await reported(tmp_path, directory)
        assert problem is not None
        assert problem.code == "witness_certificate_expires"
        enrolled = EnrolledWitness(name="third", address=HERE, peer_port=before.peer_port, keys_number=1)
        await world.put((keys.WITNESS + pki.csr_key_hash(pki.create_csr(key, "third")), enrolled))
        server = ApiServer()
        await server.start(world, None, [(HERE, 0)], TlsPaths.in_directory(FilePaths(tmp_path).pki))
        directory.write_record(replace(before, nodes=(witnessed(1, api_port=server.ports[0], key=world.public_key),)))
        async with connections(directory, 1), asyncio.timeout(TIMEOUT_S):
            while await reported(tmp_path, directory) is not None:
                pass
        await server.stop()
    renewed = (directory.pki / key_names.NODE_CERT_FILE).read_bytes()
    assert pki.certificate_matches_key(renewed, key)
    assert (
        parse_certificate(ssl.PEM_cert_to_DER_cert(renewed.decode())).expires_at - datetime.now(UTC)
    ).days > RENEW_BEFORE_EXPIRY_DAYS


# ---------------------------------------------------------------- the age of its disk


async def test_member_of_a_witness_host_does_not_start_if_a_node_has_seen_newer_data_of_it(tmp_path: Path) -> None:
    newer, older = RaftLogPosition("a1", 70), RaftLogPosition("a1", 60)
    async with faces_world(tmp_path) as world:
        server = ApiServer()
        await server.start(world, None, [(HERE, 0)], TlsPaths.in_directory(FilePaths(tmp_path).pki))
        running = witnessed(1, api_port=server.ports[0], key=world.public_key)
        age = WitnessRollbackGuard(joined(tmp_path))
        assert await age.may_start(older, (running,), 0.0) == "start"
        await world.newest_witness_log(newer, save=True)
        assert await age.may_start(older, (running,), 0.0) == LogRollback((1,))
        assert await age.may_start(newer, (running,), 0.0) == "start"
        assert await age.may_start(newer, (running, witnessed(2)), 0.0) == DelayMemberStart(), "node 2 may know more"
        assert await age.may_start(newer, (running, witnessed(2)), ROLLBACK_QUERY_TIMEOUT_S) == "start"
        assert not await age.report(older, (running,), has_leader=False), (
            "the machine was set back while the member ran"
        )
        assert await age.report(older, (running,), has_leader=True), "a majority may need it"
        await server.stop()


async def test_witness_host_notices_by_itself_that_only_the_directory_of_its_member_is_older(tmp_path: Path) -> None:
    directory = joined(tmp_path)
    await WitnessLogPositionFile(directory.wal_position_file).newest(RaftLogPosition("a1", 70), save=True)
    assert await WitnessRollbackGuard(directory).may_start(RaftLogPosition("a1", 60), (), 0.0) == LogRollback(
        (QUORUM_RESOURCE_VOTER_ID,)
    )
    assert await WitnessRollbackGuard(directory).may_start(RaftLogPosition("a2", 60), (), 0.0) == "start", (
        "it is a new member"
    )


def test_report_of_missing_data_counts_only_for_the_members_that_it_names() -> None:
    named = parse_peer_response(encode(WitnessStatus(witness="lacks data", members=("a1",))))
    assert [named.lacks_data_of(member) for member in ("a1", "b2", "")] == [True, False, False]
    assert not parse_peer_response(encode(WitnessStatus(witness="lacks data", members=()))).lacks_data_of("b2")
    of_earlier_release = parse_peer_response(b'{"witness": "lacks data"}')
    assert [of_earlier_release.lacks_data_of(member) for member in ("a1", "")] == [True, False]


# ---------------------------------------------------------------- leaving


def witnessed(number: int, *, peer_port: int = 1, api_port: int = 1, key: str = "") -> WitnessPeerNode:
    """Return a node on this machine, as the witness host knows it."""
    return WitnessPeerNode(
        node=number,
        name=f"node{number}",
        fabric_address=HERE,
        addresses={"a": HERE},
        peer_port=peer_port,
        api_port=api_port,
        public_key=key,
    )


@contextlib.asynccontextmanager
async def nodes_that_list(directory: WitnessDirectory, *lists: str | None) -> AsyncIterator[None]:
    """Give the witness a node for each URL that is listed as its only member; one for None is off."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(directory.pki / key_names.NODE_CERT_FILE, directory.pki / key_names.NODE_KEY_FILE)
    async with contextlib.AsyncExitStack() as running:
        nodes = list[WitnessPeerNode]()
        for number, url in enumerate(lists, 1):

            async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, url: str | None = url) -> None:
                own = f"https://{HERE}:{writer.get_extra_info('sockname')[1]}"
                body = json.dumps([{"id": 1, "peerURLs": [own if url == OWN else url]}]).encode()
                await reader.readuntil(b"\r\n\r\n")
                writer.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % len(body) + body)
                await writer.drain()
                writer.close()

            server = await asyncio.start_server(answer, HERE, 0, ssl=context)
            port = server.sockets[0].getsockname()[1]
            if url is None:
                server.close()
            else:
                await running.enter_async_context(server)
            nodes.append(witnessed(number, peer_port=port))
        directory.write_record(replace(directory.read_record(), nodes=tuple(nodes)))
        yield


async def refusal(root: Path, cluster: str, *, force: bool = False) -> tuple[str, str]:
    with pytest.raises(Refused) as refused:
        await leave_cluster(FilePaths(root), cluster, force=force)
    (problem,) = refused.value.problems
    return problem.code, problem.what


async def test_a_witness_that_is_stopped_stays_while_a_node_counts_its_vote(tmp_path: Path) -> None:
    directory = joined(tmp_path)
    async with nodes_that_list(
        directory, "https://other:1", f"https://{HERE}:{directory.read_record().peer_port}", None
    ):
        assert (await refusal(tmp_path, "alpha"))[0] == "witness_votes"
        assert (await refusal(tmp_path, "alpha", force=True))[0] == "witness_votes"
    assert directory.record_path.exists()


async def test_a_witness_leaves_when_most_nodes_count_no_vote_of_it(tmp_path: Path) -> None:
    directory = joined(tmp_path)
    async with nodes_that_list(directory, "https://other:1", "https://other:1", None):
        await leave_cluster(FilePaths(tmp_path), "alpha", force=False)
    assert not directory.path.exists()


@pytest.mark.parametrize(("second", "leaves"), [("https://other:1", True), (None, False)])
async def test_own_member_that_lists_itself_counts_only_if_too_few_nodes_respond(
    tmp_path: Path, second: str | None, *, leaves: bool
) -> None:
    """A removed member can end before it learns of its removal. It runs for a moment after each of its restarts."""
    directory = joined(tmp_path)
    async with nodes_that_list(directory, "https://other:1", second, OWN):
        record = directory.read_record()
        directory.write_record(replace(record, nodes=record.nodes[:2], peer_port=record.nodes[2].peer_port))
        if leaves:
            await leave_cluster(FilePaths(tmp_path), "alpha", force=False)
        else:
            assert (await refusal(tmp_path, "alpha", force=True))[0] == "witness_votes"
    assert directory.path.exists() != leaves


async def test_witness_leaves_only_by_force_if_too_few_nodes_respond(tmp_path: Path) -> None:
    directory = joined(tmp_path)
    async with nodes_that_list(directory, "https://other:1", None):
        code, what = await refusal(tmp_path, "alpha")
        assert (code, "no response from node2" in what) == ("witness_vote_unknown", True)
        await leave_cluster(FilePaths(tmp_path), "alpha", force=True)
    assert not directory.path.exists()


async def test_a_damaged_cluster_is_left_by_force_alone(tmp_path: Path) -> None:
    directory = damaged(tmp_path)
    code, what = await refusal(tmp_path, "a")
    assert (code, str(directory.record_path) in what) == ("witness_vote_unchecked", True)
    await leave_cluster(FilePaths(tmp_path), "a", force=True)
    assert not directory.path.exists()


async def test_a_cluster_that_was_left_ends_its_member_in_its_own_time(tmp_path: Path) -> None:
    """Looks go on every second while a member ends; a second cancelling would leave it running."""
    begun, may_end, ended = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def member() -> None:
        try:
            begun.set()
            await asyncio.Event().wait()
        finally:
            await may_end.wait()
            ended.set()

    running = {"left": asyncio.create_task(member())}
    await begun.wait()
    for _ in range(2):
        witness_host._update_tasks(FilePaths(tmp_path), "", running)
        await asyncio.sleep(0)
    may_end.set()
    async with asyncio.timeout(TIMEOUT_S):
        await asyncio.wait(running.values())
    assert ended.is_set()


def test_witness_host_with_a_failing_disk_does_not_forget_the_members_that_it_has_created(tmp_path: Path) -> None:
    """A member that is created a second time has lost its votes and its log."""
    (tmp_path / "made").symlink_to("x" * 256)  # it fails even for root
    with pytest.raises(OSError, match="too long"):
        WitnessDirectory(tmp_path).created_members()
