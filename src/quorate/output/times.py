"""Formats times for display, in the cluster's time zone."""

from __future__ import annotations

import datetime as dt
import math
import zoneinfo
from typing import Final

MINUTE_S: Final = 60
HOUR_S: Final = 3600
DAY_S: Final = 86_400
DAYS_PER_WEEK: Final = 7


class DisplayClock:
    """Formats timestamps relative to `now`, in the cluster's time zone (fallback: the local time zone)."""

    def __init__(self, now: dt.datetime, time_zone: str) -> None:
        try:
            self._zone: dt.tzinfo | None = zoneinfo.ZoneInfo(time_zone) if time_zone else None
        except zoneinfo.ZoneInfoNotFoundError, ValueError, OSError:
            self._zone = None
        self.now = now.astimezone(self._zone)

    def parse_local(self, text: str) -> float:
        """Return the Unix time of an ISO 8601 text, by default in the cluster's time zone. 0 if it is invalid."""
        try:
            found = dt.datetime.fromisoformat(text)
            return (found if found.tzinfo else found.replace(tzinfo=self._zone)).timestamp()
        except ValueError, OverflowError:
            return 0.0

    def date_and_time(self) -> str:
        """Return the current day and time, such as Thursday 17 December, 03:04."""
        return f"{self.now:%A} {self.now.day} {self.now:%B, %H:%M}"

    def when(self, at: str) -> str:
        """Format a timestamp briefly: "02:05" if it is today, "Tue 22:41" if within a week, else "21 Nov"."""
        found = self._parse(at)
        if found is None:
            return at
        days = (self.now.date() - found.date()).days
        if days == 0:
            return f"{found:%H:%M}"
        if 0 < days < DAYS_PER_WEEK:
            return f"{found:%a %H:%M}"
        return f"{found.day} {found:%b}" if found.year == self.now.year else f"{found.day} {found:%b %Y}"

    def ago(self, at: str) -> str:
        """Format a timestamp relative to now, such as 59 minutes ago."""
        found = self._parse(at)
        if found is None:
            return at
        seconds = (self.now - found).total_seconds()
        for unit, length_s in (("day", DAY_S), ("hour", HOUR_S), ("minute", MINUTE_S)):
            if (count := int(seconds // length_s)) >= 1:
                return f"{count} {unit}{'s' if count > 1 else ''} ago"
        return "just now"

    def age_s(self, at: str) -> float:
        """Return a timestamp's age in seconds, or infinity if it cannot be parsed."""
        found = self._parse(at)
        return (self.now - found).total_seconds() if found is not None else math.inf

    def _parse(self, at: str) -> dt.datetime | None:
        try:
            return dt.datetime.fromisoformat(at).astimezone(self._zone)
        except ValueError:
            return None


def month_name(month: str) -> str:
    """Format an API month, such as 2026-12, as December 2026."""
    return f"{dt.date.fromisoformat(f'{month}-01'):%B %Y}"


def format_utc_time(at: str) -> str:
    """Format an API timestamp, such as 2026-12-21T03:19:55Z, for display. It stays in UTC."""
    return at[:19].replace("T", " ")
