"""Counters and histograms for one node's metrics (docs/howto/metrics.md).

The daemon records them in a `Measurements` object, which `control.queries.node_metrics` exports. No metrics library is
used, because importing one would slow down the daemon's start.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections import Counter
from typing import Final, get_args

from quorate.model.base import MutableState, field
from quorate.model.monitoring.incident import IncidentCause, PhaseDurations
from quorate.schema.nodes import NodeLoad

HISTOGRAM_BUCKETS_S: Final = (
    0.001,
    0.0025,
    0.005,
    0.01,
    0.025,
    0.05,
    0.1,
    0.25,
    0.5,
    1.0,
    2.5,
    5.0,
    10.0,
    30.0,
    60.0,
    300.0,
)
"""Upper bounds of the histogram buckets, in seconds."""
ROLLING_MINIMUM_WINDOW_S: Final = 60.0
"""Minimum seconds for which `RollingMinimum` remembers a value, so that every scrape sees it."""


class DurationHistogram:
    """A histogram of durations, with the buckets `HISTOGRAM_BUCKETS_S`."""

    def __init__(self) -> None:
        self.counts = [0] * (len(HISTOGRAM_BUCKETS_S) + 1)
        """The count in each bucket. The last one is unbounded."""
        self.total_s = 0.0

    def add(self, duration_s: float) -> None:
        """Count one duration, in seconds."""
        self.counts[bisect_left(HISTOGRAM_BUCKETS_S, duration_s)] += 1
        self.total_s += duration_s


class RollingMinimum:
    """Tracks the minimum of the values that were observed in roughly the last one to two minutes."""

    def __init__(self) -> None:
        self._current = self._previous = math.inf
        self._period_ends_at = 0.0

    def observe(self, value: float, now_s: float) -> None:
        """Record a value. `now_s` must come from a monotonic clock."""
        if now_s >= self._period_ends_at:
            self._previous, self._current = self._current, value
            self._period_ends_at = now_s + ROLLING_MINIMUM_WINDOW_S
        self._current = min(self._current, value)

    @property
    def value(self) -> float | None:
        """The minimum of the recent values, or None if none was recorded yet."""
        found = min(self._current, self._previous)
        return found if found < math.inf else None


class Measurements(MutableState):
    """This node's metrics since its daemon started."""

    store_latency: dict[str, DurationHistogram] = field(
        default_factory=lambda: {"read": DurationHistogram(), "write": DurationHistogram()}
    )
    """Latency of cluster database requests."""
    failovers: dict[IncidentCause, int] = field(default_factory=lambda: dict.fromkeys(get_args(IncidentCause), 0))
    """The number of groups that failed over, in the incidents that this node has recorded."""
    phases: dict[str, DurationHistogram] = field(
        default_factory=lambda: {
            name.removesuffix("_ms"): DurationHistogram() for name in PhaseDurations.__struct_fields__
        }
    )
    """The duration of each phase, in the incidents that this node has recorded."""
    moves: int = 0
    """The number of groups moved on request, in the records that this node has written."""
    restarts: Counter[str] = field(default_factory=Counter)
    """How often this node has started each resource again after a failure, by the id of the resource."""
    lease_left_s: RollingMinimum = field(default_factory=RollingMinimum)
    """The shortest time, in seconds, for which the lease of this node was still valid."""
    load: NodeLoad = NodeLoad()
    """CPU, memory and disks of this machine during the last hour."""

    def count_failovers(self, cause: IncidentCause, groups: int, durations: PhaseDurations) -> None:
        """Record an incident: the number of groups that failed over, and the duration of each failover phase."""
        self.failovers[cause] += groups
        for phase, known in self.phases.items():
            if duration_ms := getattr(durations, f"{phase}_ms"):
                known.add(duration_ms / 1000)
