"""Decide when this node begins to fence another one, and when it tries again."""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import Final

from quorate.core.authority.messages import PeerObservation
from quorate.core.authority.timings import Timings
from quorate.core.fencing.targets import (
    FenceTarget,
    active_power_off_test,
    fence_targets,
    fencing_delay_s,
    still_needs_fencing,
)
from quorate.core.view.cluster_view import ClusterView

FENCE_RETRY_INTERVAL_S: Final = 30.0
SELF_FENCE_GRACE_S: Final = 25.0
"""How long a node that still sends heartbeats may take to stop its resources before it is fenced.

Most OCF agents declare a `stop` timeout of 20 s. Groups that fail over on lease expiry alone do not wait for this."""


class FenceSchedule:
    """The timers of one daemon's fencing. All times but `wall_s` are seconds since boot."""

    def __init__(self, node: int, view: ClusterView) -> None:
        self._node, self._view = node, view
        self._since: dict[FenceTarget, float] = {}
        self._retry_at: dict[FenceTarget, float] = {}
        """For each fencing that has begun: when it may begin again. Infinite while it runs."""
        self._running: set[FenceTarget] = set()

    def take_due(
        self,
        now: float,
        wall_s: float,
        timings: Timings,
        heard: Collection[PeerObservation],
        awaited: Collection[int],
        *,
        leads: bool,
    ) -> tuple[FenceTarget, ...]:
        """Return the targets to fence now. `awaited` are the nodes that may still return from an outage (rule 16)."""
        view = self._view
        self._retry_at = {target: at for target, at in self._retry_at.items() if still_needs_fencing(view, target)}
        # Fencing continues after its target is declared down, and some fence devices refuse concurrent sessions.
        busy = {target.node for target in self._running}
        self._since = {target: self._since.get(target, now) for target in fence_targets(view, self._node, leads=leads)}
        due = tuple(
            target
            for target, since in self._since.items()
            if now >= self._retry_at.get(target, 0.0)
            and target.node not in awaited
            and target.node not in busy
            and now - since >= self._delay_s(target, timings, heard, leads=leads)
            and not self._is_tested(target.node, wall_s)
        )
        self._retry_at |= dict.fromkeys(due, math.inf)
        self._running.update(due)
        return due

    def record_end(self, target: FenceTarget) -> None:
        """Record that the attempt to fence the target has ended, whether it succeeded or failed."""
        self._running.discard(target)

    def record_failure(self, target: FenceTarget, now: float, *, was_called: bool) -> None:
        """Schedule the next attempt, unless the expiry of the target's lease makes it unnecessary.

        `was_called` is False if no agent was called, because the cluster database did not respond.
        """
        if not target.suspicion or target.node in self._view.authority.awaiting_fencing():
            self._retry_at[target] = now + (FENCE_RETRY_INTERVAL_S if was_called else 1.0)

    def _is_tested(self, node: int, wall_s: float) -> bool:
        """Return True while a test powers the node on again. If its caller is lost, too, the node must be fenced."""
        test = active_power_off_test(self._view, node, wall_s)
        caller = self._view.authority.up().get(test.by) if test and test.state == "running" else None
        return caller is not None and caller.record.suspicion is None

    def _delay_s(
        self, target: FenceTarget, timings: Timings, heard: Collection[PeerObservation], *, leads: bool
    ) -> float:
        beats = [one for one in heard if one.peer.node == target.node and not one.silent]
        if any(one.peer.incarnation != target.incarnation for one in beats):
            return math.inf  # it has restarted
        authority = self._view.authority
        suspicion = authority.members[target.node].record.suspicion
        if suspicion is not None and not suspicion.must_leave and any(one.up and not one.suspended for one in beats):
            return math.inf  # it is back with a lease, and only its daemon has not cleared the suspicion yet
        if not leads and suspicion is not None and (suspicion.author, suspicion.epoch) != (self._node, authority.epoch):
            return FENCE_RETRY_INTERVAL_S  # the author goes first
        delay_s = fencing_delay_s(self._view, target, timings)
        return max(delay_s, SELF_FENCE_GRACE_S) if any(not one.up for one in beats) else delay_s
