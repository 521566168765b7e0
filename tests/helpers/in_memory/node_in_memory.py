"""A node for tests of the API, CLI and console, without processes: a store in memory and a cache that follows it.

`NodeInMemory` is the fake of `control.execution.context.Context`. With `put` a test writes what coordinator and owners
would write: members, assignments, status records.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import ssl
from collections.abc import AsyncIterator, Collection, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import get_args

from fakes.alerts_memory import MemoryAlertSender
from fakes.fencing_memory import MemoryAgents
from fakes.store_memory import MemoryClient, MemoryStore
from fakes.worker_memory import MemoryWorker

from quorate.adapters import encryption, pki
from quorate.certificates import parse_certificate
from quorate.control.events.stream import EventBus
from quorate.control.execution.access import Caller, caller_for_public_key
from quorate.control.execution.context import StrandedPair
from quorate.control.execution.read_context import format_rfc3339
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.core.authority.messages import SentinelReport
from quorate.core.authority.timings import FAST_TIMINGS, Timings
from quorate.core.network.paths import PathState
from quorate.core.view.cluster_view import ClusterView
from quorate.files import key_names
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.problems import Problem
from quorate.model.quorum.configuration import QuorumStorageKind
from quorate.model.records import Delete, Put
from quorate.model.resources.node_check import NodeCheck, PreflightRequest, PreflightResult
from quorate.model.resources.readiness import ReadinessStatus, ResourceReadiness
from quorate.model.resources.workload import Assignment, GroupStatus, ResourceState, ResourceStatus, should_be_online
from quorate.model.security.users import RoleName, UserCertificate
from quorate.node.config.paths import FilePaths
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.node.daemon.support_data import SupportDataCollector
from quorate.node.etcd.witness_log import WitnessLogPositionFile
from quorate.node.keys.certificate_signer import CertificateSigner, build_pki_files, issue_credentials
from quorate.node.keys.key_files import generate_keys, initial_keys
from quorate.ports.secret_keys import SecretKeys
from quorate.ports.worker import Worker, WorkerName
from quorate.runtime.tasks import start_task
from quorate.schema.events import Event
from quorate.schema.probes import MachineProbeResults, ProbePlan
from quorate.schema.support import MachineDescription
from quorate.schema.validation import MachineInventory
from quorate.telemetry import Measurements
from quorate.wire.host_channel import ControlResponse, Json


@dataclass
class NodeInMemory:
    """Implements Context with fakes. Use it from one event loop."""

    signer: CertificateSigner
    node: int = 1
    engine: MemoryStore = field(default_factory=MemoryStore)
    view: ClusterView = field(default_factory=ClusterView)
    events: EventBus = field(default_factory=lambda: EventBus("test"))
    types: TypeCatalogue = field(default_factory=InstalledTypes)
    timings: Timings = FAST_TIMINGS
    stopped: bool = False
    stranded: StrandedPair | None = None
    store_complaints: tuple[Problem, ...] = ()
    storage_complaints: dict[str, tuple[Problem, ...]] = field(default_factory=dict)
    agents: MemoryAgents = field(default_factory=MemoryAgents)
    alert_sender: MemoryAlertSender = field(default_factory=MemoryAlertSender)
    checks: dict[str, tuple[NodeCheck, ...]] = field(default_factory=dict)
    """What the resource types return if they are queried about this node."""
    readiness: dict[str, ResourceReadiness] = field(default_factory=dict)
    """What this node finds if it is asked for a readiness check."""
    checked_groups: list[tuple[str, ...]] = field(default_factory=list)
    control_answers: list[ControlResponse] = field(default_factory=list)
    """What the resources of this node return for the next operations of their types."""
    controlled: list[tuple[str, str, Json]] = field(default_factory=list)
    statuses: MachineInventory = field(default_factory=lambda: MachineInventory(host_name=""))
    path_states: tuple[PathState, ...] = ()
    last_report: SentinelReport | None = None
    noted: list[tuple[str, str, dict[str, object]]] = field(default_factory=list)
    """What the API has written into the log."""
    is_coordinator: bool = True
    measurements: Measurements = field(default_factory=Measurements)
    delayed_votes: str = ""
    now_s: float = 1_800_000_000.0
    public_key: str = ""
    """The key of node 1. All nodes of a test show its certificate."""

    age_s: float = 0.25
    """How old the cache claims to be."""

    def __post_init__(self) -> None:
        self.store: MemoryClient = self.engine.client("faces")
        self._chance = itertools.count(1 + ((self.node - 1) << 32))  # two nodes must not make the same ids
        self.newest_witness_log = WitnessLogPositionFile(self.signer._file_paths.seen_witness_log).newest
        self.workers: dict[WorkerName, Worker] = {name: MemoryWorker() for name in get_args(WorkerName)}
        self.plan_lock = asyncio.Lock()
        self.support = SupportDataCollector(self.signer._file_paths, self.view, self.secret_keys, self.workers["logs"])
        self.read_log, self.read_resource_log = self.support.read_log, self.support.read_resource_log

    @property
    def secret_keys(self) -> SecretKeys:
        return encryption.keyring_from_file(self.signer._file_paths.secret_keys)

    def caller_with_key(self, key: str) -> Caller:
        users = {known: user.record for known, user in self.view.users.items()}
        return caller_for_public_key(
            key, [known.record for known in self.view.nodes.values()], users, self.wall_time_s()
        )

    def report(self) -> SentinelReport | None:
        return self.last_report

    def paths(self) -> tuple[PathState, ...]:
        return self.path_states

    def leads(self) -> bool:
        return self.is_coordinator

    def cache_age_s(self) -> float:
        return self.age_s

    def store_problems(self) -> tuple[Problem, ...]:
        return self.store_complaints

    async def check_storage(self, kind: QuorumStorageKind, path: str) -> tuple[Problem, ...]:
        del kind
        return self.storage_complaints.get(path, ())

    def note(self, level: str, event: str, **fields: object) -> None:
        self.noted.append((level, event, fields))

    async def describe_machine(self) -> MachineDescription:
        return await self.support.describe(f"node{self.node}", self.now_s)

    async def check_node(self, request: PreflightRequest) -> PreflightResult | None:
        return PreflightResult(checks=self.checks.get(request.type, ()))

    def request_device_check(self, name: str) -> None:
        """Do nothing: a node in memory has no background tasks."""

    def request_readiness_check(self, groups: Collection[str]) -> float:
        """Store `self.readiness` as the result of the check, soon after the response."""
        self.checked_groups.append(tuple(sorted(groups)))
        self.now_s += 0.001
        self._readiness_report = start_task(self.report_readiness(self.node, self.readiness, self.now_s), "readiness")
        return self.now_s

    async def report_readiness(self, node: int, results: dict[str, ResourceReadiness], requested_s: float = 0) -> None:
        """Store a node's results for all current resources, by resource id. Those without an entry have passed."""
        status = ReadinessStatus(
            incarnation=self.view.authority.members[node].record.incarnation,
            as_of=self.view.position.revision,
            requested_s=requested_s,
            resources=results,
        )
        await self.put((keys.node_status_key(node, "readiness"), status))

    async def control(self, resource: str, verb: str, body: Json) -> ControlResponse:
        self.controlled.append((resource, verb, body))
        return (
            self.control_answers.pop(0) if self.control_answers else ControlResponse(0, problem="it is not open here")
        )

    async def machine_facts(self, wait_s: float) -> MachineInventory:
        return replace(self.statuses, host_name=f"node{self.node}", cluster="alpha", wall_time_s=self.now_s)

    async def send_probes(self, plan: ProbePlan) -> MachineProbeResults:
        return MachineProbeResults(names={target.host_name: ("10.0.0.9",) for target in plan.machines})

    @property
    def changes(self) -> EventBus:
        """Return the events that commands wait for."""
        return self.events

    @property
    def prevents_quorum(self) -> bool:
        return False

    @property
    def console_port(self) -> int:
        return 7404

    def stranded_pair(self) -> StrandedPair | None:
        return self.stranded

    def vote_change_blocker(self) -> str:
        return self.delayed_votes

    def wall_time(self) -> str:
        return format_rfc3339(self.now_s, "milliseconds")

    def wall_time_s(self) -> float:
        return self.now_s

    def entropy(self, count_bytes: int) -> bytes:
        return next(self._chance).to_bytes(count_bytes, "big")

    def processes(self) -> Mapping[str, int]:
        return {"service": 4711}

    async def stop_node(self) -> None:
        self.stopped = True

    def recent_events(self, count: int) -> tuple[Event, ...]:
        """Return the latest events, oldest first."""
        return tuple(self.events._recent_events)[-count:]

    # ---------------------------------------------------------------- what others would write

    async def put(self, *records: tuple[str, Value]) -> None:
        """Write records, and wait until the cache has them."""
        await self.engine.client("others").commit((), [Put(key, encode(value)) for key, value in records])
        await self.caught_up()

    async def caught_up(self) -> None:
        """Wait until the cache has everything that is in the store now."""
        revision = self.engine.engine.revision
        while self.view.position.revision < revision:
            await self.events.wait_for_change()

    async def delete(self, *deleted_keys: str) -> None:
        """Delete records, and wait until the cache has deleted them."""
        await self.engine.client("others").commit((), [Delete(key) for key in deleted_keys])
        await self.caught_up()

    async def follow(self) -> None:
        """Let the cache follow the store, until canceled."""
        snapshot = await self.store.read(prefixes=[""])
        self.view.reset(snapshot.position, snapshot.items)
        self.events.observe(self.view, self.wall_time())
        async for batch in self.engine.client("watch").watch("", after_revision=snapshot.position.revision):
            self.view.apply(batch.position, batch.changes)
            self.events.observe(self.view, self.wall_time(), [change.key for change in batch.changes])

    async def populate(self, nodes: int = 3) -> None:
        """Write a formed cluster: all nodes are up, and node 1 is the coordinator."""
        records: list[tuple[str, Value]] = [(keys.SPEC_CLUSTER, cluster_spec(nodes))]
        for node in range(1, nodes + 1):
            known = replace(node_spec(node), public_key=self.public_key if node == 1 else "")
            records.append((f"{keys.SPEC_NODE}{node}", known))
            records.append((keys.member_key(node), MemberRecord(node=node, state="up", incarnation=f"{node}.a")))
        records.append((keys.COORDINATOR, CoordinatorRecord(node=1, epoch=1)))
        await self.put(*records)

    async def assign(self, group: str, owner: int, number: int = 1, **fields: object) -> None:
        """Assign a group to a node, as the coordinator would."""
        known = self.view.groups[self.group_id(group)].record
        made = Assignment(
            group=known.id,
            owner=owner,
            incarnation=f"{owner}.a",
            number=number,
            **{"clear_failures": self.view.intent(known.id).clear_failures, **fields},
        )
        await self.put((keys.ASSIGNMENT + known.id, made))

    async def report_states(self, group: str, states: Mapping[str, ResourceState], **fields: object) -> None:
        """Report states of resources by name, as the owner would."""
        group_id = self.group_id(group)
        assignment = self.view.assignments[group_id].record
        ids = {spec.name: spec.id for spec in self.view.resources_of.get(group_id, {}).values()}
        intent = self.view.intents.get(group_id)
        status = GroupStatus(
            group=group_id,
            incarnation=assignment.incarnation,
            number=assignment.number,
            resources={ids[name]: ResourceStatus(state=state) for name, state in states.items()},
            **{"intent": intent.revision if intent is not None else 0, **fields},
        )
        await self.put((keys.group_status_key(assignment.owner, group_id), status))

    async def report_desired_states(self, group: str) -> None:
        """Report every resource in its desired state, as the owner would do in the end."""
        group_id = self.group_id(group)
        members, intent = self.view.resources_of.get(group_id, {}), self.view.intent(group_id)
        states: dict[str, ResourceState] = {
            spec.name: "online" if should_be_online(spec, intent) else "offline" for spec in members.values()
        }
        await self.report_states(group, states, clear_failures=intent.clear_failures)

    def group_id(self, name: str) -> str:
        return next(known.record.id for known in self.view.groups.values() if known.record.name == name)


def cluster_spec(nodes: int = 3) -> ClusterSpec:
    return ClusterSpec(
        name="alpha",
        id="3b6bb8b8-0000-4000-8000-000000000001",
        profile="fast",
        networks={"a": "127.0.1.0/24", "b": "127.0.2.0/24"},
        fabric_prefix="100.64.9.0/24",
        next_node=nodes + 1,
        functional_level=PROTOCOL_RELEASE,
    )


def node_spec(node: int) -> NodeSpec:
    return NodeSpec(
        node=node,
        name=f"node{node}",
        addresses={"a": f"127.0.1.{node}", "b": f"127.0.2.{node}"},
        fabric_address=f"100.64.9.{node}",
    )


def make_pki(file_paths: FilePaths, node: int = 1) -> pki.CertificateAndKey:
    """Write the certificates and keys of a node. Return the user CA."""
    key = pki.generate_key()
    request = pki.create_csr(key, f"node{node}").decode()
    credentials = issue_credentials(initial_keys(generate_keys("test", 1)), request, node_spec(node))
    pki.write_pem_files(file_paths.pki, build_pki_files(credentials, key))
    return pki.load_ca(file_paths.pki, key_names.USER_CA_CERT_FILE, key_names.USER_CA_KEY_FILE)


@contextlib.asynccontextmanager
async def faces_world(root: Path, nodes: int = 3) -> AsyncIterator[NodeInMemory]:
    """Return a node whose cache follows its store."""
    file_paths = FilePaths(root)
    make_pki(file_paths)
    certificate = ssl.PEM_cert_to_DER_cert((file_paths.pki / key_names.NODE_CERT_FILE).read_text())
    world = NodeInMemory(CertificateSigner(file_paths), public_key=parse_certificate(certificate).key_hash)
    replica_task = asyncio.create_task(world.follow())
    try:
        if nodes:
            await world.populate(nodes)
        yield world
    finally:
        replica_task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await replica_task


async def issue_client_certificate(world: NodeInMemory, directory: Path, name: str, role: RoleName) -> None:
    """Issue a certificate for a user, and write it with its key into that directory."""
    key = pki.generate_key()
    request = pki.create_csr(key, name).decode()
    expires_s = int(datetime.now(UTC).timestamp()) + 86_400
    certificate, authority = world.signer.user_certificate(request, name, expires_s)
    files = {"client.pem": certificate.encode(), "client.key": key, "node-ca.pem": authority.encode()}
    pki.write_pem_files(directory, files)
    record = UserCertificate(name=name, role=role, issued_at=world.wall_time(), expires_s=int(world.now_s) + 86_400)
    await world.put((keys.USER + pki.csr_key_hash(request.encode()), record))
