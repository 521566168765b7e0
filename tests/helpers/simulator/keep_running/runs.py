"""Draw and run one cluster whose nodes keep running. The seed chooses a script, and everything in it."""

from __future__ import annotations

import itertools
import random
import time
from collections.abc import Callable
from functools import partial
from typing import Final

from quorate.core.authority.timings import MAX_SUSPICION_DELAY_S
from quorate.core.fencing.schedule import FENCE_RETRY_INTERVAL_S
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.records import Delete
from simulator.broken_rules.rules import BrokenRule
from simulator.checkers import Violation
from simulator.faults import inject
from simulator.keep_running.fencing import DEVICE_MODES, POLL_S, QUICK_CALL_S, WRONG_PLUG
from simulator.keep_running.world import FencedWorld
from simulator.options import ROOM_S, Chaos, Fault, Options
from simulator.random_cluster import REPLACEMENT_FRACTION, draw, draw_with_storage, draw_with_upgrades
from simulator.run import Result

SITUATIONS: Final = tuple(
    itertools.product(
        ("repair", "confirm", "confirm in maintenance", "reboot"), ("drain", "cold start", "second loss"), (True, False)
    )
)
"""For `dead_device`: how the wait ends, what happens during it, and whether the lost node is the coordinator."""


def _situation(seed: int) -> tuple[str, str, bool]:
    return SITUATIONS[seed // len(SCRIPTS) % len(SITUATIONS)]


def any_faults(world: FencedWorld) -> None:
    """Add unreliable devices, confirmations and changes of the configuration to the faults of the other simulations."""
    chance, options = world.chance, world.options
    world.set_keep_running(is_on=True)
    if not options.nothing_ends:
        world.devices.modes = tuple(chance.sample(DEVICE_MODES, chance.randint(1, 3)))
        for _ in range(chance.choice((0, 2, 8))):
            world.at(chance.uniform(3.0, options.quiet_after_s), partial(_switch, world))
        for _ in range(chance.choice((0, 30))):
            world.at(chance.uniform(3.0, options.quiet_after_s), world.confirm_off)
    world.run(options.quiet_after_s)
    world.set_maintenance(0.0)
    world.run(options.may_end_at_s)


def _switch(world: FencedWorld) -> None:
    if world.chance.random() < 0.6:
        world.set_keep_running(is_on=world.records().cluster_spec.without_majority != "keep_running")
    else:
        world.set_maintenance(world.chance.choice((0.0, 0.3, 3.0, 8.0)))


def cuts_during_switches(world: FencedWorld) -> None:
    """Cut a node off while it sets or clears its flag (K1, K2)."""
    chance, options = world.chance, world.options
    world.devices.modes = ("dead",)
    world.expect("the start", world.whole, 20.0)
    world.chaos = chance.choice((Chaos(), Chaos(response_lost=0.3, executed_late=0.3)))
    for _ in range(4):
        for _ in range(chance.choice((1, 1, 2, 3))):
            _switch(world)
            world.sleep(chance.choice((0.0, 0.0, 0.0, options.timings.declaration_wait_s)))
            world.sleep(chance.choice((1.5, chance.uniform(0.0, 4.0))) * options.store_delay_s)
        node, for_s = chance.randint(1, options.nodes), 1.5 * options.slowest.takeover_bound_s
        if chance.random() < 0.3:
            world.fault(chance.choice(("kill_service", "stall_channel")), node, for_s=chance.random())
        world.fault("silence", node, for_s=for_s)
        world.sleep(for_s + 2.0)


def long_outage(world: FencedWorld) -> None:
    """Take all networks away. No group may have a gap, also if the maintenance expires meanwhile (K2, K5)."""
    chance, lease_s = world.chance, world.options.timings.lease_s
    for_s = chance.choices((chance.uniform(0.3, 3.0), chance.uniform(5.0, 25.0), 300.0), (10, 30, 1))[0]
    world.expect("the start", world.whole, 20.0)
    world.sleep(2.0)
    if has_setting := chance.random() < 0.5:
        world.set_keep_running(is_on=True)
    else:
        world.set_maintenance(1.0 + lease_s + chance.uniform(0.0, 1.5 * for_s))
    world.await_flags()
    world.protected = set(world.nodes)
    order = tuple(chance.sample(list(world.nodes), len(world.nodes)))
    apart_s = chance.choice((0.0, 0.9)) * min(max(0.0, for_s / 2 - lease_s), MAX_SUSPICION_DELAY_S)
    inject(world, Fault(world.now, "silence", order, for_s, apart_s=apart_s))
    if chance.random() < 0.5:
        stall_s = chance.uniform(0.02, REPLACEMENT_FRACTION * lease_s)
        re_exec = partial(world.fault, "replace_programs", chance.choice(order), for_s=stall_s)
        # An expired maintenance protects no node once a majority is back. A coordinator whose daemon restarts then,
        # while another node is still silent, can lose its lease (docs/explanation/weaknesses.md).
        world.at(world.now + chance.uniform(0.0, for_s if has_setting else for_s - apart_s), re_exec)
    if for_s > 5.0 and chance.random() < 0.3:
        world.at(world.now + for_s / 4, partial(world.fault, "kill_service", *order))
    began = world.now
    while world.now < began + for_s + world.options.recovery_timeout_s:
        world.sleep(0.05)
        if world.checker.acting and 2 * lease_s < world.now - began < for_s - apart_s:
            raise Violation(f"one coordinator: a node acts without a majority at {world.now:.3f} s")
        if offline := world.offline_groups():
            raise Violation(f"needless outage: groups {sorted(offline)} have a gap at {world.now:.3f} s")


def lost_node(world: FencedWorld) -> None:
    """Lose one node for good. With a working device, its groups must fail over within the bound (K5, K8)."""
    _begin(world)
    chance, options = world.chance, world.options
    node = chance.choice((world.coordinator, chance.randint(1, options.nodes)))
    bound_s = _fencing_bound_s(options)
    if options.storage:
        node = next(n for n, one in world.nodes.items() if one.storage_process.holds)
        bound_s += options.recovery_timeout_s
        if chance.random() < 0.7:
            other = chance.choice([n for n in world.nodes if n != node])
            _lose(world, other)
            _expect_failover(world, bound_s)
            world.sleep(2.0)
    if chance.random() < 0.5:
        world.devices.create(WRONG_PLUG, "off")
    _lose(world, node)
    _expect_failover(world, bound_s)
    world.store.execute((), (Delete(keys.SPEC_FENCE_DEVICE + WRONG_PLUG),))


def dead_device(world: FencedWorld) -> None:
    """Lose a node whose device is dead, and disturb the others. Each of the three exits must work (K3, K4, K6, K7)."""
    _begin(world)
    chance, options = world.chance, world.options
    world.devices.modes = ("dead",)
    way_out, meanwhile, is_coordinator = _situation(options.seed)
    node = chance.choice([n for n in world.nodes if (n == world.coordinator) == is_coordinator])
    others = [n for n in world.nodes if n != node]
    if way_out == "confirm in maintenance":
        world.set_maintenance(86400.0)
    _lose(world, node)
    if meanwhile == "cold start":
        world.sleep(chance.choice((0.0, 0.0, 3.0)))
        world.protected.clear()
        world.fault("power_off", *others)
        world.fault("power_on", *others)
    else:
        world.expect("the suspicion", lambda: node in world.records().authority.awaiting_fencing(), 10.0)
        world.sleep(1.0)
        if meanwhile == "drain":
            _drain(world, others)
        elif suspicion := world.records().authority.members[node].record.suspicion:
            _lose(world, suspicion.author)
    world.timeline.skipped_s += chance.choice((0, 1, 12)) * 3600.0  # only the wall clocks jump
    world.sleep(options.recovery_timeout_s)
    world.check_status(min(world.nodes.keys() - world.stays_off))
    world.trace(0, f"way out: {way_out}")
    bound_s = options.recovery_timeout_s
    if way_out == "repair":
        world.devices.modes = ("quick",)
        bound_s = FENCE_RETRY_INTERVAL_S + len(world.stays_off) * _fencing_bound_s(options)
    else:
        world.fault("power_off", *world.stays_off)
    if way_out == "reboot":
        return
    for tenth in range(round(10 * bound_s)) if way_out != "repair" else ():
        world.at(world.now + tenth / 10, world.confirm_off)
    world.expect("the declaration", lambda: not world.stays_off & world.records().authority.up().keys(), bound_s)
    world.set_maintenance(0.0)
    _expect_failover(world, options.recovery_timeout_s)


def _drain(world: FencedWorld, healthy: list[int]) -> None:
    """Drain some of the healthy nodes. The groups that they serve must still be served afterwards."""
    served = {group for n in healthy for group in world.nodes[n].host.running_groups()}
    drained = world.chance.sample(healthy, world.chance.choice((1, len(healthy) - 1)))
    for n in drained:
        world.put(f"{keys.INTENT_NODE}{n}", NodeIntent(paused=True, drain=f"drain{n}"))
    world.sleep(3.0)
    if stopped := served & world.offline_groups().keys():
        raise Violation(f"needless outage: a drain has stopped {sorted(stopped)} at {world.now:.3f} s")
    for n in drained:
        world.put(f"{keys.INTENT_NODE}{n}", NodeIntent())


def _begin(world: FencedWorld) -> None:
    world.set_keep_running(is_on=True)
    world.await_flags()
    world.sleep(world.chance.uniform(2.0, 3.0))
    world.protected = set(world.nodes)


def _lose(world: FencedWorld, node: int) -> None:
    world.protected.discard(node)
    world.stays_off.add(node)
    world.fault(world.chance.choice(("partition", "partition", "power_off")), node)


def _fencing_bound_s(options: Options) -> float:
    """Return the usual takeover bound, with the fencing delay and the device's time in place of the lease wait."""
    timings = options.slowest
    fencing_s = 2 * timings.store_commit_timeout_s + 2 * POLL_S + QUICK_CALL_S
    return timings.takeover_bound_s - timings.declaration_wait_s + fencing_s + ROOM_S


def _expect_failover(world: FencedWorld, within_s: float) -> None:
    def is_done() -> bool:
        return not (world.stays_off & world.records().authority.up().keys() or world.offline_groups())

    world.expect("the failover", is_done, within_s)


def _recover(world: FencedWorld) -> None:
    """End all faults but those of the devices. The cluster must recover in the usual time, without an operator."""
    world.chaos = Chaos()
    world.stays_off.clear()
    if not world.options.faults:
        world.set_maintenance(0.0)
        world.fault("heal")
        world.fault("power_on", *world.nodes)
    while (stuck := world.stuck()) or world.now <= world.timeline.disturbed_until:
        if world.now > world.timeline.disturbed_until + world.options.recovery_timeout_s or world.now > MAX_RUN_S:
            raise Violation(f"progress: at {world.now:.3f} s, " + "; ".join(stuck))
        world.sleep(0.05)
    if world.checker.needless:
        raise Violation("needless outage: " + "; ".join(world.checker.needless[:3]))


MAX_RUN_S: Final = 600.0
SCRIPTS: Final = (any_faults, cuts_during_switches, long_outage, lost_node, dead_device)


def _draw(seed: int, script: Callable[[FencedWorld], None]) -> Options:
    chance = random.Random(f"keep running {seed}")
    if script is any_faults:
        kinds: list[Callable[[int], Options]] = [draw, draw, draw_with_storage, draw_with_upgrades]
        return chance.choice(kinds)(seed)
    has_storage = script in {long_outage, lost_node} and chance.random() < 0.3
    nodes = chance.choice((3, 3, 3, 5))
    if script is dead_device:
        nodes = 5 if _situation(seed)[1] == "second loss" else 3
    return replace(
        # Of two nodes, the one with the quorum storage would be a majority even if it is cut off.
        draw(seed, nodes=4 if has_storage else nodes),
        storage=chance.choice(("lock", "claim")) if has_storage else "",
        groups=3,
        faults=(),
        chaos=Chaos(),
        quiet_after_s=0.0,
        nothing_ends=False,
        kept_apart=False,
        longest_lease=None,
        group_wait_delay_s=0,
    )


def run_keep_running(seed: int, *, broken_rule: BrokenRule | None = None, trace: bool = False) -> Result:
    """Run the cluster of one seed, and judge whether it kept its promises."""
    script = SCRIPTS[seed % len(SCRIPTS)]
    world = FencedWorld(replace(_draw(seed, script), broken_rule=broken_rule))
    world.timeline.tracing = trace
    began, problem = time.perf_counter(), ""
    try:
        script(world)
        _recover(world)
    except Violation as violation:
        problem = f"{violation} ({script.__name__})"
    return Result(seed, problem, world.counts, world.now, time.perf_counter() - began, tuple(world.timeline.log))
