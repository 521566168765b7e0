"""Draw lists of faults for simulated clusters, with one function for each fault profile (each kind of list)."""

from __future__ import annotations

import random

from quorate.core.authority.timings import LeaseTimes, Timings
from quorate.model.base import replace
from quorate.model.cluster.nodes import ProfileName
from simulator.fault_effects import RECOVERY_FACTOR
from simulator.options import Fault, FaultKind
from simulator.sentinel_process import SLOW_CONFIRMATION_S

LONGEST_LEASE = LeaseTimes(4.0, 0.2)
"""The longest times that `lease_changes` sets."""

WEIGHTS: dict[FaultKind, float] = {
    "power_off": 3.0,
    "power_on": 4.0,
    "kill_service": 2.0,
    "hang_service": 2.0,
    "pause_sentinel": 2.0,
    "pause_host": 1.0,
    "kill_host": 1.0,
    "break_host": 1.0,
    "lose_command": 1.0,
    "freeze_node": 2.5,
    "kill_sentinel": 1.5,
    "leave": 3.0,
    "leave_for_good": 0.0,
    "cut": 3.5,
    "cut_one_way": 3.5,
    "cut_network": 1.0,
    "partition": 3.0,
    "heal": 4.0,
    "stall_store": 2.0,
    "break_channel": 0.5,
    "stall_channel": 1.5,
    "cut_store": 2.0,
    "stop_member": 1.0,
    "elect": 1.0,
    "power_off_all": 0.5,
    "fail_resource": 1.0,
    "move_group": 1.0,
    "replay_heartbeats": 1.0,
    "delay_heartbeats": 1.0,
    "block_heartbeats": 1.0,
    "lose_large_packets": 1.0,
    "put_disk_back": 1.0,
    "kill_storage_process": 0.0,
    "cut_storage": 0.0,
}
"""How often each kind of fault is drawn.

The last two kinds need a quorum storage, so only `storage_faults` draws them.
"""

CALM_WEIGHTS: dict[FaultKind, float] = {
    **{kind: 1.0 for kind, weight in WEIGHTS.items() if weight and kind not in {"power_on", "heal", "power_off_all"}},
    "power_off": 3.0,
    "cut": 3.0,
    "cut_one_way": 3.0,
    "partition": 3.0,
}
CALM_TROUBLES = 4

RESTART_ORDERS = {"all leave": 2.5, "last dies": 1.5, "rest dies": 7.0, "anyhow": 1.0}
"""The ways in which a simulated cluster loses all its nodes, each with its weight for the random choice."""


def _duration(chance: random.Random, timings: Timings) -> float:
    """Draw a duration in seconds: short, long, or close to one of the timeouts on which the proofs depend."""
    edges = (
        timings.heartbeat_s,
        timings.ending_s,
        timings.suspicion_s,
        timings.lease_s,
        timings.lease_s + timings.ending_s,
        timings.declaration_wait_s,
        timings.declaration_wait_s + timings.suspicion_s,
        timings.hang_limit_s,
    )
    edge = max(0.01, chance.choice(edges) + chance.uniform(-0.03, 0.03))
    return chance.choice((chance.uniform(0.05, 0.6), chance.uniform(0.5, 5.0), edge, edge))


def _older_disk(everyone: list[int]) -> list[int]:
    """Return the node whose disk may be replaced by an older copy.

    Return no node if the cluster has only two nodes. If two disks of three or one disk of two are older, a person must
    help.
    """
    return everyone[:1] if len(everyone) > 2 else []


def store_faults(chance: random.Random, quiet: float) -> list[Fault]:
    """Draw faults that only stall the store or make it elect a new leader, after the cluster has started."""
    at, faults = 6.0, []
    while at < quiet:
        kind: FaultKind = chance.choice(("stall_store", "elect"))
        length = chance.uniform(0.2, 4.0)
        faults.append(Fault(at, kind, duration_s=length))
        at += length + chance.uniform(0.5, 3.0)
    return faults


def one_at_a_time(chance: random.Random, count: int, timings: Timings) -> tuple[list[Fault], float]:
    """Draw one fault at a time, so that each fault is repaired before the next one.

    A loss of power may come together with an etcd leader election.
    """
    kinds = list(CALM_WEIGHTS)
    weights = list(CALM_WEIGHTS.values())
    everyone = list(range(1, count + 1))
    at, faults = 6.0, []
    for _ in range(CALM_TROUBLES):
        kind = chance.choices(kinds, weights)[0]
        some = chance.sample(everyone, 2 if kind in {"cut", "cut_one_way"} else 1)
        if kind == "partition":
            some = chance.sample(everyone, chance.randint(1, count - 1))
        if kind == "block_heartbeats" and chance.random() < 0.7:
            some = everyone
        if kind == "put_disk_back":
            some = _older_disk(everyone)
        duration = _duration(chance, timings)
        faults.append(Fault(at, kind, tuple(some), duration))
        if kind == "power_off" and chance.random() < 0.5:
            faults.append(Fault(at + chance.uniform(0.0, timings.declaration_wait_s), "elect"))
        mended = at + max(duration, timings.takeover_bound_s) + chance.uniform(0.5, 2.0)
        faults.append(Fault(mended, "heal"))
        faults += [Fault(mended, "power_on", (n,)) for n in everyone]
        at = mended + RECOVERY_FACTOR * timings.takeover_bound_s + 3.0
    return faults, at


def emptied(chance: random.Random, count: int, quiet: float) -> list[Fault]:
    """Let nodes leave or lose power one after the other, until some or all start again, perhaps in a split network."""
    everyone = chance.sample(range(1, count + 1), count)
    restart_order = chance.choices(tuple(RESTART_ORDERS), tuple(RESTART_ORDERS.values()))[0]
    clean = {"all leave": count, "last dies": count - 1, "rest dies": count // 2 + 1}.get(restart_order)
    clean = chance.randint(0, count) if clean is None else clean
    at = chance.uniform(4.0, 6.0)
    faults: list[Fault] = []
    for node in everyone[:clean]:
        faults.append(Fault(at, "leave_for_good", (node,)))
        at += chance.choice((0.05, 0.05, chance.uniform(0.3, 2.0)))
    for node in everyone[clean:]:
        if restart_order != "anyhow" or chance.random() < 0.6:
            faults.append(Fault(at, "power_off", (node,)))
            at += chance.choice((0.05, chance.uniform(0.3, 2.0)))
    at += chance.uniform(2.0, 4.0)
    if chance.random() < 0.5:
        faults.append(Fault(at, "partition", tuple(everyone[:clean])))
        at += 0.1
    returning = chance.sample(everyone, count) if restart_order == "anyhow" else everyone
    for index, node in enumerate(returning):
        if index == clean and restart_order != "anyhow":
            at += 6.0  # lost nodes stay away for longer than any waiting time
        faults.append(Fault(at, "power_on", (node,)))
        at += chance.choice((0.02, chance.uniform(0.1, 2.0)))
    return [fault for fault in faults if fault.at_s < quiet]


def hangs_and_pair_cuts(chance: random.Random, count: int, quiet: float, timings: Timings) -> list[Fault]:
    """Draw daemons that hang, partitions between two nodes, and nodes that are cut off for a moment.

    Daemons may also receive nothing from their sentinels while another node leaves.
    """
    everyone: tuple[int, ...] = tuple(range(1, count + 1))
    faults: list[Fault] = []
    at = chance.uniform(4.0, 6.0)
    while at < quiet - 4.0:
        dice, everyone = chance.random(), tuple(chance.sample(everyone, count))
        if dice < 0.2:
            faults.append(Fault(at, "leave", (everyone[0],), 2.0))
            faults.append(Fault(at, "stall_channel", everyone[1:], chance.uniform(0.5, 0.9)))
        elif dice < 0.53:
            faults.append(Fault(at, "hang_service", everyone, chance.uniform(1.2, 2.5)))
        elif dice < 0.97:
            faults.append(Fault(at, "cut", everyone[:2]))
            faults.append(Fault(at + 2.6, "heal"))
            faults.append(Fault(at + 2.7, "cut", everyone[-2:]))
            at += 1.3
            faults.append(Fault(at + 4.0, "heal"))
        else:
            node, length = chance.choice(everyone), chance.uniform(timings.suspicion_s, timings.lease_s)
            faults.append(Fault(at, "cut_store", (node,), 4.0))
            faults.append(Fault(at, "partition", (node,)))
            faults.append(Fault(at + length, "heal"))
        at += chance.uniform(4.0, 5.5)
    return faults


def interrupted_joins(chance: random.Random, count: int, quiet: float, timings: Timings) -> list[Fault]:
    """Draw nodes that lose power or are cut off while they are being admitted."""
    faults: list[Fault] = []
    at = chance.uniform(4.0, 6.0)
    while at < quiet - 3.0:
        node = chance.randint(1, count)
        faults.append(Fault(at, "power_off", (node,)))
        back = at + chance.uniform(0.3, 2.0)
        faults.append(Fault(back, "power_on", (node,)))
        cut = back + chance.uniform(0.05, 0.9)
        if chance.random() < 0.5:
            faults.append(Fault(cut, "power_off", (node,)))
            back = cut + chance.uniform(0.5, 2.0)
            faults.append(Fault(back, "power_on", (node,)))
        else:
            back = cut + timings.takeover_bound_s + chance.uniform(-0.2, 0.5)
            faults.append(Fault(cut, "partition", (node,)))
            faults.append(Fault(back, "heal"))
        at = back + chance.uniform(0.5, 2.0)
    return faults


def any_faults(chance: random.Random, count: int, quiet: float, timings: Timings) -> list[Fault]:
    """Draw all kinds of faults by their weights, at random times."""
    kinds = list(WEIGHTS)
    weights = list(WEIGHTS.values())
    at, faults = chance.uniform(0.5, 5.0), []
    pace = chance.choice((0.3, 1.0, 2.5))
    everyone = list(range(1, count + 1))
    while at < quiet:
        kind = chance.choices(kinds, weights)[0]
        some = chance.sample(everyone, chance.randint(1, max(1, count // 2)))
        if kind in {"cut", "cut_one_way"}:
            some = chance.sample(everyone, 2)
        elif kind == "put_disk_back":
            some = _older_disk(everyone)
        elif chance.random() < {"hang_service": 0.4, "block_heartbeats": 0.7}.get(kind, 0.0):
            some = everyone
        elif kind not in {"partition", "power_on", "leave", "power_off"}:
            some = some[:1]
        duration = _duration(chance, timings)
        network = chance.choice(("", "", "a", "b")) if kind in {"cut", "cut_one_way", "cut_network"} else ""
        faults.append(Fault(at, kind, tuple(some), duration, network))
        if kind == "power_off" and chance.random() < 0.7:
            faults.append(Fault(at + chance.uniform(0.1, 6.0), "power_on", tuple(some)))
        at += chance.expovariate(1 / pace)
    return [fault for fault in faults if fault.at_s < quiet]


def silence(chance: random.Random, at: float, count: int, timings: Timings) -> Fault:
    """Draw an outage of all networks. The links return one after the other, within the pause of rule 16."""
    length = chance.choice((_duration(chance, timings), chance.uniform(2.0, 8.0), chance.uniform(6.0, 10.0)))
    apart = chance.choice((0.0, 1.0, 1.0)) * max(0.0, length - 2 * timings.lease_s) / 2
    return Fault(at, "silence", tuple(chance.sample(range(1, count + 1), count)), length, apart_s=apart)


def calm_silences(chance: random.Random, count: int, timings: Timings) -> tuple[list[Fault], float]:
    """Draw outages of all networks, with time to recover between them."""
    at, faults = 6.0, []
    for _ in range(2):
        faults.append(silence(chance, at, count, timings))
        at += faults[-1].duration_s + RECOVERY_FACTOR * timings.takeover_bound_s + SLOW_CONFIRMATION_S
    return faults, at


def silences_and_cuts(chance: random.Random, count: int, quiet: float, timings: Timings) -> list[Fault]:
    """Draw outages of all networks, and nodes that are cut off until about the time when they are declared down."""
    at, faults = chance.uniform(4.0, 6.0), []
    while at < quiet:
        made = silence(chance, at, count, timings)
        if chance.random() < 0.5:
            length = timings.lease_s + chance.uniform(0.0, 2.0) * timings.takeover_bound_s
            made = Fault(at, "silence", made.nodes[:1], length)
        faults.append(replace(made, duration_s=min(made.duration_s, quiet - at), apart_s=min(made.apart_s, quiet - at)))
        at += made.duration_s + chance.uniform(0.05, 3.0)
    return faults


def lease_changes(chance: random.Random, quiet: float, timings: Timings) -> list[Fault]:
    """Draw changes of the lease time and the ending time: longer, back again, and often before the last one is done."""
    at, faults = chance.uniform(0.5, 5.0), list[Fault]()
    while at < quiet:
        profile: ProfileName = chance.choice(("fast", "default"))
        longer = profile, round(1000 * chance.uniform(timings.lease_s, LONGEST_LEASE.lease_s))
        faults.append(Fault(at, "change_lease", lease=("default", 0) if len(faults) % 2 else longer))
        at += chance.choice((0.05, chance.uniform(0.1, 2.0), chance.uniform(2.0, 6.0)))
    return faults


def storage_faults(chance: random.Random, count: int, quiet: float, timings: Timings) -> list[Fault]:
    """Kill the process that controls the quorum storage, or cut the storage off from one node or from all nodes."""
    faults: list[Fault] = []
    everyone = list(range(1, count + 1))
    at = chance.uniform(4.0, 8.0)
    while at < quiet:
        kind: FaultKind = chance.choice(("kill_storage_process", "cut_storage", "cut_storage"))
        some = everyone if chance.random() < 0.3 else chance.sample(everyone, 1)
        faults.append(Fault(at, kind, tuple(some), min(_duration(chance, timings), quiet - at)))
        at += chance.uniform(1.0, 6.0)
    return faults
