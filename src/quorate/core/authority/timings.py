"""Define a cluster's heartbeat, lease and etcd timings, and the values derived from them (design §4).

All values are seconds; users see milliseconds (`docs/reference/timings.md`). The heartbeat interval and the failure
detection timeout can differ for each pair of nodes. The lease duration and the self-fencing time are the same on all
nodes, except while they are being changed.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import NamedTuple

MAX_CLOCK_DRIFT = 0.01
"""Maximum relative clock drift that the lease protocol tolerates (ρ in design §4)."""
MAX_SUSPICION_DELAY_S = 10.0
"""The maximum time that a node waits for another one after a network outage, in seconds."""
FREEZE_DEADLINE_FRACTION = 0.25
"""Fraction of the self-fencing time in which resource hosts may be frozen. Later, they stop resources."""
KILL_DEADLINE_FRACTION = 0.75
"""Fraction of the self-fencing time after which a process is killed if its resources are still active."""
GAP_GRACE_FRACTION = 0.5
"""Fraction of the self-fencing time in which a node may renew a lease that a gap in its clock has used up."""
MAX_LEASE_S = 120.0
LEASE_TO_SUSPICION_RATIO = 5
"""With a lease longer than the profile's, the suspicion timeout is at least the lease divided by this."""


class LeaseTimes(NamedTuple):
    """A node's lease duration, and its self-fencing time: how long it may take to stop resources after expiry."""

    lease_s: float
    ending_s: float

    @property
    def declaration_wait_s(self) -> float:
        """Seconds for which a node must be suspected before it is declared down (design §4, rule 7).

        By then its lease has expired, and its resources are stopped or frozen. The wait includes a margin for clock
        drift between the nodes.
        """
        return (self.lease_s + self.ending_s) * (1 + MAX_CLOCK_DRIFT) / (1 - MAX_CLOCK_DRIFT)

    def longest(self, other: LeaseTimes) -> LeaseTimes:
        """Return the longer lease duration and the longer self-fencing time of `self` and `other`."""
        return LeaseTimes(max(self.lease_s, other.lease_s), max(self.ending_s, other.ending_s))

    def covers(self, other: LeaseTimes) -> bool:
        """Return True if both the lease duration and the self-fencing time are at least those of `other`."""
        return self.longest(other) == self


@dataclass(frozen=True, slots=True)
class HeartbeatTiming:
    """The heartbeat interval between two nodes, and the timeout after which one suspects the other to be down."""

    heartbeat_s: float
    suspicion_s: float

    @property
    def path_timeout_s(self) -> float:
        """Seconds without heartbeats on one network path after which connections move to another path.

        The value is capped at 2.5 heartbeat intervals, so that a long lease does not delay the switch.
        """
        return min(self.suspicion_s / 2, 2.5 * self.heartbeat_s)

    def max_tolerant(self, other: HeartbeatTiming) -> HeartbeatTiming:
        """Return the shorter interval and the longer timeout of `self` and `other`, which is safe for both."""
        return HeartbeatTiming(min(self.heartbeat_s, other.heartbeat_s), max(self.suspicion_s, other.suspicion_s))

    def slowest(self, *others: HeartbeatTiming) -> HeartbeatTiming:
        """Return the longest heartbeat interval and the longest suspicion time of all these timings."""
        paces = (self, *others)
        return HeartbeatTiming(max(pace.heartbeat_s for pace in paces), max(pace.suspicion_s for pace in paces))


@dataclass(frozen=True, slots=True)
class Timings:
    """The timings that a cluster uses for heartbeats, leases and etcd, in seconds."""

    heartbeat_s: float
    suspicion_s: float
    lease_s: float
    ending_s: float
    store_heartbeat_s: float
    store_election_s: float
    hang_limit_s: float = 1.0

    @property
    def pace(self) -> HeartbeatTiming:
        """The heartbeat interval and the suspicion time of these timings."""
        return HeartbeatTiming(self.heartbeat_s, self.suspicion_s)

    def compatible_with(self, other: Timings) -> Timings:
        """Return timings that also work while some nodes or etcd members still use the `other` ones."""
        slower = max(self, other, key=lambda one: one.store_election_s)
        return slower.with_heartbeat(self.pace.max_tolerant(other.pace)).with_lease(
            self.lease_times.longest(other.lease_times)
        )

    def with_heartbeat(self, pace: HeartbeatTiming) -> Timings:
        """Return the same timings with the heartbeat interval and the suspicion time of `pace`."""
        if pace == self.pace:
            return self
        return replace(self, heartbeat_s=pace.heartbeat_s, suspicion_s=pace.suspicion_s)

    @property
    def lease_times(self) -> LeaseTimes:
        """The lease duration, and the time within which resources must stop after the lease expires."""
        return LeaseTimes(self.lease_s, self.ending_s)

    @property
    def profile_lease_s(self) -> float:
        """The lease duration of the timing profile on which these timings are based, without user overrides."""
        same = (one.lease_s for one in PROFILES.values() if one.store_election_s == self.store_election_s)
        return next(same, self.lease_s)

    def with_lease(self, times: LeaseTimes) -> Timings:
        """Return a copy with the lease duration and the self-fencing time of `times`."""
        return self if times == self.lease_times else replace(self, lease_s=times.lease_s, ending_s=times.ending_s)

    @property
    def declaration_wait_s(self) -> float:
        """How long a node with these timings must be suspected before it is declared down (design §4, rule 7)."""
        return self.lease_times.declaration_wait_s

    @property
    def renew_margin_s(self) -> float:
        """Remaining lease time, in seconds, below which the daemon renews the lease through etcd (design §4, rule 3).

        While heartbeat acknowledgements renew the lease, the remaining time stays above this margin.
        """
        return self.renew_margin_with(self.heartbeat_s)

    def renew_margin_with(self, heartbeat_s: float) -> float:
        """Return the remaining lease time that triggers a renewal through etcd, for this heartbeat interval."""
        return self.lease_s - 2 * heartbeat_s - 0.02

    @property
    def progress_interval_s(self) -> float:
        """Seconds between the keepalives from an idle daemon to the sentinel, the process that enforces the lease.

        Each response tells the daemon the current expiry time of the lease.
        """
        return min(0.25, self.lease_s / 5)

    @property
    def store_read_timeout_s(self) -> float:
        """Timeout of one etcd read: slightly more than the etcd election timeout.

        A read is lost if an etcd member forwards it to a leader that then dies. The daemon must retry such a read
        before the lease expires. `min_lease_s` leaves time for the retry.
        """
        return self.store_election_s + 0.03

    @property
    def store_commit_timeout_s(self) -> float:
        """Timeout of an etcd transaction, after which its outcome is treated as unknown (design §4, rule 8)."""
        return 1.2 * self.store_election_s + 0.02

    @property
    def connect_timeout_s(self) -> float:
        """Timeout for connecting to an etcd member, including the TLS handshake.

        It is shorter than the read timeout, so that an unreachable member leaves time to try the next one.
        """
        return max(0.25, 0.9 * self.store_election_s)

    @property
    def takeover_bound_s(self) -> float:
        """Upper bound on the time from a node's failure until it is declared down (design §4).

        It excludes the time for etcd writes and for starting the groups.
        """
        return max(self.suspicion_s, 2 * self.store_election_s) + self.declaration_wait_s

    @property
    def min_lease_s(self) -> float:
        """The shortest safe lease. With a shorter one, healthy resources would stop during etcd elections."""
        return 4 * self.store_election_s + self.heartbeat_s + 0.1

    def problems(self) -> tuple[str, ...]:
        """Return the reasons why these timings must not be used; empty if they may be used."""
        found: list[str] = []
        minimum = self.min_lease_s
        if self.lease_s < minimum - 1e-9:
            found.append(
                f"the lease of {self.lease_s * 1000:.0f} ms is shorter than 4 x database election + heartbeat + 100 ms"
                f" = {minimum * 1000:.0f} ms: two remaining nodes could stop healthy resources"
            )
        if self.suspicion_s < 2 * self.heartbeat_s:
            found.append("the suspicion time is shorter than two heartbeats: one lost datagram would cause a suspicion")
        if self.lease_s <= self.suspicion_s:
            found.append(
                "the lease is not longer than the suspicion time: a short network failure would stop healthy resources"
            )
        return tuple(found)


DEFAULT_TIMINGS = Timings(0.100, 0.300, 1.400, 0.200, 0.050, 0.270)
FAST_TIMINGS = Timings(0.050, 0.150, 0.550, 0.100, 0.018, 0.090)
WIDE_TIMINGS = Timings(0.500, 2.500, 5.000, 1.000, 0.100, 1.000, hang_limit_s=2.0)

PROFILES = {"default": DEFAULT_TIMINGS, "fast": FAST_TIMINGS, "wide": WIDE_TIMINGS}


def effective_timings(profile: str, delay_ms: int = 0, threshold: int = 0, lease_ms: int = 0) -> Timings:
    """Return a timing profile's values, with the user's overrides applied. 0 means no override.

    `delay_ms` is the heartbeat interval. `threshold` is the number of heartbeats that may be missed; its default grows
    with `lease_ms`.
    """
    timings = PROFILES[profile]
    if not (delay_ms or threshold or lease_ms):
        return timings
    heartbeat_s, lease_s = delay_ms / 1000 or timings.heartbeat_s, lease_ms / 1000 or timings.lease_s
    missed = round(timings.suspicion_s / timings.heartbeat_s)
    if lease_s > timings.lease_s:
        missed = max(missed, int(lease_s / LEASE_TO_SUSPICION_RATIO / heartbeat_s + 1e-9))
    suspicion_s = round(heartbeat_s * (threshold or missed), 6)
    return replace(timings, heartbeat_s=heartbeat_s, suspicion_s=suspicion_s, lease_s=lease_s)
