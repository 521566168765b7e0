"""Networks that fail in part: membership settles in bounded time, and nodes without a fault are not affected.

The runs use `nothing_ends`: a run fails if a node stops anything although no fault affects this node.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations

import pytest
from in_soak import first
from simulator.options import Options, recovery_bound_s
from simulator.run import judge
from simulator.scenarios import network_scripts as scripts
from simulator.scenarios.scripts import coordinator
from simulator.world import World

from quorate.core.authority.timings import DEFAULT_TIMINGS, FAST_TIMINGS, Timings
from quorate.model.base import replace

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

BEGIN_S = 8.0
WATCHED_HEARTBEATS = 100
"""For so many heartbeats the tests watch membership after it should have settled."""
Script = Callable[[World], None]


def calm(nodes: int, seed: int, timings: Timings = DEFAULT_TIMINGS) -> World:
    """Return a healthy cluster just before its networks fail. The failure lasts until `quiet_after_s`."""
    options = Options(
        seed=seed,
        nodes=nodes,
        groups=nodes,
        timings=timings,
        quiet_after_s=BEGIN_S + settles_within_s(timings) + WATCHED_HEARTBEATS * timings.heartbeat_s,
        drift=0.01,
        nothing_ends=True,
    )
    quiet = options.quiet_after_s
    world = World(replace(options, end_s=quiet + 2 * options.recovery_timeout_s, may_end_at_s=quiet + 2.0))
    world.run(until=BEGIN_S)
    assert world.whole()
    return world


def settles_within_s(timings: Timings) -> float:
    return 2 * recovery_bound_s(timings) + 4 * timings.suspicion_s


def settled(world: World) -> frozenset[int]:
    """Return the nodes that are up when membership should have settled. It must not change until the networks work."""
    world.run(until=BEGIN_S + settles_within_s(world.options.timings))
    up, records = scripts.up(world), scripts.members(world)
    world.run(until=world.options.quiet_after_s)
    after = scripts.members(world)
    assert {n: after[n].incarnation for n in up} == {n: records[n].incarnation for n in up}, "a healthy life went on"
    assert scripts.up(world) == up
    assert world.checker.needless == []
    return up


def staying(world: World) -> frozenset[int]:
    """Return the nodes in every largest set of nodes that all hear each other. No other node is sure to stay."""
    for size in range(len(world.nodes), 0, -1):
        largest = [
            frozenset(some)
            for some in combinations(world.nodes, size)
            if all(world.media.connected(one, other) for one, other in combinations(some, 2))
        ]
        if largest:
            return frozenset.intersection(*largest)
    raise AssertionError("a node hears itself")


def healed(world: World) -> None:
    """Repair the networks, and check that every node returns and everything runs."""
    world.media.heal()
    world.store.answer_delay.clear()
    world.run()
    assert judge(world) == ""
    assert scripts.up(world) == frozenset(world.nodes)


def of(world: World, who: str) -> int:
    """Return the coordinator, or a node that is not the coordinator."""
    acting = coordinator(world)
    return acting if who == "coordinator" else next(n for n in world.nodes if n != acting)


@pytest.mark.timeout(120)
@pytest.mark.parametrize(
    "timings",
    [pytest.param(DEFAULT_TIMINGS, id="default"), pytest.param(FAST_TIMINGS, id="fast", marks=pytest.mark.soak)],
)
@pytest.mark.parametrize("who", ["coordinator", "member"])
@pytest.mark.parametrize(
    "fault", [pytest.param(scripts.deafen, id="deaf"), pytest.param(scripts.mute, id="mute", marks=pytest.mark.soak)]
)
@pytest.mark.parametrize("nodes", first(1, [3, 5]))
def test_only_the_node_that_cannot_send_or_receive_is_declared_down(
    nodes: int, fault: Callable[[World, int], None], who: str, timings: Timings
) -> None:
    world = calm(nodes, seed=nodes, timings=timings)
    victim = of(world, who)
    fault(world, victim)
    assert settled(world) == frozenset(world.nodes) - {victim}
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("seed", first(1, range(4)))
@pytest.mark.parametrize("who", first(1, ["coordinator", "member"]))
def test_two_nodes_that_do_not_hear_each_other_stay_up_if_a_third_hears_both(who: str, seed: int) -> None:
    """Design §4, after rule 14: if one node hears all others, no node must leave. Another coordinator resigns."""
    world = calm(5, seed)
    before = scripts.members(world)
    one = of(world, who)
    other = next(n for n in sorted(world.nodes, reverse=True) if n not in (one, coordinator(world)))
    scripts.separate(world, one, other)
    assert settled(world) == frozenset(world.nodes)
    assert coordinator(world) not in (one, other)
    assert {n: record.incarnation for n, record in scripts.members(world).items()} == {
        n: record.incarnation for n, record in before.items()
    }
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize(
    ("nodes", "who"),
    [
        (4, "coordinator"),
        pytest.param(5, "coordinator", marks=pytest.mark.soak),
        pytest.param(5, "member", marks=pytest.mark.soak),
    ],
)
def test_only_a_majority_runs_as_the_cluster_after_a_partition(nodes: int, who: str) -> None:
    """Two nodes are cut off from the others. Without a majority, no side goes on."""
    world = calm(nodes, seed=nodes)
    one = of(world, who)
    small = {one, next(n for n in world.nodes if n not in (one, coordinator(world)))}
    large = world.nodes.keys() - small
    scripts.affect(world, world.nodes)
    for here in small:
        for there in large:
            scripts.silence(world, here, there)
            scripts.silence(world, there, here)
    world.run(until=BEGIN_S + settles_within_s(world.options.timings))
    running = {node for group in world.checker.active.values() for node in group}
    acting, able = set(world.checker.acting), {n for n in world.nodes if world.media.reaches_store(n, world.now)}
    if nodes == 5:
        assert (running, able) == (large, large)
        assert acting < large
    else:
        assert running == acting == able == set()
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("seed", first(1, range(4)))
def test_at_least_three_of_five_nodes_stay_up_if_no_node_hears_all_others(seed: int) -> None:
    """Cuts 1-2, 3-4 and 5-1: if node 1, 3 or 4 leaves, one node hears all the others."""
    world = calm(5, seed)
    scripts.affect(world, world.nodes)
    for one, other in ((1, 2), (3, 4), (5, 1)):
        scripts.separate(world, one, other)
    up = settled(world)
    assert len(up) >= 3
    (leader,) = world.checker.acting
    assert all(world.media.connected(leader, n) for n in up)
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("seed", first(1, range(6)))
def test_nodes_that_are_up_agree_on_membership_after_random_one_way_cuts(seed: int) -> None:
    """Random one-way cuts affect two nodes. One coordinator remains, and it reaches every node that is up."""
    world = calm(5, seed)
    first, second = list(world.nodes)[seed % 4 : seed % 4 + 2]
    scripts.affect(world, [first, second])
    for other in world.nodes:
        if other != first and world.chance.random() < 0.7:
            scripts.silence(world, first, other)
        if other not in (first, second) and world.chance.random() < 0.7:
            scripts.silence(world, other, second)
    scripts.affect(world, frozenset(world.nodes) - staying(world))
    up = settled(world)
    assert len(up) >= 3
    (leader,) = world.checker.acting
    assert leader in up
    assert all(world.media.connected(leader, n) for n in up)
    views = [world.nodes[n].service.loop for n in up]
    assert all(loop is not None and loop.view.authority.up().keys() == up for loop in views)
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("seed", first(1, range(6)))
def test_firewall_that_blocks_heartbeats_between_two_rooms_stops_no_group(seed: int) -> None:
    """Heartbeats pass only within each room, and every node reaches the store."""
    world = calm(5, seed)
    rooms = (1, 2, 3), (4, 5)
    pairs = {(one, other) for one in rooms[0] for other in rooms[1]}
    world.media.heartbeats_blocked |= pairs | {(other, one) for one, other in pairs}
    assert settled(world) == frozenset(world.nodes)
    assert coordinator(world) in rooms[0], "it hears more nodes"
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("seed", first(1, range(6)))
def test_no_node_is_ordered_out_while_blocked_heartbeats_return_path_by_path(seed: int) -> None:
    """For a moment, the paths that already work look like a cut between some nodes."""
    world = calm(4, seed)
    leader = coordinator(world)
    first_node, second, last = sorted(set(world.nodes) - {leader})
    blocked = world.media.heartbeats_blocked
    blocked |= {(one, other) for one in world.nodes for other in world.nodes}
    world.run(until=world.now + 3.0)
    for one, other in ((leader, first_node), (leader, second), (second, last), (first_node, second), (leader, last)):
        blocked -= {(one, other), (other, one)}
        world.run(until=world.now + 0.6 * world.options.timings.suspicion_s)
    world.run(until=world.now + 1.0)
    assert world.checker.needless == []
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("who", first(1, ["coordinator", "member"]))
@pytest.mark.parametrize("by_s", first(1, [5.0, 2.0]))
def test_node_with_seconds_of_network_delay_does_not_affect_other_nodes(who: str, by_s: float) -> None:
    """The slow node may stay or be declared down. The others go on, and it is up when it is fast again."""
    world = calm(3, seed=7)
    victim = of(world, who)
    scripts.slow_down(world, victim, by_s)
    world.run(until=world.options.quiet_after_s)
    assert world.checker.needless == []
    assert frozenset(world.nodes) - {victim} <= scripts.up(world)
    healed(world)


@pytest.mark.timeout(120)
@pytest.mark.parametrize("network", ["a", pytest.param("b", marks=pytest.mark.soak)])
def test_random_failures_in_one_of_two_networks_change_no_membership(network: str) -> None:
    world = calm(4, seed=3)
    before = scripts.members(world)
    for sender in world.nodes:
        for receiver in world.nodes:
            if sender != receiver and world.chance.random() < 0.8:
                world.media.cut(sender, receiver, network)
    world.run(until=world.options.quiet_after_s)
    assert scripts.members(world) == before
    assert world.checker.needless == []
    healed(world)
