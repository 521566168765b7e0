"""Test when a node may rebuild its etcd member without an operator: never while another machine may be that node."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.network.discovery import is_machine_replaced
from quorate.core.quorum.member_rebuild import DUPLICATE_NODE_REBUILD_DELAY_S, rebuild_obstacle
from quorate.model import keys
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import AdapterStatus, HeartbeatPathsStatus, NodeAdaptersStatus

NOW_S = 5000.0


@pytest.fixture
def cluster() -> Cluster:
    """Return a cluster of three voters that are up. Node 3 has an older disk."""
    made = Cluster(3)
    for node in (1, 2, 3):
        made.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", votes=1))
    made.put(keys.node_status_key(3, "adapters"), NodeAdaptersStatus(node=3, incarnation="3.a"))
    return made


def violation(cluster: Cluster, incarnation: str = "3.a") -> str:
    return rebuild_obstacle(cluster.view, 3, incarnation, NOW_S)


def test_etcd_member_may_be_rebuilt_only_if_all_other_voters_are_up(cluster: Cluster) -> None:
    assert violation(cluster) == ""
    cluster.member(2, up=False)
    assert violation(cluster) == "another voter is down"


def test_copy_of_a_machine_does_not_rebuild_the_etcd_member_of_the_original(cluster: Cluster) -> None:
    assert violation(cluster, incarnation="3.copy") == "this node is not up"


def test_etcd_member_is_not_rebuilt_while_two_machines_claim_its_node(cluster: Cluster) -> None:
    cluster.put(keys.node_status_key(1, "paths"), HeartbeatPathsStatus(node=1, incarnation="1.a", duplicate_nodes=(3,)))
    assert violation(cluster) == "two machines use the identity of this node"


def test_member_is_not_rebuilt_within_a_minute_after_another_machine_became_its_node(cluster: Cluster) -> None:
    for ago_s, allowed in (
        (1.0, False),
        (DUPLICATE_NODE_REBUILD_DELAY_S - 1.0, False),
        (DUPLICATE_NODE_REBUILD_DELAY_S, True),
    ):
        status = NodeAdaptersStatus(node=3, incarnation="3.a", other_machine_at_s=NOW_S - ago_s)
        cluster.put(keys.node_status_key(3, "adapters"), status)
        assert (violation(cluster) == "") == allowed


def test_etcd_member_is_not_rebuilt_before_its_node_has_reported_its_interfaces(cluster: Cluster) -> None:
    cluster.member(3, incarnation_id="b")
    assert violation(cluster, incarnation="3.b") == "this node has not reported its network interfaces yet"


def test_a_machine_without_any_of_the_previous_interfaces_is_another_machine() -> None:
    def cards(*hardware: str) -> list[AdapterStatus]:
        return [AdapterStatus(name=f"eth{number}", hardware_address=one) for number, one in enumerate(hardware)]

    assert is_machine_replaced(cards("a", "b"), cards("c"))
    assert not is_machine_replaced(cards("a", "b"), cards("c", "b")), "one card was replaced"
    assert not is_machine_replaced(cards("a"), cards()), "its links are down"
    assert not is_machine_replaced(cards("", ""), cards("c"))
