"""The member record of a node says since when the node is up or down."""

from __future__ import annotations

from simulator.options import Options
from simulator.scenarios.scripts import coordinator
from simulator.world import World

from quorate.model.cluster.membership import MemberRecord

DECLARED_WITHIN_S = 5.0


def member(world: World, node: int) -> MemberRecord:
    """Return the record of a node, as the coordinator sees it."""
    loop = world.nodes[coordinator(world)].service.loop
    assert loop is not None
    return loop.view.authority.members[node].record


def test_record_has_the_times_of_loss_and_return_but_not_of_a_short_network_outage() -> None:
    world = World(Options(seed=1, nodes=3, quiet_after_s=60.0, end_s=90.0))
    world.run(10.0)
    node = next(number for number in world.nodes if number != coordinator(world))
    up_since_s = member(world, node).at_s
    assert 0 < up_since_s < 10.0
    suspected = world.counts[5, "record suspicion"]
    world.nodes[node].freeze(0.9)
    world.run(15.0)
    assert world.counts[5, "record suspicion"] > suspected
    assert (member(world, node).state, member(world, node).at_s) == ("up", up_since_s)
    world.nodes[node].power_off()
    world.run(25.0)
    down = member(world, node)
    assert down.state == "down"
    assert 15.0 < down.at_s < 15.0 + DECLARED_WITHIN_S
    world.nodes[node].power_on()
    world.run(40.0)
    assert member(world, node).state == "up"
    assert member(world, node).at_s > 25.0
