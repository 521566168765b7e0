"""The state that all components of the daemon share: the node's identity, the etcd cache, and connections.

Every component gets the same `NodeContext`. After a change in etcd, the daemon updates the context before it notifies
the components.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, Final
from weakref import WeakKeyDictionary

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.messages import Member
from quorate.core.authority.membership import Membership
from quorate.core.authority.messages import PeerObservation, SentinelReport
from quorate.core.network.discovery import networks_without_heartbeats, timings_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QuorumSpec
from quorate.node.config.identity import Identity, SavedCluster, save_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.log import log
from quorate.ports.store import Store
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import Supervisor
from quorate.runtime.threads import in_thread
from quorate.telemetry import Measurements
from quorate.wire import sentinel_channel as channel

MAX_PERIODIC_TASK_DELAY_S: Final = 1.5
"""The maximum delay of a periodic check while the daemon's main loop is not iterating, as at startup."""


def key_prefix(cluster_id: str) -> str:
    """Return the prefix of all of a cluster's keys in the store."""
    return f"/quorate/{cluster_id}/"


class NodeContext:
    """The state shared by all components of this node's daemon."""

    def __init__(
        self,
        file_paths: FilePaths,
        settings: Settings,
        identity: Identity,
        saved_cluster: SavedCluster,
        membership: Membership,
        view: ClusterView,
        etcd_client: EtcdClient,
        store: Store,
        *,
        measurements: Measurements,
        prevents_quorum: bool = False,
    ) -> None:
        self.file_paths = file_paths
        self.settings = settings
        self.identity = identity
        self.node = identity.node
        self.saved_cluster = saved_cluster
        """The cluster's nodes, users and settings as last saved. The daemon uses them until it has read the store."""
        self.saved_cluster_file = _SavedClusterFile(file_paths, saved_cluster)
        self.supervisor = Supervisor()
        """Receives the errors of all non-essential tasks."""
        self.membership = membership
        self.view = view
        self.etcd_client = etcd_client
        self.store = store
        self.measurements = measurements
        self.prevents_quorum = prevents_quorum
        """True if this node may join an active cluster, but never forms a cluster."""
        self.timings = timings_of(saved_cluster.cluster)
        self.report: SentinelReport | None = None
        """The latest report of the sentinel. None if the sentinel has not reported yet."""
        self.processes: dict[str, int] = {}
        """The PIDs of this node's processes by name, as the sentinel last reported them. Empty before its report."""
        self.stopped_processes: set[str] = set()
        """The processes that this daemon has told the sentinel to stop. They are in `processes` until they exit."""
        self.cache_updated_at = 0.0
        """When the store last reported a change, in seconds since boot. 0 before the first read."""
        self.store_members: tuple[Member, ...] = ()
        """The etcd members, as etcd last listed them."""
        self.storage_holder = 0
        """The node that controls the quorum storage, as this node sees it; 0 if no node controls it."""
        self.key_prefix = key_prefix(identity.cluster_id)
        """The prefix of all of this cluster's keys in the store."""
        self._send: Callable[[channel.ToSentinel], None] | None = None
        self._stepped = asyncio.Event()
        self._steps = 0
        self._defer_until: float | None = None
        self._checked_after = WeakKeyDictionary[asyncio.Task[Any], int]()
        """For each periodic task, the daemon's step count before its last check."""
        self._began = boot_time_s()

    # ---------------------------------------------------------------- cluster state

    def nodes(self) -> tuple[NodeSpec, ...]:
        """Return the specs of all nodes, from the cache or, before the first read of etcd, from disk."""
        return tuple(known.record for known in self.view.nodes.values()) or self.saved_cluster.nodes

    def local_spec(self) -> NodeSpec:
        """Return this node's spec, from the cache or, before the first read of etcd, from disk."""
        return next(spec for spec in (*self.nodes(), *self.saved_cluster.nodes) if spec.node == self.node)

    def member_url_of(self, node: int) -> str:
        """Return the client URL of a node's etcd member."""
        return self.view.nodes[node].record.client_url

    def local_member_url(self) -> str:
        """Return the client URL of this node's etcd member, or "" if this node has no vote."""
        spec = self.local_spec()
        return spec.client_url if spec.votes else ""

    def other_member_urls(self) -> dict[str, str]:
        """Return the client URLs of the other voting etcd members, by node name."""
        return {spec.name: spec.client_url for spec in self.nodes() if spec.votes and spec.node != self.node}

    @property
    def quorum_spec(self) -> QuorumSpec:
        """The quorum configuration, from the cache or, before the first read of etcd, from disk."""
        return self.view.quorum_spec if self.cache_updated_at else self.saved_cluster.quorum

    @property
    def known_epoch(self) -> int:
        """The highest coordinator epoch (like a Raft term) that this node knows, from its cache or disk."""
        return max(self.view.authority.epoch, self.saved_cluster.epoch)

    def non_heartbeat_networks(self) -> tuple[str, ...]:
        """Return the names of the networks on which the nodes send no heartbeats."""
        view = self.view
        return networks_without_heartbeats(view) if view.nodes else self.saved_cluster.networks_without_heartbeats

    @property
    def installed_etcd(self) -> str:
        """The etcd version installed on this node; empty if not known yet."""
        return self.membership.software.etcd.installed

    def leads(self) -> bool:
        """Return True if this node is the coordinator: the cluster's leader, which places the groups."""
        return self.report is not None and self.membership.is_coordinator(self.view.authority, self.report)

    def is_up(self) -> bool:
        """Return True if etcd lists this node as up. A record from before the node's last restart does not count."""
        return self.membership.is_up(self.view.authority)

    def cache_age_s(self) -> float:
        """Return the seconds since etcd last reported a change. Before the first read, count from daemon start."""
        return boot_time_s() - (self.cache_updated_at or self._began)

    def heard(self) -> tuple[PeerObservation, ...]:
        """Return the heartbeat status of each peer, as the node's supervisor (the sentinel) last reported it."""
        return self.report.heard if self.report is not None else ()

    def receives_heartbeats_from(self, node: int) -> bool:
        """Return True if heartbeats from `node` are arriving."""
        return any(one.peer.node == node and not one.silent for one in self.heard())

    def wall_time(self) -> str:
        """Return the current UTC time in ISO 8601 with milliseconds. Use it only for display and records."""
        return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"

    def wall_time_s(self) -> float:
        """Return the Unix time. Leases never depend on it, because the wall clock can jump."""
        return datetime.now(UTC).timestamp()

    # ---------------------------------------------------------------- sentinel and steps

    @property
    def connected(self) -> bool:
        """True if there is a connection to the sentinel."""
        return self._send is not None

    def connect(self, send: Callable[[channel.ToSentinel], None]) -> None:
        """Set the callback that sends messages to the sentinel."""
        self._send = send

    def send_to_sentinel(self, message: channel.ToSentinel) -> None:
        """Send a message to the sentinel, or drop it if there is no connection."""
        if isinstance(message, channel.StopProcess):
            self.stopped_processes.add(message.name)
        elif isinstance(message, channel.RunProcess):
            self.stopped_processes.discard(message.name)
        if self._send is not None:
            self._send(message)

    def wake_waiting_tasks(self) -> None:
        """Wake the tasks that wait for the next iteration of the daemon's main loop."""
        if self._defer_until is not None and not self._are_leases_at_risk():
            self._defer_until = None
        self._steps += 1
        self._stepped.set()
        self._stepped = asyncio.Event()

    async def stepped(self) -> None:
        """Wait until the daemon's main loop has finished its next iteration."""
        await self._stepped.wait()

    async def defer_to_leases(self, unless: Callable[[], object] = bool) -> None:
        """Delay non-urgent work while a lease is at risk or a failover is under way, to keep load off etcd.

        The wait lasts at most twice the maximum failover time, and ends early if the callback `unless` returns True.
        """
        if not self._are_leases_at_risk():
            return
        if self._defer_until is None:
            self._defer_until = asyncio.get_running_loop().time() + 2 * self.timings.takeover_bound_s
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout_at(self._defer_until):
                while self._are_leases_at_risk() and not unless():
                    await self.stepped()

    def _are_leases_at_risk(self) -> bool:
        report = self.report
        if report is not None and (report.silent or report.suspended is not None):
            return True
        return any(known.record.suspicion is not None for known in self.view.authority.up().values())

    async def wait_for_next_check(self, interval_s: float) -> None:
        """Make a periodic task wait for about `interval_s`, and for at least one iteration of the daemon's main loop.

        This makes the periodic tasks of an idle node wake up together, which saves CPU time.
        """
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        assert task is not None
        due_s = loop.time() + interval_s
        if self._checked_after.get(task, self._steps) == self._steps:  # no step was taken during the last check
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(max(interval_s, MAX_PERIODIC_TASK_DELAY_S)):
                    await self.stepped()
        if due_s - loop.time() > interval_s / 10:
            await asyncio.sleep(due_s - loop.time())
        self._checked_after[task] = self._steps


class _SavedClusterFile:
    """Writes the cluster's node list, users and settings to the local disk in the background.

    The write runs in a thread: all nodes receive a change at the same time, and slow disks must not stall them all.
    """

    def __init__(self, file_paths: FilePaths, saved: SavedCluster) -> None:
        self._file_paths = file_paths
        self.saved = saved
        """The content that is on disk."""
        self._newest = saved
        self._changed = asyncio.Event()
        self._settled = asyncio.Event()
        self._settled.set()

    def update(self, content: SavedCluster) -> None:
        """Queue new content for `run` to write."""
        self._newest = content
        self._settled.clear()
        self._changed.set()

    async def flush(self) -> None:
        """Wait until the latest content is on disk, or its write has failed."""
        await self._settled.wait()

    async def run(self) -> None:
        """Write the file whenever `update` has queued new content. Never returns."""
        while True:
            self._changed.clear()
            content = self._newest
            try:
                if content != self.saved:
                    await in_thread(save_cluster, self._file_paths, content)
                    self.saved = content
            except OSError as problem:  # the next start reads the last saved content
                log.warning("node list", detail=f"the copy of the node list cannot be written: {problem}")
            finally:
                if not self._changed.is_set():
                    self._settled.set()
            await self._changed.wait()
