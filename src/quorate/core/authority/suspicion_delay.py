"""Delay failure detection after a total network outage, because links recover at different times.

After a switch restarts, its ports come up one by one. Without a delay, the first nodes to regain quorum would take over
the groups of nodes that are about to return. Safety does not depend on this delay (design §4, rule 16).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.authority.step_context import StepContext, peer_of, power_off_attestation_of
from quorate.core.authority.timings import MAX_SUSPICION_DELAY_S

NEW_MEMBER_GRACE_PERIOD_S: Final = 5.0
"""The time within which a healthy node reads its own admission, in seconds."""
SUSPENDED_PEER_TIMEOUT_FACTOR: Final = 2
"""How long a reachable node may stay suspended before it is treated as failed, in suspicion timeouts.

A working coordinator would have renewed its lease with the first acknowledgement. The same applies to a node that
has permanently lost its lease and never finishes stopping its resources. Otherwise their groups would never fail
over."""


class SuspicionDelay:
    """Decides which peers are treated as unreachable, with a grace period after a network outage."""

    def __init__(self) -> None:
        self.awaited: frozenset[int] = frozenset()
        """The unreachable nodes that this node must not suspect or fence yet."""
        self._lapsed_at = 0.0
        self._back_at: float | None = None
        """When this node regained a lease or access to the store; None if it still has neither."""
        self._missed: dict[int, str] = {}
        """Boot id of each node that has been unreachable since this node's lease expired."""
        self._paused = False
        self._has_seen_report = self._has_seen_view = False
        self._until: dict[Peer, float] = {}
        """End of each peer's grace period. The entry stays until the peer recovers, so it gets only one."""
        self._suspended_since: dict[Peer, float] = {}
        self._revoked_since: dict[Peer, float] = {}
        self._seen_up: set[Peer] | None = None
        """The peers whose heartbeats said that they are up, or that were admitted before this daemon started."""

    def unreachable_peers(self, context: StepContext) -> frozenset[Peer]:
        """Return the monitored peers to treat as unreachable now. Call this in every membership step."""
        report, now = context.report, context.now
        if not self._has_seen_view and now < report.links_due_at and any(not one.silent for one in report.heard):
            self._wait_for_all(context, report.links_due_at)  # the previous daemon has seen the first links return
        self._has_seen_view = True
        self._track_lease_expiry(context)
        suspended = [one.peer for one in report.heard if one.suspended and not one.silent]
        coordinator = context.view.coordinator
        if coordinator is not None and coordinator.record.node == context.node and not report.acting:
            self._suspended_since.clear()  # they wait for the acknowledgements of this node
        self._suspended_since = {peer: self._suspended_since.get(peer, now) for peer in suspended}
        stuck = frozenset(
            peer
            for peer, since in self._suspended_since.items()
            if now < report.lease_until
            and now - since >= SUSPENDED_PEER_TIMEOUT_FACTOR * context.suspicion_s(peer.node)
        )
        self._until = {peer: until for peer, until in self._until.items() if self._may_still_resume(peer, context)}
        self.awaited = frozenset(peer.node for peer, until in self._until.items() if now < until)
        for until in self._until.values():
            if now < until:
                context.schedule(until)
        return frozenset(
            peer for peer in (*report.silent, *stuck, *self._revoked(context)) if peer.node not in self.awaited
        )

    def observe_outage(self, context: StepContext) -> None:
        """Note the silent peers in a daemon that has started during an outage, and cannot read the store yet."""
        if context.report.runs_without_lease:
            self._track_lease_expiry(context)

    def _revoked(self, context: StepContext) -> Iterator[Peer]:
        """Yield the peers that etcd records as up, but whose own heartbeats have said "not up" for too long.

        A newly admitted peer gets a grace period, because it may not have learned of its admission yet.
        """
        recorded = {peer_of(known.record) for known in context.view.up().values()}
        heard = [one for one in context.report.heard if one.peer in recorded and not one.silent]
        before = recorded if self._seen_up is None else self._seen_up & recorded
        self._seen_up = before | {one.peer for one in heard if one.up}
        self._revoked_since = {one.peer: self._revoked_since.get(one.peer, context.now) for one in heard if not one.up}
        for peer, since in self._revoked_since.items():
            wait_s = SUSPENDED_PEER_TIMEOUT_FACTOR * context.suspicion_s(peer.node)
            was_up = peer in self._seen_up or context.view.reachable_peers(peer.node) is not None
            due = since + (wait_s if was_up else max(wait_s, NEW_MEMBER_GRACE_PERIOD_S))
            if context.now >= due:
                yield peer
            else:
                context.schedule(due)

    def _track_lease_expiry(self, context: StepContext) -> None:
        """Pause failure detection if this node's lease had expired and lost peers have just become reachable again.

        A peer that has rebooted does not count: only one that kept running indicates a network outage.
        """
        report, now = context.report, context.now
        # How late the ports of a switch return does not depend on the lease. So a long lease counts as the profile's.
        surplus_s = max(0.0, context.timings.lease_s - context.timings.profile_lease_s)
        lease_until, lapsed_at = report.lease_until - surplus_s, report.lapsed_at
        if surplus_s:
            lapsed_at = lease_until if 0.0 < lease_until <= report.now else self._lapsed_at
        is_new_in_outage, self._has_seen_report = not self._has_seen_report and now >= lease_until, True
        if lapsed_at != self._lapsed_at:
            self._lapsed_at, self._back_at, self._missed, self._paused = lapsed_at, None, {}, False
        if not self._lapsed_at or self._paused:
            return
        newest = _latest_state_per_node(report.heard)
        if self._back_at is None:
            # A new daemon does not know which links have returned during the outage.
            self._missed |= {one.peer.node: one.boot_id for one in newest if one.silent or is_new_in_outage}
            join_request = context.view.joins.get(context.node)
            if now >= lease_until and (join_request is None or join_request.record.incarnation != context.incarnation):
                return
            self._back_at = now
        # The store can respond a moment before the first heartbeat arrives.
        if now - self._back_at > context.timings.suspicion_s:
            return
        if any(not one.silent and self._missed.get(one.peer.node) == one.boot_id for one in newest):
            self._paused = True
            self._wait_for_all(context, self._back_at + min(self._back_at - self._lapsed_at, MAX_SUSPICION_DELAY_S))

    def _wait_for_all(self, context: StepContext, until: float) -> None:
        for node, known in context.view.up().items():
            if node != context.node:
                self._until.setdefault(peer_of(known.record), until)
        context.log_rule(16, "wait for the other nodes", context.node)

    @staticmethod
    def _may_still_resume(peer: Peer, context: StepContext) -> bool:
        known = context.view.members.get(peer.node)
        if known is None or known.record.state != "up" or peer_of(known.record) != peer:
            return False
        heard = (one for one in context.report.heard if one.peer.node == peer.node and not one.silent)
        return power_off_attestation_of(known.record) is None and all(
            one.peer == peer and one.suspended for one in heard
        )


def _latest_state_per_node(heard: tuple[PeerObservation, ...]) -> list[PeerObservation]:
    return list({one.peer.node: one for one in sorted(heard, key=lambda one: one.at)}.values())
