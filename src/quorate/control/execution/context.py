"""The interfaces through which commands and queries access their node.

The daemon implements `Context`. Tests use a fake.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from typing import Literal, Protocol

from quorate.control.execution.access import Caller
from quorate.control.execution.change import ChangeResult, Transaction
from quorate.control.execution.read_context import ReadContext
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.core.authority.messages import SentinelReport
from quorate.core.authority.timings import Timings
from quorate.core.network.paths import PathState
from quorate.model.cluster.enrolment import NodeCredentials
from quorate.model.cluster.membership import PowerOffAttestation
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem
from quorate.model.quorum.configuration import QuorumStorageKind
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.resources.node_check import PreflightRequest, PreflightResult
from quorate.model.security.shared_keys import KeyRotationProgress, NodeKeys
from quorate.ports.alerts import AlertSender
from quorate.ports.fencing import FenceAgents
from quorate.ports.secret_keys import SecretKeys
from quorate.ports.store import Store
from quorate.ports.worker import Worker, WorkerName
from quorate.schema.probes import MachineProbeResults, ProbePlan
from quorate.schema.support import LogChunk, LogRequest, MachineDescription, ResourceLog, ResourceLogRequest
from quorate.schema.validation import MachineInventory
from quorate.telemetry import Measurements
from quorate.wire.host_channel import ControlResponse, Json


class CacheChangeNotifier(Protocol):
    """Lets callers wait for changes in the cache."""

    @property
    def closed(self) -> bool:
        """Return True if no more changes will come, because the daemon is stopping."""

    async def wait_for_change(self) -> None:
        """Wait until the cache next changes."""


class StrandedPair(Protocol):
    """A node of a fenced pair that has no cluster database until its peer is known to be off."""

    @property
    def peer(self) -> NodeSpec:
        """Return the other node."""

    def obstacles(self, *, needs_device: bool) -> list[Problem]:
        """Return why this node could not continue after fencing (`needs_device`), or after a confirmation."""

    async def continue_alone(
        self, confirmation: PowerOffAttestation | None, audit: Transaction[ChangeResult]
    ) -> tuple[Problem, ...]:
        """Accept the confirmation, or else fence the peer. Return the failures. `audit` is committed later."""


class Context(ReadContext, Protocol):
    """The interface through which API commands and queries use the local node: cache, store and services."""

    @property
    def store(self) -> Store:
        """Return the store. All keys are relative to the cluster's prefix."""

    @property
    def changes(self) -> CacheChangeNotifier:
        """Return the notifier for changes in the cache."""

    @property
    def timings(self) -> Timings:
        """Return the timings of heartbeats and leases that the cluster uses now."""

    @property
    def signer(self) -> CertificateIssuer:
        """Return the object that signs certificates."""

    @property
    def types(self) -> TypeCatalogue:
        """Return the resource types of this node."""

    @property
    def agents(self) -> FenceAgents:
        """Return the fence agents of this machine."""

    @property
    def alert_sender(self) -> AlertSender:
        """Return the object that sends alerts from this node."""

    @property
    def secret_keys(self) -> SecretKeys:
        """Return the keys with which this node encrypts and decrypts secrets."""

    @property
    def workers(self) -> Mapping[WorkerName, Worker]:
        """Return the worker processes of this node."""

    @property
    def plan_lock(self) -> asyncio.Lock:
        """Return the lock that serializes `quorate apply` requests on this node."""

    def caller_with_key(self, key: str) -> Caller:
        """Return the node or user whose public key has this SHA-256 hash, or else a caller without a role."""

    def report(self) -> SentinelReport | None:
        """Return the latest report of this node's sentinel (its supervisor process), or None before the first."""

    def paths(self) -> tuple[PathState, ...]:
        """Return the last known state of each network path over which this node exchanges heartbeats."""

    @property
    def measurements(self) -> Measurements:
        """Return the counters and measurements that this node has collected since its daemon started."""

    def leads(self) -> bool:
        """Return True if this node is the coordinator, which makes the cluster-wide decisions."""

    async def check_storage(self, kind: QuorumStorageKind, path: str) -> tuple[Problem, ...]:
        """Test whether a disk or directory can be quorum storage, without disturbing its users. Return the problems."""

    async def check_node(self, request: PreflightRequest) -> PreflightResult | None:
        """Run a resource type's preflight check for a new resource on this node. Return None on timeout."""

    @property
    def request_device_check(self) -> Callable[[str], None]:
        """A function that makes this node check the fence device with this name soon, and report the result."""
        ...

    @property
    def request_readiness_check(self) -> Callable[[Collection[str]], float]:
        """Return the function that makes this node check groups by id, and returns `ReadinessStatus.requested_s`."""

    @property
    def stranded_pair(self) -> Callable[[], StrandedPair | None]:
        """Return the function that says if this node is one of a fenced pair, and lacks the cluster database."""

    async def control(self, resource: str, verb: str, body: Json) -> ControlResponse:
        """Send a type-specific operation to a resource on this node, and return the response."""

    def note(self, level: Literal["warning", "info", "trace"], event: str, **fields: object) -> None:
        """Write an entry to this node's log."""

    async def describe_machine(self) -> MachineDescription:
        """Return diagnostic information about this node's machine. It contains no secrets."""

    async def read_log(self, request: LogRequest) -> LogChunk:
        """Return a part of a log of this node, without secrets. Raises Refused if there is no such log."""

    async def read_resource_log(self, request: ResourceLogRequest) -> ResourceLog:
        """Return this node's most recent log lines about a resource, without secrets."""

    async def machine_facts(self, wait_s: float) -> MachineInventory:
        """Return diagnostic facts about this machine, waiting at most `wait_s` seconds for its etcd member."""

    async def send_probes(self, plan: ProbePlan) -> MachineProbeResults:
        """Send network probe packets to machines that want to join the cluster. Send none if `plan` is invalid."""

    async def newest_witness_log(self, log: RaftLogPosition, *, save: bool) -> RaftLogPosition:
        """Return the highest Raft log position that this node has recorded for the witness host's etcd member.

        `log` is the position that the witness host reports now. It is recorded only if `save` is True.
        """

    @property
    def prevents_quorum(self) -> bool:
        """Return True if this node was started with `--prevent-quorum`: it may join a cluster, but not form one."""

    @property
    def console_port(self) -> int:
        """Return the port of the web console on this node, or 0 if it has none."""

    def wall_time(self) -> str:
        """Return the current time in RFC 3339 format (UTC), for display and records."""

    def entropy(self, count_bytes: int) -> bytes:
        """Return cryptographically secure random bytes."""

    async def stop_node(self) -> None:
        """Start a clean shutdown of this node, and return without waiting for it."""


class CertificateIssuer(Protocol):
    """Signs certificates with the CA keys. Every voter has these keys (design §8)."""

    def fingerprint(self) -> bytes:
        """Return the SHA-256 hash of the node CA's certificate."""

    def node_ca(self) -> str:
        """Return the node CA's certificates in PEM format. Clients verify the nodes against them."""

    def request_key_hash(self, certificate_request: str) -> str | None:
        """Return the hash of the public key in a CSR, or None if the text is not a CSR."""

    def key_matches(self, certificate: str, key: str) -> bool:
        """Return True if a PEM certificate and a PEM private key can be parsed and match."""

    def shared_keys(self) -> NodeKeys:
        """Return the cluster-wide keys that every node holds."""

    def credentials(self, certificate_request: str, node: NodeSpec) -> NodeCredentials:
        """Sign a node's certificates from its CSR, and return them with the files that an etcd voter needs."""

    def user_certificate(self, certificate_request: str, name: str, expires_s: int) -> tuple[str, str]:
        """Sign a user's certificate. Return it and the node CA's certificate, both in PEM format."""

    def witness_keys(self, certificate_request: str, name: str, address: str) -> tuple[str, str, KeyRotationProgress]:
        """Sign the certificate of a witness host.

        Return the signed certificate, the node CA's certificates, and this node's key rotation progress. All
        certificates are in PEM format.
        """
