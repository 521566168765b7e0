"""Give the commands and queries of the API access to this node."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import struct
from collections.abc import Callable, Collection, Mapping
from typing import TYPE_CHECKING, Final, Literal

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.worker.process import WORKER_LIMITS, WorkerProcess
from quorate.control.execution.access import Caller, caller_for_public_key
from quorate.core.authority.messages import SentinelReport
from quorate.core.authority.timings import Timings
from quorate.core.network.paths import PathState
from quorate.core.quorum.member_health import MemberMetrics, parse_member_metrics
from quorate.core.view.reasons import node_name
from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.problems import Problem
from quorate.model.quorum.configuration import QuorumStorageKind
from quorate.model.resources.node_check import PREFLIGHT_TIMEOUT_S, PreflightRequest, PreflightResult
from quorate.node.context import NodeContext
from quorate.node.daemon.hosts import HostConnections
from quorate.node.daemon.support_data import SupportDataCollector
from quorate.node.etcd.witness_log import WitnessLogPositionFile
from quorate.node.keys.certificate_signer import CertificateSigner
from quorate.node.log import log
from quorate.node.quorum.light_witness_config import light_witness_problems
from quorate.node.quorum.storage_check import quorum_storage_problems
from quorate.node.quorum.witness_check import check_witness_reachable
from quorate.node.tasks.resources.disk_claims import quorum_disk_conflicts
from quorate.node.tasks.resources.local_state import find_state_of_new_resource
from quorate.node.validation.facts import collect_facts, mtu_by_address, priority_warnings, resolve_host_names
from quorate.node.validation.probes import send_probes
from quorate.ports.alerts import AlertSender
from quorate.ports.fencing import FenceAgents
from quorate.ports.secret_keys import SecretKeys
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.disk_executor import DiskExecutor
from quorate.runtime.process_setup import quorate_environment
from quorate.schema.probes import MachineProbeResults, ProbePlan
from quorate.schema.support import MachineDescription
from quorate.schema.validation import MachineInventory

if TYPE_CHECKING:
    from quorate.control.events.stream import EventBus
    from quorate.control.execution.context import CacheChangeNotifier, StrandedPair
    from quorate.control.execution.resource_types import TypeCatalogue

METRICS_RETRY_INTERVAL_S = 0.3
STORAGE_CHECK_TIMEOUT_S = 5.0
MAX_CONCURRENT_PREFLIGHTS: Final = 4


class ApiContext:
    """Gives the API's command and query handlers access to this node. Implements `EventContext`."""

    def __init__(
        self,
        context: NodeContext,
        *,
        agents: FenceAgents,
        alert_sender: AlertSender,
        secret_keys: SecretKeys,
        paths: Callable[[], tuple[PathState, ...]],
        problems: Callable[[], tuple[Problem, ...]],
        votes_waiting: Callable[[], str],
        stop_node: Callable[[], None],
        hosts: HostConnections,
    ) -> None:
        self._context = context
        self.node, self.view, self.store = context.node, context.view, context.store
        self.prevents_quorum = context.prevents_quorum
        self.leads, self.cache_age_s = context.leads, context.cache_age_s
        self.wall_time, self.wall_time_s = context.wall_time, context.wall_time_s
        self.measurements = context.measurements
        self.agents = agents
        self.alert_sender = alert_sender
        self.secret_keys = secret_keys
        self.paths = paths
        self.store_problems = problems
        self._votes_waiting = votes_waiting
        self._stop_node = stop_node
        self.control = hosts.control
        self.newest_witness_log = WitnessLogPositionFile(context.file_paths.seen_witness_log).newest
        self.check_node = PreflightRunner(owns_machine=context.file_paths.owns_machine).run
        self.request_device_check: Callable[[str], None] = lambda _: None
        self.request_readiness_check: Callable[[Collection[str]], float] = lambda _: 0.0
        """The background tasks replace it, before the API starts."""
        self.stranded_pair: Callable[[], StrandedPair | None] = lambda: None
        self.workers = {name: WorkerProcess(name, limits) for name, limits in WORKER_LIMITS.items()}
        self.plan_lock = asyncio.Lock()
        self._support = SupportDataCollector(context.file_paths, context.view, secret_keys, self.workers["logs"])
        self.read_log, self.read_resource_log = self._support.read_log, self._support.read_resource_log
        self.console_port = context.settings.console_port
        self.signer = CertificateSigner(context.file_paths)
        self.event_bus: EventBus | None = None
        """The stream of cluster events. None until the API starts."""

    @property
    def events(self) -> EventBus:
        """The bus of cluster events. Use it only in request handlers: it is created when the API server starts."""
        assert self.event_bus is not None
        return self.event_bus

    @property
    def changes(self) -> CacheChangeNotifier:
        """The cache's change notifications, for code that waits for a change."""
        return self.events

    def note(self, level: Literal["warning", "info", "trace"], event: str, **fields: object) -> None:
        """Write a line to this node's log."""
        {"warning": log.warning, "info": log.info, "trace": log.trace}[level](event, **fields)

    async def describe_machine(self) -> MachineDescription:
        """Return a description of this node's machine."""
        return await self._support.describe(node_name(self.view, self.node), self.wall_time_s())

    @functools.cached_property
    def types(self) -> TypeCatalogue:
        """The resource types that are installed on this node."""
        from quorate.node.daemon.resource_types import InstalledTypes

        return InstalledTypes()

    @property
    def timings(self) -> Timings:
        """The timings of heartbeats and leases that this node uses now."""
        return self._context.timings

    def caller_with_key(self, key: str) -> Caller:
        """Return the user or node that has this public key."""
        context = self._context
        read = {known: user.record for known, user in self.view.users.items()}
        users = read if self.view.cluster is not None else context.saved_cluster.users
        return caller_for_public_key(key, context.nodes(), users, context.wall_time_s())

    def report(self) -> SentinelReport | None:
        """Return the latest lease and heartbeat report from the node's supervisor (the sentinel), if any."""
        return self._context.report

    async def check_storage(self, kind: QuorumStorageKind, path: str) -> tuple[Problem, ...]:
        """Check from this node whether a quorum storage is usable, and return all its problems."""
        file_paths = self._context.file_paths
        if kind == "witness":
            return await check_witness_reachable(file_paths, path)
        if kind == "share" or kind == "s3" or kind == "azure":  # noqa: PLR1714 - so that the type is narrowed
            return await light_witness_problems(file_paths, kind, path, self._context.identity.cluster_id)
        claimed = await quorum_disk_conflicts(self.store, path) if kind == "block_device" else ()
        return claimed or await quorum_storage_problems(kind, path, timeout_s=STORAGE_CHECK_TIMEOUT_S)

    async def machine_facts(self, wait_s: float) -> MachineInventory:
        """Collect this machine's facts for cluster validation, including etcd's mean fsync time."""
        statuses = await collect_facts(self._context.file_paths)
        metrics = await self._member_metrics(wait_s)
        cluster = self.view.cluster.record.name if self.view.cluster is not None else statuses.cluster
        sync_ms = round(1000 * metrics.fsync_total_s / metrics.fsyncs, 3) if metrics and metrics.fsyncs else -1.0
        has_sentinel = bool(self._context.processes)  # it is the parent of this process
        problems = statuses.problems + (priority_warnings(self._context.settings, os.getppid()) if has_sentinel else ())
        return replace(statuses, problems=problems, cluster=cluster, sync_ms=sync_ms, wall_time_s=self.wall_time_s())

    async def send_probes(self, plan: ProbePlan) -> MachineProbeResults:
        """Send probe packets to machines that want to join, and resolve their names."""
        with contextlib.suppress(ValueError, LookupError, OverflowError, struct.error):  # the plan is invalid
            sent, names = await asyncio.gather(
                send_probes(plan, mtu_by_address()), resolve_host_names(target.host_name for target in plan.machines)
            )
            return replace(sent, names=names)
        return MachineProbeResults()

    async def _member_metrics(self, wait_s: float) -> MemberMetrics | None:
        """Return the local etcd member's metrics, or None if it does not respond in `wait_s`."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(wait_s):
                while endpoint := self._context.local_member_url():
                    try:
                        return parse_member_metrics(await self._context.etcd_client.http_get(endpoint, "/metrics"))
                    except EtcdError as problem:
                        log.info("validation", detail=f"the etcd member did not tell its speed: {problem!r}")
                    await asyncio.sleep(METRICS_RETRY_INTERVAL_S)
        return None

    def vote_change_blocker(self) -> str:
        """Return why a change of etcd's voters must wait, or "". Always "" unless this node is the coordinator."""
        return self._votes_waiting() if self.leads() else ""

    def entropy(self, count_bytes: int) -> bytes:
        """Return cryptographically secure random bytes."""
        return os.urandom(count_bytes)

    def processes(self) -> Mapping[str, int]:
        """Return the PIDs of this node's processes, by name."""
        return self._context.processes

    async def stop_node(self) -> None:
        """Start a clean stop of this node."""
        self._stop_node()


# Run a resource type's preflight check of whether this node has what a new resource needs. The type's
# code runs in a separate process, because it can be third-party code, and can block on a disk or a server.
class PreflightRunner:
    """Runs preflight checks on this node, with limited concurrency."""

    def __init__(self, timeout_s: float = PREFLIGHT_TIMEOUT_S, *, owns_machine: bool = True) -> None:
        self._timeout_s, self._owns_machine = timeout_s, owns_machine
        self._disk = DiskExecutor("a disk", timeout_s, is_shared=True)
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_PREFLIGHTS)

    async def run(self, request: PreflightRequest) -> PreflightResult | None:
        """Check in a subprocess whether this node can run the requested resource. Return None on timeout."""
        if request.finds_state:  # it runs no code of a type
            return await find_state_of_new_resource(request, self._disk) if self._owns_machine else PreflightResult()
        argv = python_module_argv("quorate.resource_host.node_check")
        program = ChildProgram(
            argv, timeout_s=self._timeout_s, input=encode(request), errors="dropped", environment=quorate_environment()
        )
        try:
            async with asyncio.timeout(self._timeout_s), self._slots:
                return decode((await program.run()).output, PreflightResult, "response")
        except TimeoutError, OSError, CorruptData:
            return None
