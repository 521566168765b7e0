"""Convert and format times in the cluster's time zone, and build the time inputs of placement decisions.

These inputs include node uptimes, which only the coordinator (the leader node) tracks. Explanations and forecasts
assume an uptime of zero, so they can show a failback delay that has already passed.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta, tzinfo
from functools import partial
from types import MappingProxyType
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime

EMPTY_NODE_TIMESTAMPS: Final[Mapping[int, float]] = MappingProxyType({})


def load_time_zone(name: str) -> tzinfo | None:
    """Return the time zone with this name, or None (meaning the system's zone) if the name is empty or unknown."""
    try:
        return ZoneInfo(name) if name else None
    except ZoneInfoNotFoundError, ValueError:
        return None


def decision_time_at(
    view: ClusterView,
    wall_s: float,
    up_since_s: Mapping[int, float],
    joining_since_s: Mapping[int, float] = EMPTY_NODE_TIMESTAMPS,
) -> DecisionTime:
    """Return the time inputs of a placement decision: the Unix time `wall_s`, local hour and node uptimes."""
    zone = load_time_zone(view.cluster_spec.time_zone)
    local = datetime.fromtimestamp(wall_s, UTC).astimezone(zone)
    left = timedelta(hours=1) - timedelta(minutes=local.minute, seconds=local.second, microseconds=local.microsecond)
    when = partial(format_time_suffix, view, wall_s)
    return DecisionTime(wall_s, local.hour, wall_s + left.total_seconds(), up_since_s, joining_since_s, when=when)


def format_time_suffix(view: ClusterView, wall_s: float, at_s: float) -> str:
    """Format `at_s` in the cluster's time zone as a sentence suffix: " at 22:07" or " on 3 May at 22:07".

    `wall_s` is the current time. Future times include seconds. Return "" if `at_s` is 0, which means unknown.
    """
    if not at_s:
        return ""
    zone = load_time_zone(view.cluster_spec.time_zone)
    at, now = (datetime.fromtimestamp(one, UTC).astimezone(zone) for one in (at_s, wall_s))
    year = f" {at.year}" if at.year != now.year else ""
    day = f" on {at.day} {at:%b}{year}" if at.date() != now.date() else ""
    return f"{day} at {at:%H:%M:%S}" if at_s > wall_s else f"{day} at {at:%H:%M}"


def format_local_time(view: ClusterView, wall_s: float, at_s: float) -> str:
    """Format `at_s` in the cluster's time zone as "22:07" or "3 May at 22:07". `wall_s` is the current time."""
    return format_time_suffix(view, wall_s, at_s)[len(" at ") :]


def month_and_end_time(zone: tzinfo | None, wall_s: float) -> tuple[str, float]:
    """Return the month that contains `wall_s`, such as "2026-12", and the Unix time of the month's end."""
    local = datetime.fromtimestamp(wall_s, UTC).astimezone(zone)
    return f"{local.year}-{local.month:02}", _month_begins_s(zone, local.year, local.month + 1)


def month_span_s(zone: tzinfo | None, month: str) -> tuple[float, float]:
    """Return the Unix times at which a month, such as 2026-12, starts and ends."""
    year, number = map(int, month.split("-"))
    return _month_begins_s(zone, year, number), _month_begins_s(zone, year, number + 1)


def _month_begins_s(zone: tzinfo | None, year: int, month: int) -> float:
    """Return the Unix time at which a month starts. `month` can be 13, which is January of the next year."""
    begins = datetime(year + (month > 12), (month - 1) % 12 + 1, 1)  # noqa: DTZ001 - the zone may be this machine's
    return (begins.replace(tzinfo=zone) if zone is not None else begins.astimezone()).timestamp()
