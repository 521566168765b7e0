"""Replace parts of a simulated sentinel by ones that break rule 19 on purpose."""

from typing import override

from quorate.core.authority.clock_gap import ClockGap
from quorate.core.authority.lease import Lease, LeaseEffect
from quorate.node.sentinel.loop import SentinelLoop


class IgnoresGap(Lease):
    """Broken rule: a node trusts its lease after a pause."""

    @override
    def handle_gap(self, gap: ClockGap, now: float) -> tuple[LeaseEffect, ...]:
        return ()


class IgnoresDownNotice(Lease):
    """Broken rule: a node keeps its lease although the others report that it is down."""

    @override
    def handle_down_notice(self, sent_at: float, now: float) -> tuple[LeaseEffect, ...]:
        return ()


class KeepsRunningAfterGap(Lease):
    """Broken rule: a node that keeps running extends its expiry after a pause, too."""

    @property
    @override
    def _may_keep_running(self) -> bool:
        return self.order.keeps_running


class HasNoGrace(Lease):
    """Broken rule: a gap ends the lease before the node can renew it."""

    @property
    @override
    def gap_grace_s(self) -> float:
        return 0.0


class AcknowledgesBeforeReading(SentinelLoop):
    """Broken rule: a node reads the hypervisor's clock only once in each interval, and sends datagrams in between."""

    @override
    def needs_clock_offset(self, now: float) -> bool:
        return self._clock_offset is None or now - self._clock_offset.at >= 0.9 * self._quickest_s
