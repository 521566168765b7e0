"""Run scenarios about responses of the store that are late, lost, or older than what a node knows."""

from __future__ import annotations

from collections.abc import Sequence

from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.membership import MemberRecord
from quorate.model.records import Put, Write
from simulator.scenarios.scripts import coordinator, cut, deaf_channel, isolate
from simulator.world import World


def late_answer(world: World) -> None:
    """Cut a node off while it renews its lease by reading the store, and deliver the response very late."""

    def begin() -> None:
        acting = coordinator(world)
        victim = next(n for n in world.nodes if n != acting)
        for network in world.options.networks:
            world.media.cut(acting, victim, network)
        world.troubles.affect(list(world.nodes), 10.0)
        world.store.answer_delay[victim] = 0.87

        def executed(node: int) -> None:
            if node == victim:
                world.store.read_script = None
                isolate(world, victim)

        world.store.read_script = executed
        world.at(world.now + 6.0, world.store.answer_delay.clear)
        world.at(world.now + 6.0, world.media.heal)

    world.at(6.0, begin)


def declaration_executes_late(world: World) -> None:
    """Declare a node down late, although it was heard again after the request to declare it down was sent.

    The node is cut off while it is admitted. The node never had a lease, so its sentinel has no end to confirm. The
    node's attempt to clear the suspicion is lost.
    """
    victim = 3

    def script(node: int, writes: Sequence[Write]) -> str:
        members = [w for w in writes if isinstance(w, Put) and w.key == keys.member_key(victim)]
        if not members:
            return ""
        record = decode(members[0].value, MemberRecord)
        if node == victim:
            return "never"
        if record.state == "up" and record.suspicion is None:
            isolate(world, victim)  # the node is cut off before it knows that it was admitted
            world.troubles.affect(list(world.nodes), 20.0)
        if record.state == "down":
            world.at(world.now + 0.01, world.media.heal)
            return "late"
        return ""

    world.store.commit_script = script
    world.at(20.0, lambda: setattr(world.store, "commit_script", None))
    world.at(20.1, world.media.heal)


def suspected_unconfirmed(world: World) -> None:
    """Delay the reports of the coordinator's sentinel when its daemon is about to suspect a node that is heard again.

    While the reports are delayed, no node can change its own member record.
    """
    deaf_channel(world)

    def script(node: int, writes: Sequence[Write]) -> str:
        own = any(w.key == keys.member_key(node) for w in writes)
        return "never" if own and 6.0 < world.now < 16.0 else ""

    world.store.commit_script = script


def alone_with_the_store(world: World, one: int) -> None:
    """Let only the node `one` reach the store, and cut its connection to the coordinator."""
    acting = coordinator(world)
    for other in world.nodes:
        if other != one:
            world.media.keep_out(other, world.now + 12.0)
    for network in world.options.networks:
        cut(world, one, acting, network)
    world.troubles.affect(list(world.nodes), 12.0)
    world.at(world.now + 12.0, world.media.heal)


def admitted_unknown(world: World) -> None:
    """Execute an admission without a response, and let only the admitted node reach the store from then on."""
    newcomer = 4

    def script(_node: int, writes: Sequence[Write]) -> str:
        if not any(is_up(write, newcomer) for write in writes):
            return ""
        world.store.commit_script = None
        world.store.execute((), writes)
        alone_with_the_store(world, newcomer)
        return "never"

    world.store.commit_script = script


def old_refusal(world: World) -> None:
    """Send the request to declare a node down twice, and deliver the refusal of the second request very late.

    The refusal arrives after the node was admitted with a new incarnation. From then on, only the admitted node reaches
    the store. A coordinator that believes the old refusal does not count the admitted node any more.
    """

    def begin() -> None:
        victim = next(n for n in world.nodes if n != coordinator(world))
        sent: list[float] = []

        def script(node: int, writes: Sequence[Write]) -> str:
            if node == victim or not any(is_down(write, victim) for write in writes):
                return ""
            sent.append(world.now)
            if len(sent) == 1:
                return "never"
            world.store.commit_script = None
            world.store.execute((), writes)  # the first request is executed late, at this moment
            world.at(world.now + 0.5, lambda: alone_with_the_store(world, victim))
            return "slow"

        world.store.commit_script = script
        world.nodes[victim].sentinel.die()

    world.at(6.0, begin)


def is_up(write: Write, node: int) -> bool:
    """Return True if `write` records the node as up, without a suspicion."""
    known = decode(write.value, MemberRecord) if isinstance(write, Put) and write.key == keys.member_key(node) else None
    return known is not None and known.state == "up" and known.suspicion is None


def is_down(write: Write, node: int) -> bool:
    """Return True if `write` records the node as down."""
    known = decode(write.value, MemberRecord) if isinstance(write, Put) and write.key == keys.member_key(node) else None
    return known is not None and known.state == "down"


def older_disk(world: World) -> None:
    """Let all nodes lose power after a write that is on two disks of three, and replace one of the two disks.

    The replaced disk is an older copy, without the write. The node with the older disk and the node that was off during
    the write return first, and have a majority.
    """

    def begin() -> None:
        away, older, other = sorted(world.nodes)
        world.troubles.affect(list(world.nodes), 30.0)
        world.nodes[away].power_off()

        def all_off() -> None:
            for node in world.nodes.values():
                node.power_off()
            world.nodes[older].disk.put_back(0.5)
            for n, at in ((older, 1.0), (away, 1.0), (other, 1.5)):
                world.at(world.now + at, world.nodes[n].power_on)

        world.at(world.now + 5.0, all_off)

    world.at(6.0, begin)
