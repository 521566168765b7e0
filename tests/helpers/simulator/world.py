"""Run a whole simulated cluster in one process, with its faults. The same `Options` always give the same run."""

from __future__ import annotations

from simulator.cluster import SimCluster
from simulator.faults import inject
from simulator.options import Chaos, Options

PROGRESS_LOOK_S = 0.05


class World(SimCluster):
    """A simulated cluster that gets the faults of its options, and must then recover."""

    def __init__(self, options: Options) -> None:
        super().__init__(options)
        self.recovered_at = 0.0
        """When the whole cluster had recovered from the last fault; 0.0 if it has not recovered yet."""
        self.at(options.quiet_after_s, self._quiet)
        for fault in options.faults:
            self.at(fault.at_s, lambda fault=fault: inject(self, fault))

    def run(self, until: float | None = None) -> None:
        """Run all events up to `until`, or to the end. Raise Violation if the cluster breaks a promise.

        The run ends earlier if the cluster has recovered and `may_end_at_s` has passed.
        """
        self.timeline.run(self.options.end_s if until is None else until)

    def _quiet(self) -> None:
        """Stop all random failures, so that the cluster must recover from now on."""
        self.chaos = Chaos()
        self.at(self.now + PROGRESS_LOOK_S, self._look_for_progress)

    def _look_for_progress(self) -> None:
        if not self.stuck():
            self.recovered_at = self.now
            self.at(self.options.may_end_at_s, self._end_if_recovered)
        else:
            self.at(self.now + PROGRESS_LOOK_S, self._look_for_progress)

    def _end_if_recovered(self) -> None:
        self.timeline.has_ended = not self.stuck()
