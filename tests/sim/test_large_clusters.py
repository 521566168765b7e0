"""Clusters with nodes that do not vote: the number of their heartbeats, and a takeover with little CPU time."""

from __future__ import annotations

import pytest
from simulator.options import Options
from simulator.random_cluster import draw_with_few_voters
from simulator.run import run
from simulator.world import World

from quorate.core.authority.timings import DEFAULT_TIMINGS
from quorate.core.network.paths import HEARTBEATS_PER_MTU_PROBE

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]


def settled(nodes: int, voters: int) -> tuple[World, int]:
    """Return a cluster in which nothing happens any more, and its coordinator."""
    world = World(Options(seed=1, nodes=nodes, voters=voters, groups=nodes, quiet_after_s=1e6, end_s=1e6))
    while not world.whole():
        assert world.now < 20.0
        world.run(until=world.now + 0.2)
    world.run(until=world.now + 1.5)
    world.counts.clear()
    return world, next(iter(world.checker.acting))


def takeover_s(world: World, lost: int) -> float:
    began = world.now
    world.nodes[lost].power_off()
    world.media.force_election(began)
    while (world.offline_groups() or not world.checker.acting) and world.now < began + 10.0:
        world.run(until=world.now + 0.05)
    return world.now - began


@pytest.mark.parametrize("nodes", [6, 12])
def test_average_node_sends_heartbeats_as_if_it_had_less_than_four_peers(nodes: int) -> None:
    world, intervals = settled(nodes, 3)[0], 24
    world.run(until=world.now + intervals * DEFAULT_TIMINGS.heartbeat_s)
    for_one_peer = intervals * len(world.options.networks) * (1 + 1 / HEARTBEATS_PER_MTU_PROBE)
    assert 2 < world.counts[0, "heartbeat"] / nodes / for_one_peer < 4


@pytest.mark.parametrize(("request_s", "timeout_s", "keeps_leases"), [(0.015, 3.5, True), (0.02, 6.0, False)])
def test_recovery_does_not_keep_a_slow_store_busy(request_s: float, timeout_s: float, keeps_leases: bool) -> None:
    """If a request takes 20 ms, the renewals alone keep the store fully busy. So leases can expire in that case."""
    world, coordinator = settled(12, 7)
    world.store.cpu.cost_s = request_s
    for node in world.nodes.values():
        node.service.cpu.cost_s = 0.005

    assert takeover_s(world, coordinator) < timeout_s

    assert not (keeps_leases and world.counts[15, "suspend"])
    assert world.counts[15, "resume"] == world.counts[15, "suspend"]


def test_loss_of_a_node_keeps_only_the_coordinator_busy() -> None:
    world, coordinator = settled(8, 3)
    lost = max(world.nodes.keys() - {coordinator})
    world.nodes[lost].power_off()
    world.run(until=world.now + DEFAULT_TIMINGS.takeover_bound_s / 2)

    busy = {n for n, node in world.nodes.items() if n != lost and (loop := node.service.loop) and loop.needs_step(0.0)}

    assert busy == {coordinator}


@pytest.mark.parametrize("unable", [1, 2])
def test_next_node_takes_over_if_the_first_candidates_do_not_reach_the_store(unable: int) -> None:
    world, coordinator = settled(5, 5)
    for node in sorted(world.nodes.keys() - {coordinator})[:unable]:
        world.media.keep_out(node, 1e6)
    world.nodes[coordinator].power_off()

    world.run(until=world.now + DEFAULT_TIMINGS.takeover_bound_s + (unable - 1) * DEFAULT_TIMINGS.suspicion_s + 0.15)

    assert world.checker.acting.keys() - {coordinator}


def test_coordinator_resigns_only_to_a_node_that_still_hears_all_others() -> None:
    """The pairs of the node without a vote rest when the cut begins, so their last heartbeats show no fault."""
    world, coordinator = settled(8, 3)
    *deaf, best, far = sorted(world.nodes.keys() - {coordinator}, key=lambda node: (node == 8, node <= 3, node))
    for node in (coordinator, *deaf):
        world.media.heartbeats_blocked |= {(node, far), (far, node)}

    world.run(until=world.now + 4.0)

    assert (set(world.checker.acting), world.counts[12, "hand the role over"]) == ({best}, 1)
    assert world.whole()


@pytest.mark.parametrize("seed", [0, 1])
def test_every_guarantee_holds_if_only_three_nodes_vote(seed: int) -> None:
    assert run(draw_with_few_voters(seed)).problem == ""
