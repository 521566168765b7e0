"""Build and interpret the record in which a node reports that its lease expired or that it was stalled.

`model.cluster.lease_expiry` defines the record. Other nodes use only its durations, because clocks may differ.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.core.authority.messages import SentinelReport
from quorate.core.network.discovery import timings_of
from quorate.core.timings.suspend_limits import suspend_obstacle
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import MutableState, replace
from quorate.model.cluster.lease_expiry import (
    MAX_RECORDED_LEASE_EXPIRIES,
    MAX_RECORDED_NODE_PAUSES,
    NODE_PAUSE_RETENTION_S,
    LeaseExpiry,
    LeaseExpiryStatus,
    LeaseGapReport,
    NodePause,
)
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.workload import should_group_be_online

LEASE_REGAIN_REPORT_DELAY_S: Final = 0.5
"""Seconds between regaining the lease and reporting that. By then, the node has reported the groups to restart."""
SAME_EXPIRY_S: Final = 0.1
"""Two daemons of a node calculate slightly different wall-clock times for one expiry. Every lease is longer."""
STRAY_PACKETS: Final = 10
"""So many packets within a lease are no sign of clients. A switch without uplinks still sends its own, such as STP."""
RECENT_SUSPENSION_S: Final = 15.0
"""Seconds after the end of a suspension within which its incident and its downtime are normally stored."""


class _Lapse(MutableState):
    """What this node observed during a period without a lease. Times are seconds since boot."""

    incarnation: str
    since: float
    last_heard_at: float
    """When the last heartbeat before the suspension arrived; 0.0 if another node was still reachable."""
    boots: frozenset[str]
    """The boot ids of the unreachable nodes. A node that comes back after a reboot was not partitioned."""
    owned: tuple[str, ...] | None
    """The node's groups at the expiry; None if its daemon had not read the cluster database yet."""
    stalled_since: float = 0.0
    """The start of the stall during which the lease expired; 0.0 if the node ran at the expiry."""
    was_reached: bool = False
    """True if packets arrived although no heartbeats did. Clients were then served until the lease expired."""
    frozen: tuple[str, ...] = ()
    heard_again_at: float = 0.0
    resumed_at: float = 0.0
    is_new_incarnation: bool = False
    resumption: LeaseGapReport | None = None


class LeaseExpiryTracker:
    """Builds this node's record of lease expiries and stalls, from the reports of its lease supervisor process."""

    def __init__(self, node: int, view: ClusterView, received_packets: Callable[[], int]) -> None:
        self._node, self._view, self._received_packets = node, view, received_packets
        self._received_when_alone: int | None = None
        self._last: _Lapse | None = None
        self._unreported: list[_Lapse] = []
        """The periods that have ended and are not stored yet, the oldest first. The record has room for one."""
        self._pauses: list[NodePause] = []
        self._stalled_at: float | None = None
        self._expiries: list[LeaseExpiry] = []
        self._lease_until = 0.0

    def add_expiry(self, expiry: LeaseExpiry) -> None:
        """Include what was late before an expiry in the next record."""
        self._expiries = [*self._expiries, expiry][-MAX_RECORDED_LEASE_EXPIRIES:]
        if expiry.paused_ms and not expiry.has_daemon_restarted:  # the previous daemon may have stored it
            self._pauses.append(NodePause(kind="stall", at_s=expiry.at_s, length_ms=expiry.paused_ms))

    def handle_report(self, report: SentinelReport, wall_s: float) -> None:
        """Detect a stall, an expired lease or a regained lease in a report of the lease supervisor (sentinel)."""
        if self._stalled_at is not None and report.stalled_at > self._stalled_at:
            self._pauses.append(NodePause(kind="stall", at_s=round(wall_s, 3), length_ms=to_ms(report.stalled_s)))
        self._stalled_at, self._lease_until = report.stalled_at, report.lease_until
        for earlier in report.expiry_reports:
            self._track_lapse(earlier, knows_groups=False)
        self._track_lapse(report, knows_groups=bool(self._view.authority.members))

    def _track_lapse(self, report: SentinelReport, *, knows_groups: bool) -> None:
        is_alone = report.is_alone
        received = self._received_packets() if is_alone else 0  # once: the report can be older than new packets
        if not is_alone or self._received_when_alone is None:
            self._received_when_alone = received if is_alone else None
        if has_lapsed(report) and (self._last is None or self._last.since != report.lapsed_at):
            has_stalled, stalled_since = report.stalled_at >= report.lapsed_at, report.stalled_at - report.stalled_s
            is_silence = is_alone and not has_stalled and not serving_time_after_loss_s(self._view, self._node)
            self._last = _Lapse(
                incarnation=report.incarnation,
                since=report.lapsed_at,
                last_heard_at=max(one.at for one in report.heard) if is_silence else 0.0,
                boots=frozenset(one.boot_id for one in report.heard),
                owned=self._owned_groups(report.incarnation) if knows_groups else None,
                stalled_since=stalled_since if has_stalled and stalled_since < report.lapsed_at else 0.0,
                was_reached=self._received_when_alone is None or received > self._received_when_alone + STRAY_PACKETS,
            )
        last = self._last
        for lapse in filter(None, (*self._unreported, last)):  # the lease can be back before the heartbeats
            if not lapse.heard_again_at and any(not one.silent and one.boot_id in lapse.boots for one in report.heard):
                lapse.heard_again_at = report.now
        if last is None:
            return
        if report.suspended is not None:
            last.frozen = report.suspended
        elif report.lease_until > last.since:
            self._last = None
            last.resumed_at, last.is_new_incarnation = report.now, report.incarnation != last.incarnation
            if not last.is_new_incarnation:
                self._unreported = [*self._unreported, last][:MAX_RECORDED_LEASE_EXPIRIES]
            else:  # The member record covers all but an isolation. An earlier period would hide the failover.
                self._unreported = [last] if last.last_heard_at and last.heard_again_at else []

    @property
    def due_at(self) -> float | None:
        """When to call `status` to report a regained lease, in seconds since boot. None if no report is pending."""
        waiting = (one for one in self._unreported if one.resumption is None)
        return min((one.resumed_at + LEASE_REGAIN_REPORT_DELAY_S for one in waiting), default=None)

    def status(self, now: float, wall_s: float) -> LeaseExpiryStatus | None:
        """Return the node's updated record of lease expiries and stalls; None if the stored one is up to date."""
        known = self._view.lapses.get(self._node)
        written = known.record if known is not None else LeaseExpiryStatus()
        has_lease = now < self._lease_until  # a renewal must not wait behind this write
        self._unreported = [one for one in self._unreported if not _is_stored(one, written.resumption, wall_s - now)]
        for one in self._unreported:
            if one.resumption is None and now >= one.resumed_at + LEASE_REGAIN_REPORT_DELAY_S:
                made = one.resumption = self._resumption(one, wall_s - (now - one.resumed_at))
                killed_early = (not has_exceeded_suspend_limit(self._view, group, made) for group in made.killed)
                if made.silent_ms and any(killed_early):
                    self._pauses.append(NodePause(kind="silence", at_s=made.at_s, length_ms=made.silent_ms))
        resumption, oldest = written.resumption, next(iter(self._unreported), None)
        if has_lease and oldest is not None and oldest.resumption is not None:
            resumption = replace(oldest.resumption, ago_ms=to_ms(now - oldest.resumed_at))
        self._pauses = [one for one in self._pauses if one not in written.pauses]
        self._expiries = [
            one for one in self._expiries if all(abs(one.at_s - old.at_s) > SAME_EXPIRY_S for old in written.expiries)
        ]
        if not (self._pauses or (self._expiries and has_lease)) and resumption == written.resumption:
            return None
        recent = (one for one in (*written.pauses, *self._pauses) if one.at_s > wall_s - NODE_PAUSE_RETENTION_S)
        pauses = tuple(sorted(recent, key=lambda one: (-one.length_ms, one.at_s))[:MAX_RECORDED_NODE_PAUSES])
        self._pauses = [one for one in self._pauses if one in pauses]
        expiries = (*written.expiries, *self._expiries)[-MAX_RECORDED_LEASE_EXPIRIES:]
        return LeaseExpiryStatus(resumption=resumption, pauses=pauses, expiries=expiries)

    def _resumption(self, last: _Lapse, at_s: float) -> LeaseGapReport:
        was_silence = bool(last.last_heard_at and last.heard_again_at)
        deaf_since = last.last_heard_at if was_silence and not last.was_reached else last.stalled_since
        owned, frozen = last.owned, () if last.is_new_incarnation else last.frozen
        frozen = tuple(one for one in sorted(frozen) if self._should_run(one) and (owned is None or one in owned))
        if owned is None:
            lapsed_s, assignments = at_s - (last.resumed_at - last.since), self._view.assignments
            owned = tuple(
                one for one in self._owned_groups(last.incarnation) if assignments[one].record.at_s < lapsed_s
            )
        if not last.is_new_incarnation:  # a user may have moved or stopped a group meanwhile
            owned = tuple(group for group in self._owned_groups(last.incarnation) if group in owned)
        return LeaseGapReport(
            at_s=round(at_s, 3),
            ago_ms=0,
            suspended_ms=to_ms(last.resumed_at - last.since),
            since_heard_ms=to_ms(last.resumed_at - deaf_since) if deaf_since else 0,
            silent_ms=to_ms(last.heard_again_at - last.last_heard_at) if was_silence else 0,
            frozen=frozen,
            killed=tuple(group for group in owned if group not in frozen),
            is_new_incarnation=last.is_new_incarnation,
        )

    def _owned_groups(self, incarnation: str) -> tuple[str, ...]:
        return tuple(
            group
            for group, known in sorted(self._view.assignments.items())
            if (known.record.owner, known.record.incarnation) == (self._node, incarnation)
            and known.record.phase in {"run", "stop"}
            and self._should_run(group)
        )

    def _should_run(self, group: str) -> bool:
        return bool(self._view.resources_of.get(group)) and should_group_be_online(self._view.intent(group))


def _is_stored(lapse: _Lapse, stored: LeaseGapReport | None, boot_wall_s: float) -> bool:
    """Return True if this or a previous daemon has stored this period. `boot_wall_s` is the wall time of the boot."""
    if stored is None:
        return False
    if lapse.resumption is not None and stored.at_s == lapse.resumption.at_s:
        return True
    return lapse.owned is None and abs(stored.at_s - boot_wall_s - lapse.resumed_at) <= SAME_EXPIRY_S


class RegainedLeaseTracker:
    """Detects nodes that have newly reported that they regained their lease after it had expired."""

    def __init__(self) -> None:
        self._seen: dict[int, float] | None = None

    def poll(self, view: ClusterView, wall_s: float) -> list[tuple[int, LeaseGapReport]]:
        """Return (node, report) for each node that regained its lease since the last call.

        The first call returns the recent suspensions, which a previous daemon may or may not have recorded. Only the
        wall clocks can tell their age.
        """
        found = {node: one for node, known in view.lapses.items() if (one := known.record.resumption) is not None}
        seen, self._seen = self._seen, {node: one.at_s for node, one in found.items()}
        if seen is not None:
            return [(node, one) for node, one in sorted(found.items()) if seen.get(node) != one.at_s]
        return [
            (node, replace(one, ago_ms=to_ms(wall_s - one.at_s)))
            for node, one in sorted(found.items())
            if not one.is_new_incarnation and 0.0 <= wall_s - one.at_s <= RECENT_SUSPENSION_S
        ]


def has_lapsed(report: SentinelReport) -> bool:
    """Return True if the node's lease has expired and was not renewed since, so that its groups do not run."""
    return report.lease_until == report.lapsed_at > 0.0 and not report.keeps_running


def suspension_downtime_s(resumption: LeaseGapReport) -> float:
    """Return the downtime, in seconds, of the groups that were frozen while their node had no lease."""
    return max(resumption.suspended_ms, resumption.since_heard_ms) / 1000


def outage_period_s(resumption: LeaseGapReport, now_s: float) -> tuple[float, float]:
    """Return the start and the end of a node's outage, in seconds. `now_s` is the time at which the report arrived."""
    resumed_s = now_s - resumption.ago_ms / 1000
    return resumed_s - suspension_downtime_s(resumption), resumed_s


def has_exceeded_suspend_limit(view: ClusterView, group: str, resumption: LeaseGapReport) -> bool:
    """Return True if the node was without a lease for longer than the group may stay frozen (`suspend_timeout_s`)."""
    known = view.groups.get(group)
    if known is None or suspend_obstacle(view, group):
        return False
    return resumption.suspended_ms >= 1000 * known.record.suspend_timeout_s


def kill_reason(view: ClusterView, group: str, resumption: LeaseGapReport) -> str:
    """Explain why a node killed this group, instead of keeping it frozen, while the node had no lease."""
    if has_exceeded_suspend_limit(view, group, resumption):
        return f"it was suspended for {view.groups[group].record.suspend_timeout_s} s, which is its suspend_timeout_s"
    return suspend_obstacle(view, group) or "it could not be frozen; the log of the node says why"


def restart_duration_s(view: ClusterView, node: int, resumption: LeaseGapReport, group: str) -> float:
    """Return the seconds that a killed group needed to restart after its node regained the lease."""
    known = view.facts.get((node, group))
    times = (one.changed_at_s for one in known.record.resources.values()) if known is not None else ()
    return min(max(0.0, max(times, default=0.0) - resumption.at_s), resumption.ago_ms / 1000)


def serving_time_after_loss_s(view: ClusterView, node: int) -> float:
    """Return the seconds for which a lost node is known to have served clients after its last heartbeat.

    This is 0, except in a drill that isolates the node: clients still reach it until its lease expires.
    """
    drills = (known.record for known in view.drills.values())
    is_isolated = any((one.node, one.kind, one.state) == (node, "isolate", "running") for one in drills)
    return timings_of(view.cluster_spec).lease_s if is_isolated else 0.0


def seconds_since_lease_loss(view: ClusterView, record: MemberRecord, observer: int, wall_s: float) -> float:
    """Return the seconds since the lease of the node in `record` ended; 0.0 if unknown.

    The times in `record` come from the coordinator's clock. So the interval ends at `wall_s`, the current time, only if
    the calling node `observer` is the coordinator. Otherwise it ends when `record` was written.
    """
    coordinator = view.authority.coordinator
    is_writer = coordinator is not None and coordinator.record.node == observer
    return max(0.0, (wall_s if is_writer else record.at_s) - record.stopped_at_s) if record.stopped_at_s else 0.0


def to_ms(seconds: float) -> int:
    """Convert seconds to the whole milliseconds that records contain."""
    return round(1000 * seconds)
