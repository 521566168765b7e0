"""React to changes in etcd: carry out a requested stop or eviction of this node, and apply new settings."""

from __future__ import annotations

from typing import Final

from quorate.core.authority.forced_epoch import timeline_of
from quorate.core.membership.keep_running import relies_on_fencing
from quorate.core.network.discovery import networks_without_heartbeats
from quorate.model import keys
from quorate.model.base import LocalValue
from quorate.model.records import WatchBatch
from quorate.node.config.identity import SavedCluster
from quorate.node.context import NodeContext
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.heartbeat_intervals import HeartbeatIntervalUpdater
from quorate.node.daemon.hosts import HostConnections
from quorate.node.daemon.peers import PeerEndpoints
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.daemon.self_eviction import SelfEvictionHandler
from quorate.node.daemon.shutdown import GracefulShutdown
from quorate.node.etcd.member import LocalMember
from quorate.node.log import log
from quorate.runtime.clock import boot_time_s

_ABOUT_NODES: Final = (
    keys.SPEC_NODE,
    keys.SPEC_CLUSTER,
    keys.SPEC_NETWORK,
    keys.SPEC_QUORUM,
    keys.SPEC_FAULT_DOMAINS,
    keys.USER,
)


class StoreChangeHandler(LocalValue):
    """Updates the daemon's components after each change in the cluster database."""

    context: NodeContext
    run_loop: RunLoop
    decisions: DaemonStateMachine
    member: LocalMember
    hosts: HostConnections
    shutdown: GracefulShutdown
    own_eviction: SelfEvictionHandler
    intervals: HeartbeatIntervalUpdater
    peers: PeerEndpoints

    def on_change(self, batch: WatchBatch | None) -> None:
        """React to store changes. `batch` is None after a full reload of the store."""
        if batch is not None and not batch.changes:  # only a progress notification
            self.context.cache_updated_at = boot_time_s()
            self.run_loop.step_if_needed()
            return
        if batch is None:
            # The other nodes have a majority without this node's member, so the member may start now.
            if self.context.prevents_quorum:
                self.run_loop.spawn(self.member.start())
            self.hosts.start(self.run_loop.tasks)
        self.hosts.notifier.on_change(None if batch is None else (change.key for change in batch.changes))
        self.context.cache_updated_at = boot_time_s()
        self.decisions.clear_stopping()
        if self.decisions.being_stopped and not self.shutdown.in_progress:
            self.run_loop.spawn(self.shutdown.run())  # a previous daemon of this incarnation began the stop
        self.own_eviction.check()
        if not self.own_eviction.is_removed:
            if batch is None or any(change.key.startswith(keys.SPEC_RESOURCE) for change in batch.changes):
                self.hosts.stop_unused_hosts()
            if batch is None or any(_affects_nodes(change.key) for change in batch.changes):
                self.intervals.update()
                self.peers.publish()
                self._save_cluster()
            elif self._may_keep_running() != self.context.saved_cluster.keeps_running:
                self._save_cluster()
        self.run_loop.step()

    def _may_keep_running(self) -> bool:
        view = self.context.view
        return relies_on_fencing(view) or any(one.record.keeps_running for one in view.authority.members.values())

    def _save_cluster(self) -> None:
        context, view = self.context, self.context.view
        if (
            view.cluster is None
            or not view.nodes
            or timeline_of(view.authority.epoch) < timeline_of(context.known_epoch)
        ):
            return
        log.set_level(context.settings.log_level, view.cluster.record.log_level)
        context.saved_cluster = SavedCluster(
            cluster_id=context.identity.cluster_id,
            cluster=view.cluster.record,
            nodes=tuple(known.record for _, known in sorted(view.nodes.items())),
            users={key: known.record for key, known in sorted(view.users.items())},
            quorum=view.quorum_spec,
            networks_without_heartbeats=networks_without_heartbeats(view),
            epoch=view.authority.epoch,
            keeps_running=self._may_keep_running(),
        )
        context.saved_cluster_file.update(context.saved_cluster)


def _affects_nodes(key: str) -> bool:
    return key.startswith(_ABOUT_NODES) or (key.startswith(keys.STATUS) and key.endswith("/store"))
