"""Let networks fail in part, so that some nodes do not hear each other, or hear each other late.

In a calm cluster (`nothing_ends`), the resources of all other nodes must run on.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.membership import MemberRecord
from simulator.world import World

WHOLE_SCENARIO_S = 1000.0
"""A time in seconds that is longer than any scenario, so that affected nodes count as affected to the end."""


def affect(world: World, victims: Iterable[int]) -> None:
    """Record that the following faults may cost the nodes in `victims` their resources, but no other nodes."""
    affected = tuple(victims)
    world.troubles.affect(affected, WHOLE_SCENARIO_S)
    _stay_cut(world, affected)


def _stay_cut(world: World, victims: tuple[int, ...]) -> None:
    """Record every second that some nodes are cut off, because such a record expires after a while."""
    world.troubles.cut(victims)
    if world.now < world.options.quiet_after_s:
        world.at(world.now + 1.0, lambda: _stay_cut(world, victims))


def silence(world: World, sender: int, receiver: int) -> None:
    """Drop all datagrams from `sender` to `receiver`, on all networks.

    Datagrams from `receiver` to `sender` still arrive.
    """
    for network in world.options.networks:
        world.media.cut(sender, receiver, network)


def deafen(world: World, victim: int) -> None:
    """Let the node `victim` hear no other node, although all other nodes hear it."""
    affect(world, [victim])
    for other in world.nodes:
        if other != victim:
            silence(world, other, victim)


def mute(world: World, victim: int) -> None:
    """Let no other node hear the node `victim`, although it hears all other nodes."""
    affect(world, [victim])
    for other in world.nodes:
        if other != victim:
            silence(world, victim, other)


def separate(world: World, one: int, other: int) -> None:
    """Cut the connection between two nodes.

    All other nodes hear both nodes, and one of the two nodes may have to end its resources.
    """
    affect(world, [one, other])
    silence(world, one, other)
    silence(world, other, one)


def slow_down(world: World, victim: int, by_s: float) -> None:
    """Delay every datagram and every response of the store for the node `victim`."""
    affect(world, [victim])
    world.media.lag[victim] = by_s
    world.store.answer_delay[victim] = by_s


def members(world: World) -> dict[int, MemberRecord]:
    """Return the present member records, by node."""
    found = (decode(item.value, MemberRecord, item.key) for item in world.engine.read(prefixes=[keys.MEMBER]).items)
    return {record.node: record for record in found}


def up(world: World) -> frozenset[int]:
    """Return the nodes that are recorded as up."""
    return frozenset(node for node, record in members(world).items() if record.state == "up")
