"""Keep what all parts of a node's service need: the node's identity, the data that it has read, and its connections.

Each part of the service gets the same `NodeContext`. What only one part needs is passed to that part by name. The
service updates the context before it tells its parts about a change of the database.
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
from quorate.core.authority.messages import Heard, Report
from quorate.core.cluster_view import ClusterView
from quorate.core.network.discovery import networks_without_heartbeats, timings_of
from quorate.model.nodes import NodeSpec
from quorate.model.quorum.configuration import QuorumSpec
from quorate.node.config.identity import Identity, Replica
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.replica_file import ReplicaFile
from quorate.ports.store import Store
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import Supervisor
from quorate.telemetry import Measurements
from quorate.wire import sentinel_channel as channel

LONGEST_REST_S: Final = 1.5
"""Seconds after which a regular check is made although the service takes no steps, for example at its start."""


def key_prefix(cluster_id: str) -> str:
    """Return the beginning of all keys of a cluster in the database."""
    return f"/quorate/{cluster_id}/"


class NodeContext:
    """Holds what every part of this node's service needs."""

    def __init__(
        self,
        file_paths: FilePaths,
        settings: Settings,
        identity: Identity,
        replica: Replica,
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
        self.replica = replica
        """The nodes, users and settings of the cluster, as this node last read them.

        The service uses this copy until it has read the database.
        """
        self.replica_file = ReplicaFile(file_paths, replica)
        self.supervisor = Supervisor()
        """Gets the errors of all work that is not essential."""
        self.membership = membership
        self.view = view
        self.etcd_client = etcd_client
        self.store = store
        self.measurements = measurements
        self.prevents_quorum = prevents_quorum
        """True if this node may join an active cluster, but never forms a cluster."""
        self.timings = timings_of(replica.cluster)
        self.report: Report | None = None
        """The latest report of the sentinel. None if the sentinel has not reported yet."""
        self.processes: dict[str, int] = {}
        """The ids of this node's processes by name, as the sentinel last reported them. Empty before its report."""
        self.replica_updated_at = 0.0
        """The time when the database last reported a change, in seconds since boot. 0 if it was not read yet."""
        self.store_members: tuple[Member, ...] = ()
        """The members of the database, as etcd last listed them."""
        self.storage_holder = 0
        """The node that controls the quorum storage, as this node sees it; 0 if no node controls it."""
        self.key_prefix = key_prefix(identity.cluster_id)
        """The beginning of all keys of this cluster in the database."""
        self._send: Callable[[channel.ToSentinel], None] | None = None
        self._stepped = asyncio.Event()
        self._steps = 0
        self._gives_way_until: float | None = None
        self._checked_after = WeakKeyDictionary[asyncio.Task[Any], int]()
        """For each task with regular checks: how many steps the service had taken before its last check."""
        self._began = boot_time_s()

    # ---------------------------------------------------------------- what is known

    def nodes(self) -> tuple[NodeSpec, ...]:
        """Return the specifications of all nodes.

        If the database was not read yet, this node's copy of them is used.
        """
        return tuple(known.record for known in self.view.nodes.values()) or self.replica.nodes

    def own_spec(self) -> NodeSpec:
        """Return this node's specification. If the database was not read yet, this node's copy of it is used."""
        return next(spec for spec in (*self.nodes(), *self.replica.nodes) if spec.node == self.node)

    def member_url_of(self, node: int) -> str:
        """Return the URL of a node's member of the database."""
        return self.view.nodes[node].record.client_url

    def own_member_url(self) -> str:
        """Return the URL of this node's member of the database. Return "" if this node has no vote."""
        spec = self.own_spec()
        return spec.client_url if spec.votes else ""

    def other_member_urls(self) -> dict[str, str]:
        """Return the URLs of the other nodes' database members that vote, by the name of the node."""
        return {spec.name: spec.client_url for spec in self.nodes() if spec.votes and spec.node != self.node}

    @property
    def quorum_spec(self) -> QuorumSpec:
        """The quorum configuration. If the database was not read yet, this node's copy of it is used."""
        return self.view.quorum_spec if self.replica_updated_at else self.replica.quorum

    @property
    def known_epoch(self) -> int:
        """An epoch on the newest timeline that this node knows, also before it has read the database."""
        return max(self.view.authority.epoch, self.replica.epoch)

    def quiet_networks(self) -> tuple[str, ...]:
        """Return the names of the networks on which the nodes send no heartbeats."""
        view = self.view
        return networks_without_heartbeats(view) if view.nodes else self.replica.networks_without_heartbeats

    @property
    def installed_etcd(self) -> str:
        """The version of the etcd with which this node starts a member; empty if it is not known yet."""
        return self.membership.software.etcd.installed

    def leads(self) -> bool:
        """Return True if this node acts as coordinator."""
        return self.report is not None and self.membership.leads(self.view.authority, self.report)

    def is_up(self) -> bool:
        """Return True if the database lists this incarnation of the node as up."""
        return self.membership.is_up(self.view.authority)

    def replica_age_s(self) -> float:
        """Return the seconds since the database last reported a change.

        If the database has not reported any change yet, the seconds count from the start of the service.
        """
        return boot_time_s() - (self.replica_updated_at or self._began)

    def heard(self) -> tuple[Heard, ...]:
        """Return what the sentinel last heard from each other node."""
        return self.report.heard if self.report is not None else ()

    def hears(self, node: int) -> bool:
        """Return True if heartbeats of the given node arrive."""
        return any(one.peer.node == node and not one.silent for one in self.heard())

    def wall_time(self) -> str:
        """Return the time of day in UTC, with milliseconds. The text is for people and records only."""
        return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"

    def wall_time_s(self) -> float:
        """Return the seconds since 1970. Leases never depend on this time, because the clock can jump."""
        return datetime.now(UTC).timestamp()

    # ---------------------------------------------------------------- sentinel and steps

    @property
    def connected(self) -> bool:
        """True if there is a connection to the sentinel."""
        return self._send is not None

    def connect(self, send: Callable[[channel.ToSentinel], None]) -> None:
        """From now on, use the function `send` to send messages to the sentinel."""
        self._send = send

    def send_to_sentinel(self, message: channel.ToSentinel) -> None:
        """Send a message to the sentinel. If the service is not connected to the sentinel, nothing is sent."""
        if self._send is not None:
            self._send(message)

    def wake_waiting_tasks(self) -> None:
        """Wake every task that waits for the next step of the service."""
        if self._gives_way_until is not None and not self._are_leases_at_risk():
            self._gives_way_until = None
        self._steps += 1
        self._stepped.set()
        self._stepped = asyncio.Event()

    async def stepped(self) -> None:
        """Wait until the service has finished its next step."""
        await self._stepped.wait()

    async def give_way(self, unless: Callable[[], object] = bool) -> None:
        """Wait while the database is needed for leases or a takeover. Call this before work that is not urgent.

        All waits of one risk end after twice the takeover bound, because a node can stay silent until a person acts.
        `unless` returns a true value if the work has become urgent.
        """
        if not self._are_leases_at_risk():
            return
        if self._gives_way_until is None:
            self._gives_way_until = asyncio.get_running_loop().time() + 2 * self.timings.takeover_bound_s
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout_at(self._gives_way_until):
                while self._are_leases_at_risk() and not unless():
                    await self.stepped()

    def _are_leases_at_risk(self) -> bool:
        report = self.report
        if report is not None and (report.silent or report.suspended is not None):
            return True
        return any(known.record.suspicion is not None for known in self.view.authority.up().values())

    async def rest(self, interval_s: float) -> None:
        """Wait before the next regular check of a task: at least `interval_s`, and until the service takes a step.

        The service takes a step when something changes, and about once a second otherwise. So a task checks soon after
        a change. On an idle node, all tasks check at the same moments, which costs little processor time.
        """
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        assert task is not None
        due_s = loop.time() + interval_s
        if self._checked_after.get(task, self._steps) == self._steps:  # no step was taken during the last check
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(max(interval_s, LONGEST_REST_S)):
                    await self.stepped()
        if due_s - loop.time() > interval_s / 10:
            await asyncio.sleep(due_s - loop.time())
        self._checked_after[task] = self._steps
