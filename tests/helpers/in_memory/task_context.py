"""The context of a node for tests of single tasks: the test provides what the node knows and hears."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import override

import pytest
from fakes.store_memory import MemoryStore

from quorate.adapters.etcd.client import EtcdClient
from quorate.core.authority.membership import Membership
from quorate.core.authority.messages import PeerObservation, SentinelReport
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.node.config.identity import Identity, SavedCluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.context import NodeContext
from quorate.ports.store import Store
from quorate.telemetry import Measurements
from quorate.wire import sentinel_channel as channel

NOWHERE = Path("/nowhere")
REPORT = SentinelReport(serial=1, now=1.0, incarnation="2.a", lease_until=9.0, ended="", released_epoch=0, acting=False)
"""A report of the sentinel of node 2, which is up with a valid lease and hears no other node."""


class GivenContext(NodeContext):
    """The context of a node that is up and the coordinator, until the test changes that."""

    def __init__(
        self,
        view: ClusterView | None = None,
        store: Store | None = None,
        *,
        node: int = 1,
        nodes: Sequence[NodeSpec] = (),
        root: Path = NOWHERE,
        etcd_client: EtcdClient | None = None,
        settings: Settings | None = None,
        cluster_id: str = "test",
    ) -> None:
        cluster = ClusterSpec(id=cluster_id, name="test")
        super().__init__(
            FilePaths(root),
            settings or Settings(),
            Identity(cluster_id=cluster_id, cluster_name="test", node=node, name=f"node{node}"),
            SavedCluster(cluster_id=cluster_id, cluster=cluster, nodes=tuple(nodes)),
            Membership(node, FAST_TIMINGS, boot_id="b", new_incarnation=lambda: f"{node}.a", now=0.0),
            view or ClusterView(),
            etcd_client or EtcdClient(()),
            store or MemoryStore().client(),
            measurements=Measurements(),
        )
        self.timings = FAST_TIMINGS
        self.is_coordinator = True
        self.is_listed_as_up = True
        self.urls: Mapping[int, str] | None = None
        """The addresses of all etcd members, by node. None: those of the nodes' specs."""
        self.heard_nodes: Sequence[PeerObservation] = ()
        self.clock: Callable[[], float] | None = None
        """The time of day, in seconds since 1970. None: the real one."""
        self.wait_for_step: Callable[[], Awaitable[None]] | None = None
        """What a task does while it waits for the next step. None: it waits for `wake_waiting_tasks`."""
        self.sent: list[channel.ToSentinel] = []
        """All messages to the sentinel."""
        self.connect(self.sent.append)

    @override
    def leads(self) -> bool:
        return self.is_coordinator

    @override
    def is_up(self) -> bool:
        return self.is_listed_as_up

    @override
    def heard(self) -> tuple[PeerObservation, ...]:
        return tuple(self.heard_nodes) or super().heard()

    @override
    def wall_time_s(self) -> float:
        return self.clock() if self.clock is not None else super().wall_time_s()

    @override
    async def stepped(self) -> None:
        await (self.wait_for_step() if self.wait_for_step is not None else super().stepped())

    @override
    def member_url_of(self, node: int) -> str:
        return self.urls[node] if self.urls is not None else super().member_url_of(node)

    @override
    def local_member_url(self) -> str:
        return self.urls.get(self.node, "") if self.urls is not None else super().local_member_url()

    @override
    def other_member_urls(self) -> dict[str, str]:
        if self.urls is None:
            return super().other_member_urls()
        return {f"node{node}": url for node, url in self.urls.items() if node != self.node}


def logged(capsys: pytest.CaptureFixture[str]) -> list[str]:
    """Return the sentences that the daemon has logged since the last call."""
    return [json.loads(line).get("detail", "") for line in capsys.readouterr().err.splitlines()]
