"""Simulate a cluster in daily use: commands, clean reboots, evictions, and hours in which nothing happens."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.nodes.evict import evict_node
from quorate.core.membership.eviction_steps import EvictionTransaction, next_eviction_step
from quorate.core.membership.quarantine import quarantine_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.problems import Problem, Refused
from quorate.model.records import Put
from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.schema.nodes import EvictRequest
from simulator.cluster import SimCluster
from simulator.options import Options

STEP_S: Final = 0.25
"""Seconds between two looks at the cluster."""
SHUTDOWN_STEP_S: Final = 2.0
"""Timeout of each step of a clean stop. Simulated resources stop within milliseconds, or never."""


@dataclass(frozen=True)
class Reader:
    """A node that reaches the cluster database, as its status sees it (`ReadContext`)."""

    node: int
    view: ClusterView
    wall_s: float

    def cache_age_s(self) -> float:
        return 0.0

    def store_problems(self) -> tuple[Problem, ...]:
        return ()

    def vote_change_blocker(self) -> str:
        return ""

    def wall_time_s(self) -> float:
        return self.wall_s

    def processes(self) -> Mapping[str, int]:
        return {}


class Site(SimCluster):
    """A simulated cluster, and what its administrator can do with it."""

    def __init__(self, options: Options) -> None:
        super().__init__(options)
        self._changes = itertools.count(1)
        self.evicted: set[int] = set()
        for number in self.nodes:
            self.put(f"{keys.STATUS}{number}/types", ResourceTypesStatus(versions={"sim": "1"}))

    def wait(self, for_s: float, until: Callable[[], object] = lambda: False) -> None:
        """Let the cluster run for some seconds, or until the condition is true."""
        end_s = self.now + for_s
        while self.now < end_s and not until():
            self.timeline.run(min(self.now + STEP_S, end_s))

    def daemons(self) -> dict[int, DaemonStateMachine]:
        """Return the decisions of each node that runs and reaches the cluster database."""
        return {
            number: node.service.loop
            for number, node in self.nodes.items()
            if node.service.loop and node.service.ready and node.running("service") and self.store.reached_by(number)
        }

    def put(self, key: str, record: Value) -> None:
        """Write a record into the cluster database."""
        self.store.execute((), [Put(key, encode(record))])

    def command(
        self, view: ClusterView, decide: Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]]
    ) -> str:
        """Run a command of the product on the view of one node. Return why it is refused, or an empty text."""
        own = f"change-{next(self._changes)}"
        try:
            change = decide(view, ChangeContext("root", "", "", self.timeline.wall_s, own, own))
        except Refused as refused:
            return str(refused)
        return "" if self.store.execute(change.guards, change.writes).succeeded else "the cluster has changed"

    # ---------------------------------------------------------------- nodes

    def shut_down(self, number: int) -> bool:
        """Stop a node as `node.daemon.shutdown` does, and switch it off. Return True if it has left cleanly."""
        node, loop = self.nodes[number], self.daemons().get(number)
        if loop is not None:
            self.trace(number, "shuts down")
            self.put(f"{keys.INTENT_NODE}{number}", replace(self.records().node_intent(number), stopping=True))
            self.wait(SHUTDOWN_STEP_S, lambda: not node.host.running_groups())
            loop.take_all_offline()
            node.service.step()
            self.wait(SHUTDOWN_STEP_S, lambda: not node.host.running_groups())
            loop.leave()
            node.service.step()
            self.wait(SHUTDOWN_STEP_S, lambda: loop.has_left)
        node.power_off()
        return loop is not None and loop.has_left

    def evict(self, number: int) -> None:
        """Evict a node without a vote as `node.tasks.cluster.evictions` does, unless the command is refused."""
        if self.command(self.records(), lambda view, made: evict_node(view, f"node{number}", EvictRequest(), made)):
            return
        self.shut_down(number)
        statuses = [item.key for item in self.engine.read(prefixes=[f"{keys.STATUS}{number}/"]).items]
        while isinstance(
            step := next_eviction_step(self.records(), number, None, statuses, "", 0.0), EvictionTransaction
        ):
            self.store.execute(step.guards, step.writes)
            self.counts[(0, "node evicted")] += step.removes
        self.evicted.add(number)

    # ---------------------------------------------------------------- long waits

    def is_at_rest(self) -> bool:
        """Return True if the member records agree with the machines, so that only timers of policies can act."""
        view = self.records()
        up = view.authority.up()
        for number, node in self.nodes.items():
            if number in up:
                loop = node.service.loop
                has_lease = node.powered and node.clock() < node.lease_until and not up[number].record.suspicion
                if not (has_lease and loop and loop.is_up and node.host.connected):
                    return False
                if {"starting", "stopping"} & {*node.host.states.values()}:
                    return False
            elif node.powered and not node.host.leftovers:
                is_kept_out = number in view.authority.joins and quarantine_of(view, number, self.timeline.wall_s)
                if not is_kept_out:
                    return False
        return bool(self.checker.acting)

    def skip(self, max_s: float = math.inf) -> None:
        """Let time pass without heartbeats, until the next timer of a policy or for `max_s` seconds.

        An hour of heartbeats would take minutes. So the wall clocks and the timers of the restart policies jump, and
        the clocks of the leases do not. The cluster must be at rest.
        """
        services = [node.service for node in self.nodes.values()]
        for_s = max(0.0, min(max_s, *(service.next_timer_s() for service in services)))
        self.timeline.skipped_s += for_s
        self.trace(0, f"{for_s:.1f} s pass")
        for service in services:
            service.skip(for_s)
