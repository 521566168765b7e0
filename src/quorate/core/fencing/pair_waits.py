"""Decide when a node of a fenced pair fences its peer, so that both are rarely powered off.

Safety does not depend on these waits. All times are seconds since boot.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import Final

from quorate.core.fencing.targets import fence_history, level_fingerprint, proven_levels
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.fenced_pair import FencePlan
from quorate.model.resources.workload import should_group_be_online

FIRST_WAIT_S: Final = 3.0
MIN_TURN_S: Final = 5.0
DEVICE_RETURN_WAIT_S: Final = 10.0
"""The extra wait after the devices were unreachable. If a switch has restarted, the peer's port returns soon, too."""
STATUS_INTERVAL_S: Final = 1.0


def fence_time_s(view: ClusterView, node: int) -> float:
    """Return how long the node's slowest proven level needed in its power-off test, with the delays of its devices."""
    proven_ms = fence_history(view, node).proven_ms
    times_ms = (
        proven_ms[level_fingerprint(level, node)] + sum(device.delay_ms for device in level)
        for level in proven_levels(view, node)
    )
    return max(times_ms, default=0) / 1000


def turn_s(view: ClusterView) -> float:
    """Return how much longer the second node waits than the first. Both nodes compute the same value."""
    return max([MIN_TURN_S, *(2 * fence_time_s(view, node) for node in view.nodes)])


def first_to_fence(view: ClusterView) -> int:
    """Return the node that wins a partition: the one with more started groups, then the one with the lower number."""
    owned = Counter(
        known.record.owner
        for group, known in view.assignments.items()
        if view.resources_of.get(group) and should_group_be_online(view.intent(group))
    )
    return min(view.nodes, key=lambda node: (-owned[node], node))


class FenceWait:
    """The wait of one node, from the moment when its peer falls silent. It runs only while a device responds."""

    def __init__(self, plan: FencePlan, now: float) -> None:
        self._plan = plan
        self._began_at = self._responded_at = now
        self._was_overdue = False
        self._is_on: dict[int, bool | None] = {}
        """The last status from each level, by its index. None if the level did not respond."""

    def record_status(self, level: int, now: float, *, is_on: bool | None) -> None:
        """Record the response of a level's devices to `status`: the peer's power, or None after a failure."""
        if is_on is not None:
            have_all_failed = len(self._is_on) == len(self._plan.levels) and not self.responding_levels()
            # A device that is always late is only slow. If each response began a new wait, the wait would never end.
            if have_all_failed or (self._is_overdue(now) and not self._was_overdue):
                self._began_at = now + DEVICE_RETURN_WAIT_S
            self._was_overdue |= self._is_overdue(now)
            self._responded_at = now
        self._is_on[level] = is_on

    def responding_levels(self) -> list[int]:
        """Return the indexes of the levels to call, in order. A dead device does not delay the next level."""
        return sorted(level for level, is_on in self._is_on.items() if is_on is not None)

    def due_at(self, now: float, *, checks_fail: bool) -> float:
        """Return when to fence; infinite while no device responds. A node whose checks fail lets its peer win."""
        if not self.responding_levels() or self._is_overdue(now):
            return math.inf
        is_peer_off = False in self._is_on.values()  # then there is no race to avoid
        turns = 0 if is_peer_off else int(not self._plan.goes_first) + 2 * checks_fail
        return self._began_at + FIRST_WAIT_S + turns * self._plan.turn_s

    def _is_overdue(self, now: float) -> bool:
        return now - self._responded_at > self._plan.turn_s
