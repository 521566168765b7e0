"""Create the background tasks of one node. None is essential: each restarts after an error."""

from __future__ import annotations

import importlib
import os
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.process.proc import start_time_ticks
from quorate.control.execution.fence_agents import FenceCaller
from quorate.control.queries.blocked_actions import suspended_failover_problems
from quorate.model.backup.archive import BackupArchive
from quorate.model.problems import Problem
from quorate.model.records import StoreSnapshot, WatchBatch
from quorate.node.context import NodeContext
from quorate.node.daemon.api_context import ApiContext
from quorate.node.daemon.api_listeners import ApiListeners
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.hosts import HostConnections
from quorate.node.daemon.peers import PeerEndpoints
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.daemon.self_eviction import SelfEvictionHandler
from quorate.node.daemon.upgrade import UpgradeTask
from quorate.node.etcd.member_health import MemberHealthTask
from quorate.node.etcd.port_check import PortConflictDetector
from quorate.node.etcd.rollback_guard import RollbackGuard
from quorate.node.keys.certificate_renewal import CertificateRenewalTask
from quorate.node.keys.key_activation import KeyActivator
from quorate.node.keys.key_rotation_task import KeyRotationTask
from quorate.node.log_size import limit_log_sizes
from quorate.node.quorum.quorum_resource import QuorumResourceTask
from quorate.node.tasks.cluster.cluster_certificate import ClusterCertificateTask
from quorate.node.tasks.cluster.drills import DrillTask
from quorate.node.tasks.cluster.evictions import EvictionTask
from quorate.node.tasks.cluster.fencing import FencingTask
from quorate.node.tasks.cluster.installed_version import watch_installed_version
from quorate.node.tasks.cluster.networks import NetworkTask
from quorate.node.tasks.cluster.power_off_tests import PowerOffTestTask
from quorate.node.tasks.cluster.procedures import ProcedureTask
from quorate.node.tasks.cluster.rolling_update import RollingUpdateTask
from quorate.node.tasks.database.backups import BackupTask
from quorate.node.tasks.database.compaction import CompactionTask
from quorate.node.tasks.database.read_position import LastReadRevisionTask
from quorate.node.tasks.database.retention import RetentionTask
from quorate.node.tasks.database.store_snapshot import StoreSnapshotTask
from quorate.node.tasks.monitoring.alerts import AlertTask
from quorate.node.tasks.monitoring.availability import AvailabilityTask
from quorate.node.tasks.monitoring.checks import NodeCheckTask
from quorate.node.tasks.monitoring.disk_space import DiskSpaceTask
from quorate.node.tasks.monitoring.emergency_checks import EmergencyCheckTask
from quorate.node.tasks.monitoring.incidents import IncidentTask
from quorate.node.tasks.monitoring.local_alerts import LocalAlertTask
from quorate.node.tasks.monitoring.machine_load import sample_load
from quorate.node.tasks.monitoring.metrics_endpoint import MetricsEndpointTask
from quorate.node.tasks.monitoring.monitor_heartbeats import MonitorHeartbeatTask
from quorate.node.tasks.monitoring.peer_reachability import PeerReachabilityTask
from quorate.node.tasks.monitoring.readiness import ReadinessTask
from quorate.node.tasks.monitoring.service_probes import ServiceProbeTask
from quorate.node.tasks.resources.checkpoints import CheckpointTask
from quorate.node.tasks.resources.local_state import LocalStateTask
from quorate.node.tasks.resources.stray_resources import StrayResourceProbeTask
from quorate.node.tasks.resources.type_reports import TypeReportTask
from quorate.node.tasks.resources.unit_control import UnitControlTask
from quorate.node.tasks.resources.unmanaged_servers import UnmanagedServerTask
from quorate.ports.store import StoreUnavailable
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import ThreadLimiter, in_thread

HOUSEKEEPING_THREADS: Final = 16
ALERT_THREADS: Final = 8
PROBE_THREADS: Final = 16


class BackgroundTasks:
    """Creates this node's background tasks, and notifies them of store changes."""

    def __init__(
        self,
        context: NodeContext,
        *,
        run_loop: RunLoop,
        decisions: DaemonStateMachine,
        hosts: HostConnections,
        peers: PeerEndpoints,
        api: ApiContext,
        listeners: ApiListeners,
        own_eviction: SelfEvictionHandler,
        quorum: QuorumResourceTask,
        is_stopping: Callable[[], bool],
    ) -> None:
        def on_keys_ready() -> None:
            decisions.update_keys(known=True)
            run_loop.step_soon()

        self._context = context
        self._api = api
        self._hosts = hosts
        self._run_loop = run_loop
        self._listeners = listeners
        self.evictions = EvictionTask(context)
        self.rolling_update = RollingUpdateTask(context)
        self.procedures = ProcedureTask(api, listeners.listening)
        self.networks = NetworkTask(context)
        self.units = UnitControlTask(context)
        self.servers = UnmanagedServerTask(context, os.getppid())
        self.checks = NodeCheckTask(context)
        self.local_state = LocalStateTask(context)
        self.readiness = ReadinessTask(context, api.secret_keys)
        api.request_readiness_check = self.readiness.request
        self.types = TypeReportTask(context, lambda: api.types, lambda: self.leftovers.found)
        self.leftovers: StrayResourceProbeTask = StrayResourceProbeTask(
            context, lambda resource, may_stop: hosts.search(resource, may_stop=may_stop), self.types.wake.trigger
        )
        self.fencing = FencingTask(context, api.agents, api.secret_keys)
        self.emergency_checks = EmergencyCheckTask(context, FenceCaller(api.agents, api.secret_keys), api.alert_sender)
        api.request_device_check = self.emergency_checks.request
        self.alerts = AlertTask(context, api.alert_sender, api.secret_keys, self._read_problems, api.entropy)
        self.compaction = CompactionTask(context)
        self.local_alerts = LocalAlertTask(
            context,
            api.alert_sender,
            api.entropy,
            causes=lambda: (*self.compaction.problems, *suspended_failover_problems(api), *api.store_problems()),
            cannot_record=lambda: self.alerts.cannot_record or bool(self.compaction.problems),
            is_stopping=is_stopping,
            started_s=start_time_ticks(os.getppid()) / os.sysconf("SC_CLK_TCK"),
        )
        self.monitors = MonitorHeartbeatTask(context, api.alert_sender, api.secret_keys)
        self.metrics_endpoint = MetricsEndpointTask(context, listeners.listening.wait, listeners.listen_for_metrics)
        self.store_snapshot = StoreSnapshotTask(context, self._pack_snapshot)
        self.read_position = LastReadRevisionTask(context)
        self.upgrade = UpgradeTask(context, api, listeners.listening)
        self.member_age = RollbackGuard(context, self._has_store_lost_changes, self._is_etcd_member)
        self.shared_keys = KeyRotationTask(
            context,
            listeners.fetch_keys,
            KeyActivator(context, listeners.reload_certificate, quorum.reload_cas).activate,
            own_eviction.on_evicted,
            on_keys_ready,
        )
        decisions.update_keys(known=False)
        self.ports = PortConflictDetector(context)
        self.disk_space = DiskSpaceTask(context, lambda: api.types)
        self.member_health = MemberHealthTask(
            context,
            self.member_age,
            self.ports,
            peers.update_endpoints,
            lambda: self.store_snapshot.rollback_problem,
            full_disks=lambda: self.disk_space.full,
        )
        self.peer_reachability = PeerReachabilityTask(context)
        self.service_probes = ServiceProbeTask(context)
        self.retention = RetentionTask(context)
        self.incidents = IncidentTask(context)
        self.availability = AvailabilityTask(context)
        self.drills = DrillTask(context, self.availability.recorder)
        self.backups = BackupTask(context, self._take_backup)
        self.certificate = CertificateRenewalTask(context, listeners.reload_certificate)
        self.cluster_certificate = ClusterCertificateTask(context, api.secret_keys, listeners.use_cluster_addresses)
        self.checkpoints = CheckpointTask(
            context,
            decisions.online_resources,
            lambda command: decisions.is_command_valid(command, boot_time_s()),
            hosts.send_command,
            run_loop.on_command_not_sent,
        )

    async def _has_store_lost_changes(self) -> bool:
        return await self.read_position.is_ahead() or await self.store_snapshot.is_ahead()

    async def _is_etcd_member(self, member: str) -> bool:
        try:
            return any(
                f"{one.id:x}" == member
                for one in await self._context.etcd_client.members(timeout_s=self._context.etcd_client.short_timeout_s)
            )
        except EtcdError as problem:
            raise StoreUnavailable(str(problem)) from problem

    def on_change(self, batch: WatchBatch | None) -> None:
        """Notify the tasks of store changes. `batch` is None after a full reload of the store."""
        changed = None if batch is None else [change.key for change in batch.changes]
        contained = self._context.supervisor.catch_errors
        waiting = (self.units, self.servers, self.types, self.leftovers, self.cluster_certificate, self.readiness)
        for task in (*waiting, self.local_state, self.rolling_update, self.procedures, self.metrics_endpoint):
            task.wake.on_change(batch)
        with contained("networks"):
            self.networks.on_change(batch)
        with contained("checks"):
            self.checks.on_change(batch)
        with contained("incidents"):
            self.incidents.on_change(changed)
        with contained("availability"):
            self.availability.on_change(changed)
        with contained("events"):
            self._listeners.on_change(batch)

    def start(self) -> None:
        """Start all background tasks. They run until the daemon exits."""
        context, housekeeping = self._context, ThreadLimiter(HOUSEKEEPING_THREADS)
        # A failover or the start of the node can wait for these tasks, so they never wait for a thread.
        urgent: dict[str, Callable[[], Awaitable[None]]] = {
            "fencing": self.fencing.run,
            "checkpoints": self.checkpoints.run,
            "unit control": self.units.run,
            "unmanaged servers": self.servers.run,
            "report of servers": self.servers.publish,
            "checks": self.checks.run,
            "leftovers": self.leftovers.run,
            "member age": self.member_age.run,
            "member health": self.member_health.run,
            "shared keys": self.shared_keys.run,
            "node list": context.saved_cluster_file.run,
        }
        others: dict[str, Callable[[], Awaitable[None]]] = {
            "networks": self.networks.run,
            "resource types": self.types.run,
            "readiness": self.readiness.run,
            "local state": self.local_state.run,
            "list of servers": self.servers.save,
            "compaction": self.compaction.run,
            "disk space": self.disk_space.run,
            "machine load": lambda: sample_load(context),
            "peer reachability": self.peer_reachability.run,
            "retention": self.retention.run,
            "incidents": self.incidents.run,
            "availability": self.availability.run,
            "saved interruptions": self.availability.saved.run,
            "saved incidents": self.incidents.saved.run,
            "power-off tests": PowerOffTestTask(context, FenceCaller(self._api.agents, self._api.secret_keys)).run,
            "emergency checks": self.emergency_checks.run,
            "drills": self.drills.run,
            "backups": self.backups.run,
            "certificate renewal": self.certificate.run,
            "cluster certificate": self.cluster_certificate.run,
            "keys of absent nodes": self.shared_keys.poll_absent_nodes,
            "local copy": self.store_snapshot.run,
            "read position": self.read_position.run,
            "evictions": self.evictions.run,
            "rolling update": self.rolling_update.run,
            "procedures": self.procedures.run,
            "installed version": lambda: watch_installed_version(context, self._hosts.has_old_hosts),
            "upgrade": self.upgrade.run,
            "monitor heartbeats": self.monitors.run,
            "metrics endpoint": self.metrics_endpoint.run,
            "log size": lambda: limit_log_sizes(context.file_paths.log, context.wait_for_next_check),
        }
        for name, work in urgent.items():
            self._run_loop.supervise(name, work)
        for name, work in others.items():
            self._run_loop.supervise(name, work, housekeeping)
        self._run_loop.supervise("alerts", self.alerts.run, ThreadLimiter(ALERT_THREADS, parent=housekeeping))
        # Probes that time out hold their threads for seconds.
        self._run_loop.supervise("service probes", self.service_probes.run, ThreadLimiter(PROBE_THREADS))
        # A hung disk can occupy all housekeeping threads.
        self._run_loop.supervise("local alerts", self.local_alerts.run, ThreadLimiter(ALERT_THREADS))

    async def _read_problems(self) -> tuple[Problem, ...]:
        """Return the problems that the cluster status lists. The query runs in a thread, as it can be slow."""
        await in_thread(importlib.import_module, "quorate.control.queries.status")  # large, so not at the start
        from quorate.control.execution.read_context import run_in_thread
        from quorate.control.queries.status import cluster_status

        return (await run_in_thread(cluster_status, self._api)).problems

    async def _take_backup(self) -> BackupArchive:
        await _load_backup_code()
        from quorate.control.backup.backup import take_backup

        return await take_backup(self._api, "cluster", "scheduled")

    async def _pack_snapshot(self, snapshot: StoreSnapshot) -> BackupArchive:
        await _load_backup_code()
        from quorate.control.backup.backup import build_archive

        view = self._context.view
        cluster = view.cluster.record if view.cluster is not None else self._context.saved_cluster.cluster
        name, at = self._context.local_spec().name, self._context.wall_time()
        return await in_thread(build_archive, snapshot, cluster, name, at, "", "this node's copy")


async def _load_backup_code() -> None:
    """Import the backup code in a thread. It is large, so the daemon does not import it at startup."""
    await in_thread(importlib.import_module, "quorate.control.backup.backup")
