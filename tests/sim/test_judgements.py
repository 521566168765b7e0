"""How the simulator judges outages: which ones are allowed, which are needless, and which nodes a fault affects."""

from __future__ import annotations

import pytest
from simulator.checkers import Violation
from simulator.faults import inject, touched
from simulator.options import Fault, FaultKind, Options
from simulator.run import judge
from simulator.world import World

from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Put
from quorate.model.resources.workload import GroupIntent

pytestmark = pytest.mark.slow

CALM = Options(seed=5, nodes=5, groups=2, timings=FAST_TIMINGS, end_s=30.0, quiet_after_s=30.0, nothing_ends=True)


def settled(options: Options = CALM) -> World:
    """Return a cluster on which everything runs, and nothing has failed yet."""
    world = World(options)
    world.run(until=3.0)
    assert world.whole()
    return world


def test_lease_that_expires_although_the_store_is_reachable_is_needless() -> None:
    world = settled(replace(CALM, nothing_ends=False))
    world.ends(world.nodes[2], "the lease expired")
    assert "node 2 ended all its resources" in judge(world)


def test_node_that_could_not_reach_the_store_may_lose_its_lease() -> None:
    world = settled(replace(CALM, nothing_ends=False))
    world.troubles.interrupt(2)
    world.ends(world.nodes[2], "the lease expired")
    assert judge(world) == ""


def test_only_a_node_that_a_fault_affects_may_stop_its_groups() -> None:
    world = settled()
    inject(world, Fault(6.0, "power_off", (3,)))
    for node in (3, 4):
        world.troubles.interrupt(node)
        world.ends(world.nodes[node], "the lease expired")
    (needless,) = world.checker.needless
    assert needless.startswith("node 4")


def test_node_that_stops_its_groups_by_order_without_a_fault_is_needless() -> None:
    world = settled()
    world.ends(world.nodes[4], "ordered by the daemon")
    assert world.checker.needless


def test_owner_may_stop_its_group_only_after_a_resource_has_failed() -> None:
    world = settled()
    owner = next(node for node in world.nodes.values() if any(group == "g1" for group, _ in node.host.states))
    world.stopped(owner, "g1")
    assert "although it should run there" in judge(world)
    world.checker.needless.clear()
    world.troubles.failed("g1", owner.number)
    world.stopped(owner, "g1")  # allowed: it depends on a failed resource
    assert judge(world) == ""


def test_node_that_changes_a_desired_state_violates_a_guarantee() -> None:
    world = settled()
    intent = GroupIntent(persistent_state=True, own_states={"r": False})
    with pytest.raises(Violation, match="desired state"):
        world.store.execute((), (Put(f"{keys.INTENT_GROUP}g1", encode(intent)),))


def test_cluster_that_does_not_recover_in_time_is_judged_a_failure() -> None:
    world = settled(replace(CALM, quiet_after_s=5.0))
    world.recovered_at = 0.0
    world.timeline.now = 5.0 + CALM.recovery_timeout_s + 1.0
    assert judge(world).startswith("progress")


@pytest.mark.parametrize(("ended_at", "late_s", "is_failure"), [(6.0, 1.0, False), (6.0, 3.0, True), (4.0, 1.0, True)])
def test_recovery_may_be_late_only_by_a_longer_lease_that_ended_after_the_last_fault(
    ended_at: float, late_s: float, *, is_failure: bool
) -> None:
    world = settled(replace(CALM, quiet_after_s=5.0))
    world.longer_lease_ended = ended_at, 2.0
    world.recovered_at = world.timeline.disturbed_until + CALM.recovery_timeout_s + late_s
    world.timeline.now = world.recovered_at + 5.0
    assert judge(world).startswith("progress") == is_failure


@pytest.mark.parametrize(
    ("kind", "nodes", "duration_s", "expected"),
    [
        ("power_off", (2,), 0.0, {2}),
        ("power_off", (1, 2, 3), 0.0, {1, 2, 3, 4, 5}),
        ("freeze_node", (2,), FAST_TIMINGS.suspicion_s - 0.01, set()),
        ("freeze_node", (2,), FAST_TIMINGS.lease_s, {2}),
        ("kill_service", (2,), 0.0, set()),
        ("hang_service", (1, 2, 3, 4), 4.0, set()),
        ("hang_service", (1, 2, 3, 4, 5), 4.0, {1, 2, 3, 4, 5}),
        ("stall_store", (), 4.0, set()),
        ("cut_store", (1,), 4.0, set()),
        ("cut", (1, 2), 0.0, set()),
        ("partition", (1, 2), 0.0, {1, 2}),
        ("break_host", (2,), 1.0, set()),
    ],
)
def test_fault_affects_exactly_the_nodes_that_may_lose_their_resources(
    kind: FaultKind, nodes: tuple[int, ...], duration_s: float, expected: set[int]
) -> None:
    world = settled()
    fault = Fault(6.0, kind, nodes, duration_s)
    inject(world, fault)
    assert touched(world, fault) == expected


def test_groups_that_are_kept_apart_must_not_run_on_the_same_node() -> None:
    world = settled(replace(CALM, kept_apart=True))
    (there,) = world.checker.active["g2"]
    world.checker.active["g1"].clear()
    with pytest.raises(Violation, match="kept apart: group g1 is active together with"):
        world.checker.activated("g1", there, world.now)
