"""Show each group's uptime in a month, and the causes of its downtime."""

from __future__ import annotations

import math
import re
from functools import partial
from typing import Final

from quorate.control.execution.context import Context
from quorate.control.execution.executor import read_store
from quorate.control.execution.read_context import cache_freshness
from quorate.control.local_time import load_time_zone, month_and_end_time, month_span_s
from quorate.core.incidents.availability import RECORD_ONGOING_OUTAGE_AFTER_S, with_interruption
from quorate.core.incidents.downtime_causes import interruption_cause, is_crash_looping, last_failure_times
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.monitoring.availability import EXCLUDED_DOWNTIME_CAUSES, GroupAvailability, Interruption
from quorate.model.problems import Refused, error, quote_name
from quorate.model.resources.workload import MIN_SERVING_RUN_S
from quorate.schema.availability import AvailabilityList, GroupAvailabilityView, InterruptionsView

STORE_READ_TIMEOUT_S: Final = 15.0
MONTH_PATTERN: Final = "^20[0-9]{2}-(0[1-9]|1[0-2])$"


async def list_availability(context: Context, month: str | None) -> AvailabilityList:
    """Return the availability of all groups in a month, such as 2026-12. None means the current month.

    Raises Refused if the text is not a month, and TemporarilyRefused if the store cannot be read.
    """
    view, now_s = context.view, context.wall_time_s()
    zone = load_time_zone(view.cluster_spec.time_zone)
    month_of = partial(month_and_end_time, zone)
    name = month_of(now_s)[0] if month is None else month
    if not re.search(MONTH_PATTERN, name) or name.endswith("\n"):
        raise Refused([error("month_form", where="month", month=quote_name(name))])
    begin_s, end_s = month_span_s(zone, name)
    found = []
    for item in (await read_store(context, prefixes=(keys.AVAILABILITY,), timeout_s=STORE_READ_TIMEOUT_S)).items:
        known = view.groups.get(item.key.removeprefix(keys.AVAILABILITY))
        if known is None:
            continue
        record = decode(item.value, GroupAvailability, item.key)
        if (ongoing := record.open or _recent_interruption(view, known.record.id, record, now_s)) is not None:
            record = with_interruption(record, ongoing, now_s, month_of)
        span_s = max(0.0, min(end_s, now_s) - max(begin_s, record.first_s))
        if span_s:
            found.append(_view(known.record.name, record, name, span_s))
    found.sort(key=lambda one: (2.0 if one.available is None else one.available, one.group.casefold()))
    return AvailabilityList(as_of=cache_freshness(context), month=name, groups=tuple(found))


def _recent_interruption(view: ClusterView, group: str, record: GroupAvailability, now_s: float) -> Interruption | None:
    """Return the outage of a failed group that is too young to be stored. Otherwise it would count as uptime."""
    if interruption_cause(view, group, now_s) != "resource_failure":
        return None
    failed_s, counted_s = last_failure_times(view, group)[0] or now_s, max(record.until_s, record.first_s)
    has_served = failed_s - counted_s > (
        RECORD_ONGOING_OUTAGE_AFTER_S if is_crash_looping(view, group) else MIN_SERVING_RUN_S
    )
    return Interruption(since_s=failed_s if has_served else counted_s, cause="resource_failure")


def _view(group: str, record: GroupAvailability, month: str, span_s: float) -> GroupAvailabilityView:
    totals = record.months.get(month, {})
    excused_s = sum(one.total_s for cause, one in totals.items() if cause in EXCLUDED_DOWNTIME_CAUSES)
    interrupted_s = sum(one.total_s for cause, one in totals.items() if cause not in EXCLUDED_DOWNTIME_CAUSES)
    expected_s = max(0.0, span_s - excused_s)
    # Rounded down, so that a group with an interruption never has 100 %.
    available = math.floor(1e6 * max(0.0, 1 - interrupted_s / expected_s)) / 1e6 if expected_s >= 1 else None
    return GroupAvailabilityView(
        group=group,
        available=available,
        expected_s=round(expected_s, 3),
        interrupted_s=round(interrupted_s, 3),
        interruptions=tuple(
            InterruptionsView(
                cause=cause,
                number=one.number,
                total_s=one.total_s,
                longest_s=one.longest_s,
                counts=cause not in EXCLUDED_DOWNTIME_CAUSES,
            )
            for cause, one in sorted(totals.items(), key=lambda entry: -entry[1].total_s)
        ),
    )
