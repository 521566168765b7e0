"""What the daemon sends the sentinel about the other nodes: their addresses, and how much to record of each path."""

from __future__ import annotations

from pathlib import Path

from in_memory.node_context import CLUSTER, SmallNode

from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.node.daemon.peers import PeerEndpoints
from quorate.wire import sentinel_channel as channel


def announced(node: SmallNode) -> channel.SetPeerAddresses:
    sent: list[channel.ToSentinel] = []
    node.context.connect(sent.append)
    PeerEndpoints(node.context, lambda: True).publish()
    (peers,) = sent
    assert isinstance(peers, channel.SetPeerAddresses)
    return peers


def test_sentinel_gets_only_the_addresses_in_networks_for_cluster_traffic(tmp_path: Path) -> None:
    node, addresses = SmallNode(tmp_path), dict[str, str]()
    for number, role in enumerate(("none", "cluster", "client", "both")):
        network = NetworkSpec(id=role, name=role, prefixes=(f"10.0.{number}.0/24",), role=role)
        node.know(keys.SPEC_NETWORK + role, network)
        addresses[role] = f"10.0.{number}.2"
    node.know(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", addresses=addresses))
    assert announced(node).addresses[2] == {"cluster": "10.0.1.2", "both": "10.0.3.2"}


def test_sentinel_gets_the_route_history_length_of_the_cluster(tmp_path: Path) -> None:
    node = SmallNode(tmp_path)
    node.context.saved_cluster = replace(node.context.saved_cluster, cluster=replace(CLUSTER, route_history_length=3))
    assert announced(node).history_length == 3
