"""Run scenarios about heartbeats that are recorded, delayed or blocked, or too small to show a bad path.

None of these faults may cost a living node its groups, or keep the groups of a lost node from starting elsewhere. The
scripts check with assertions what the end of a run does not show.
"""

from __future__ import annotations

from simulator.scenarios.scripts import coordinator
from simulator.world import World


def _an_owner(world: World) -> int:
    """Return a node that runs a group and is not the coordinator."""
    acting = coordinator(world)
    return next(n for n, node in world.nodes.items() if n != acting and "online" in node.host.states.values())


def _lose_power(world: World, victim: int) -> None:
    """Power a node off until the end of the scenario, and check that its groups run on other nodes in time."""
    world.troubles.affect([victim], world.options.end_s)
    world.nodes[victim].power_off()
    timeout_s = world.options.timings.takeover_bound_s + 2 * world.options.timings.declaration_wait_s + 1.0

    def look() -> None:
        offline = world.offline_groups()
        assert not offline, f"{timeout_s:.1f} s after node {victim} lost power these groups are offline: {offline}"

    world.at(world.now + timeout_s, look)


def _all_hear_each_other(world: World) -> None:
    for one, node in world.nodes.items():
        assert node.sentinel.loop is not None
        deaf = world.nodes.keys() - {one} - {peer.node for peer in node.sentinel.loop.links.heard(node.clock())}
        assert not deaf, f"node {one} does not hear {sorted(deaf)} although every path works"


def drifting(world: World) -> None:
    """Let the nodes' clocks drift apart by more than the suspicion time, as ordinary clocks do in a day."""
    for node, rate in zip(world.nodes.values(), (1.01, 0.99, 1.0), strict=True):
        node.offset += (node.rate - rate) * world.now
        node.rate = rate
    world.at(world.options.quiet_after_s, lambda: _all_hear_each_other(world))


def replayed(world: World) -> None:
    """Restart all nodes one after the other, and send their first heartbeats from before the restart again."""

    def restart(victim: int) -> None:
        world.troubles.affect([victim])
        world.nodes[victim].power_off()
        world.nodes[victim].power_on()

    for index, victim in enumerate(world.nodes):
        world.at(5.0 + 3.5 * index, lambda victim=victim: restart(victim))
    for step in range(4):
        world.at(16.0 + step, world.attacker.replay)

    world.at(21.0, lambda: _all_hear_each_other(world))


def delayed(world: World) -> None:
    """Delay a node's heartbeats on one network, so that they arrive one by one after the node has lost power."""

    def begin() -> None:
        victim = _an_owner(world)
        network = world.options.networks[1]
        world.attacker.delay(victim, network, 10.0)
        world.at(world.now + 9.9, lambda: _lose_power(world, victim))

    world.at(4.0, begin)


def blocked(world: World) -> None:
    """Block all heartbeats, but not the store, as a firewall can, before a node loses power."""

    def begin() -> None:
        victim = _an_owner(world)
        world.media.heartbeats_blocked |= {(one, other) for one in world.nodes for other in world.nodes}
        world.at(world.now + 6.0, lambda: _lose_power(world, victim))

    world.at(6.0, begin)


def small_packets(world: World) -> None:
    """Drop large packets at one node's switch port, on the network that all nodes use for the store."""

    def begin() -> None:
        victim = _an_owner(world)
        for one in world.nodes.values():
            for other in world.nodes:
                one.sentinel.routes.record_route(other, world.options.networks[0])
        world.media.small_ports.add((victim, world.options.networks[0]))
        world.troubles.interrupt(victim, 6.0)

        def look() -> None:
            offline = [other for other in world.nodes if not world.media.connected(victim, other)]
            assert not offline, f"node {victim} does not reach the members of the database on {offline}"

        world.at(world.now + 6.0, look)

    world.at(6.0, begin)
