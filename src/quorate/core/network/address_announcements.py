"""Decide when a node announces its own addresses to its neighbors on a network (RFC 5227, RFC 4861).

If a clone of a machine runs with the same addresses, it can get all packets for the original, because neighbors cache
the MAC address that they saw last. The original then hears no other node. So a node that hears no other node on a
network for half the suspicion time announces its address there. It thus gets its packets back before it suspects
another node.

If the peers refuse a machine because another one counts as its node, the refused machine leaves the addresses to the
other one. It announces them only after a long silence, because the other machine may have been powered off.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

MIN_INTERVAL_S: Final = 0.5
"""The minimum interval between two announcements on one network, in seconds. It doubles while the network stays
silent."""
MAX_INTERVAL_S: Final = 10.0
REFUSED_AFTER_S: Final = 30.0


@dataclass(slots=True)
class _Silence:
    since: float
    gap_s: float = MIN_INTERVAL_S


class AnnouncementSchedule:
    """Decides when one node announces its addresses on its networks.

    All times are seconds on the node's boot-time clock.
    """

    def __init__(self) -> None:
        self._silences: dict[str, _Silence] = {}
        self._announced_at: dict[str, float] = {}

    def due(self, silent: Collection[str], now: float, *, refused: bool) -> tuple[str, ...]:
        """Return the networks on which the node must announce its own address now.

        `silent` are the networks on which no node is heard. `refused` is True if another machine counts as this node.
        """
        self._silences = {network: self._silences.get(network) or _Silence(now) for network in sorted(silent)}
        found = []
        for network, silence in self._silences.items():
            waits = refused and now < silence.since + REFUSED_AFTER_S
            last = self._announced_at.get(network)
            if not waits and (last is None or now >= last + silence.gap_s):
                again = last is not None and last >= silence.since
                silence.gap_s = min(2 * silence.gap_s, MAX_INTERVAL_S) if again else silence.gap_s
                self._announced_at[network] = now
                found.append(network)
        return tuple(found)
