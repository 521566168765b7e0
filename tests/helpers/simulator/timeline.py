"""Keep the true time of one simulated run: its queue of events, its random numbers, and what is recorded about it."""

from __future__ import annotations

import heapq
import itertools
import random
from collections import Counter
from collections.abc import Callable


class Timeline:
    """Orders the events of one run. Events with the same time keep the order in which they were planned."""

    def __init__(self, seed: int, disturbed_until: float) -> None:
        self.now = 0.0
        self.skipped_s = 0.0
        """The time that has passed on the wall clocks only (`simulator.recovery.site`)."""
        self.chance = random.Random(seed)
        self.counts: Counter[tuple[int, str]] = Counter()
        """How often each branch of a rule was used. Other events count for the rule 0."""
        self.log: list[str] = []
        self.tracing = False
        self.disturbed_until = disturbed_until
        """When the last disturbance ended: a fault, a request that was executed late, or the end of resources."""
        self.has_ended = False
        """An event sets this to end the run early."""
        self._queue: list[tuple[float, int, Callable[[], None]]] = []
        self._order = itertools.count()

    @property
    def wall_s(self) -> float:
        """The time of a correct wall clock."""
        return self.now + self.skipped_s

    def at(self, when: float, action: Callable[[], None]) -> None:
        """Call `action` at the true time `when`."""
        heapq.heappush(self._queue, (max(when, self.now), next(self._order), action))

    def run(self, until: float) -> None:
        """Run all events up to the time `until`."""
        queue = self._queue
        while queue and queue[0][0] <= until:
            self.now, _, action = heapq.heappop(queue)
            action()
            if self.has_ended:
                return
        self.now = until

    def disturb(self, for_s: float) -> None:
        """Record that a disturbance of the cluster lasts for `for_s` seconds from now."""
        self.disturbed_until = max(self.disturbed_until, self.now + for_s)

    def trace(self, node: int, text: str) -> None:
        """Add a line about `node` to the log of the run, if the run is traced."""
        if self.tracing:
            self.log.append(f"{self.now:9.4f}  node {node}  {text}")
