"""Test the search for groups that no other node could take in a large cluster: its result and its limit."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.forecast.no_failover_target import search_groups_without_target
from quorate.model import keys
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec


def full(groups: int) -> Cluster:
    """Return a cluster with groups of different demands on node 1. Node 2 has no room for any of them."""
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    for node, capacity in ((1, 99), (2, 1)):
        cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", capacity={"memory": capacity}))
    for number in range(groups):
        cluster.group(f"g{number}", priority=2000 + number, demand={"memory": 2 + number})
        cluster.assigned(1, f"g{number}")
    return cluster


def test_search_for_failover_targets_is_limited_and_begins_with_important_groups() -> None:
    found = search_groups_without_target(full(5).view, 1000.0, max_checks=3)
    assert (found.without, found.not_checked) == ({1: ("g2", "g3", "g4")}, 2)
    assert search_groups_without_target(full(5).view, 1000.0).not_checked == 0


def test_group_that_can_preempt_another_one_has_a_failover_target() -> None:
    cluster = full(1)
    cluster.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", capacity={"memory": 2}))
    cluster.group("low", priority=100, demand={"memory": 1})
    cluster.assigned(2, "low")
    assert search_groups_without_target(cluster.view, 1000.0).without == {}
    cluster.group("low", priority=3000, demand={"memory": 1})
    assert search_groups_without_target(cluster.view, 1000.0).without == {1: ("g0",)}


def test_groups_with_enforced_affinity_have_a_failover_target_together_or_not() -> None:
    cluster = full(0)
    for group in ("one", "other"):
        cluster.group(group, affinity_class_names=("pair",), affinity_enforced=True)
        cluster.assigned(1, group)
    assert search_groups_without_target(cluster.view, 1000.0).without == {}
    cluster.node(2, paused=True)
    assert search_groups_without_target(cluster.view, 1000.0).without == {1: ("one", "other")}
