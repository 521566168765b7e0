"""Draw a simulated cluster and its faults from a seed.

A seed first chooses a fault profile (`profiles`). A *calm* cluster gets one fault at a time, and the run fails if a
resource ends that no fault touched. The other profiles reach rare branches of the rules, or combine all kinds of
faults.
"""

from __future__ import annotations

import random

from quorate.core.authority.timings import (
    DEFAULT_TIMINGS,
    FAST_TIMINGS,
    MAX_CLOCK_DRIFT,
    HeartbeatTiming,
    Timings,
    effective_timings,
)
from quorate.model.base import replace
from simulator.broken_rules.rules import BrokenRule
from simulator.options import Chaos, Fault, Options, recovery_bound_s
from simulator.profiles import (
    LONGEST_LEASE,
    any_faults,
    calm_silences,
    emptied,
    hangs_and_pair_cuts,
    interrupted_joins,
    lease_changes,
    one_at_a_time,
    silences_and_cuts,
    storage_faults,
    store_faults,
)
from simulator.sentinel_process import SLOW_CONFIRMATION_S

STORE_ONLY, CALM, EMPTIED, HANGS, INTERRUPTED = 0.04, 0.16, 0.58, 0.92, 0.58
"""Upper limits of the fault profiles on a scale from 0 to 1. Above INTERRUPTED, interrupted joins are added."""

FENCING_REQUIRED = 0.15
"""The share of clusters whose groups require fencing.

The simulation calls no fence agent, so these groups wait until their lost owner returns.
"""

RIVALS = 0.4
"""The share of clusters with two groups that must not run on the same node."""

REPLACEMENT_FRACTION = 0.25
"""The longest time in which a sentinel does not run while its program is replaced, as a part of the lease time."""

SILENCES, LEASE_CHANGES, WITHOUT_FREEZER = 0.45, 0.25, 0.15
"""The shares of clusters with outages of all networks, with changes of the lease, and that cannot freeze processes."""

SEVERAL_SITES = 0.35
"""The share of clusters with two or three sites. Heartbeats between sites have their own timings."""


def _sites(seed: int, count: int, timings: Timings) -> tuple[tuple[int, ...], HeartbeatTiming | None]:
    """Draw the site of each node, and heartbeat timings between sites that the rules allow (`Timings.problems`)."""
    chance = random.Random(f"sites {seed}")
    if count < 2 or chance.random() >= SEVERAL_SITES:
        return (), None
    sites = tuple(chance.choice((1, 1, 2, 2, 3)) for _ in range(count))
    profile = "fast" if timings == FAST_TIMINGS else "default"
    while True:
        made = effective_timings(profile, chance.choice((20, 40, 90, 150, 220)), chance.randint(3, 12))
        if not made.problems():
            return sites, made.pace


def draw(
    seed: int,
    *,
    broken_rule: BrokenRule | None = None,
    nodes: int | None = None,
    end_s: float | None = None,
) -> Options:
    """Draw a simulated cluster from a seed: its size, its timings, its faults, and how often random failures happen."""
    chance = random.Random(f"options {seed}")
    count = nodes or chance.choice((2, 3, 3, 4, 5, 5, 6, 7))
    timings = chance.choice((DEFAULT_TIMINGS, FAST_TIMINGS))
    kind = chance.random()
    calm = kind < CALM
    if nodes is None and CALM <= kind < EMPTIED:
        count = chance.choice((2, 3, 4, 5, 5, 6, 6, 7))  # with few nodes, most rules for forming a cluster are unused
    sites, across = _sites(seed, count, timings)
    within = timings
    timings = timings.with_heartbeat(timings.pace.slowest(across)) if across else timings
    quiet = chance.uniform(16.0, 28.0)
    faults: list[Fault] = []
    chaos = 0.0 if calm else chance.choice((0.0, 0.0, 0.1, 0.3))
    minimum = 0.0
    more = random.Random(f"suspension {seed}")
    has_silences, changes_lease = more.random() < SILENCES, more.random() < LEASE_CHANGES
    if changes_lease and calm:
        timings = timings.with_lease(LONGEST_LEASE)  # each fault is repaired before the next one
    if calm and has_silences:
        faults, quiet = calm_silences(more, count, timings)
    elif kind < STORE_ONLY:
        faults = store_faults(chance, quiet)
    elif calm:
        faults, quiet = one_at_a_time(chance, count, timings)
    elif kind < EMPTIED:
        faults = emptied(chance, count, quiet)
    elif kind < HANGS:
        faults = hangs_and_pair_cuts(chance, count, quiet, timings)
    else:
        faults = any_faults(chance, count, quiet, timings)
    if kind >= INTERRUPTED:
        chaos, minimum = 0.7, 0.5
        faults += interrupted_joins(chance, count, quiet, timings)
    if has_silences and not calm:
        faults += silences_and_cuts(more, count, quiet, timings)
    if changes_lease:
        faults += lease_changes(more, quiet, within)
    faults.append(Fault(quiet, "heal"))
    faults += [Fault(quiet + 0.01 * n, "power_on", (n,)) for n in range(1, count + 1)]
    options = Options(
        seed=seed,
        nodes=count,
        groups=chance.randint(1, 4),
        timings=within,
        sites=sites,
        between_sites=across,
        faults=tuple(sorted(faults, key=lambda fault: fault.at_s)),
        quiet_after_s=quiet,
        end_s=0.0,
        drift=chance.choice((0.0, MAX_CLOCK_DRIFT)),
        delay_s=chance.choice((0.001, 0.005, 0.02)),
        store_delay_s=chance.choice((0.002, 0.005, 0.02)),
        channel_delay_s=chance.choice((0.0005, 0.002, 0.02)),
        chaos=Chaos(
            loss=chance.choice((0.0, 0.0, 0.02, 0.1)),
            response_lost=chaos * chance.uniform(minimum, 1.0),
            executed_late=chaos * chance.uniform(minimum, 1.0),
            ending_slow=chance.choice((0.0, 0.2)),
            ending_fails=chance.choice((0.0, 0.2)),
            thaw_late=0.0 if calm else more.choice((0.0, 0.3)),
        ),
        broken_rule=broken_rule,
        nothing_ends=calm,
        can_suspend=more.random() >= WITHOUT_FREEZER,
        suspend_limits_s=more.choice(((60,), (60,), (60, 0), (2, 60, 0))),
        longest_lease=LONGEST_LEASE if changes_lease else None,
        kept_apart=count > 1 and random.Random(f"kept apart {seed}").random() < RIVALS,
        required_proof="fenced" if random.Random(f"proof {seed}").random() < FENCING_REQUIRED else "lease",
    )
    last = max(quiet, *(fault.at_s + fault.duration_s for fault in faults))
    if end_s is not None:
        return replace(options, end_s=end_s)
    calm_again = last + max(options.chaos.late_s, SLOW_CONFIRMATION_S)
    # A request that is executed late can still cause a takeover.
    may_end_at_s = calm_again + options.slowest.takeover_bound_s
    return replace(options, end_s=calm_again + options.recovery_timeout_s, may_end_at_s=may_end_at_s)


def draw_with_storage(seed: int, *, broken_rule: BrokenRule | None = None) -> Options:
    """Draw a simulated cluster of two or four nodes with a quorum storage, and faults of this storage."""
    chance = random.Random(f"storage {seed}")
    options = draw(seed, broken_rule=broken_rule, nodes=chance.choice((2, 2, 2, 4)))
    quiet = options.quiet_after_s
    faults = [] if options.nothing_ends else storage_faults(chance, options.nodes, quiet, options.timings)
    return replace(
        options,
        storage=chance.choice(("lock", "lock", "claim")),
        faults=tuple(sorted((*options.faults, *faults), key=lambda fault: fault.at_s)),
    )


def draw_with_witness(seed: int) -> Options:
    """Draw the same cluster as `draw_with_storage`, but with a witness host instead of a quorum storage.

    The faults then cut nodes off from the witness host.
    """
    return replace(draw_with_storage(seed), storage="witness")


def draw_with_few_voters(seed: int, *, broken_rule: BrokenRule | None = None) -> Options:
    """Draw a cluster of four to seven nodes of which only three vote, so that some pairs let their heartbeats rest."""
    options = draw(seed, broken_rule=broken_rule, nodes=4 + seed % 4)
    # With two older disks among three voters, a person must decide.
    return replace(options, voters=3, faults=tuple(one for one in options.faults if one.kind != "put_disk_back"))


def draw_with_upgrades(seed: int) -> Options:
    """Draw the same cluster as `draw`, whose nodes also replace their programs, one after the other.

    In half of the clusters nothing else happens, so no group may be interrupted.
    """
    chance = random.Random(f"upgrades {seed}")
    options = draw(seed)
    upgrades, at_s, node = list[Fault](), 6.0, 0
    while at_s < options.quiet_after_s:
        node = node % options.nodes + 1
        longest_s = REPLACEMENT_FRACTION * options.timings.lease_s
        upgrades.append(Fault(at_s, "replace_programs", (node,), chance.uniform(0.02, longest_s)))
        at_s += chance.uniform(1.5, 4.0)
    if chance.random() < 0.5:
        ends = tuple(fault for fault in options.faults if fault.at_s >= options.quiet_after_s)
        return replace(options, nothing_ends=True, chaos=Chaos(), faults=(*upgrades, *ends))
    if options.nothing_ends:
        # Faults come one at a time. While a node has no daemon, only the coordinator can renew its lease.
        room_s = 2 * options.service_start_s + recovery_bound_s(options.timings)
        upgrades = [
            one
            for one in upgrades
            if not any(-room_s < one.at_s - fault.at_s < fault.duration_s + room_s for fault in options.faults)
        ]
    return replace(options, faults=tuple(sorted((*options.faults, *upgrades), key=lambda fault: fault.at_s)))


def draw_with_silences(seed: int, *, broken_rule: BrokenRule | None = None) -> Options:
    """Draw a three-node cluster whose only faults are network outages, of all nodes or of one. Its lease may change."""
    chance = random.Random(f"silences {seed}")
    options = replace(draw(seed, broken_rule=broken_rule, nodes=3), groups=3, can_suspend=True, required_proof="lease")
    timings, calm, changes = options.timings, seed % 3 == 0, seed % 3 == 1
    options = replace(options, sites=(), nothing_ends=calm, longest_lease=LONGEST_LEASE if changes else None)
    if calm:
        faults, quiet = calm_silences(chance, 3, timings)
        chaos = Chaos()
    else:
        quiet, chaos = 24.0, Chaos(thaw_late=0.0 if changes else 0.5)
        faults = silences_and_cuts(chance, 3, quiet, options.slowest)
    faults += lease_changes(chance, quiet, timings) if changes else []
    faults = sorted((*faults, Fault(quiet, "heal")), key=lambda fault: fault.at_s)
    may_end_at_s = quiet + SLOW_CONFIRMATION_S
    end_s = quiet + 3 * options.slowest.takeover_bound_s + options.recovery_timeout_s
    return replace(
        options, faults=tuple(faults), quiet_after_s=quiet, chaos=chaos, may_end_at_s=may_end_at_s, end_s=end_s
    )
