"""Run one fenced pair, and check its progress. The seed chooses a script, and everything in it."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Callable
from typing import Final

from quorate.core.fencing.pair_waits import DEVICE_RETURN_WAIT_S, FIRST_WAIT_S
from quorate.core.quorum.fenced_pair import LEADERLESS_TIMEOUT_S
from simulator.checkers import Violation
from simulator.fenced_pair.broken import Broken
from simulator.fenced_pair.node import PairNode
from simulator.fenced_pair.world import DEVICE_MODES, FAULTS, PairWorld
from simulator.run import Result

STEPS_S: Final = 8.0
"""Time for detection, an election and the steps of a takeover. Each action of the simulation takes a whole tick."""
RECOVERY_S: Final = 90.0


def one_fault(world: PairWorld) -> None:
    """One lasting fault with working devices needs no person, also if the survivor then reboots."""
    chance = world.chance
    fault = chance.choice(("power loss", "cut", "clean stop", "sentinel crash", "member failure"))
    number = chance.randint(1, 2)
    winner = world.nodes[1 if fault == "cut" else 3 - number]
    has_turn = fault == "sentinel crash" and not winner.plan.goes_first
    fencing_s = FIRST_WAIT_S + has_turn * winner.plan.turn_s + world.call_s
    wait_s = {"clean stop": 0.0, "member failure": LEADERLESS_TIMEOUT_S}
    world.inject(fault, number, math.inf)
    _expect(world, f"a survivor after {fault}", lambda: winner.survivor, wait_s.get(fault, fencing_s) + STEPS_S / 2)
    if chance.random() < 0.3:
        _sleep(world, chance.uniform(0.0, 2.0))
        world.inject("power loss", winner.number, 1.0)
    _expect(world, f"the takeover after {fault}", world.serves, STEPS_S)
    _sleep(world, chance.uniform(0.0, 25.0))
    if ("fenced", winner.number) in world.until or (fault in wait_s and ("fenced", number) in world.until):
        raise Violation(f"needless outage: a node is fenced after {fault}")


def bad_device(world: PairWorld) -> None:
    """One lasting fault with bad devices. A slow one still needs no person, unless both nodes fence."""
    mode, fault = world.chance.choice(DEVICE_MODES[1:]), world.chance.choice(("power loss", "cut"))
    world.device_modes = (mode,)
    world.inject(fault, number := world.chance.randint(1, 2), math.inf)
    _sleep(world, 1.0)
    if fault == "power loss" and mode in {"slow", "late success"}:
        _expect(
            world, "a slow device", world.serves, DEVICE_RETURN_WAIT_S + FIRST_WAIT_S + 2.5 * world.slow_s + STEPS_S
        )
    elif not world.run_until(world.serves, RECOVERY_S):
        world.note("person needed")
        if fault == "power loss":
            world.operate(3 - number)
            _expect(world, "the effect of confirm-off", world.serves, STEPS_S)


def many_faults(world: PairWorld) -> None:
    """Faults of a few kinds overlap, and prefer the moments in which a node takes a step."""
    chance = world.chance
    world.faults = tuple(chance.sample(FAULTS, chance.randint(2, 7)))
    world.device_modes = ("as tested", *chance.sample(DEVICE_MODES, chance.randint(0, 3)))
    world.late_requests, world.faults_in_steps = chance.choice((0.0, 0.3, 0.9)), chance.choice((0.03, 0.15, 0.4))
    for _ in range(12):
        world.random_fault()
        _sleep(world, chance.uniform(0.0, chance.choice((1.0, 10.0, 30.0))))


def _recover(world: PairWorld) -> None:
    """End all faults. The nodes must pair again and stay paired.

    An operator is needed only if one etcd member has lost its data. If the intact node has no paired ticket, the
    operator forces quorum. If it is paired with a ticket that its peer has replaced, `node fence` must be enough.
    """
    world.repair()
    _sleep(world, 1.0)
    world.run_until(lambda: world.timeline.now > world.timeline.disturbed_until, RECOVERY_S)
    _sleep(world, 5.0)
    if not world.run_until(world.is_paired, RECOVERY_S):
        intact = [node for node in world.nodes.values() if node.member.id]
        if len(intact) != 1 or (intact[0].may_continue and not _has_missed_a_new_ticket(world, intact[0])):
            raise Violation(f"progress: waited {RECOVERY_S:.1f} s for a new pair")
        world.note("person needed")
        if not intact[0].may_continue:
            return
        world.operate(intact[0].number)
        _expect(world, "the effect of node fence", world.serves, RECOVERY_S)
        _expect(world, "a new pair after node fence", world.is_paired, RECOVERY_S)
    if world.run_until(lambda: not world.is_paired(), 5.0):
        raise Violation("progress: the nodes do not stay paired")


def _has_missed_a_new_ticket(world: PairWorld, node: PairNode) -> bool:
    """Return True if the peer can no longer name the ticket that this node is paired with, and has not rebooted."""
    peer = world.nodes[3 - node.number]
    if node.ticket is None or node.ticket.peer_boot_id != peer.boot_id:
        return False
    return peer.ticket is None or peer.ticket.id != node.ticket.peer_ticket


def _sleep(world: PairWorld, for_s: float) -> None:
    world.run_until(lambda: False, for_s)


def _expect(world: PairWorld, what: str, condition: Callable[[], object], within_s: float) -> None:
    if not world.run_until(condition, within_s):
        raise Violation(f"progress: waited {within_s:.1f} s for {what}")


SCRIPTS: Final = (one_fault, bad_device, many_faults, many_faults)


def run_pair(seed: int, *, broken: Broken | None = None, resyncs: bool = False, trace: bool = False) -> Result:
    """Run the pair of one seed, and judge it."""
    world, script = PairWorld(seed, broken), SCRIPTS[seed % len(SCRIPTS)]
    timeline, began, problem = world.timeline, time.perf_counter(), ""
    timeline.tracing, world.raft.resyncs = trace, resyncs
    world.note("runs")
    try:
        _expect(world, "the first pair", world.is_paired, 2 * STEPS_S)
        script(world)
        _recover(world)
    except Violation as violation:
        problem = f"{violation} (at {timeline.now:.1f} s of {script.__name__})"
    counts = Counter((rule, f"{script.__name__}, {event}") for rule, event in timeline.counts)
    return Result(seed, problem, counts, timeline.now, time.perf_counter() - began, tuple(timeline.log))
