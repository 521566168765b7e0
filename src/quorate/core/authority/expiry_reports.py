"""Keep the sentinel's reports about the last lease expiry, for a daemon that starts too late to observe it.

The daemon only uses them for incidents and availability. No decision depends on them.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final, Literal

from quorate.core.authority.messages import SentinelReport

EXPIRY_REPORT_RETENTION_S: Final = 60.0
"""Seconds for which the reports are kept after the node has a lease again.

A daemon recognises a stored expiry by its wall-clock time, and the wall clock can be stepped at some later time."""

_Step = Literal["alone", "not alone", "suspended", "regained"]


class ExpiryReports:
    """At most one report for each step from the last lease expiry to the next lease."""

    def __init__(self) -> None:
        self._lapsed_at = 0.0
        self._reports: dict[_Step, SentinelReport] = {}

    def add(self, report: SentinelReport) -> None:
        """Keep the report if it shows a new step."""
        if report.lapsed_at != self._lapsed_at:
            self._lapsed_at, self._reports = report.lapsed_at, {}
        if not report.lapsed_at or "regained" in self._reports:
            return
        if report.lease_until > report.lapsed_at:
            self._reports["regained"] = report
            return
        step: _Step = "alone" if report.is_alone else "not alone"
        if step not in self._reports:  # without the groups, because a message has a limited size
            self._reports[step] = replace(report, suspended=None)
        if report.suspended is not None:
            self._reports["suspended"] = report  # the last one has the groups that resume

    def recent(self, now: float) -> tuple[SentinelReport, ...]:
        """Return the reports, the oldest first. Return none if the node has had a lease again for a long time."""
        regained = self._reports.get("regained")
        if regained is not None and now > regained.now + EXPIRY_REPORT_RETENTION_S:
            return ()
        return tuple(sorted(self._reports.values(), key=lambda report: report.now))
