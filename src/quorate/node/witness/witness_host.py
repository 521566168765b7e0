"""Run a witness host: a machine that provides a tie-breaking etcd vote to one or more clusters.

The witness host runs one etcd member for each cluster (see `core.quorum.witness_host`). While a member is not running,
a small status server listens on the member's address and tells the nodes why.

The witness host runs no resources and has none of the cluster's shared keys.
"""

from __future__ import annotations

import asyncio
import contextlib
import signal
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Final

from quorate.adapters import pki
from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.data_file import has_mismatched_wal
from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.member_config import MemberSettings, MemberTls, etcd_launch_command
from quorate.adapters.etcd.messages import Member, RangeRequest
from quorate.adapters.etcd.peers import PeerClient, PeerUnreachable, parse_versions
from quorate.adapters.etcd.wal import UnreadableWal, read_wal_end
from quorate.adapters.etcd.watch_state import range_end
from quorate.api.listeners.unauthenticated import (
    UnauthenticatedConnections,
    serve_tls,
    stop_listening,
    stream_protocol_factory,
    tcp_listener,
)
from quorate.client.bootstrap_request import post_without_retry
from quorate.client.errors import CallFailed
from quorate.client.key_pinning import PinnedKeysSSLContext
from quorate.control.nodes.join_witness import node_info_for_witness
from quorate.core.authority.timings import PROFILES
from quorate.core.membership.etcd_versions import etcd_upgrade_problems
from quorate.core.quorum.member_rollback import LogRollback
from quorate.core.quorum.witness_host import (
    CreateMember,
    ListedMember,
    MemberDataLost,
    NoMember,
    RunMember,
    WitnessHostDecision,
    decide_witness_action,
    members_lost_in_rollback,
)
from quorate.files import key_names
from quorate.model import keys
from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.problems import Refused
from quorate.model.quorum.configuration import QUORUM_MEMBER_NAME
from quorate.model.quorum.etcd_versions import EtcdVersions
from quorate.model.quorum.witness_host import WitnessCertificates, WitnessHostState, WitnessKeysRequest, WitnessStatus
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.context import key_prefix
from quorate.node.etcd.member import etcd_binary
from quorate.node.etcd.release_check import check_etcd, read_binary_version
from quorate.node.hardening import acquire_process_lock, log
from quorate.node.log_size import limit_log_sizes
from quorate.node.store_client import tls_context
from quorate.node.witness.files import WitnessDirectory, witness_directories, witness_root
from quorate.node.witness.rollback_guard import WitnessRollbackGuard
from quorate.node.witness.routes import WitnessRoutes
from quorate.runtime.child_programs import start_child_program, stop_child_program
from quorate.runtime.process_setup import etcd_environment, raise_priority
from quorate.runtime.tasks import first_completed, start_supervised, start_task
from quorate.runtime.threads import in_thread
from quorate.schema import internal_api

CHECK_INTERVAL_S: Final = 1.0
"""Seconds between checks whether the cluster has added an etcd member for this witness host.

Also the pause before a member that has exited is restarted."""
ADDRESS_REFRESH_INTERVAL_S: Final = 10.0
ETCD_STOP_TIMEOUT_S: Final = 5.0
"""Seconds between SIGTERM and SIGKILL for a member."""
LOCK_TIMEOUT_S: Final = 2.0
ROLLBACK_QUERY_INTERVAL_S: Final = 0.2


class WitnessMemberRunner:
    """Runs the witness host's etcd member for one cluster."""

    def __init__(self, directory: WitnessDirectory, etcd: str) -> None:
        self._directory = directory
        self._record = directory.read_record()
        self._etcd = etcd
        pki = directory.pki
        self._tls = MemberTls(pki / "node.pem", pki / "node.key", pki / "node-ca.pem")
        self._last_logged = ""
        self._restart = asyncio.Event()
        """Set to restart the etcd member: the certificates have changed, or the disk was rolled back."""
        self._rollback_guard = WitnessRollbackGuard(directory)
        self._needed_at = 0.0
        """When a node first tried to reach the member that is not running; 0.0 if none has."""

    async def run(self) -> None:
        """Run the witness's etcd member, or a status server in its place while it cannot run, until cancelled."""
        while True:
            await first_completed(self._restart.wait(), self._work())
            self._restart.clear()

    async def _work(self) -> None:
        peers = PeerClient(tls_context(self._directory.pki))
        routes = WitnessRoutes(self._record.address, peers)
        others: dict[str, Callable[[], Awaitable[None]]] = {
            "witness routes": lambda: self._maintain_routes(routes),
            "witness logs": lambda: limit_log_sizes(self._directory.path),
            "witness log position": lambda: self._rollback_guard.report_periodically(
                self._loopback_endpoint, lambda: self._record.nodes, self._restart.set
            ),
        }
        tasks = [start_supervised(name, work) for name, work in others.items()]
        try:
            while True:
                await self._step(peers)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            routes.close()
            await peers.aclose()

    async def _step(self, peers: PeerClient) -> None:
        listed, decision = await self._decide(peers)
        match decision:
            case RunMember(id=member):
                if await self._may_vote(member):
                    await self._run_member(peers, member, ())
                else:  # the cluster removes the member and adds a new one, as if all its data were lost
                    await self._serve_until_change(peers, "lacks data", listed, decision)
            case CreateMember(id=member, previous=previous):
                await in_thread(self._directory.archive_data, previous)
                await in_thread(self._directory.mark_created, member)
                initial = next(m for m in listed if (own := self._own_member(m)) is not None and own.id == member)
                await self._run_member(peers, member, initial)
            case NoMember():
                self._log_once("waiting: the cluster has not added the etcd member of this witness host yet")
                await self._serve_until_change(peers, "waiting", listed, decision)
            case MemberDataLost(id=member):
                self._log_once(
                    f"the data of etcd member {member:x} are missing in {self._directory.path}; this witness "
                    "host needs a new member"
                )
                await self._serve_until_change(peers, "lacks data", listed, decision)

    async def _decide(self, peers: PeerClient) -> tuple[list[tuple[Member, ...]], WitnessHostDecision]:
        listed = await self._fetch_member_lists(peers)
        return listed, decide_witness_action(
            self._own_members(listed), self._directory.stored_member(), self._directory.created_members()
        )

    async def _serve_until_change(
        self, peers: PeerClient, reported_state: str, listed: list[tuple[Member, ...]], previous: WitnessHostDecision
    ) -> None:
        """Run a status server in place of the etcd member, until the cluster adds, replaces or removes the member."""
        member_ids = {member.id for member in self._own_members(listed)}
        async with self._status_server(reported_state, member_ids):
            while True:
                await asyncio.sleep(CHECK_INTERVAL_S)
                listed, decision = await self._decide(peers)
                if decision != previous or not {member.id for member in self._own_members(listed)} <= member_ids:
                    return

    def _log_once(self, text: str) -> None:
        if text != self._last_logged:
            log(f"{self._record.cluster_name}: {text}", "witness")
        self._last_logged = text

    async def _fetch_member_lists(self, peers: PeerClient) -> list[tuple[Member, ...]]:
        urls = [f"https://{node.fabric_address}:{node.peer_port}" for node in self._record.nodes]
        responses = await asyncio.gather(*(peers.members(url) for url in urls), return_exceptions=True)
        for response in responses:
            if isinstance(response, BaseException) and not isinstance(response, PeerUnreachable):
                raise response
        return [answer for answer in responses if not isinstance(answer, BaseException)]

    def _own_members(self, listed: Iterable[tuple[Member, ...]]) -> list[ListedMember]:
        return [own for members in listed if (own := self._own_member(members)) is not None]

    def _own_member(self, members: Iterable[Member]) -> ListedMember | None:
        url = f"https://{self._record.address}:{self._record.peer_port}"
        found = next((m for m in members if url in m.peerURLs), None)
        return ListedMember(found.id, bool(found.name), found.isLearner) if found is not None else None

    @property
    def _loopback_endpoint(self) -> str:
        return f"https://127.0.0.1:{self._record.peer_port + 1}"

    async def _may_vote(self, member: int) -> bool:
        """Return False if the etcd member must not start, because its WAL is rolled back, missing or inconsistent.

        Detecting a rollback may require waiting for the nodes, which know the member's latest WAL position.
        """
        try:
            own = await in_thread(read_wal_end, self._directory.data_dir(member))
        except UnreadableWal as problem:
            self._log_once(f"the age of the data on this disk is not known: {problem}")
            return True
        if own is None:  # the witness host stopped while it created the member, or the log was deleted
            self._log_once(
                f"etcd member {member:x} has a directory without a WAL; this witness host needs a new member"
            )
            return False
        if await in_thread(has_mismatched_wal, self._directory.data_dir(member), f"{member:x}"):
            self._log_once(f"the data of member {member:x} do not fit its WAL; this witness host needs a new member")
            return False
        loop = asyncio.get_running_loop()
        self._needed_at = 0.0
        async with self._status_server("waiting"):
            while True:
                waited_s = loop.time() - self._needed_at if self._needed_at else 0.0
                match await self._rollback_guard.may_start(own, self._record.nodes, waited_s):
                    case "start":
                        return True
                    case LogRollback():
                        self._log_once(
                            f"etcd member {member:x} does not run: its disk is older than it was, because a copy "
                            "or a snapshot was restored; this witness host needs a new member"
                        )
                        return False
                    case _:
                        self._log_once(f"waiting: the nodes have not said yet if the disk of member {member:x} is new")
                        await asyncio.sleep(ROLLBACK_QUERY_INTERVAL_S)

    async def _run_member(self, peers: PeerClient, member: int, listed: tuple[Member, ...]) -> None:
        binary = etcd_binary(self._etcd)
        version = await in_thread(read_binary_version, binary)
        for problem in etcd_upgrade_problems(self._record.etcd, self._record.name, version):
            self._log_once(f"{problem.what}; {problem.remedy}")
            async with self._status_server("waiting"):
                return await asyncio.sleep(CHECK_INTERVAL_S)
        self._log_once(f"etcd member {member:x} is running")
        # Nodes connect from changing addresses. So etcd checks that the cluster's CA signed a node's certificate, but
        # does not match the certificate's addresses against the source address.
        settings = replace(self._settings(member, listed), peers_from_anywhere=True)
        self._directory.data_dir(member).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with self._directory.log.open("ab") as output:
            process = await start_child_program(
                etcd_launch_command(settings, binary, version), etcd_environment(), output=output
            )
        try:
            status = await process.wait()
        finally:
            await stop_child_program(process, ETCD_STOP_TIMEOUT_S)
        self._log_once(f"etcd member {member:x} has exited with status {status}: see {self._directory.log}")
        # A removed member exits immediately. If the disk predates its successor, only the nodes can add a new member.
        forgotten = members_lost_in_rollback(
            self._own_members(await self._fetch_member_lists(peers)), self._directory.created_members()
        )
        async with self._status_server("lacks data" if forgotten else "waiting", forgotten):
            await asyncio.sleep(CHECK_INTERVAL_S)

    def _settings(self, member: int, listed: tuple[Member, ...]) -> MemberSettings:
        record, timings = self._record, PROFILES[self._record.profile]
        address = f"{record.address}:{record.peer_port}"
        names = tuple(
            (m.name or QUORUM_MEMBER_NAME, m.peerURLs[0].removeprefix("https://")) for m in listed if m.peerURLs
        )
        return MemberSettings(
            name=QUORUM_MEMBER_NAME,
            data_dir=self._directory.data_dir(member),
            client=self._loopback_endpoint.removeprefix("https://"),
            peer=address,
            initial_cluster=names or ((QUORUM_MEMBER_NAME, address),),
            token=record.cluster_id,
            state="existing",
            heartbeat_ms=round(timings.store_heartbeat_s * 1000),
            election_ms=round(timings.store_election_s * 1000),
            tls=self._tls,
        )

    @contextlib.asynccontextmanager
    async def _status_server(self, reported_state: str, member_ids: Iterable[int] = ()) -> AsyncIterator[None]:
        body = encode(WitnessStatus(witness=reported_state, members=tuple(f"{member:x}" for member in member_ids)))
        head = f"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n"
        response = head.encode() + b"Connection: close\r\n\r\n" + body

        unidentified, serving = UnauthenticatedConnections(self._node_addresses), set[asyncio.StreamWriter]()

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            serving.add(writer)
            unidentified.untrack(writer.get_extra_info("socket").fileno())
            if writer.get_extra_info("peername")[0] != self._record.address:  # not `quorate witness list`
                self._needed_at = self._needed_at or asyncio.get_running_loop().time()
            with contextlib.suppress(OSError, TimeoutError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
                async with asyncio.timeout(CHECK_INTERVAL_S):
                    await reader.readuntil(b"\r\n\r\n")
                    writer.write(response)
                    await writer.drain()
                    writer.close()
                    await writer.wait_closed()
            writer.transport.abort()
            serving.discard(writer)

        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=str(self._tls.authority))  # noqa: TID251 - our own CA
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_cert_chain(self._tls.certificate, self._tls.key)
        server: asyncio.Server | None = None
        try:
            listener = tcp_listener(self._record.address, self._record.peer_port, unidentified)
            server = await serve_tls(listener, context, stream_protocol_factory(serve))
        except OSError as problem:  # the next server tries to listen again
            self._log_once(f"cannot listen on {self._record.address}:{self._record.peer_port}: {problem}")
        try:
            yield
        finally:
            if server is not None:
                await stop_listening(server)
                for writer in serving:
                    writer.transport.abort()  # the server forgets its open connections when it closes
                await unidentified.close_all()

    def _node_addresses(self) -> set[str]:
        return {address for node in self._record.nodes for address in (node.fabric_address, *node.addresses.values())}

    async def _maintain_routes(self, routes: WitnessRoutes) -> None:
        loop = asyncio.get_running_loop()
        refresh_at, renew_at = loop.time() + CHECK_INTERVAL_S, loop.time()
        async with EtcdClient([self._loopback_endpoint], tls=tls_context(self._directory.pki)) as own:
            while True:
                await routes.maintain(self._record.nodes)
                if loop.time() >= refresh_at:
                    refresh_at = loop.time() + ADDRESS_REFRESH_INTERVAL_S
                    await self._refresh_record(own)
                if loop.time() >= renew_at:
                    renew_at = loop.time() + (
                        CHECK_INTERVAL_S if await self._renew_keys() else ADDRESS_REFRESH_INTERVAL_S
                    )
                await asyncio.sleep(CHECK_INTERVAL_S)

    async def _renew_keys(self) -> bool:
        """Renew the witness's certificate and CAs if needed. Return True if the caller should check again soon."""
        response = await in_thread(fetch_keys, self._directory, self._record)
        if response is None:
            return False
        if response.key_progress != self._record.key_progress or self._directory.needs_renewal():
            self._record = replace(self._record, key_progress=response.key_progress)
            try:
                await in_thread(self._directory.write_keys, response)
                await in_thread(self._directory.write_record, self._record)
            except OSError as problem:
                self._log_once(f"the new keys cannot be written: {problem}")
                return True
            self._restart.set()
        return response.under_way

    async def _refresh_record(self, own: EtcdClient) -> None:
        prefix = key_prefix(self._record.cluster_id)
        of_nodes, of_cluster = prefix + keys.SPEC_NODE, (prefix + keys.SPEC_CLUSTER).encode()
        request = RangeRequest(key=of_nodes.encode(), range_end=range_end(of_nodes), serializable=True)
        try:
            response = await own.range(request, timeout_s=CHECK_INTERVAL_S)
            nodes = tuple(
                node_info_for_witness(decode(found.value, NodeSpec, found.key.decode())) for found in response.kvs
            )
            response = await own.range(RangeRequest(key=of_cluster, serializable=True), timeout_s=CHECK_INTERVAL_S)
            profile = next((decode(found.value, ClusterSpec).profile for found in response.kvs), self._record.profile)
            running, data = parse_versions((await own.http_get(self._loopback_endpoint, "/version")).encode())
        except EtcdError, CorruptData:
            return  # no member runs on this machine now, or the member has no data yet
        etcd = EtcdVersions(data=data, members={self._record.name: running}) if data else self._record.etcd
        if nodes and (learned := replace(self._record, nodes=nodes, profile=profile, etcd=etcd)) != self._record:
            self._record = learned
            with contextlib.suppress(OSError):
                await in_thread(self._directory.write_record, self._record)


async def serve(file_paths: FilePaths, etcd: str = "") -> int:
    """Run the witness's etcd members, one for each joined cluster, until SIGTERM. Return an exit status.

    Raises Refused if etcd is not installed, or if the installed version is known to lose data.
    """
    if problems := check_etcd(Settings(etcd=etcd)).problems:
        raise Refused(problems)
    raise_priority()  # the etcd members inherit it; without it, a busy machine could cost the clusters this vote
    root = witness_root(file_paths)
    if acquire_process_lock(root / "lock", LOCK_TIMEOUT_S) is None:
        log(f"another witness process already uses {root}", "witness")
        return 1
    stopping = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stopping.set)
    running: dict[str, asyncio.Task[None]] = {}
    log("the witness host is running; to add a cluster: quorate witness join - --address ADDRESS", "witness")
    try:
        while not stopping.is_set():
            _update_tasks(file_paths, etcd, running)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(CHECK_INTERVAL_S):
                    await stopping.wait()
    finally:
        for task in running.values():
            task.cancel()
        await asyncio.gather(*running.values(), return_exceptions=True)
    return 0


def _update_tasks(file_paths: FilePaths, etcd: str, running: dict[str, asyncio.Task[None]]) -> None:
    directories = {directory.path.name: directory for directory in witness_directories(file_paths)}
    for name, task in list(running.items()):
        if task.done():
            del running[name]
        elif name not in directories and not task.cancelling():
            task.cancel()  # `quorate witness leave` has renamed the directory
    for name, directory_path in directories.items():
        if name not in running:
            running[name] = start_task(_serve_cluster(directory_path, etcd), f"witness {name}")


async def _serve_cluster(directory: WitnessDirectory, etcd: str) -> None:
    last_logged = ""
    while True:
        try:
            await WitnessMemberRunner(directory, etcd).run()
        except Exception as problem:  # noqa: BLE001 - no problem of one cluster may cost the others their votes
            text = f"{directory.path.name}: {type(problem).__name__}: {problem}; the witness host tries again"
            if text != last_logged:
                log(text, "witness")
            last_logged = text
        await asyncio.sleep(CHECK_INTERVAL_S)


def fetch_keys(directory: WitnessDirectory, record: WitnessHostState) -> WitnessCertificates | None:
    """Request a renewed certificate and the current CAs from the nodes. Return None if none responds.

    The witness host and the nodes authenticate each other by pinned public keys, not by a CA. So this works even if the
    host was off while the CA was replaced.
    """
    request = pki.create_csr((directory.pki / key_names.NODE_KEY_FILE).read_bytes(), record.name).decode()
    body = WitnessKeysRequest(certificate_request=request, key_progress=record.key_progress)
    for node in record.nodes:
        for address in node.addresses.values():
            url = f"https://[{address}]:{node.api_port}" if ":" in address else f"https://{address}:{node.api_port}"
            try:
                return post_without_retry(
                    url, PinnedKeysSSLContext.with_keys([node.public_key]), internal_api.RENEW_WITNESS_KEYS(body=body)
                )
            except CallFailed, Refused:
                continue
    return None
