"""Run a cluster of virtual machines: pauses with a stopped clock, and clocks that somebody sets (rule 19)."""

import random
import time
from collections.abc import Callable
from typing import Final

from quorate.core.authority.timings import MAX_CLOCK_DRIFT, effective_timings
from quorate.model.base import replace
from simulator.broken_rules.rules import BrokenRule
from simulator.checkers import Violation
from simulator.keep_running.world import FencedWorld
from simulator.options import Options
from simulator.run import Result


class VirtualWorld(FencedWorld):
    """A cluster whose hypervisors pause nodes. Its fence devices do not work."""

    def __init__(self, options: Options) -> None:
        super().__init__(options)
        self.devices.modes = ("dead",)
        for node in self.nodes.values():
            node.host_clock_offset_s = self.chance.random()

    def pause(self, numbers: list[int], for_s: float) -> None:
        """Pause these nodes. Afterwards, each may be a second owner for one heartbeat interval plus G."""
        timings = self.options.timings
        rest_s = (timings.heartbeat_s + timings.ending_s) * (1 + MAX_CLOCK_DRIFT)
        rest_s += 0.0 if self.options.host_clock else 2 * self.options.delay_s  # it has to be told

        def check() -> None:
            self.checker.just_resumed.difference_update(numbers)
            for group in self.checker.active:
                self.checker.check_one_owner(group, self.now)

        self.checker.just_resumed.update(numbers)
        self.fault("suspend_node", *numbers, for_s=for_s)
        self.at(self.now + for_s + rest_s, check)

    def choose_nodes(self) -> list[int]:
        """Return a minority of the nodes, often with the coordinator."""
        numbers = sorted(self.nodes, key=lambda n: self.chance.random() - 0.4 * (n == self.coordinator))
        return numbers[: (len(numbers) - 1) // 2]

    @property
    def takeover_s(self) -> float:
        """The time after which the groups of a silent node run elsewhere, with room for a second lost coordinator."""
        return 2 * self.options.timings.takeover_bound_s + 1.0


def takeover(world: VirtualWorld) -> None:
    """Pause nodes until about their takeover, or much longer. With a clock, they resume behind a partition."""
    chance, timings = world.chance, world.options.timings
    lost = world.choose_nodes()
    earliest_s = timings.suspicion_s + timings.declaration_wait_s
    for_s = chance.choice((earliest_s + chance.random(), world.takeover_s, world.takeover_s))
    if world.options.host_clock:
        world.fault("partition", *lost)
        world.pause(lost[: chance.randint(1, len(lost))], for_s)
    else:
        world.fault("cut_store", *lost, for_s=world.takeover_s + timings.lease_s)
        world.pause(lost, for_s := world.takeover_s)
    world.sleep(for_s + timings.lease_s)


def paused_coordinator(world: VirtualWorld) -> None:
    """Pause the coordinator in a minority. When it resumes, it must not renew the lease of the node beside it."""
    coordinator = world.coordinator
    world.fault("partition", coordinator, world.chance.choice([n for n in world.nodes if n != coordinator]))
    world.pause([coordinator], world.takeover_s)
    world.sleep(world.takeover_s + world.options.timings.lease_s)


def taken_for_off(world: VirtualWorld) -> None:
    """Save a node that keeps running. It seems to be off, its groups fail over, and it resumes behind a partition."""
    world.set_keep_running(is_on=True)
    world.await_flags()
    node = world.nodes[world.choose_nodes()[0]]
    world.fault("partition", node.number)
    world.sleep(world.chance.choice((0.0, world.options.timings.lease_s)))
    world.pause([node.number], for_s := 2 * world.takeover_s)
    world.sleep(for_s / 2)
    for tenth in range(round(2 * for_s)):
        world.at(world.now + tenth / 10, world.confirm_off)
    world.sleep(for_s)


def ordinary_life(world: VirtualWorld) -> None:
    """Set the clocks of guests and hosts, migrate guests, and pause all together. No group may be interrupted."""
    chance, timings = world.chance, world.options.timings
    world.protected = set(world.nodes)
    for _ in range(8):
        some = chance.sample(list(world.nodes), chance.choice((1, len(world.nodes))))
        match chance.choice(("set", "set", "migrate", "pause all")):
            case "set":
                step_s = chance.choice((1, 1, -1)) * chance.choice((0.01, chance.random(), 5.0, 3600.0))
                for number in some:
                    world.nodes[number].host_clock_offset_s += step_s
            case "migrate":  # the switches need a moment to find the guest again
                world.pause(some[:1], for_s := chance.uniform(0.02, timings.lease_s / 5))
                world.fault("silence", some[0], for_s=for_s + timings.lease_s / 10)
            case _:
                world.pause(list(world.nodes), chance.uniform(0.1, 5.0))
                world.sleep(5.0)
        world.sleep(timings.lease_s / 3 + chance.uniform(1.0, 2.0))


SCRIPTS: Final = (takeover, paused_coordinator, taken_for_off, ordinary_life)


def _draw(seed: int, script: Callable[[VirtualWorld], None]) -> Options:
    chance = random.Random(f"pauses {seed}")
    options = Options(
        seed=seed,
        nodes=chance.choice((3, 3, 5)),
        groups=5,
        timings=effective_timings("default", lease_ms=chance.choice((0, 0, 0, 0, 0, 5000, 5000, 30_000))),
        quiet_after_s=0.0,
        drift=chance.choice((0.0, MAX_CLOCK_DRIFT)),
        delay_s=chance.choice((0.001, 0.005)),
        can_suspend=chance.random() < 0.8,
        suspend_limits_s=(60, 0),
        group_wait_delay_s=0,
        host_clock=chance.choice(("ptp", "rtc")),
    )
    if script is paused_coordinator:
        return replace(options, nodes=5, can_suspend=True, suspend_limits_s=(60,))
    return replace(options, host_clock="") if script is takeover and chance.random() < 0.3 else options


def run_pauses(seed: int, *, broken_rule: BrokenRule | None = None, trace: bool = False) -> Result:
    """Run the cluster of one seed, and judge whether it kept its promises."""
    script = SCRIPTS[seed % len(SCRIPTS)]
    world = VirtualWorld(replace(_draw(seed, script), broken_rule=broken_rule))
    world.timeline.tracing = trace
    began, problem = time.perf_counter(), ""
    try:
        world.expect("the start", world.whole, 20.0)
        world.sleep(world.chance.uniform(2.0, 3.0))
        script(world)
        world.fault("heal")
        world.expect("the recovery", world.whole, world.takeover_s + world.options.recovery_timeout_s)
    except Violation as violation:
        problem = f"{violation} ({script.__name__})"
    return Result(seed, problem, world.counts, world.now, time.perf_counter() - began, tuple(world.timeline.log))
