"""After a power loss, a site cannot know whether quorum was forced at a site that it does not hear."""

from __future__ import annotations

import pytest
from simulator.options import Options
from simulator.scenarios import scripts
from simulator.world import World

from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.quorum.configuration import ForcedQuorum
from quorate.model.records import Put

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

NORTH, SOUTH = (1, 2), 3


def healthy(south: str = "south") -> World:
    world = World(Options(seed=1, nodes=3, groups=2, end_s=60.0, quiet_after_s=50.0, group_wait_delay_s=0))
    specs = [replace(one.record, site="north" if n in NORTH else south) for n, one in world.records().nodes.items()]
    world.engine.commit((), [Put(f"{keys.SPEC_NODE}{spec.node}", encode(spec)) for spec in specs])
    world.replicate()
    world.run(until=5.0)
    assert world.whole()
    return world


def power_cut(world: World, off: tuple[int, ...], on: tuple[int, ...], for_s: float = 9.0) -> None:
    world.troubles.affect(list(world.nodes))
    for node in off:
        world.nodes[node].power_off()
    world.run(until=world.now + 1.0)
    for node in on:
        world.nodes[node].power_on()
    world.run(until=world.now + for_s)


def serving(world: World) -> set[int]:
    return {n for n, node in world.nodes.items() if node.powered and node.service.loop.online_resources()}


@pytest.mark.parametrize("way_out", ["south returns", "a person decides"])
@pytest.mark.parametrize("link_fails_first", [False, True])
def test_rebooted_site_waits_for_the_silent_one(link_fails_first: bool, way_out: str) -> None:
    world = healthy()
    if link_fails_first:
        power_cut(world, (SOUTH,), ())
    power_cut(world, NORTH if link_fails_first else (*NORTH, SOUTH), NORTH)
    assert serving(world) == set()
    assert [world.nodes[n].service.loop.view.observed.awaited_nodes for n in NORTH] == [(SOUTH,), (SOUTH,)]
    if way_out == "south returns":
        world.nodes[SOUTH].power_on()
    else:
        world.nodes[1].service.loop.starts_without_other_sites = True
    world.run(until=world.now + 9.0)
    assert not world.offline_groups()
    assert [world.nodes[n].service.loop.view.observed.awaited_nodes for n in NORTH] == [(), ()]


@pytest.mark.parametrize(
    ("south", "off", "on"),
    [
        pytest.param("south", NORTH, NORTH, id="south is heard"),
        pytest.param("south", (1, 2, 3), (1, 3), id="a node of each site returns"),
        pytest.param("south", (1, 3), (1,), id="a voter has not rebooted"),
        pytest.param("north", (1, 2, 3), NORTH, id="one site"),
    ],
)
def test_ordinary_restart_needs_nobody(south: str, off: tuple[int, ...], on: tuple[int, ...]) -> None:
    world = healthy(south)
    power_cut(world, off, on)
    assert not world.offline_groups()


def test_cluster_that_was_shut_down_starts_without_the_other_site() -> None:
    world = healthy()
    for node in (SOUTH, *NORTH):
        scripts.leave(world, node)
        world.run(until=world.now + 1.5)
    power_cut(world, (*NORTH, SOUTH), NORTH)
    assert not world.offline_groups()


def test_site_where_quorum_was_forced_does_not_wait_for_the_lost_one() -> None:
    world = healthy()
    power_cut(world, (SOUTH,), ())
    forced = ForcedQuorum(at="", author="ann", node=1, without=(SOUTH,))
    world.engine.commit((), [Put(keys.FORCED_QUORUM, encode(forced))])
    world.replicate()
    power_cut(world, NORTH, NORTH)
    assert not world.offline_groups()
