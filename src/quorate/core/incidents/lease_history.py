"""Keep the last seconds of everything that a lease depends on, and say what was late when it expires.

Acknowledged heartbeats renew a lease. If they are missing, the daemon renews it through the cluster database. So a
lease expires only if both ways fail, or if the sentinel itself does not run (design §4, rules 2 to 4).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Final

from quorate.core.authority.messages import SentinelReport
from quorate.core.incidents.lease_expiry import has_lapsed, to_ms
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue, MutableState
from quorate.model.cluster.lease_expiry import LeaseExpiry
from quorate.model.text.formatting import join_names

MAX_SAMPLES: Final = 50
"""How many reports and how many renewals are logged. By default, the sentinel sends at most ten reports a second."""
LATE_FRACTION: Final = 0.25
"""A daemon is late if a report has waited for this part of a lease before the expiry."""
PROMPT_RESPONSE_S: Final = 0.05
"""Seconds below which a latency is normal. A response needs this margin before the expiry to renew the lease."""
MIN_HISTORY_S: Final = 5.0


class _Arrival(LocalValue):
    """When the sentinel made a report, when the daemon read it, and which coordinator it knew then (0 for none)."""

    made_at: float
    received_at: float
    coordinator: int


class Renewal(MutableState):
    """A request to the cluster database that would renew the lease. Times are seconds since boot."""

    sent_at: float
    response_at: float | None = None


class LeaseHistory:
    """The last reports of a node's sentinel, and the last renewals of its daemon."""

    def __init__(self, node: int, view: ClusterView) -> None:
        self._node, self._view = node, view
        self._reports = deque[tuple[SentinelReport, float]](maxlen=MAX_SAMPLES)
        self._arrivals = deque[_Arrival]()
        self._renewals = deque[Renewal]()
        """Like the arrivals, they cover a whole lease, however long it is."""

    def begin_renewal(self, now: float) -> Renewal:
        """Record that a renewal is sent. The caller sets `response_at` if the cluster database responds."""
        self._renewals.append(renewal := Renewal(now))
        return renewal

    def add_report(self, report: SentinelReport, now: float, wall_s: float, lease_s: float) -> LeaseExpiry | None:
        """Record a report that arrives at `now`. If it is the first to show a lease expiry, return the cause.

        `lease_s` is the length of this node's lease, which can differ from the cluster's setting.
        """
        # The first report can show an expiry that a previous daemon has stored. `LeaseExpiryTracker` then drops it.
        first = next(filter(has_lapsed, (*report.expiry_reports, report)), None)
        is_known = self._reports[-1][0].lapsed_at == report.lapsed_at if self._reports else first is None
        is_new = bool(report.lapsed_at) and not is_known
        known = self._view.authority.coordinator
        self._reports.append((report, now))
        self._arrivals.append(_Arrival(report.now, now, known.record.node if known is not None else 0))
        expiry = self._expiry(first or report, wall_s - (now - report.lapsed_at), lease_s) if is_new else None
        oldest = report.now - max(lease_s, MIN_HISTORY_S)
        while self._arrivals and self._arrivals[0].received_at < oldest:
            self._arrivals.popleft()
        while self._renewals and self._renewals[0].sent_at < oldest:
            self._renewals.popleft()
        return expiry

    def _expiry(self, report: SentinelReport, at_s: float, lease_s: float) -> LeaseExpiry:
        authority, began_at, ended_at = self._view.authority, report.lapsed_at - lease_s, report.lapsed_at
        arrivals = [one for one in self._arrivals if one.received_at >= began_at]
        coordinators = {one.coordinator for one in arrivals}  # the role can move during a lease
        needed = (coordinators | (authority.up().keys() if self._node in coordinators else set())) - {0, self._node}
        is_known = bool(authority.members)  # a daemon that has just started may not have read who is needed
        missed = ((node, at) for node, at in _silent_nodes(report).items() if at < ended_at)
        silent = {node: at for node, at in missed if node in needed or not is_known}
        late = (one for one in arrivals if min(one.received_at, ended_at) - one.made_at >= LATE_FRACTION * lease_s)
        renewals = [one for one in self._renewals if began_at <= one.sent_at < ended_at]
        # A renewal counts from its request, so the one with which the last lease began may have been the slow one.
        earlier = [one for one in self._renewals if one.sent_at < began_at < (one.response_at or 0.0)]
        wait_s, me = _longest_wait_s((*earlier, *renewals), ended_at), authority.members.get(self._node)
        must_leave = me is not None and me.record.suspicion is not None and me.record.suspicion.must_leave
        has_response = any((one.response_at or ended_at) < ended_at - PROMPT_RESPONSE_S for one in renewals)
        has_stalled = report.stalled_at > began_at and report.stalled_at - report.stalled_s < ended_at
        return LeaseExpiry(
            at_s=round(at_s, 3),
            coordinator=arrivals[-1].coordinator if needed else 0,
            silent_nodes=tuple(sorted(silent)),
            silent_ms=to_ms(ended_at - max(silent.values())) if silent else 0,
            sentinel_delay_ms=to_ms(report.stalled_s) if has_stalled else 0,
            paused_ms=to_ms(report.paused_s),
            daemon_delay_ms=to_ms(max((one.received_at - one.made_at for one in late), default=0.0)),
            store_wait_ms=to_ms(wait_s),
            has_daemon_restarted=len(self._reports) == 1,
            was_refused=wait_s < PROMPT_RESPONSE_S and (must_leave or has_response),
        )

    def samples(self, now: float) -> dict[str, list[str]]:
        """Return all samples for the log. Each begins with its time before `now`, and all times are milliseconds."""
        reports, renewals = list[str](), list[str]()
        for report, received_at in self._reports:
            at = report.now
            silent = "".join(f", node {n} silent for {to_ms(at - last)}" for n, last in _silent_nodes(report).items())
            lease = f"lease {to_ms(report.lease_until - at)}" if report.lease_until else "no lease"
            reports.append(f"{to_ms(at - now)}: {lease}, read after {to_ms(received_at - at)}{silent}")
        for renewal in list(self._renewals)[-MAX_SAMPLES:]:
            result = "no response" if renewal.response_at is None else to_ms(renewal.response_at - renewal.sent_at)
            renewals.append(f"{to_ms(renewal.sent_at - now)}: {result}")
        return {"reports": reports, "renewals": renewals}


def _longest_wait_s(renewals: Sequence[Renewal], ended_at: float) -> float:
    """Return the longest time from a request until the response to it or to a later one, at most until `ended_at`."""
    longest_s, response_at = 0.0, ended_at
    for one in reversed(renewals):
        response_at = min(response_at, one.response_at or ended_at)
        longest_s = max(longest_s, response_at - one.sent_at)
    return longest_s


def _silent_nodes(report: SentinelReport) -> dict[int, float]:
    """Return when each silent node was last heard. The report also lists previous incarnations, which do not count."""
    heard = {one.peer.node for one in report.heard if not one.silent}
    return {one.peer.node: one.at for one in sorted(report.heard, key=lambda one: one.at) if one.peer.node not in heard}


def describe_lease_expiry(view: ClusterView, node: int, expiry: LeaseExpiry) -> str:
    """Return what was late when the lease of a node expired, as the end of a sentence after "because"."""
    if expiry.paused_ms:
        return f"its machine was paused for about {_seconds(expiry.paused_ms)}"
    if expiry.sentinel_delay_ms:
        return f"its sentinel did not run for {_seconds(expiry.sentinel_delay_ms)}"
    if expiry.has_daemon_restarted:
        renewal = "the rest of the cause was lost in a restart of its daemon"
    elif expiry.daemon_delay_ms:
        renewal = f"its daemon was {_seconds(expiry.daemon_delay_ms)} late"
    elif expiry.was_refused:
        renewal = "the cluster database listed it as suspected or down"
    elif expiry.store_wait_ms:
        renewal = f"the cluster database did not respond for {_seconds(expiry.store_wait_ms)}"
    else:
        renewal = "its daemon requested no renewal from the cluster database"
    if expiry.silent_nodes:
        senders = join_names([node_name(view, one) for one in expiry.silent_nodes])
        return f"no heartbeat of {senders} arrived for {_seconds(expiry.silent_ms)}, and {renewal}"
    if expiry.coordinator == node:
        return f"its heartbeats were not acknowledged, and {renewal}"
    if expiry.coordinator:
        coordinator = node_name(view, expiry.coordinator)
        return f"the coordinator {coordinator} did not acknowledge its heartbeats, and {renewal}"
    return renewal


def _seconds(milliseconds: int) -> str:
    return f"{milliseconds / 1000:.1f} s"
