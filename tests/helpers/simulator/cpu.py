"""Simulate a CPU that does one piece of work after the other, so that too much work makes everything late."""

from __future__ import annotations

from simulator.timeline import Timeline


class Cpu:
    """The CPU of one daemon or of the store. Each piece of work takes `cost_s` seconds."""

    def __init__(self, timeline: Timeline, cost_s: float) -> None:
        self.cost_s = cost_s
        self._timeline = timeline
        self._free_at = 0.0

    def add_work(self) -> float:
        """Add a piece of work. Return the seconds until it is done, even if nobody waits for it any more."""
        self._free_at = max(self._free_at, self._timeline.now) + self.cost_s
        return self._free_at - self._timeline.now
