"""Nodes at different sites: each pair of nodes has its own heartbeat timeout, and every guarantee still holds."""

from __future__ import annotations

import pytest
from in_soak import first
from simulator.options import Options, recovery_bound_s
from simulator.run import judge
from simulator.scenarios import network_scripts as scripts
from simulator.scenarios.scripts import coordinator
from simulator.world import World

from quorate.core.authority.timings import HeartbeatTiming

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

BEGIN_S = 8.0
FAR = HeartbeatTiming(0.22, 1.1)


def world(seed: int, sites: tuple[int, ...]) -> World:
    """Return a healthy cluster on two sites, between which an outage may last 1.1 s instead of 0.6 s."""
    made = World(
        Options(
            seed=seed,
            nodes=len(sites),
            sites=sites,
            between_sites=FAR,
            end_s=40.0,
            quiet_after_s=20.0,
            drift=0.01,
            nothing_ends=True,
        )
    )
    made.run(until=BEGIN_S)
    assert made.whole()
    return made


def suspected(made: World) -> int:
    return made.counts[(5, "suspect")] + made.counts[(5, "suspect at a quicker pace")]


def some(made: World, *, far: bool) -> int:
    """Return a node that is not the coordinator, at the coordinator's site or at the other one."""
    leads = coordinator(made)
    sites = made.options.sites
    return next(n for n in made.nodes if n != leads and (sites[n - 1] != sites[leads - 1]) == far)


@pytest.mark.parametrize("seed", first(1, range(4)))
@pytest.mark.parametrize(("far", "silent_s", "noticed"), [(False, 0.9, True), (True, 0.8, False), (True, 1.5, True)])
def test_silent_node_is_suspected_after_the_threshold_of_its_pair_of_sites(
    seed: int, far: bool, silent_s: float, noticed: bool
) -> None:
    """After an outage between the two thresholds, only a node at the coordinator's site is suspected."""
    made = world(seed, (1, 1, 2, 2, 1))
    before, victim = suspected(made), some(made, far=far)
    made.troubles.affect([victim])
    made.nodes[victim].freeze(silent_s)
    made.run(until=BEGIN_S + silent_s + 1.0)
    assert (suspected(made) > before) == noticed
    made.run()
    assert judge(made) == ""


@pytest.mark.parametrize("seed", first(1, range(4)))
def test_dead_coordinator_is_declared_down_within_the_bound_of_its_own_site(seed: int) -> None:
    made = world(seed, (1, 2, 2, 1, 2))
    leads = coordinator(made)
    made.troubles.affect([leads])
    made.nodes[leads].power_off()
    bound_s = made.options.timings.takeover_bound_s + 0.3
    while not made.media.leader:  # the bound allows for one election, and a split vote needs two
        made.run(until=made.now + 0.01)
    made.run(until=max(BEGIN_S + bound_s, made.now + made.options.timings.declaration_wait_s + 0.06))
    sites = made.options.sites
    assert sites.count(sites[leads - 1]) > 1, "someone near it must be left"
    assert leads not in scripts.up(made), "judged by its own site's threshold"
    made.run()
    assert judge(made) == ""


@pytest.mark.parametrize("seed", first(1, range(3)))
def test_larger_site_goes_on_when_two_sites_lose_their_connection(seed: int) -> None:
    made = world(seed, (1, 1, 1, 2, 2))
    small = {4, 5}
    scripts.affect(made, small)
    for one in small:
        for other in made.nodes.keys() - small:
            scripts.silence(made, one, other)
            scripts.silence(made, other, one)
    made.run(until=BEGIN_S + recovery_bound_s(made.options.slowest) + 2.0)
    assert scripts.up(made) == frozenset({1, 2, 3})
    made.media.heal()
    made.run()
    assert judge(made) == ""
