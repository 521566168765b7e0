"""Find the time for decisions in the cluster's time zone, because time windows depend on the local hour.

Only the coordinator knows since when nodes are up (`node.service.decisions.coordinator`). Explanations and forecasts
treat every node as if it had just come up. So they can show that a group waits for a stable node, although the
coordinator knows that this wait is over.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta, tzinfo
from types import MappingProxyType
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from quorate.core.cluster_view import ClusterView
from quorate.core.decision_time import DecisionTime

NONE: Final[Mapping[int, float]] = MappingProxyType({})


def zone_of(name: str) -> tzinfo | None:
    """Return the time zone with this name.

    Return None if there is no such time zone. None means the time zone of this machine.
    """
    try:
        return ZoneInfo(name) if name else None
    except (ZoneInfoNotFoundError, ValueError):
        return None


def decision_time_at(
    view: ClusterView, wall_s: float, up_since_s: Mapping[int, float], joining_since_s: Mapping[int, float] = NONE
) -> DecisionTime:
    """Return the data about time that decisions need, for this wall time."""
    zone = zone_of(view.cluster_spec.time_zone)
    local = datetime.fromtimestamp(wall_s, UTC).astimezone(zone)
    left = timedelta(hours=1) - timedelta(minutes=local.minute, seconds=local.second, microseconds=local.microsecond)
    return DecisionTime(wall_s, local.hour, wall_s + left.total_seconds(), up_since_s, joining_since_s)


def month_at(zone: tzinfo | None, wall_s: float) -> tuple[str, float]:
    """Return the month at a wall time, such as 2026-12, and the wall time at which this month ends."""
    local = datetime.fromtimestamp(wall_s, UTC).astimezone(zone)
    return f"{local.year}-{local.month:02}", _month_begins_s(zone, local.year, local.month + 1)


def month_span_s(zone: tzinfo | None, month: str) -> tuple[float, float]:
    """Return the wall times at which a month, such as 2026-12, begins and ends."""
    year, number = map(int, month.split("-"))
    return _month_begins_s(zone, year, number), _month_begins_s(zone, year, number + 1)


def _month_begins_s(zone: tzinfo | None, year: int, month: int) -> float:
    """Return the wall time at which a month begins. `month` can be 13, which is January of the next year."""
    begins = datetime(year + (month > 12), (month - 1) % 12 + 1, 1)  # noqa: DTZ001 - the zone may be this machine's
    return (begins.replace(tzinfo=zone) if zone is not None else begins.astimezone()).timestamp()
