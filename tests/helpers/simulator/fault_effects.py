"""Record which faults affect each node, to judge whether the node had a reason to end its resources (promise 3).

In every simulated cluster, a node that reached the store for a whole lease must not lose its lease. Such a node can
always renew its lease by reading (rule 3). In a calm cluster, with one fault at a time, a node that no fault affects
must not end any resource.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.authority.timings import Timings
from simulator.timeline import Timeline

RECOVERY_FACTOR = 4.0
"""For how many takeover bounds after the end of a fault nodes may still end resources because of it."""
RESTART_ROOM_S = 6.0
"""For how many seconds after a resource failed the resources that depend on it may be stopped.

A slow connection can delay their stop.
"""
ROOM_S = 0.1
"""Seconds in addition to the lease, in which a node reads the store and reports the result to its sentinel."""


class Troubles:
    """Records the faults that affect the nodes of one simulated cluster."""

    def __init__(self, timeline: Timeline, numbers: Iterable[int], timings: Timings) -> None:
        self._timeline = timeline
        self._timings = timings
        self._affected_until = dict.fromkeys(numbers, 0.0)
        self._interrupted_until = dict.fromkeys(self._affected_until, 0.0)
        self._cut_until = dict.fromkeys(self._affected_until, 0.0)
        self._silence_s: float | None = None
        self._restarted: set[int] = set()
        self._failed: dict[tuple[str, int], float] = {}

    # ---------------------------------------------------------------- faults

    def affect(self, nodes: Iterable[int], for_s: float = 0.0) -> None:
        """Record that a fault may cost the nodes in `nodes` their resources, until some time after its end."""
        until = self._timeline.now + for_s + RECOVERY_FACTOR * self._timings.takeover_bound_s
        for n in nodes:
            self._affected_until[n] = max(self._affected_until[n], until)

    def interrupt(self, node: int, for_s: float = 0.0) -> None:
        """Record that the node cannot reach the store, or that its sentinel does not get the responses."""
        self._interrupted_until[node] = max(self._interrupted_until[node], self._timeline.now + for_s)

    def cut(self, nodes: Iterable[int]) -> None:
        """Record that the nodes in `nodes` do not hear all other nodes, or are not heard by all other nodes."""
        for n in nodes:
            self._cut_until[n] = self._timeline.now + RECOVERY_FACTOR * self._timings.takeover_bound_s

    def silence(self, for_s: float | None) -> None:
        """Record that an outage of all networks is the only fault now. None means that another fault has come."""
        self._silence_s, self._restarted = for_s, set()

    def restarted(self, node: int) -> None:
        """Record that the node gets a new sentinel, which does not know of the current outage."""
        self._restarted.add(node)

    def failed(self, group: str, node: int) -> None:
        """Record that a resource of the group ended on `node` although nobody asked for its end."""
        self._failed[group, node] = self._timeline.now

    # ---------------------------------------------------------------- judgements

    def affected(self, node: int) -> bool:
        """Return True if a fault affects the node, or affected it a short time ago."""
        return self._timeline.now < self._affected_until[node]

    def must_go_on(self, suspend_timeout_s: float, coordinator: int) -> bool:
        """Return True if the only fault is an outage of all networks, which a group with this limit must survive.

        A `coordinator` that has restarted since the outage began does not wait for late links (design §4, rule 16).
        """
        if coordinator in self._restarted:
            return False
        return self._silence_s is not None and self._silence_s + self._timings.takeover_bound_s < suspend_timeout_s

    def had_failed(self, group: str, node: int) -> bool:
        """Return True if a resource of the group failed on `node` within the last seconds."""
        at = self._failed.get((group, node))
        return at is not None and self._timeline.now - at < RESTART_ROOM_S

    def needless(self, node: int, reason: str, *, leaves: bool) -> bool:
        """Return True if the node ends its resources although it could have kept its lease."""
        timings = self._timings
        served = self._timeline.now - self._interrupted_until[node]
        match reason:
            case "the lease expired":
                return served > timings.lease_s + ROOM_S
            case "ordered by the daemon":
                long = 2 * timings.declaration_wait_s + timings.suspicion_s
                return served > long and self._timeline.now >= self._cut_until[node] and not leaves
            case _:
                return served > timings.lease_s + ROOM_S
