"""Keep which groups a node without a lease has frozen, and until when they may stay frozen (design §4 rule 15).

`lease` decides when a suspension begins and ends. The sentinel loads this module, so this module uses only Python's
standard library.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

IDLE_LIMIT_S: Final = 60.0
"""How long a node without any group keeps its incarnation after the end of its lease, in seconds.

With its incarnation, the node can still acknowledge the coordinator. So the others resume without the database (rule
4).
"""
SETTLING_LIMIT_S: Final = 2.0
"""Seconds in which the kernel must report that everything is frozen or has ended. Otherwise the incarnation ends.

This time may be longer than G. From the order to freeze on, a process runs no code of its own, as after SIGKILL. But
the kernel reports it only when the process has left its system call, and a database can wait long for its disk.
"""

Limits = Mapping[str, float]
"""For each group that may run on a node: how long it may stay suspended, in seconds. 0.0 means never."""


@dataclass(frozen=True, slots=True)
class Suspension:
    """The state of a node that has lost its lease and keeps its incarnation. Times are seconds since boot."""

    since: float
    """The end of the lease."""
    groups: frozenset[str]
    """The groups that are frozen. All other groups have ended, or are being ended."""
    is_idle: bool
    """True if the node had no group at all."""
    settle_by: float | None
    """When the freezing and ending must be finished; None if it is finished."""

    @staticmethod
    def begin(limits: Limits, since: float, now: float) -> Suspension | None:
        """Return the suspension of a node with these groups. Return None if none of its groups allows one."""
        groups = frozenset(group for group, limit_s in limits.items() if limit_s > 0.0)
        return Suspension(since, groups, not limits, now + SETTLING_LIMIT_S) if groups or not limits else None

    def deadline(self, limits: Limits) -> float:
        """Return when the next group, or the whole incarnation, must end."""
        first = self.since + min((limits.get(group, 0.0) for group in self.groups), default=IDLE_LIMIT_S)
        return first if self.settle_by is None else min(first, self.settle_by)

    def keeping(self, limits: Limits, now: float) -> frozenset[str]:
        """Return the frozen groups that have not reached their limit."""
        return frozenset(group for group in self.groups if now < self.since + limits.get(group, 0.0))

    def reduced_to(self, groups: frozenset[str], now: float) -> Suspension:
        """Return the suspension in which all groups but these are being ended."""
        return replace(self, groups=groups, settle_by=self.settle_by or now + SETTLING_LIMIT_S)

    def is_over(self, now: float) -> bool:
        """Return True if nothing is left for which the node could wait."""
        return not self.groups and (not self.is_idle or now >= self.since + IDLE_LIMIT_S)
