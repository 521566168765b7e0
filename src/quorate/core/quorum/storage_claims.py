"""Decide whether this node controls the shared quorum storage and runs the etcd member stored there (design §3).

A node takes control by writing a *claim* to the storage, and must renew the claim within each lease duration. If the
claim expires, the node stops the etcd member. Another node may take over once the storage's lock is free. On storage
without locks, the other node waits until the claim has not changed for the lease duration plus the self-fencing time.

A node may need the storage's vote to form the cluster, so it may write a claim before it has a cluster lease. The node
releases the storage if its cluster lease expires, or is not granted within `CLAIM_WITHOUT_LEASE_TIMEOUT_S`.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from typing import Final, Literal

from quorate.core.authority.messages import PeerObservation
from quorate.core.authority.timings import Timings
from quorate.model.base import LocalValue

ControlMode = Literal["hold", "stay", "release"]
"""A node's goal for the quorum storage: claim it (`hold`), keep it only if it has it (`stay`), or `release` it."""

CLAIM_WITHOUT_LEASE_TIMEOUT_S: Final = 20.0
"""A node releases the quorum storage if it gets no lease within this time (QuorumArbitrationTimeMax)."""

CLAIM_POLL_INTERVAL_HEARTBEATS: Final = 5

MAX_MEMBER_START_FAILURES: Final = 5
"""After this many early exits of the storage's member, the node gives up control, so that another node can try."""


class ReadClaim(LocalValue):
    """Action: read from the quorum storage which node controls it."""


class ClaimStorage(LocalValue):
    """Action: claim the quorum storage. `still` is the expired claim to replace; None if the storage is free."""

    still: Hashable | None


class RenewClaim(LocalValue):
    """Action: renew this node's claim (lease record) on the quorum storage by increasing its counter."""


class StartMember(LocalValue):
    """Action: start the etcd member on the quorum storage."""


class StopMember(LocalValue):
    """Action: stop the etcd member on the quorum storage. With `at_once`, kill it, because the claim expired."""

    at_once: bool
    reason: str


class ReleaseStorage(LocalValue):
    """Action: give up control of the quorum storage, after its etcd member has exited."""

    reason: str


ControlAction = ReadClaim | ClaimStorage | RenewClaim | StartMember | StopMember | ReleaseStorage


class ClaimStatus(LocalValue):
    """The claim record as read from the quorum storage. The field `claim` changes with every renewal."""

    claim: Hashable | None
    free: bool
    """True if no node controls the quorum storage, because its holder gave it up or no node ever claimed it."""
    locked: bool
    """True if a live holder has locked the quorum storage against other nodes."""


def claim_grace_period_s(timings: Timings) -> float:
    """Return the seconds for which a node keeps control of the quorum storage after its lease has expired.

    The node may need the storage's vote to regain its lease. Also, moving the storage's etcd member during a failover
    would delay that failover by an etcd election (measured: 0.5 to 1 s).
    """
    return timings.takeover_bound_s + timings.lease_s


class QuorumStorageController:
    """Decides when this node claims, renews or releases the quorum storage. Times are seconds since boot."""

    def __init__(self, timings: Timings, *, lock_ends_with_holder: bool) -> None:
        self.timings = timings
        self.lock_ends_with_holder = lock_ends_with_holder
        self.mode: ControlMode = "stay"
        self.has_control = False
        self.member_running = False
        """True if this node runs the etcd member on the quorum storage."""
        self.can_run = True
        """True if the member can be started, because its directory on the storage exists or may be created."""
        self._claim_status: ClaimStatus | None = None
        self._tried_since_read = False
        self._unchanged_since = 0.0
        self._next_read_at = 0.0
        self._claimed_at = 0.0
        self._renewed_at = 0.0
        self._lease_seen = False
        self._lease_at = 0.0
        self._start_at = 0.0
        self._failed_starts = 0
        self._hold_off_until = 0.0

    # ---------------------------------------------------------------- events

    def on_claim_read(self, claim_status: ClaimStatus | None, now: float) -> None:
        """Record what was read from the quorum storage; None if the storage does not respond."""
        if claim_status is None or self._claim_status is None or claim_status.claim != self._claim_status.claim:
            self._unchanged_since = now
        self._claim_status, self._tried_since_read = claim_status, False
        self._next_read_at = now + self.timings.heartbeat_s * (
            1 if self.mode == "hold" else CLAIM_POLL_INTERVAL_HEARTBEATS
        )

    def on_claimed(self, sent_at: float, now: float) -> None:
        """Record that this node controls the quorum storage, by a claim that was sent at `sent_at`."""
        self.has_control, self._claimed_at, self._renewed_at = True, now, sent_at
        self._lease_seen, self._failed_starts, self._start_at = False, 0, now

    def on_claim_refused(self, now: float) -> None:
        """Record that this node could not claim the quorum storage."""
        self._next_read_at = now + self.timings.heartbeat_s

    def on_renewed(self, sent_at: float) -> None:
        """Record that this node's claim was renewed by a write that was sent at `sent_at`."""
        self._renewed_at = max(self._renewed_at, sent_at)

    def on_claim_lost(self) -> None:
        """Record that the quorum storage failed, or that another node controls it."""
        self._renewed_at = -1e9

    def on_member_started(self) -> None:
        """Record that the etcd member on the quorum storage is running."""
        self.member_running = True

    def ended(self, now: float, *, after_s: float) -> None:
        """Record that the etcd member on the quorum storage has exited, after running for `after_s` seconds."""
        self.member_running = False
        steady = after_s > 10 * self.timings.lease_s
        self._failed_starts = 0 if steady else self._failed_starts + 1
        self._start_at = now + self.timings.heartbeat_s * (2**self._failed_starts - 1)

    def on_control_released(self, now: float) -> None:
        """Record that this node has given up control of the quorum storage."""
        self.has_control = False
        self._claim_status, self._next_read_at, self._unchanged_since = None, now, now
        self._hold_off_until = now + 10 * self.timings.heartbeat_s

    # ---------------------------------------------------------------- decisions

    def step(self, now: float, lease_until: float) -> ControlAction | None:
        """Return the next action about the quorum storage; None if no action is due before `deadline`."""
        return self._keep(now, lease_until) if self.has_control else self._watch(now)

    def deadline(self, now: float) -> float:
        """Return the latest time at which `step` must be called again."""
        if not self.has_control:
            return self._next_read_at
        return min(self._renew_at(), self.expires_at, now + self.timings.heartbeat_s)

    @property
    def expires_at(self) -> float:
        """When this node's claim on the quorum storage expires, unless it is renewed."""
        return self._renewed_at + self.timings.lease_s

    def _renew_at(self) -> float:
        return self._renewed_at + self.timings.heartbeat_s

    def _keep(self, now: float, lease_until: float) -> ControlAction | None:
        if now >= self.expires_at:
            reason = "this node could not renew its control of the quorum storage"
            return StopMember(at_once=True, reason=reason) if self.member_running else ReleaseStorage(reason)
        reason = self._reason_to_leave(now, lease_until)
        if reason:
            return StopMember(at_once=False, reason=reason) if self.member_running else ReleaseStorage(reason)
        if now >= self._renew_at():
            return RenewClaim()
        if not self.member_running and self.can_run and now >= self._start_at:
            return StartMember()
        return None

    def _reason_to_leave(self, now: float, lease_until: float) -> str:
        if self.mode == "release":
            return "the configuration or a stop requires it"
        if lease_until > now:
            self._lease_seen, self._lease_at = True, now
        if self._failed_starts >= MAX_MEMBER_START_FAILURES:
            return f"the etcd member on the quorum storage failed {self._failed_starts} times in a row"
        if self._lease_seen and now >= self._lease_at + claim_grace_period_s(self.timings):
            return "the lease of this node has expired"
        if not self._lease_seen and now >= self._claimed_at + CLAIM_WITHOUT_LEASE_TIMEOUT_S:
            return f"this node got no lease within {CLAIM_WITHOUT_LEASE_TIMEOUT_S:.0f} s"
        return ""

    def _watch(self, now: float) -> ControlAction | None:
        if now >= self._next_read_at:
            return ReadClaim()
        claim_status = self._claim_status
        if claim_status is None or self._tried_since_read:
            return None
        if self.mode != "hold" or now < self._hold_off_until or claim_status.locked:
            return None
        if claim_status.free or self.lock_ends_with_holder:
            return self._claim(None)
        if now - self._unchanged_since > self.timings.declaration_wait_s:
            return self._claim(claim_status.claim)
        return None

    def _claim(self, still: Hashable | None) -> ControlAction:
        self._tried_since_read = True  # the node may try only one claim each time it has read the storage
        return ClaimStorage(still)


def has_active_peer(heard: Iterable[PeerObservation]) -> bool:
    """Return True if heartbeats show another node that is up and holds a valid lease."""
    return any(one.up and not one.silent and not one.suspended for one in heard)


def desired_claim_mode(
    *, here: bool, leaving: bool, lease_held: bool, may_run: bool, alone_for_s: float, timings: Timings
) -> ControlMode:
    """Return "hold" to claim the quorum storage, "release" to give it up, or "stay" to change nothing.

    - `here`: True if a quorum storage is configured
    - `may_run`: True if this node is a voter, or the quorum storage has the only vote
    - `alone_for_s`: seconds without a heartbeat from a node that has a lease

    A node without a lease claims the storage only if no reachable peer has a lease.
    """
    if not here or leaving:
        return "release"
    if not may_run:
        return "stay"
    return "hold" if lease_held or alone_for_s >= timings.suspicion_s else "stay"
