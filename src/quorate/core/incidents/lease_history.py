"""Keep the last seconds of everything that a lease depends on, and say what was late when it expires.

Acknowledged heartbeats renew a lease. If they are missing, the daemon renews it through the cluster database. So a
lease expires only if both ways fail, or if the sentinel itself does not run (design §4, rules 2 to 4).
"""

from __future__ import annotations

from collections import deque
from typing import Final

from quorate.core.authority.messages import SentinelReport
from quorate.core.network.discovery import timings_of
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue, MutableState
from quorate.model.cluster.lease_expiry import LeaseExpiry
from quorate.model.text.formatting import join_names

MAX_SAMPLES: Final = 50
"""How many reports and how many renewals are kept. By default, the sentinel sends at most ten reports a second."""
LATE_FRACTION: Final = 0.25
"""A daemon is late if it reads a report after this part of a lease."""


class _Report(LocalValue):
    report: SentinelReport
    received_at: float


class Renewal(MutableState):
    """A request to the cluster database that would renew the lease. Times are seconds since boot."""

    sent_at: float
    response_at: float | None = None


class LeaseHistory:
    """The last reports of a node's sentinel, and the last renewals of its daemon."""

    def __init__(self, node: int, view: ClusterView) -> None:
        self._node, self._view = node, view
        self._reports = deque[_Report](maxlen=MAX_SAMPLES)
        self._renewals = deque[Renewal](maxlen=MAX_SAMPLES)

    def begin_renewal(self, now: float) -> Renewal:
        """Record that a renewal is sent. The caller sets `response_at` if the cluster database responds."""
        self._renewals.append(renewal := Renewal(now))
        return renewal

    def add_report(self, report: SentinelReport, now: float, wall_s: float) -> LeaseExpiry | None:
        """Record a report that arrives at `now`. Return what was late, if it is the first one after an expiry."""
        previous = self._reports[-1].report if self._reports else None
        self._reports.append(_Report(report, now))
        if previous is None or report.lapsed_at in {0.0, previous.lapsed_at}:
            return None
        authority, began_at = self._view.authority, report.lapsed_at - timings_of(self._view.cluster_spec).lease_s
        coordinator = authority.coordinator.record.node if authority.coordinator is not None else 0
        needed = authority.up().keys() if coordinator == self._node else {coordinator}
        silent = {node: at for node, at in _silent_nodes(report).items() if node in needed}
        delay_s = max(one.received_at - one.report.now for one in self._reports if one.received_at >= began_at)
        renewals = [one for one in self._renewals if began_at <= one.sent_at < report.lapsed_at]
        response_at = min((one.response_at for one in renewals if one.response_at is not None), default=now)
        return LeaseExpiry(
            at_s=round(wall_s - (now - report.lapsed_at), 3),
            coordinator=coordinator,
            silent_nodes=tuple(sorted(silent)),
            silent_ms=_ms(report.lapsed_at - max(silent.values())) if silent else 0,
            sentinel_delay_ms=_ms(report.stalled_s) if report.stalled_at > began_at else 0,
            daemon_delay_ms=_ms(delay_s),
            store_wait_ms=_ms(response_at - renewals[0].sent_at) if renewals else 0,
        )

    def samples(self, now: float) -> dict[str, list[str]]:
        """Return all samples for the log. Each begins with its time before `now`, and all times are milliseconds."""
        reports, renewals = list[str](), list[str]()
        for one in self._reports:
            at = one.report.now
            silent = "".join(f", node {n} silent for {_ms(at - last)}" for n, last in _silent_nodes(one.report).items())
            lease = f"lease {_ms(one.report.lease_until - at)}" if one.report.lease_until else "no lease"
            reports.append(f"{_ms(at - now)}: {lease}, read after {_ms(one.received_at - at)}{silent}")
        for renewal in self._renewals:
            result = "no response" if renewal.response_at is None else _ms(renewal.response_at - renewal.sent_at)
            renewals.append(f"{_ms(renewal.sent_at - now)}: {result}")
        return {"reports": reports, "renewals": renewals}


def _silent_nodes(report: SentinelReport) -> dict[int, float]:
    """Return when each silent node was last heard. The report also lists previous incarnations, which do not count."""
    heard = {one.peer.node for one in report.heard if not one.silent}
    return {one.peer.node: one.at for one in sorted(report.heard, key=lambda one: one.at) if one.peer.node not in heard}


def describe_lease_expiry(view: ClusterView, node: int, expiry: LeaseExpiry) -> str:
    """Return what was late when the lease of a node expired, as the end of a sentence after "because"."""
    if expiry.sentinel_delay_ms:
        return f"its sentinel did not run for {_seconds(expiry.sentinel_delay_ms)}"
    if expiry.silent_nodes:
        senders = join_names([node_name(view, one) for one in expiry.silent_nodes])
        heartbeats = f"no heartbeat of {senders} arrived for {_seconds(expiry.silent_ms)}"
    elif expiry.coordinator == node:
        heartbeats = "its heartbeats were not acknowledged"
    else:
        heartbeats = f"the coordinator {node_name(view, expiry.coordinator)} did not acknowledge its heartbeats"
    if expiry.daemon_delay_ms >= LATE_FRACTION * 1000 * timings_of(view.cluster_spec).lease_s:
        return f"{heartbeats}, and its daemon was {_seconds(expiry.daemon_delay_ms)} late"
    if expiry.store_wait_ms:
        return f"{heartbeats}, and the cluster database did not respond for {_seconds(expiry.store_wait_ms)}"
    return f"{heartbeats}, and its daemon requested no renewal from the cluster database"


def _ms(seconds: float) -> int:
    return round(1000 * seconds)


def _seconds(milliseconds: int) -> str:
    return f"{milliseconds / 1000:.1f} s"
