"""Track one group's progress through an incident: when it stopped, got a new owner, and came online."""

from __future__ import annotations

from quorate.core.incidents.downtime_causes import is_crash_looping
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import format_past_reason, format_reason
from quorate.model.base import MutableState
from quorate.model.monitoring.incident import IncidentGroup, IncidentOutcome, PhaseDurations
from quorate.model.resources.workload import MIN_SERVING_RUN_S, is_in_desired_state, should_group_be_online

FINAL_OUTCOME_DELAY_S = 5.0
"""Seconds without a new placement decision after which a failed or on-hold group's outcome is considered final."""
_UNINFORMATIVE = frozenset({"owner_lost", "excluded_this_round", "by_number"})


class AffectedGroup(MutableState):
    """Tracks one group during an incident.

    Times are seconds on the clock of the node that records the incident. A time is None if the step has not happened.
    """

    group: str
    name: str
    previous: int
    owner: int
    movable_since_s: float | None
    """Since when the group may fail over: its owner is confirmed stopped, or has stopped trying to restart it."""
    number: int
    """Number of the newest assignment of the group that this node has seen."""
    stop_ordered_s: float | None = None
    stopped_s: float | None = None
    assigned_s: float | None = None
    gave_up_s: float | None = None
    on_hold_since_s: float | None = None
    online_since_s: float | None = None
    done_s: float | None = None
    outcome: IncidentOutcome = "not_finished"
    why: str = ""
    failed_on: tuple[int, ...] = ()
    """The other nodes on which the group also failed during the incident."""

    @property
    def done(self) -> bool:
        """True if the incident has ended for this group, or a newer incident now tracks the group."""
        return self.done_s is not None

    def finish(self, outcome: IncidentOutcome, now_s: float, why: str = "") -> None:
        """Record how the incident ended for the group."""
        self.outcome, self.done_s, self.why = outcome, now_s, why

    def update(self, view: ClusterView, now_s: float) -> list[str]:
        """Update the group's progress in the incident, and return the message codes of its new timeline events.

        If the group has reached its final state, also record its outcome.
        """
        known = view.assignments.get(self.group)
        if known is None or self.group not in view.groups:
            has_ended = is_clone_instance(self.group)
            self.finish("offline", now_s, "the instance has stopped" if has_ended else "the group was deleted")
            return [] if has_ended else ["deleted"]
        event_codes: list[str] = []
        online_since_s, self.online_since_s = self.online_since_s, None
        now, status = known.record, view.group_status(known.record)
        if now.number != self.number:
            self.number, self.owner, self.gave_up_s = now.number, now.owner, None
            self.on_hold_since_s = now_s if now.phase == "hold" else None
            if now.phase == "stop":
                self.stop_ordered_s = now_s
                event_codes.append("leaves")
            elif now.phase == "choose":
                pass  # the next assignment says where the group runs
            else:
                self.assigned_s = now_s
                event_codes.append("assigned" if now.phase == "run" else "held")
        if status is not None and status.stopped and self.stop_ordered_s is not None and self.stopped_s is None:
            self.stopped_s = now_s
            event_codes.append("stopped")
        if not should_group_be_online(view.intent(self.group)):
            self.finish("offline", now_s, "the group should not be online any more")
        elif now.phase == "hold":
            self.on_hold_since_s = now_s if self.on_hold_since_s is None else self.on_hold_since_s
            if now_s >= self.on_hold_since_s + FINAL_OUTCOME_DELAY_S:
                why = "; ".join(
                    format_past_reason(view, reason) for reason in now.reasons if reason.code not in _UNINFORMATIVE
                )
                self.finish("on_hold", self.on_hold_since_s, why)
        elif not view.owner_is_up(now) or status is None or now.is_moving:
            pass  # the group is not settled, because no owner runs it yet
        elif status.gives_up is not None:
            event_codes += ["failed_again"] if self.gave_up_s is None else []
            if self.gave_up_s is None and self.owner not in (self.previous, *self.failed_on):
                self.failed_on += (self.owner,)
            self.gave_up_s = now_s if self.gave_up_s is None else self.gave_up_s
            if now_s >= self.gave_up_s + FINAL_OUTCOME_DELAY_S:
                self.finish("failed", self.gave_up_s, format_reason(view, status.gives_up))
        elif any(one.awaits_check for one in status.resources.values()):
            pass  # the group has started, but its health check has not passed yet
        elif is_in_desired_state(view.resources_of.get(self.group, {}).values(), view.intent(self.group), status):
            event_codes += self._stay_online(view, now_s if online_since_s is None else online_since_s, now_s)
        return event_codes

    def _stay_online(self, view: ClusterView, since_s: float, now_s: float) -> list[str]:
        """Record the recovery. After a crash loop, the group must first keep running for a while."""
        self.online_since_s = since_s
        if is_crash_looping(view, self.group) and now_s < since_s + MIN_SERVING_RUN_S:
            return []
        self.finish("online", since_s)
        return ["online"]

    def durations(self, detect_ms: int, fenced_from_s: float) -> PhaseDurations:
        """Return how long each failover phase (detect, fence, decide, stop, start) took for the group.

        The fence phase begins at `fenced_from_s`, the time at which the failure was detected.
        """
        movable_since_s = self.movable_since_s
        decided_s = self.stop_ordered_s if self.stop_ordered_s is not None else self.assigned_s
        return PhaseDurations(
            detect_ms=detect_ms,
            fence_ms=_ms(fenced_from_s, movable_since_s),
            decide_ms=_ms(movable_since_s, decided_s),
            stop_ms=_ms(self.stop_ordered_s, self.stopped_s),
            start_ms=_ms(self.assigned_s, self.done_s) if self.outcome == "online" else 0,
        )

    def record(self, durations: PhaseDurations) -> IncidentGroup:
        """Build the group's entry for the stored incident record."""
        return IncidentGroup(
            id=self.group,
            name=self.name,
            previous_owner=self.previous,
            owner=self.owner,
            outcome=self.outcome,
            why=self.why,
            durations=durations,
        )


def _ms(begin_s: float | None, end_s: float | None) -> int:
    return max(0, round(1000 * (end_s - begin_s))) if begin_s is not None and end_s is not None else 0
