"""The context of one node with a store in memory, without processes, for tests of single parts of the daemon."""

from __future__ import annotations

from pathlib import Path

from fakes.store_memory import MemoryClient, MemoryStore

from quorate.adapters.etcd.client import EtcdClient
from quorate.core.authority.membership import Membership
from quorate.core.network.discovery import timings_of
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.records import StorePosition, WatchEvent
from quorate.node.config.identity import Identity, SavedCluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.context import NodeContext
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.store_client import PrefixedStore
from quorate.telemetry import Measurements

CLUSTER = ClusterSpec(id="c-1", name="alpha")


class SmallNode:
    """Node 1 of cluster alpha. `know` changes its cache as the watch would."""

    def __init__(self, root: Path) -> None:
        replica = SavedCluster(cluster_id=CLUSTER.id, cluster=CLUSTER, nodes=(NodeSpec(node=1, name="n1"),))
        self.decisions = DaemonStateMachine(
            Membership(1, timings_of(CLUSTER), boot_id="b", new_incarnation=lambda: "1.a", now=0.0),
            wall_s=lambda: 0.0,
            now=0.0,
        )
        self.memory = MemoryStore()
        self.client: MemoryClient = self.memory.client()
        self.context = NodeContext(
            FilePaths(root),
            Settings(),
            Identity(cluster_id=CLUSTER.id, cluster_name="alpha", node=1, name="n1"),
            replica,
            self.decisions.membership,
            self.decisions.view,
            EtcdClient(()),
            PrefixedStore(self.client, "p/"),
            measurements=Measurements(),
        )
        self._revision = 1

    def know(self, key: str, value: Value) -> None:
        self._revision += 1
        self.decisions.on_watch(StorePosition(1, self._revision), [WatchEvent(key, encode(value), self._revision)])

    async def follow(self) -> None:
        """Let the cache follow the store, until canceled."""
        async for batch in self.context.store.watch("", after_revision=self.memory.engine.revision):
            self.decisions.on_watch(StorePosition(1, batch.position.revision + 1000), batch.changes)

    def member(self, node: int, *, up: bool = True) -> None:
        self.know(keys.member_key(node), MemberRecord(node=node, state="up" if up else "down", incarnation=f"{node}.a"))
        self.know(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}"))
