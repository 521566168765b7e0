"""Decide when a node announces its IP addresses by gratuitous ARP or NDP (RFC 5227, RFC 4861).

A cloned machine has the same IP addresses as the original node, and can divert that node's traffic. So a node announces
its address on a network if no heartbeat has arrived there for half the failure detection timeout.

A machine that its peers have rejected as a clone still announces, but only after a long delay.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

MIN_ANNOUNCE_INTERVAL_S: Final = 0.5
"""Minimum interval between address announcements on one network. It doubles while no heartbeats arrive."""
MAX_ANNOUNCE_INTERVAL_S: Final = 10.0
DUPLICATE_NODE_ARP_DELAY_S: Final = 30.0


@dataclass(slots=True)
class _Silence:
    since: float
    gap_s: float = MIN_ANNOUNCE_INTERVAL_S


class AnnouncementSchedule:
    """Schedules a node's gratuitous ARP or NDP announcements. All times are seconds since boot."""

    def __init__(self) -> None:
        self._silences: dict[str, _Silence] = {}
        self._announced_at: dict[str, float] = {}

    def due(self, silent: Collection[str], now: float, *, refused: bool) -> tuple[str, ...]:
        """Return the networks on which the node must announce its address now.

        `silent` lists the networks without incoming heartbeats. `refused` is True if peers reject this node as a clone.
        """
        self._silences = {network: self._silences.get(network) or _Silence(now) for network in sorted(silent)}
        found = []
        for network, silence in self._silences.items():
            waits = refused and now < silence.since + DUPLICATE_NODE_ARP_DELAY_S
            last = self._announced_at.get(network)
            if not waits and (last is None or now >= last + silence.gap_s):
                again = last is not None and last >= silence.since
                silence.gap_s = min(2 * silence.gap_s, MAX_ANNOUNCE_INTERVAL_S) if again else silence.gap_s
                self._announced_at[network] = now
                found.append(network)
        return tuple(found)
