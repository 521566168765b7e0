"""Replace parts of a simulated sentinel by broken ones. Each class breaks one rule on purpose."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import override

from quorate.core.authority.lease import Lease, LeaseEffect, LeasePhase, PublishLeaseExpiry, ThawGroups
from quorate.core.authority.messages import Acknowledgement, Heartbeat, Peer, RenewLease
from quorate.core.network.sessions import HeartbeatVerdict, PeerSessions, SenderIdentity, SessionHeader
from quorate.node.sentinel.loop import HeartbeatLoopState, SentinelLoop


class LeaseFromReceipt(Lease):
    """Broken rule: a renewal of the lease counts from the moment when its response arrives."""

    @override
    def renew(self, renewal: RenewLease, now: float) -> tuple[LeaseEffect, ...]:
        return super().renew(replace(renewal, since=now), now)

    @override
    def handle_acknowledgement(self, ack: Acknowledgement, now: float) -> tuple[LeaseEffect, ...]:
        return super().handle_acknowledgement(replace(ack, sent_at=now), now)


class AcknowledgesWithoutAuthority(Lease):
    """Broken rule: the coordinator acknowledges heartbeats although it has no authority itself."""

    @override
    def _may_acknowledge(self, sender: Peer, now: float) -> bool:
        return self.order.coordinator == self.node or super()._may_acknowledge(sender, now)


class AuthorityByAnyAcknowledgement(Lease):
    """Broken rule: one acknowledgement is enough for the coordinator, whatever votes the other nodes have."""

    @override
    def _acknowledged_by_all(self) -> float:
        return max((self.acknowledged_since(peer) for peer in self.order.required), default=0.0)


class ConfirmsTooEarly(Lease):
    """Broken rule: the sentinel confirms that all resources have ended as soon as it begins to end them."""

    @override
    def _revoke(self, reason: str, now: float) -> tuple[LeaseEffect, ...]:
        self.ended = self.order.incarnation
        return super()._revoke(reason, now)


class KeepsReleasedRole(Lease):
    """Broken rule: the sentinel confirms that it released the coordinator's role, but still acts as coordinator."""

    @property
    @override
    def _role_released(self) -> bool:
        return False


class DelayedIsAlive(PeerSessions):
    """Broken rule: a heartbeat counts as a sign of life however late it arrives."""

    @staticmethod
    @override
    def _is_fresh(envelope: SessionHeader, now: float, suspicion_s: float) -> bool:
        return True


class ComparesClocks(PeerSessions):
    """Broken rule: the age of a heartbeat is judged by the clock of its sender."""

    def __init__(self, own: int) -> None:
        super().__init__(own)
        self._differences: dict[int, float] = {}

    @override
    def check_heartbeat(
        self,
        envelope: SessionHeader,
        node: int,
        sender_identity: SenderIdentity,
        sent_at: float,
        network: str,
        now: float,
        suspicion_s: float,
    ) -> HeartbeatVerdict:
        first = self._differences.setdefault(envelope.session, now - sent_at)
        receipt = super().check_heartbeat(envelope, node, sender_identity, sent_at, network, now, suspicion_s)
        return (
            receipt
            if abs(now - sent_at - first) <= suspicion_s
            else HeartbeatVerdict(proves_peer_alive=False, needs_reply=False)
        )


class FirstContactReplaces(PeerSessions):
    """Broken rule: the first heartbeat of a session replaces the current session permanently, without proof."""

    def __init__(self, own: int) -> None:
        super().__init__(own)
        self._replaced: set[int] = set()

    @override
    def check_heartbeat(
        self,
        envelope: SessionHeader,
        node: int,
        sender_identity: SenderIdentity,
        sent_at: float,
        network: str,
        now: float,
        suspicion_s: float,
    ) -> HeartbeatVerdict:
        if envelope.session in self._replaced:
            return HeartbeatVerdict(proves_peer_alive=False, needs_reply=False)
        current = self.current(node)
        first = envelope.to_session == 0 and envelope.session != current
        if first:
            envelope = envelope._replace(to_session=self.own, echo_sent_at=now)
        receipt = super().check_heartbeat(
            envelope, node, SenderIdentity(sender_identity.incarnation, ""), sent_at, network, now, suspicion_s
        )
        if self.current(node) != current:
            self._replaced.add(current)
        return receipt._replace(proves_peer_alive=receipt.proves_peer_alive and not first)


class LosesLargePackets(SentinelLoop):
    """Broken rule: every network that carries heartbeats counts as one that also carries large packets."""

    @override
    def networks_to(self, node: int, now: float) -> tuple[tuple[str, ...], tuple[str, ...]]:
        working, _ = super().networks_to(node, now)
        return working, working


class LeaseFromNextProgram(SentinelLoop):
    """Broken rule: the next program of a sentinel begins a new lease, instead of continuing the previous one."""

    @override
    def resume(self, state: HeartbeatLoopState, now: float) -> None:
        super().resume(state, now)
        self.lease.lease_until = now + self.timings.lease_s
        self._outputs.append(
            PublishLeaseExpiry(self.lease.order.incarnation, self.lease.lease_until, self.lease.ending_s)
        )


class ConfirmsWhileSuspended(SentinelLoop):
    """Broken rule: the heartbeats of a suspended node confirm that its incarnation has ended."""

    @override
    def _heartbeat(self, serial: int, now: float) -> Heartbeat:
        made = super()._heartbeat(serial, now)
        return made._replace(ended=made.sender.incarnation) if self.lease.phase is LeasePhase.SUSPENDED else made


class ResumesWithoutRenewal(Lease):
    """Broken rule: a suspended node resumes as soon as it hears another node."""

    @override
    def adopt_epoch(self, heartbeat: Heartbeat) -> None:
        super().adopt_epoch(heartbeat)
        self._hears = self.suspension is not None

    @override
    def tick(self, now: float) -> tuple[LeaseEffect, ...]:
        hears, self._hears = self._hears and self.suspension is not None, False
        return (*(self._extend(now + self.times.lease_s, now) if hears else ()), *super().tick(now))

    _hears = False


class ThawsAtAnyTime(Lease):
    """Broken rule: nothing kills a sentinel that thaws the groups after the end of the lease."""

    @override
    def _extend(self, until: float, now: float) -> tuple[LeaseEffect, ...]:
        return tuple(
            ThawGroups(math.inf) if isinstance(one, ThawGroups) else one for one in super()._extend(until, now)
        )
