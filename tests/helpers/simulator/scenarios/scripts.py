"""Run scenarios about nodes, networks and processes, and provide small functions for the other scripts."""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext
from quorate.control.nodes.confirm_off import confirm_node_off
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.membership import MemberRecord
from quorate.model.problems import Refused
from quorate.schema.nodes import ConfirmPowerOffRequest
from simulator.broken_rules.rules import BrokenRule
from simulator.world import World


def coordinator(world: World) -> int:
    """Return the node that acts as coordinator now, or node 1 if no node does."""
    return next(iter(world.checker.acting), 1)


def cut(world: World, one: int, other: int, network: str) -> None:
    """Cut the connection between two nodes on one network."""
    world.troubles.affect(list(world.nodes))
    world.troubles.cut((one, other))
    world.media.cut(one, other, network)
    world.media.cut(other, one, network)


def isolate(world: World, victim: int) -> None:
    """Cut one node off from all others, on all networks."""
    for other in world.nodes:
        if other != victim:
            for network in world.options.networks:
                cut(world, victim, other, network)


def leave(world: World, node: int) -> None:
    """Let a node leave the cluster cleanly."""
    service = world.nodes[node].service
    if service.loop is not None:
        service.loop.leave()
        service.step()


def restart(world: World, node: int) -> None:
    """Switch a node off and on again."""
    world.troubles.affect([node])
    world.nodes[node].power_off()
    world.nodes[node].power_on()


def three_of_five(world: World) -> None:
    """Let three of five nodes leave one after the other, and start them again behind a split of the network."""

    def split() -> None:
        acting = coordinator(world)
        stay = [acting, next(n for n in world.nodes if n != acting)]
        others = [n for n in world.nodes if n not in stay]
        for index, n in enumerate(others):
            world.at(world.now + 0.4 * index, lambda n=n: leave(world, n))
        for one in stay:
            for other in others:
                for network in world.options.networks:
                    world.at(world.now + 4.0, lambda a=one, b=other, w=network: cut(world, a, b, w))
        for n in others:
            world.at(world.now + 4.1, lambda n=n: restart(world, n))

    world.at(6.0, split)
    world.at(16.0, world.media.heal)


def start_during_restart(world: World) -> None:
    """Start a node just after the coordinator's daemon was killed."""

    def act() -> None:
        acting = coordinator(world)
        other = next(n for n in world.nodes if n != acting)
        world.troubles.affect([other])
        world.nodes[other].power_off()
        world.at(world.now + 3.0, world.nodes[acting].service.die)
        world.at(world.now + 3.01, world.nodes[other].power_on)

    world.at(6.0, act)


def hung_coordinator(world: World) -> None:
    """Let the coordinator's daemon hang, so that its sentinel kills it."""

    def hang() -> None:
        world.nodes[coordinator(world)].pause("service", 4.0)

    world.at(6.0, hang)


def short_freezes(world: World) -> None:
    """Stop the coordinator's whole machine again and again, each time for a little less than the suspicion time."""

    def freeze() -> None:
        world.nodes[coordinator(world)].freeze(world.options.timings.suspicion_s * world.chance.uniform(0.6, 0.99))
        if world.now < 17.0:
            world.at(world.now + world.chance.uniform(1.0, 1.5), freeze)

    world.at(6.0, freeze)


def death_and_election(world: World) -> None:
    """Let the coordinator lose power while its member is the etcd leader."""

    def kill() -> None:
        leader = world.media.leader = coordinator(world)
        world.troubles.affect([leader])
        world.nodes[leader].power_off()

    world.at(6.0, kill)


def confirmed_off(world: World) -> None:
    """Let a node lose power, and an operator confirm that it is off as soon as the node is suspected.

    Because of the confirmation, the node must be recorded as down after half of the usual wait. If the rule
    CONFIRM_LIVING is broken, the operator confirms that a living node is off.
    """

    def die() -> None:
        acting = coordinator(world)
        victim = next(n for n in world.nodes if n != acting)
        if world.options.broken_rule is BrokenRule.CONFIRM_LIVING:
            isolate(world, victim)
        else:
            world.troubles.affect([victim])
            world.nodes[victim].power_off()
        world.at(world.now, lambda: confirm(world, acting, victim))

    world.at(6.0, die)


def confirm(world: World, asked: int, victim: int) -> None:
    """Confirm that node `victim` is off, through node `asked`, and repeat the request until it is not refused."""
    service = world.nodes[asked].service.loop
    if service is None:
        return
    report = service.sentinel_report
    heard = frozenset(h.peer.node for h in report.heard if not h.silent) if report is not None else frozenset()
    change_context = ChangeContext(author="ann", reason="", at="", at_s=0.0, id="", audit_id=f"confirm-{victim}")
    try:
        change = confirm_node_off(
            service.view, str(victim), ConfirmPowerOffRequest(name=f"node{victim}"), heard, change_context
        )
    except Refused:
        world.at(world.now + 0.01, lambda: confirm(world, asked, victim))
        return
    if not world.store.execute(change.guards, change.writes).succeeded:
        world.at(world.now + 0.01, lambda: confirm(world, asked, victim))
        return

    def look() -> None:
        item = world.engine.read(keys=[keys.member_key(victim)]).items[0]
        record = decode(item.value, MemberRecord, item.key)
        assert record.proof == "confirmed", (
            f"the node was not declared down by the confirmation of the operator: {record}"
        )

    world.at(world.now + 0.5 * world.options.timings.declaration_wait_s, look)


def split_vote(world: World) -> None:
    """Let the etcd leader lose power, and let the first election among the other members have no winner."""

    def kill() -> None:
        world.media.split_votes = 1
        leader = world.media.leader = coordinator(world)
        world.troubles.affect([leader])
        world.nodes[leader].power_off()

    world.at(6.0, kill)


def deaf_channel(world: World) -> None:
    """Delay all messages between the coordinator's sentinel and daemon as soon as a node is reported unreachable.

    The sentinel then hears the node again, but the daemon does not know that the node is heard.
    """

    def begin() -> None:
        acting = coordinator(world)
        victim = next(n for n in world.nodes if n != acting)
        world.troubles.affect(list(world.nodes), 10.0)
        for network in world.options.networks:
            world.media.cut(victim, acting, network)
        timings = world.options.timings
        node = world.nodes[acting]

        def deafen() -> None:
            service = node.service.loop
            report = service.sentinel_report if service is not None else None
            if report is not None and report.silent:
                node.channel.stall(world.now + 8.0)
                world.media.heal()
                return
            if world.now < 12.0:
                world.at(world.now + 0.0002, deafen)

        world.at(world.now + 0.5 * timings.suspicion_s, deafen)

    world.at(6.0, begin)


def minority_with_coordinator(world: World) -> None:
    """Cut the coordinator and one more node off from the other nodes, while the coordinator's daemon hangs."""
    minority(world, hang_s=10.0)


def minority(world: World, hang_s: float = 0.0) -> None:
    """Cut the coordinator and one more of five nodes off from the other three nodes."""

    def split() -> None:
        acting = coordinator(world)
        inside = [acting, next(n for n in world.nodes if n != acting)]
        for one in inside:
            for other in world.nodes:
                if other not in inside:
                    for network in world.options.networks:
                        cut(world, one, other, network)
        world.nodes[acting].pause("service", hang_s)

    world.at(6.0, split)
    world.at(18.0, world.media.heal)
