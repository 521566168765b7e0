"""Draw the life of a cluster from a seed: episodes of faults and daily work, with minutes or hours between them.

After each episode, the networks work and a majority is on. Some faults last: a node stays off, a service does not start
on a node, or a resource never stops. `checker` then demands that the groups serve.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable

from quorate.core.membership.quarantine import node_failure_history, quarantine_of
from quorate.model import keys
from quorate.model.base import replace
from simulator.broken_rules.rules import BrokenRule
from simulator.checkers import Violation
from simulator.faults import inject
from simulator.node import SimNode
from simulator.options import Fault, FaultKind, Options
from simulator.recovery.checker import RecoveryChecker
from simulator.recovery.site import STEP_S, Site
from simulator.run import Result


def run_episodes(seed: int, *, broken_rule: BrokenRule | None = None, trace: bool = False) -> Result:
    """Run the cluster of this seed, and judge if it has kept promises 1, 2 and 6."""
    chance = random.Random(f"episodes {seed}")
    nodes = chance.choice((2, 2, 3, 3, 3, 4))
    options = Options(
        seed=seed,
        nodes=nodes,
        voters=3,
        groups=2,
        networks=("a",),
        quiet_after_s=0.0,
        storage="witness" if nodes == 2 else "",
        copies=((0.0, 2),) if nodes > 2 and chance.random() < 0.3 else (),
        watchdog_s=chance.choice((0.0, 0.0, 0.0, 5.0)),
        store_delay_s=chance.choice((0.002, 0.02)),
        broken_rule=broken_rule,
    )
    if chance.random() < 0.15:  # so few nodes would never reach the default limit
        options = replace(options, expulsion_limit=1)
    site, began, problem = Site(options), time.perf_counter(), ""
    site.timeline.tracing = trace
    try:
        Episodes(site, chance).run()
    except Violation as violation:
        problem = str(violation)
    return Result(seed, problem, site.counts, site.timeline.wall_s, time.perf_counter() - began, (*site.timeline.log,))


class Episodes:
    """Does to one cluster what its seed says. Group g1 is an OCF agent that changes more than processes."""

    def __init__(self, site: Site, chance: random.Random) -> None:
        self._site, self._chance = site, chance

    def run(self) -> None:
        """Configure the cluster, and run all episodes. Raises Violation."""
        chance = self._chance
        self._configure()
        self._recover()
        episodes: list[Callable[[], None]] = [
            *[self._mixed_faults] * 4,
            *[self._broken_service] * 3,
            *(self._clean_reboot, self._common_outage, self._failing_node, self._eviction),
        ]
        for _ in range(chance.randint(2, 4)):
            chance.choice(episodes)()
            self._recover()
            self._pass_time(chance.choice((0.0, 0.0, 700.0, 4000.0, 30_000.0)))

    def _configure(self) -> None:
        site, view = self._site, self._site.records()
        site.put(keys.SPEC_GROUP + "g1", replace(view.groups["g1"].record, required_proof="watchdog"))
        other, choice = view.groups["g2"].record, self._chance.randrange(8)
        if choice < 2:  # the administrator forbids a move
            site.put(
                keys.SPEC_GROUP + "g2", replace(other, priority=0) if choice else replace(other, failover_threshold=0)
            )
        elif choice < 4:
            site.put(keys.SPEC_RESOURCE + "g2a", replace(view.resources["g2a"].record, possible_owners=(1, 2)))

    def _recover(self) -> None:
        """End the faults, except that one node may stay off. Then demand that all groups serve."""
        site = self._site
        site.wait(max(0.0, site.timeline.disturbed_until - site.now) if site.now else 0.1)
        site.media.heal()
        off = [node for node in self._nodes() if not node.powered]
        self._chance.shuffle(off)
        for node in off[self._chance.randrange(2) :]:
            node.power_on()
        site.trace(0, "the faults have ended")
        RecoveryChecker(site).demand_service()

    def _pass_time(self, for_s: float) -> None:
        """Let this time pass. A group that fails on all nodes has timers without end, so only a few of them run."""
        site, end_s = self._site, self._site.timeline.wall_s + for_s
        for _ in range(8):
            if site.timeline.wall_s < end_s and site.is_at_rest():
                site.skip(end_s - site.timeline.wall_s)
                site.wait(2 * STEP_S)

    def _nodes(self) -> list[SimNode]:
        return [node for number, node in self._site.nodes.items() if number not in self._site.evicted]

    def _is_healthy(self) -> bool:
        site = self._site
        is_whole = len(site.records().authority.up()) == len(self._nodes())
        return is_whole and site.is_at_rest() and not any(node.host.leftovers for node in self._nodes())

    def _fault(self, kind: FaultKind, *nodes: SimNode, for_s: float = 0.0) -> None:
        inject(self._site, Fault(self._site.now, kind, tuple(node.number for node in nodes), for_s))

    # ---------------------------------------------------------------- episodes

    def _mixed_faults(self) -> None:
        chance = self._chance
        if chance.random() < 0.4:
            for node in self._nodes():
                node.host.never_stop("g1")
        for _ in range(chance.randint(1, 3)):
            node, for_s = chance.choice(self._nodes()), chance.uniform(0.5, 4.0)
            kinds: list[FaultKind] = ["power_off", "partition", "kill_service", "fail_resource", "move_group"]
            kinds += [] if node.host.leftovers else ["kill_host", "kill_sentinel", "freeze_node"]
            match chance.randrange(8):
                case 0 | 1:
                    self._fault("silence", *self._nodes(), for_s=for_s)
                case 2:
                    self._change_property(chance.choice(("g1", "g2")))
                case 3:
                    self._site.shut_down(node.number)
                case _:
                    kind = chance.choice(kinds)
                    self._fault(kind, node, for_s=for_s if kind in {"partition", "freeze_node"} else 0.0)
            self._site.wait(chance.choice((0.0, 0.3, 2.0)))

    def _broken_service(self) -> None:
        """Let a service crash, and not start on some nodes. On the other nodes, somebody has repaired it."""
        chance, group = self._chance, self._chance.choice(sorted(self._site.records().stored_groups))
        if chance.random() < 0.4:
            self._change_property(group)
        for round_number in range(chance.randint(1, 3)):
            if round_number:
                self._recover()
                self._pass_time(chance.choice((0.0, 700.0)))
            for node in self._nodes():
                node.host.set_broken(group, is_broken=node.host.serves(group) or chance.random() < 0.3)

    def _change_property(self, group: str) -> None:
        site = self._site
        spec = self._chance.choice(sorted(site.records().resources_of[group].values(), key=lambda one: one.id))
        site.trace(0, f"a property of {spec.id} changes")
        site.counts[(0, "property changed")] += 1
        site.put(keys.SPEC_RESOURCE + spec.id, replace(spec, stored_properties={"port": site.engine.revision}))
        site.wait(STEP_S)

    def _clean_reboot(self) -> None:
        node = self._chance.choice(self._nodes())
        self._without_blame("a clean reboot", lambda: self._site.shut_down(node.number))

    def _common_outage(self) -> None:
        if self._chance.random() < 0.5:
            self._without_blame("a power loss of all nodes", lambda: self._fault("power_off", *self._nodes()))
        else:
            self._without_blame("an outage of all networks", lambda: self._fault("silence", *self._nodes(), for_s=3.0))

    def _without_blame(self, what: str, act: Callable[[], object]) -> None:
        """Check that something which is no fault of a node brings no node nearer to its quarantine."""
        site = self._site
        site.wait(STEP_S)
        was_healthy, since_s = self._is_healthy(), site.timeline.wall_s
        act()
        site.wait(0.5)
        for node in self._nodes():
            node.power_on()
        self._recover()
        view = site.records()
        blamed = [node for node in view.nodes if max(node_failure_history(view, node).failures, default=0.0) > since_s]
        if was_healthy and blamed:
            raise Violation(f"quarantine: {what} counts as a failure of nodes {blamed}")

    def _failing_node(self) -> None:
        """Let a node fail until it is in quarantine. It is healthy afterwards."""
        site, node = self._site, self._chance.choice(self._nodes())
        for _ in range(3 * (not node.host.leftovers)):
            self._fault("kill_sentinel", node)
            site.wait(0.5)
            site.wait(3.0, site.is_at_rest)
        site.counts[(0, "node in quarantine")] += bool(quarantine_of(site.records(), node.number, site.timeline.wall_s))

    def _eviction(self) -> None:
        if len(self._nodes()) > self._site.options.voters and self._is_healthy():
            self._site.evict(4)
        else:
            self._failing_node()
