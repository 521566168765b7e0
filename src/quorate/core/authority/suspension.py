"""Track which groups a node has frozen after its lease expired, and for how long (design §4 rule 15).

Freezing lets groups survive a network outage without a restart, if no other node takes them over.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

IDLE_NODE_LEASE_GRACE_S: Final = 60.0
"""How long a node without any group keeps its incarnation after its lease has expired, in seconds.

With its incarnation, the node can still acknowledge the coordinator, so that the others can resume without the store
(design §4, rule 4)."""
FREEZE_TIMEOUT_S: Final = 2.0
"""Seconds in which the kernel must report all resources as frozen or dead, or the incarnation ends.

This may exceed the self-fencing time. Once the freeze is requested, a process runs no user code, as after SIGKILL.
But the kernel reports this only when the process has left its system call, and a database can wait long for its
disk."""

SuspendLimitsByGroup = Mapping[str, float]
"""For each group that may run on a node: how long it may stay suspended, in seconds. 0.0 means never."""


@dataclass(frozen=True, slots=True)
class Suspension:
    """The state of a node that has frozen its groups until its lease is renewed. Times are seconds since boot."""

    since: float
    """When the lease expired."""
    groups: frozenset[str]
    """The groups that are frozen. All other groups have stopped, or are being stopped."""
    is_idle: bool
    """True if the node had no group at all."""
    settle_by: float | None
    """The deadline for freezing and stopping; None if both are finished."""

    @staticmethod
    def begin(limits: SuspendLimitsByGroup, since: float, now: float) -> Suspension | None:
        """Start a suspension after lease expiry. Return None if every group must be killed instead of frozen."""
        groups = frozenset(group for group, timeout_s in limits.items() if timeout_s > 0.0)
        return Suspension(since, groups, not limits, now + FREEZE_TIMEOUT_S) if groups or not limits else None

    def deadline(self, limits: SuspendLimitsByGroup) -> float:
        """Return when the next timeout expires: for completing the freeze, or for remaining suspended."""
        first = self.since + min((limits.get(group, 0.0) for group in self.groups), default=IDLE_NODE_LEASE_GRACE_S)
        return first if self.settle_by is None else min(first, self.settle_by)

    def groups_within_limit(self, limits: SuspendLimitsByGroup, now: float) -> frozenset[str]:
        """Return the frozen groups that have not yet reached their maximum suspension time."""
        return frozenset(group for group in self.groups if now < self.since + limits.get(group, 0.0))

    def reduced_to(self, groups: frozenset[str], now: float) -> Suspension:
        """Return a copy in which only `groups` stay frozen, and the other groups are being killed."""
        return replace(self, groups=groups, settle_by=self.settle_by or now + FREEZE_TIMEOUT_S)

    def is_over(self, now: float) -> bool:
        """Return True if no frozen group is left. An idle node's suspension lasts `IDLE_NODE_LEASE_GRACE_S`."""
        return not self.groups and (not self.is_idle or now >= self.since + IDLE_NODE_LEASE_GRACE_S)
