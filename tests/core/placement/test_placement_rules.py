"""Test each rule of placement: what excludes a node, what favours it, and the order of rules."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.placement.choose import Placement, placement_violation, rank_nodes
from quorate.core.placement.preemption import plan_preemption
from quorate.core.placement.ranking import PlacementMode
from quorate.core.placement.state import PlacementState
from quorate.model import keys
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.resources.workload import Assignment, GroupSpec


def preempted_groups(placement_state: PlacementState, group: GroupSpec) -> tuple[str, ...]:
    """Return the groups that must be preempted for this group."""
    room = plan_preemption(placement_state, group)
    return room.preempted_groups if room is not None else ()


def cluster_set(cluster: Cluster, **fields: object) -> None:
    """Set common properties of the cluster."""
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", **fields))


def node_set(cluster: Cluster, node: int, **fields: object) -> None:
    """Set common properties of a node."""
    cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", **fields))


def hosted(cluster: Cluster, group: str, node: int, **spec: object) -> None:
    """Add a group that should be online and is on that node."""
    cluster.group(group, **spec)
    cluster.assigned(node, group)


def asked(
    cluster: Cluster, mode: PlacementMode = "place", owner: int = 0, without: frozenset[int] = frozenset()
) -> Placement:
    return rank_nodes(cluster.view, cluster.view.groups["g"].record, mode, owner=owner, without=without)


def order(placement: Placement) -> list[int]:
    return [candidate.node for candidate in placement.candidates]


def test_group_avoids_a_preferred_owner_that_has_a_group_of_its_anti_affinity_class() -> None:
    cluster = Cluster(3)
    hosted(cluster, "other", 1, anti_affinity_class_names=("Twins",))
    cluster.group(preferred_owners=(1, 2), anti_affinity_class_names=("twins",))
    placement = asked(cluster)
    assert order(placement) == [2, 3, 1]
    assert placement.candidates[2].reason.code == "anti_affinity"


def test_preferred_owner_is_used_if_every_node_has_a_group_of_the_class() -> None:
    cluster = Cluster(2)
    for node in (1, 2):
        hosted(cluster, f"other{node}", node, anti_affinity_class_names=("twins",))
    cluster.group(preferred_owners=(2,), anti_affinity_class_names=("twins",))
    assert order(asked(cluster)) == [2, 1]


@pytest.mark.parametrize("by", ["cluster", "group"])
def test_group_with_enforced_anti_affinity_does_not_run_beside_the_other_group(by: str) -> None:
    cluster = Cluster(1)
    cluster_set(cluster, cluster_enforced_anti_affinity=by == "cluster")
    hosted(cluster, "other", 1, anti_affinity_class_names=("twins",))
    cluster.group(anti_affinity_class_names=("twins",), anti_affinity_enforced=by == "group")
    placement = asked(cluster)
    assert (order(placement), [reason.code for reason in placement.against]) == ([], ["anti_affinity"])


def test_offline_group_is_placed_without_regard_to_affinity_and_capacity() -> None:
    cluster = Cluster(1)
    hosted(cluster, "other", 1, anti_affinity_class_names=("twins",))
    cluster.group(
        online=False,
        affinity_class_names=("pair",),
        affinity_enforced=True,
        demand={"memory": 1},
        anti_affinity_class_names=("twins",),
        anti_affinity_enforced=True,
    )
    assert order(asked(cluster)) == [1]
    made = cluster.carry_out()
    assert (made.owner, made.phase) == (1, "run")
    assert placement_violation(cluster.view, cluster.view.groups["g"].record, 1) is None
    found = placement_violation(cluster.view, cluster.view.groups["g"].record, 1, runs=True)
    assert found is not None
    assert found.code == "anti_affinity"


def test_new_group_that_cannot_run_anywhere_waits_on_a_possible_owner() -> None:
    cluster = Cluster(2)
    cluster.group(demand={"memory": 1})
    cluster.resource("r", possible_owners=(2,))
    made = cluster.carry_out()
    assert (made.owner, made.phase, made.cause) == (2, "hold", "created")
    assert {reason.code for reason in made.reasons} == {"not_possible_owner", "lacks_capacity"}


def test_group_with_enforced_anti_affinity_may_stay_on_its_own_node() -> None:
    cluster = Cluster(2)
    cluster.group(anti_affinity_class_names=("twins",), anti_affinity_enforced=True)
    cluster.assigned(1)
    assert placement_violation(cluster.view, cluster.view.groups["g"].record, 1) is None


def test_anti_affinity_by_site_excludes_every_node_of_that_site() -> None:
    cluster = Cluster(3)
    for node, site in ((1, "east"), (2, "East"), (3, "west")):
        node_set(cluster, node, site=site)
    hosted(cluster, "other", 1, anti_affinity_class_names=("twins",))
    cluster.group(anti_affinity_class_names=("twins",), anti_affinity_enforced=True, separation_level="site")
    assert order(asked(cluster)) == [3]


def test_group_prefers_the_node_of_its_affinity_class_and_needs_it_if_enforced() -> None:
    cluster = Cluster(3)
    hosted(cluster, "other", 3, affinity_class_names=("pair",))
    cluster.group(preferred_owners=(1,), affinity_class_names=("pair",))
    assert order(asked(cluster))[0] == 3
    cluster.group(preferred_owners=(1,), affinity_class_names=("pair",), affinity_enforced=True)
    placement = asked(cluster)
    assert order(placement) == [3]
    assert {reason.code for reason in placement.against} == {"companions_elsewhere"}


def test_preferred_site_of_a_group_comes_before_that_of_the_cluster() -> None:
    cluster = Cluster(3)
    for node, site in ((1, "east"), (2, "west"), (3, "north")):
        node_set(cluster, node, site=site)
    cluster_set(cluster, preferred_site="West")
    cluster.group()
    assert order(asked(cluster))[0] == 2
    cluster.group(preferred_site="north")
    assert order(asked(cluster))[0] == 3


def test_group_fails_over_within_its_site_to_the_node_with_the_fewest_groups() -> None:
    cluster = Cluster(5)
    for node in range(1, 6):
        node_set(cluster, node, site="east" if node == 1 else "west")
    hosted(cluster, "other", 3)
    cluster.group()
    cluster.assigned(2)
    assert order(asked(cluster, "failover", owner=2, without=frozenset({2}))) == [4, 5, 3, 1]
    cluster.member(4, up=False)
    assert order(asked(cluster, "failover", owner=2, without=frozenset({2}))) == [5, 3, 1]


def test_node_without_a_vote_runs_groups_like_any_other() -> None:
    cluster = Cluster(2)
    node_set(cluster, 2, weight=0, votes=0)
    cluster.group(preferred_owners=(2,))
    assert order(asked(cluster)) == [2, 1]
    assert cluster.carry_out().owner == 2


def test_group_is_placed_on_its_last_node_again_unless_it_is_not_sticky() -> None:
    cluster = Cluster(3)
    hosted(cluster, "other", 2)
    cluster.group()
    cluster.assigned(2)
    assert order(asked(cluster, owner=2)) == [2, 1, 3]
    cluster.group(sticky=False)
    assert order(asked(cluster, owner=2)) == [1, 3, 2]


def test_groups_of_a_spread_class_go_to_different_racks_before_groups_are_counted() -> None:
    cluster = Cluster(3)
    for node, rack in ((1, "r1"), (2, "r1"), (3, "r2")):
        node_set(cluster, node, fault_domain=(rack,))
    hosted(cluster, "one", 1, spread_class_names=("web",))
    for number in range(3):
        hosted(cluster, f"load{number}", 3)
    cluster.group(spread_class_names=("web",), separation_level="fault_domain")
    assert order(asked(cluster)) == [3, 2, 1]


def test_groups_kept_apart_go_to_another_site_if_possible_and_otherwise_to_another_rack() -> None:
    cluster = Cluster(5)
    for node, site, rack in ((1, "a", "r1"), (2, "a", "r1"), (3, "a", "r2"), (4, "a", "r2"), (5, "b", "r3")):
        node_set(cluster, node, site=site, fault_domain=(rack,))
    hosted(cluster, "one", 1, anti_affinity_class_names=("db",))
    cluster.group(anti_affinity_class_names=("db",))
    assert order(asked(cluster)) == [5, 3, 4, 2, 1]
    assert asked(cluster).candidates[1].reason.code == "nearby"
    hosted(cluster, "two", 5, anti_affinity_class_names=("db",))
    assert order(asked(cluster)) == [3, 4, 2, 1, 5]


def test_node_without_enough_capacity_is_excluded_and_the_emptier_one_comes_first() -> None:
    cluster = Cluster(3)
    node_set(cluster, 1, capacity={"memory": 8, "license": 1})
    node_set(cluster, 2, capacity={"memory": 16, "license": 1})
    node_set(cluster, 3, capacity={"memory": 64})
    hosted(cluster, "other", 1, demand={"memory": 2})
    cluster.group(demand={"memory": 4, "license": 1})
    placement = asked(cluster)
    assert order(placement) == [2, 1]
    assert [(r.node, r.code, r.subject) for r in placement.against] == [(3, "lacks_capacity", "license")]
    cluster.group(demand={"memory": 7})
    assert 1 not in order(asked(cluster))


def test_groups_of_lowest_priority_are_preempted_first_and_only_as_many_as_needed() -> None:
    cluster = Cluster(1)
    cluster_set(cluster)
    node_set(cluster, 1, capacity={"memory": 10})
    for name, priority, amount in (("low", 500, 3), ("middle", 1500, 4), ("never", 3000, 3)):
        hosted(cluster, name, 1, priority=priority, demand={"memory": amount})
    cluster.group(priority=2500, demand={"memory": 3})
    spec = cluster.view.groups["g"].record
    assert preempted_groups(PlacementState(cluster.view), spec) == ("low",)
    cluster.group(priority=2500, demand={"memory": 6})
    assert preempted_groups(PlacementState(cluster.view), cluster.view.groups["g"].record) == ("low", "middle")
    cluster.group(priority=4000, demand={"memory": 9})
    assert (
        preempted_groups(PlacementState(cluster.view), cluster.view.groups["g"].record) == ()
    )  # the third is never preempted
    cluster.group(priority=400, demand={"memory": 3})
    assert preempted_groups(PlacementState(cluster.view), cluster.view.groups["g"].record) == ()


def test_no_group_is_preempted_if_the_other_group_could_still_not_run_there() -> None:
    cluster = Cluster(2)
    cluster_set(cluster)
    for node in (1, 2):
        node_set(cluster, node, capacity={"memory": 2})
    hosted(cluster, "full", 1, demand={"memory": 2}, affinity_class_names=("pair",))
    hosted(cluster, "low", 2, priority=0, demand={"memory": 1}, affinity_class_names=("pair",))
    cluster.group(demand={"memory": 2}, affinity_class_names=("pair",), affinity_enforced=True)
    assert preempted_groups(PlacementState(cluster.view), cluster.view.groups["g"].record) == ()
    hosted(cluster, "mate", 2, affinity_class_names=("pair",))
    assert preempted_groups(PlacementState(cluster.view), cluster.view.groups["g"].record) == ()
    hosted(cluster, "low", 2, priority=0, demand={"memory": 1})
    assert preempted_groups(PlacementState(cluster.view), cluster.view.groups["g"].record) == ("low",)
    cluster.assigned(2, "mate", number=2, phase="hold")  # about to stop itself
    assert preempted_groups(PlacementState(cluster.view), cluster.view.groups["g"].record) == ()


def test_groups_that_are_placed_together_are_spread_over_the_nodes() -> None:
    cluster = Cluster(2)
    for number in range(4):
        cluster.group(f"g{number}")
    placement_state = PlacementState(cluster.view)
    chosen = []
    for number in range(4):
        spec = cluster.view.groups[f"g{number}"].record
        best = rank_nodes(placement_state, spec, "place").best
        assert best is not None
        chosen.append(best.node)
        placement_state.apply_assignment(spec, Assignment(group=spec.id, owner=best.node, incarnation="", number=1))
    assert chosen == [1, 2, 1, 2]
    assert not list(cluster.view.occupancy.nodes())
