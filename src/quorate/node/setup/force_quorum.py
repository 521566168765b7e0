"""Force quorum: make one node's data the cluster's data after all other voters are lost.

The node must be stopped. This module starts the local etcd member, and empty *temporary members* that impersonate the
lost ones. The temporary members elect the local member, which keeps its whole Raft log. Then every lost voter is
permanently removed. A lost node that returns archives its data and rejoins.

etcd's `--force-new-cluster` is not used, because it drops log entries that are not known to be committed. In tests, it
lost the last acknowledged write in 8 of 8 runs.

If this node is no longer a voter, a new etcd member is built from a copy of its old data file instead.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import secrets
import shutil
from collections.abc import AsyncIterator, Callable
from datetime import datetime
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.data_file import UnreadableDataFile, copy_for_new_cluster, data_file_path
from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.member_config import MemberSettings, etcd_argv
from quorate.adapters.etcd.messages import Member
from quorate.adapters.etcd.store import EtcdStore
from quorate.adapters.kernel.routes import RouteManager
from quorate.core.authority.forced_epoch import forced_epoch
from quorate.core.authority.timings import PROFILES
from quorate.core.membership.quarantine import node_failure_history
from quorate.core.view.cluster_view import ClusterView
from quorate.files.paths import fsync_directory
from quorate.model import keys
from quorate.model.base import MutableState, encode, replace
from quorate.model.cluster.fenced_pair import SurvivorRecord
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.messages.message import with_node_prefix
from quorate.model.problems import Refused, error
from quorate.model.quorum.configuration import QUORUM_MEMBER_NAME, QUORUM_RESOURCE_VOTER_ID, ForcedQuorum
from quorate.model.quorum.light_witness import next_witness_record
from quorate.model.records import KeyUnchanged, Put, Write
from quorate.node.config.identity import save_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import load
from quorate.node.context import key_prefix
from quorate.node.etcd.member import archive_directory, etcd_binary, learner_marker_path, member_name, member_settings
from quorate.node.etcd.release_check import check_etcd_of_node, read_binary_version
from quorate.node.etcd.rollback_guard import member_block_marker_path
from quorate.node.etcd.temporary_member import (
    PeerList,
    fetch_members,
    initial_cluster_peers,
    issue_temporary_member_cert,
)
from quorate.node.quorum.fenced_pair_state import save_survivor_record
from quorate.node.quorum.light_witness_config import light_witness_kind, open_witness
from quorate.node.quorum.light_witness_state import LightWitnessStateFile
from quorate.node.setup.force_quorum_plan import ForceQuorumPlan
from quorate.node.store_client import PrefixedStore, tls_context
from quorate.ports.light_witness import WitnessLost
from quorate.ports.store import StoreError
from quorate.runtime import file_status
from quorate.runtime.child_programs import start_child_program, stop_child_program
from quorate.runtime.process_setup import etcd_environment, set_proxy_environment
from quorate.runtime.proxy import Proxy
from quorate.runtime.threads import in_thread

WITNESS_TIMEOUT_S: Final = 10.0
LEADER_ELECTION_TIMEOUT_S: Final = 30.0
MEMBER_LIST_TIMEOUT_S: Final = 5.0
"""How long to wait for the local etcd member to list all recorded voters. A record may name a removed voter."""
VOTER_REMOVAL_TIMEOUT_S: Final = 60.0
"""The timeout for removing all lost voters. etcd removes a member only after all voters have been connected for 5 s."""
ETCD_STOP_TIMEOUT_S: Final = 5.0
POLL_INTERVAL_S: Final = 0.2

ProgressCallback = Callable[[str], None]


async def force_quorum(
    file_paths: FilePaths, plan: ForceQuorumPlan, *, author: str, at: str, report: ProgressCallback
) -> int:
    """Force quorum according to `plan`, and return the store's last revision. May raise Refused.

    No process is left running. It is safe to retry after an interruption: nothing changes until the lost voters are
    removed from etcd, and each removal is final.
    """
    settings = load(file_paths.settings)
    set_proxy_environment(Proxy(settings.proxy, settings.no_proxy))
    if problems := check_etcd_of_node(file_paths, settings, plan.local_node.name).problems:
        raise Refused(problems)
    directory = file_paths.run / "forcing"
    shutil.rmtree(directory, ignore_errors=True)  # temporary members of an interrupted attempt: not needed
    directory.mkdir(parents=True, mode=0o700)
    try:
        if plan.light:
            await _claim_witness_record(file_paths, plan, report)
        async with (
            _hold_fabric_addresses(plan, managed=settings.manage_fabric and os.geteuid() == 0),
            (_run_new_member if plan.seed else _run_members)(file_paths, plan, directory, settings.etcd) as running,
            EtcdClient([plan.local_node.client_url], tls=tls_context(file_paths.pki)) as etcd_client,
        ):
            await _wait_for_leader(etcd_client, running)
            report(f"the cluster database works with the data of {with_node_prefix(plan.local_node.name)}")
            await _remove_other_members(etcd_client, plan, report)
            view = await _record_result(etcd_client, plan, author=author, at=at)
        await in_thread(_prepare_start, file_paths, plan, view)
        return view.position.revision
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def _prepare_start(file_paths: FilePaths, plan: ForceQuorumPlan, view: ClusterView) -> None:
    """Save the new membership on disk, so that the daemon never reads stale data from a lost etcd voter."""
    data_dir = file_paths.store / member_name(plan.local_node.node)
    for stale_file in (
        member_block_marker_path(data_dir),
        learner_marker_path(data_dir),
        file_paths.seen_logs,
        file_paths.read_position,
    ):
        stale_file.unlink(missing_ok=True)  # obsolete: this disk now has the cluster's data
        fsync_directory(stale_file.parent)
    nodes = tuple(known.record for _, known in sorted(view.nodes.items()))
    saved = replace(
        plan.saved_cluster, nodes=nodes, quorum=view.quorum_spec, epoch=view.authority.epoch, abandoned=False
    )
    if view.quorum_spec.kind == "fence_devices":
        save_survivor_record(file_paths, SurvivorRecord())
    save_cluster(file_paths, saved)


async def _claim_witness_record(file_paths: FilePaths, plan: ForceQuorumPlan, report: ProgressCallback) -> None:
    """Record this node as the winner on the tie-breaker witness, so that a lost node cannot start alone."""
    spec = plan.saved_cluster.quorum
    kind = light_witness_kind(spec)
    assert kind is not None
    cluster, node = plan.identity.cluster_id, plan.identity.node
    state_file = LightWitnessStateFile(file_paths.light_state)
    await state_file.select_witness(kind, spec.path)
    try:
        witness = await open_witness(file_paths, kind, spec.path, cluster, WITNESS_TIMEOUT_S)
        previous = await witness.read()
        if previous is None and state_file.state.seen:
            raise Refused([error("light_witness_empty", path=spec.path)])
        claim = f"{node}-{secrets.token_hex(8)}"
        record = next_witness_record(previous, state_file.state.seen, cluster=cluster, holder=node, claim=claim)
        won = await witness.swap(previous, record)
    except WitnessLost as lost:
        raise Refused([error("light_witness_unresponsive", path=spec.path, problem=lost)]) from lost
    if not won:
        raise Refused([error("light_witness_busy", path=spec.path)])
    await state_file.record_generation(record.generation)
    await state_file.record_swap(alone=True)
    report(
        f"the light witness names {with_node_prefix(plan.local_node.name)}, so a lost node that starts alone is blocked"
    )


@contextlib.asynccontextmanager
async def _hold_fabric_addresses(plan: ForceQuorumPlan, *, managed: bool) -> AsyncIterator[None]:
    if not managed:
        yield
        return
    routes = RouteManager()
    addresses = [spec.fabric_address for spec in (plan.local_node, *plan.replaced_nodes)]
    try:
        for address in addresses:
            routes.add_address(address)
        yield
    finally:
        for address in addresses:
            with contextlib.suppress(OSError):
                routes.remove_address(address)
        routes.close()


class _MemberProcesses(MutableState):
    processes: list[asyncio.subprocess.Process] = []
    logs: list[Path] = []

    async def start(self, settings: MemberSettings, etcd: str, directory: Path) -> None:
        """Start an etcd member process, with its log file in `directory`."""
        binary = etcd_binary(etcd)
        version = await in_thread(read_binary_version, binary)
        with await in_thread((directory / f"{settings.name}.log").open, "wb") as log:
            self.logs.append(Path(log.name))
            self.processes.append(
                await start_child_program(etcd_argv(settings, binary, version), etcd_environment(), output=log)
            )

    async def aclose(self) -> None:
        """Stop all etcd processes that were started."""
        await asyncio.gather(*(stop_child_program(process, ETCD_STOP_TIMEOUT_S) for process in self.processes))

    def ended(self) -> tuple[str, str] | None:
        """Return the name and last log line of an etcd process that has exited, or None if all are running."""
        for process, log in zip(self.processes, self.logs, strict=True):
            if process.returncode is not None:
                lines = log.read_text(errors="replace").strip().splitlines() or ["no output"]
                return log.stem, lines[-1][:500]
        return None


@contextlib.asynccontextmanager
async def _run_members(
    file_paths: FilePaths, plan: ForceQuorumPlan, directory: Path, etcd: str
) -> AsyncIterator[_MemberProcesses]:
    timings = PROFILES[plan.saved_cluster.cluster.profile]
    peers: PeerList = (
        (member_name(plan.local_node.node), f"{plan.local_node.fabric_address}:{plan.local_node.peer_port}"),
    )
    tls = issue_temporary_member_cert(file_paths, plan.local_node, plan.replaced_nodes, directory / "pki")
    jobs = [(plan.local_node, file_paths.store / member_name(plan.local_node.node))]
    jobs += [(spec, directory / member_name(spec.node)) for spec in plan.replaced_nodes]
    async with contextlib.aclosing(_MemberProcesses()) as running:
        for spec, data_dir in jobs:
            if spec is not plan.local_node and len(running.processes) == 1:
                peers = await _listed_members(file_paths, plan)
            if spec is not plan.local_node and f"{spec.fabric_address}:{spec.peer_port}" not in dict(peers).values():
                continue  # an earlier attempt has already removed this member
            settings = member_settings(
                spec, data_dir, peers, cluster=plan.identity.cluster_id, timings=timings, tls=tls, new=False
            )
            await running.start(settings, etcd, directory)
        yield running


@contextlib.asynccontextmanager
async def _run_new_member(
    file_paths: FilePaths, plan: ForceQuorumPlan, directory: Path, etcd: str
) -> AsyncIterator[_MemberProcesses]:
    """Run a new one-member etcd cluster on a copy of the data file `plan.seed`. Keep the copy on success."""
    assert plan.seed is not None
    own, data_dir = plan.local_node, file_paths.store / member_name(plan.local_node.node)
    draft = data_dir.with_name(f"{data_dir.name}.forcing")
    settings = member_settings(
        own,
        draft,
        ((data_dir.name, f"{own.fabric_address}:{own.peer_port}"),),
        cluster=secrets.token_hex(8),  # with another cluster ID, etcd rejects all previous members
        timings=PROFILES[plan.saved_cluster.cluster.profile],
        tls=issue_temporary_member_cert(file_paths, own, (), directory / "pki"),
        new=True,
    )
    try:
        await in_thread(shutil.rmtree, draft, ignore_errors=True)
        await in_thread(copy_for_new_cluster, plan.seed, draft)
        async with contextlib.aclosing(_MemberProcesses()) as running:
            await running.start(replace(settings, snapshot_count=1), etcd, directory)
            yield running
        await in_thread(_install, draft, data_dir)
    except (UnreadableDataFile, OSError) as problem:
        raise Refused([error("forcing_data_unusable", path=plan.seed, problem=problem)]) from problem
    finally:
        await in_thread(shutil.rmtree, draft, ignore_errors=True)


def _install(draft: Path, data_dir: Path) -> None:
    # Without a snapshot, further members would get only the new log, without the keys.
    if not any(file_status.glob(data_file_path(draft).parent, "*.snap")):
        raise UnreadableDataFile("etcd has written no snapshot")
    if file_status.exists(data_dir):
        learner_marker_path(data_dir).unlink(missing_ok=True)  # the voters are lost, so this data may be the newest
        archive_directory(data_dir, learner_marker_path(data_dir))
    draft.rename(data_dir)


async def _listed_members(file_paths: FilePaths, plan: ForceQuorumPlan) -> PeerList:
    voters = [spec.peer_url for spec in (plan.local_node, *plan.lost) if spec.votes]
    found = await fetch_members(file_paths, plan.local_node, voters, MEMBER_LIST_TIMEOUT_S)
    found = found or await fetch_members(
        file_paths, plan.local_node, [plan.local_node.peer_url], LEADER_ELECTION_TIMEOUT_S
    )
    if not found:
        raise Refused(
            [error("voters_not_reported", node=plan.local_node.name, limit_s=f"{LEADER_ELECTION_TIMEOUT_S:g}")]
        )
    return initial_cluster_peers(found)


async def _wait_for_leader(etcd_client: EtcdClient, running: _MemberProcesses) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(LEADER_ELECTION_TIMEOUT_S):
            while not running.ended():
                with contextlib.suppress(EtcdError):
                    await etcd_client.members(timeout_s=1.0)
                    return
                await asyncio.sleep(POLL_INTERVAL_S)
    if ended := running.ended():
        raise Refused([error("forcing_member_exited", member=ended[0], line=ended[1])])
    raise Refused([error("no_leader", limit_s=f"{LEADER_ELECTION_TIMEOUT_S:g}")])


async def _remove_other_members(etcd_client: EtcdClient, plan: ForceQuorumPlan, report: ProgressCallback) -> None:
    """Remove all other etcd members. The temporary ones go last, because they are needed for the majority."""
    temporary_urls = {spec.peer_url for spec in plan.replaced_nodes}

    def rank(member: Member) -> bool:
        return bool(temporary_urls & set(member.peerURLs))

    own = plan.local_node.peer_url
    try:
        async with asyncio.timeout(VOTER_REMOVAL_TIMEOUT_S):
            while True:
                try:
                    members = await etcd_client.members(timeout_s=5.0)
                    others = sorted((m for m in members if own not in m.peerURLs), key=rank)
                    if not others:
                        return
                    await etcd_client.remove_member(others[0].id)
                    report(f"member {others[0].name or QUORUM_MEMBER_NAME} has lost its vote permanently")
                except EtcdError:  # the removal of the leader causes an election
                    await asyncio.sleep(POLL_INTERVAL_S)
    except TimeoutError as problem:
        raise Refused([error("voters_not_removed")]) from problem


async def _record_result(etcd_client: EtcdClient, plan: ForceQuorumPlan, *, author: str, at: str) -> ClusterView:
    """Record the forced quorum in etcd, and return the new cluster state.

    This marks the lost nodes as down. It also raises the epoch (the election term of the cluster's coordinator) above
    any value that the lost nodes can have seen.
    """
    at_s = datetime.fromisoformat(at).timestamp()
    etcd = EtcdStore(etcd_client, generation=plan.identity.store_generation)
    store = PrefixedStore(etcd, key_prefix(plan.identity.cluster_id))
    try:
        snapshot = await store.read(prefixes=keys.CACHED_PREFIXES, timeout_s=10.0)
        view = ClusterView()
        view.reset(snapshot.position, snapshot.items)
        writes: list[Write] = []
        for node, known in view.nodes.items():
            spec = replace(known.record, votes=int(node == plan.local_node.node), vote_pending=False)
            if spec != known.record:
                writes.append(Put(f"{keys.SPEC_NODE}{node}", encode(spec)))
        for node, member in view.authority.up().items():
            if node != plan.local_node.node:
                record = member.record
                down = MemberRecord(
                    node=node,
                    state="down",
                    incarnation=record.incarnation,
                    proof="confirmed",
                    boot_id=record.boot_id,
                    at_s=at_s,
                )
                # It may have stopped cleanly after this data was written, so this does not count as a node failure.
                counted = replace(node_failure_history(view, node), last_counted=record.incarnation)
                writes += [
                    Put(keys.member_key(node), encode(down)),
                    Put(f"{keys.NODE_FAILURES}{node}", encode(counted)),
                ]
        if plan.quorum_lost or plan.light_lost or view.quorum_spec.votes:
            previous = view.quorum_spec
            new_quorum_spec = replace(
                previous, model="node_majority", kind="", path="", votes=0, vote_pending=False, member=""
            )
            writes.append(Put(keys.SPEC_QUORUM, encode(new_quorum_spec)))
        coordinator = view.authority.coordinator
        if coordinator is not None:
            epoch = forced_epoch(max(coordinator.record.epoch, plan.saved_cluster.epoch), at_s)
            leader = CoordinatorRecord(node=coordinator.record.node, epoch=epoch)
            writes.append(Put(keys.COORDINATOR, encode(leader)))
        lost = (*(spec.node for spec in plan.lost), *((QUORUM_RESOURCE_VOTER_ID,) if plan.quorum_lost else ()))
        forced = ForcedQuorum(
            at=at, author=author, node=plan.local_node.node, without=lost, had_vote=bool(plan.local_node.votes)
        )
        writes.append(Put(keys.FORCED_QUORUM, encode(forced)))
        guards = [KeyUnchanged(keys.COORDINATOR, coordinator.revision)] if coordinator is not None else []
        committed = await store.commit(guards, writes, timeout_s=10.0)
        snapshot = await store.read(prefixes=keys.CACHED_PREFIXES, timeout_s=10.0)
    except StoreError as problem:
        raise Refused([error("forced_quorum_not_written", problem=problem)]) from problem
    if not committed.succeeded:
        raise Refused([error("forced_quorum_changed")])
    view.reset(snapshot.position, snapshot.items)
    return view
