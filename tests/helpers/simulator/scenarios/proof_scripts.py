"""Run scenarios in which a lease alone is not enough: suspended guests, stops that fail, too many lost nodes."""

from __future__ import annotations

from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.records import Put
from quorate.model.resources.workload import GroupIntent, GroupMoveRequest
from simulator.machine import ProcessName
from simulator.scenarios.scripts import confirm, coordinator, isolate
from simulator.world import World

STOPPABLE: tuple[ProcessName, ...] = ("sentinel", "service", "host")


def suspended(world: World) -> None:
    """Suspend a virtual machine and its clock for longer than any waiting time, and let it continue."""

    def act() -> None:
        victim = _bystander(world)
        world.troubles.affect([victim], 8.0)
        world.nodes[victim].suspend(8.0)
        world.media.settle(world.now)

    world.at(6.0, act)


def proved_later(world: World) -> None:
    """Let a node lose power, and check that its groups stay offline until an operator confirms that the node is off."""

    def die() -> None:
        acting, victim = coordinator(world), _bystander(world)
        owned = {group for group, _ in world.nodes[victim].host.states}
        world.troubles.affect([victim])
        world.nodes[victim].power_off()

        def look() -> None:
            assert owned <= world.offline_groups().keys(), (
                f"groups {owned} are online, although nobody confirmed that their former node is off"
            )
            world.disturb(0.0)
            confirm(world, acting, victim)

        world.at(world.now + 2 * world.options.timings.takeover_bound_s, look)

    world.at(6.0, die)


def stuck_stop(world: World) -> None:
    """Move a group although one of its resources does not stop for 6 s."""

    def ask() -> None:
        acting = coordinator(world)
        key = keys.INTENT_GROUP + "g1"
        owner = next(n for n, node in world.nodes.items() if ("g1", "g1a") in node.host.states)
        world.nodes[owner].host.stuck["g1", "g1a"] = world.now + 6.0
        (item,) = world.engine.read(keys=[key]).items
        move = GroupMoveRequest(id="stuck", to=next(n for n in world.nodes if n not in (owner, acting)))
        intent = replace(decode(item.value, GroupIntent, key), move=move)
        world.store.execute((), (Put(key, encode(intent)),))
        world.disturb(6.0)
        world.troubles.interrupt(owner, 1.0)  # needed if the node ends itself because of the failed stop
        world.at(world.now + 3.0, lambda: look(owner))

    def look(owner: int) -> None:
        action = world.options.stop_failure_action
        still = world.nodes[owner].host.states.get(("g1", "g1a")) == "unable_to_stop"
        assert still == (action == "hold"), f"{action}: the resource that does not stop still runs: {still}"

    world.at(6.0, ask)


def one_after_the_other(world: World) -> None:
    """Let two nodes of five lose power, one after the other, although only one node may be declared down.

    An operator looks at the cluster later and resumes failover.
    """

    def kill() -> None:
        victim = _bystander(world)
        world.troubles.affect([victim])
        world.nodes[victim].power_off()

    def look() -> None:
        assert world.offline_groups(), "the second lost node was declared down in spite of the expulsion limit"
        (item,) = world.engine.read(keys=[keys.SPEC_CLUSTER]).items
        world.checker.expelled.clear()
        released = replace(decode(item.value, ClusterSpec, item.key), failover_resumed_at_s=world.now)
        world.store.execute((), (Put(item.key, encode(released)),))
        world.disturb(0.0)

    world.at(6.0, kill)
    world.at(11.0, kill)
    world.at(17.0, look)


def all_stopped(world: World) -> None:
    """Cut a node off, and stop all its processes that could end its resources just before its lease ends."""

    def act() -> None:
        victim = _bystander(world)
        node = world.nodes[victim]
        world.troubles.affect(list(world.nodes), 12.0)
        isolate(world, victim)
        stop(victim, node.true_time(node.lease_until))

    def stop(victim: int, until: float) -> None:
        node = world.nodes[victim]
        if world.now < until - 0.02:  # the lease may still be renewed
            world.at(until - 0.01, lambda: stop(victim, node.true_time(node.lease_until)))
            return
        for process in STOPPABLE:
            node.pause(process, 30.0)
        world.at(world.now + 10.0, world.media.heal)

    world.at(6.0, act)


def _bystander(world: World) -> int:
    """Return a node that runs resources and is not the coordinator."""
    acting = coordinator(world)
    return next(n for n, node in world.nodes.items() if n != acting and node.host.states)
