"""Compute the updates to each group's stored downtime statistics.

An interruption (a period of downtime) is stored when it ends. One that lasts over a minute is also stored while it is
ongoing, so that a restart of all nodes does not lose its start time.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from quorate.core.incidents.downtime_causes import last_state_change_s
from quorate.core.incidents.interruptions import OUTAGE_END_TOLERANCE_S, EndedInterruption, InterruptionRecorder
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.monitoring.availability import (
    EXCLUDED_DOWNTIME_CAUSES,
    CoordinatorLastActive,
    DowntimeTotals,
    GroupAvailability,
    Interruption,
    InterruptionCause,
)

RECORD_ONGOING_OUTAGE_AFTER_S: Final = 60.0
COORDINATOR_LIVENESS_PERIOD_S: Final = 60.0
"""How often the coordinator records that it is alive, in seconds."""
ASSUME_QUORUM_LOSS_AFTER_S: Final = 150.0
"""If no coordinator has recorded itself as alive for this many seconds, the cluster had lost quorum."""
AVAILABILITY_RETENTION_MONTHS: Final = 13

MonthResolver = Callable[[float], tuple[str, float]]
"""Maps a wall-clock time to the name of its month, such as 2026-12, and the time at which that month ends."""


def with_interruption(
    record: GroupAvailability, one: Interruption, until_s: float, month_of: MonthResolver
) -> GroupAvailability:
    """Return a group's availability statistics with one interruption added, split across calendar months.

    Downtime that the statistics already include is not added again.
    """
    if record.open is not None and record.open.since_s <= one.since_s:
        one = record.open
    since_s = max(one.since_s, record.until_s, record.first_s)
    # The time for a requested start belongs to the offline period before it.
    continues = one.cause == "on_request" and one.since_s == record.until_s and _has_total(record, one, month_of)
    number = 0 if continues else 1
    months = dict(record.months)
    while since_s < until_s:
        name, end_s = month_of(since_s)
        part_s = min(until_s, end_s) - since_s
        totals: dict[InterruptionCause, DowntimeTotals] = dict(months.get(name, {}))
        known = totals.get(one.cause, DowntimeTotals())
        totals[one.cause] = DowntimeTotals(
            number=known.number + number,
            total_s=round(known.total_s + part_s, 3),
            longest_s=round(max(known.longest_s, part_s), 3),
        )
        months[name] = totals
        since_s, number = since_s + part_s, 0
    kept = sorted(months)[-AVAILABILITY_RETENTION_MONTHS:]
    return GroupAvailability(
        first_s=record.first_s, until_s=max(until_s, record.until_s), months={name: months[name] for name in kept}
    )


def _has_total(record: GroupAvailability, one: Interruption, month_of: MonthResolver) -> bool:
    return one.cause in record.months.get(month_of(one.since_s)[0], {})


def availability_updates(
    view: ClusterView,
    recorder: InterruptionRecorder,
    known: Mapping[str, GroupAvailability],
    wall_s: float,
    month_of: MonthResolver,
) -> dict[str, GroupAvailability | None]:
    """Return the availability statistics that must be written to the store, by group id. None means delete."""
    made: dict[str, GroupAvailability | None] = {group: None for group in known if group not in view.stored_groups}
    first_s = {group: wall_s for group in view.stored_groups if group not in known}
    for group, seen in (*recorder.open.items(), *((one.group, one.interruption) for one in recorder.ended)):
        if group in first_s and seen.cause not in EXCLUDED_DOWNTIME_CAUSES:  # it has failed before its first record
            first_s[group] = min(first_s[group], seen.since_s)
    made |= {group: GroupAvailability(first_s=at_s) for group, at_s in first_s.items()}

    def current(group: str) -> GroupAvailability:
        return made.get(group) or known[group]

    decided = view.stored_groups.keys() - recorder.undecided_groups(wall_s)
    for one in sorted(recorder.ended, key=lambda one: one.interruption.since_s):  # a suspension is reported late
        if one.group in decided and _is_new(one, current(one.group)):
            made[one.group] = with_interruption(current(one.group), one.interruption, one.until_s, month_of)
    for group in filter(decided.__contains__, view.stored_groups):
        record, now = current(group), recorder.open.get(group)
        if now is None and record.open is not None:  # it ended while no node was watching
            until_s = last_state_change_s(view, group) or wall_s
            made[group] = with_interruption(record, record.open, until_s, month_of)
        elif now is not None and record.open is None and wall_s - now.since_s >= RECORD_ONGOING_OUTAGE_AFTER_S:
            since_s = max(now.since_s, record.until_s)
            made[group] = replace(record, open=Interruption(since_s=since_s, cause=now.cause))
    return made


def _is_new(one: EndedInterruption, record: GroupAvailability) -> bool:
    """Return True if the outage `one` is not yet counted in `record`. End times are compared with a tolerance."""
    is_next = one.interruption.since_s == record.until_s  # it began when its cause changed
    return one.until_s > record.until_s + (0.0 if is_next else OUTAGE_END_TOLERANCE_S)


def record_quorum_loss(
    view: ClusterView,
    recorder: InterruptionRecorder,
    known: Mapping[str, GroupAvailability],
    last: CoordinatorLastActive | None,
    wall_s: float,
) -> None:
    """After a long loss of quorum, backdate the start of each group's outage to the time when quorum was lost.

    Groups that kept running without quorum are not affected.
    """
    if last is None or wall_s - last.at_s < ASSUME_QUORUM_LOSS_AFTER_S:
        return
    gap = Interruption(since_s=last.at_s, cause="on_request" if last.stopping else "no_majority")
    recorder.add_cluster_outage(view, gap, wall_s)
    for group, record in known.items():
        was_counted = record.open is None or record.open.cause not in EXCLUDED_DOWNTIME_CAUSES
        if group in view.stored_groups and was_counted:
            recorder.backdate(view, group, gap)
