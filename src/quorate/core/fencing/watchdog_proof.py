"""Decide when the watchdog of a lost node has certainly reset that node (design §4 rule 7).

A node stops feeding its watchdog if its lease has expired and resources do not stop. So one watchdog timeout after the
node was declared down, it has either stopped its resources or been reset. The coordinator (the leader node) then
records this in etcd, which lets the groups that require watchdog fencing fail over.

If the coordinator changes, the new one restarts the timer.
"""

from __future__ import annotations

from typing import Final

from quorate.core.authority.timings import MAX_CLOCK_DRIFT
from quorate.core.fencing.required_proof import fencing_shortfall, groups_awaiting_fencing
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.records import Guard, KeyUnchanged, Put

ON_DEMAND_RELEASE: Final = 6
Transaction = tuple[tuple[Guard, ...], tuple[Put, ...]]


def arms_on_demand(view: ClusterView) -> bool:
    """Return False while an older node is up. As coordinator, it would trust the watchdog of a virtual node too far."""
    if view.cluster is not None and view.cluster.record.functional_level >= ON_DEMAND_RELEASE:
        return True
    return all(
        view.software[node].record.release >= ON_DEMAND_RELEASE for node in view.authority.up().keys() & view.software
    )


def has_watchdog(view: ClusterView, node: int) -> bool:
    """Return True if a node has armed a watchdog, or will arm one for a group. A lost node keeps its last state."""
    known, member = view.watchdogs.get(node), view.authority.members.get(node)
    if known is None or member is None or known.record.incarnation != member.record.incarnation:
        return False
    return known.record.timeout_s > 0.0 or (bool(known.record.device) and arms_on_demand(view))


def watchdog_problem(view: ClusterView, node: int) -> str:
    """Return why a node can arm no watchdog; "" if it can, or has not said why."""
    known = view.watchdogs.get(node)
    if known is not None and known.record.device and not arms_on_demand(view):
        return "not all nodes are upgraded yet"
    return known.record.problem if known is not None else ""


def watchdog_timeout_s(view: ClusterView, node: int, incarnation: str) -> float:
    """Return how long to wait for the watchdog of an incarnation, in seconds; 0.0 if it is not armed."""
    known = view.watchdogs.get(node)
    return known.record.timeout_s if known is not None and known.record.incarnation == incarnation else 0.0


def watchdog_wait_s(view: ClusterView, group: str) -> float:
    """Return the timeout, in seconds, of the watchdog that will give a group its missing proof; 0.0 if none will."""
    found = fencing_shortfall(view, group)
    if found is None or (found.proof, found.required_proof_level) != ("lease_over", "watchdog"):
        return 0.0
    return watchdog_timeout_s(view, found.node, view.authority.members[found.node].record.incarnation)


class WatchdogTimers:
    """The coordinator's timers that say when the watchdog of each lost node has certainly reset it."""

    def __init__(self) -> None:
        self._begun: dict[tuple[int, str], float] = {}

    def reset(self) -> None:
        """Discard all timers, because this node is no longer the coordinator."""
        self._begun.clear()

    def step(self, view: ClusterView, now: float) -> tuple[Transaction, float | None]:
        """Return a transaction that marks nodes with an expired watchdog timer as fenced, and the next deadline."""
        coordinator = view.authority.coordinator
        waiting = {}
        for node, known in view.authority.members.items():
            record = known.record
            timeout_s = watchdog_timeout_s(view, node, record.incarnation)
            lost = record.state == "down" and record.proof == "lease_over" and timeout_s > 0.0
            groups = groups_awaiting_fencing(view, node) if lost else ()
            if any(watchdog_wait_s(view, group) for group in groups):
                waiting[node, record.incarnation] = timeout_s
        self._begun = {node_incarnation: self._begun.get(node_incarnation, now) for node_incarnation in waiting}
        guards: list[Guard] = []
        writes: list[Put] = []
        later: list[float] = []
        for (node, incarnation), timeout_s in sorted(waiting.items()):
            wait_s = timeout_s * (1 + MAX_CLOCK_DRIFT) / (1 - MAX_CLOCK_DRIFT)
            due = self._begun[node, incarnation] + wait_s
            if now < due:
                later.append(due)
                continue
            known = view.authority.members[node]
            guards.append(KeyUnchanged(keys.member_key(node), known.revision))
            writes.append(Put(keys.member_key(node), encode(replace(known.record, proof="watchdog"))))
        if writes and coordinator is not None:
            guards.append(KeyUnchanged(keys.COORDINATOR, coordinator.revision))
        return (tuple(guards), tuple(writes)), min(later, default=None)
