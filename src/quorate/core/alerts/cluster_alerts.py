"""Decide which problems and incidents become alerts, and which notifications are due.

The coordinator (the leader node) records an alert in etcd, sends it, and then records the delivery. Delivery is at
least once: if the coordinator fails before the last step, its successor resends the alert with the same id.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final, Literal

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import MAX_CLOCK_SKEW_S
from quorate.core.view.reasons import node_name
from quorate.model.base import MutableState, replace
from quorate.model.monitoring.alerts import INCIDENT_ALERT_KIND, Alert, AlertDeliveryState, AlertReceiver, AlertSeverity
from quorate.model.monitoring.incident import Incident
from quorate.model.problems import Problem, Severity
from quorate.model.stored_names import ALERT_KINDS

ALERT_DELAY_S: Final[dict[AlertSeverity, float]] = {"error": 5.0, "warning": 60.0}
"""Seconds that a problem must last before it becomes an alert. Most warnings clear by themselves."""
GROUP_START_ALERT_DELAY_S: Final = 30.0
"""The alert delay for a group that is not online yet, so that an ordinary start or move raises no alert."""
ALERT_RESOLVE_DELAY_S: Final = 10.0
"""Seconds that a problem must be absent before its alert is resolved."""
MAX_INCIDENT_ALERT_AGE_S: Final = 3600.0
INITIAL_ALERT_RETRY_DELAY_S: Final = 10.0
MAX_ALERT_RETRY_DELAY_S: Final = 600.0
MAX_DELIVERY_ATTEMPTS: Final = 150
"""Maximum attempts for one notification. Together they take about a day."""
MAX_STORED_ALERTS: Final = 100
NODE_DOWN_PROBLEM_CODE: Final = "node_not_up"
NODE_LOSS_WARNING_CODES: Final = frozenset({"store_no_further_loss", "no_failover_target"})
ALERT_CORRELATION_WINDOW_S: Final = 10.0
"""A problem that began more than this many seconds before a node was lost has another cause."""

NotificationPhase = Literal["began", "ended"]
AlertKey = tuple[str, str]


class AlertTracker(MutableState):
    """Decides when a problem has lasted long enough to raise an alert, or been gone long enough to resolve it."""

    _since: dict[AlertKey, float] = {}
    _gone: dict[str, float] = {}
    has_pending: bool = False
    """True if a problem may soon become an alert, or an alert may soon be resolved."""

    def update(
        self, view: ClusterView, problems: Iterable[Problem], now_s: float, new_id: Callable[[], str]
    ) -> list[Alert]:
        """Return the alerts that must be recorded now, because they are new or resolved."""
        open_alerts = {
            (known.record.kind, known.record.subject): known.record
            for known in view.alerts.values()
            if known.record.is_resolvable and not known.record.ended_s
        }
        current = {(one.code, one.where): one for one in problems}
        # If the system clock was set back, the alert delays restart.
        self._since = {condition: min(self._since.get(condition, now_s), now_s) for condition in current}
        new = {condition: problem for condition, problem in current.items() if condition not in open_alerts}
        incidents = list(_new_incidents(view, now_s))
        losses = _node_losses(view, incidents)  # a failure that moved groups alerts without delay
        made = [
            alert_for_problem(problem, new_id(), self._since[condition])
            for condition, problem in new.items()
            if condition in losses or now_s - self._since[condition] >= _alert_delay_s(problem)
        ]
        made = [
            self._with_consequences(one, new, losses) if one.kind == NODE_DOWN_PROBLEM_CODE else one for one in made
        ]
        gone = {alert.id: alert for condition, alert in open_alerts.items() if condition not in current}
        self._gone = {own: min(self._gone.get(own, now_s), now_s) for own in gone}
        ended = [
            replace(gone[own], ended_s=since)
            for own, since in self._gone.items()
            if now_s - since >= ALERT_RESOLVE_DELAY_S
        ]
        self.has_pending = len(ended) < len(gone) or len(made) < len(current.keys() - open_alerts.keys())
        return [*sorted(made, key=lambda one: not one.includes), *ended, *incidents]

    def _with_consequences(
        self, alert: Alert, new: Mapping[AlertKey, Problem], losses: Mapping[AlertKey, Alert]
    ) -> Alert:
        found = {
            condition: problem.what
            for condition, problem in new.items()
            if problem.code in NODE_LOSS_WARNING_CODES
            and self._since[condition] >= alert.began_s - ALERT_CORRELATION_WINDOW_S
        }
        if (incident := losses.get((alert.kind, alert.subject))) is not None:
            outcome = incident.what.partition("; ")[2] or incident.what  # its first part names the node again
            found = {(incident.kind, incident.subject): outcome, **found}
            alert = replace(alert, next_step=f"{alert.next_step}; {incident.next_step}")
        return replace(alert, includes=tuple(found), consequences=tuple(found.values()))


def _node_losses(view: ClusterView, incidents: Iterable[Alert]) -> dict[AlertKey, Alert]:
    """Map the key of each "node is down" alert to the alert about the incident that lost that node.

    Errors and drills are skipped, because their notifications are sent separately.
    """
    found = dict[AlertKey, Alert]()
    for alert in incidents:
        incident = view.incidents[alert.subject.partition(".")[2]].record
        if incident.cause == "node_lost" and alert.severity == "warning" and not _belongs_to_drill(view, incident):
            found |= {(NODE_DOWN_PROBLEM_CODE, f"node.{node_name(view, node)}"): alert for node in incident.nodes}
    return found


def alert_for_problem(problem: Problem, alert_id: str, began_s: float) -> Alert:
    """Return the alert about a problem, with the id `alert_id`."""
    return Alert(
        id=alert_id,
        kind=problem.code,
        severity=_severity(problem),
        subject=problem.where,
        what=problem.what,
        next_step=problem.remedy,
        began_s=began_s,
    )


def _alert_delay_s(problem: Problem) -> float:
    return GROUP_START_ALERT_DELAY_S if problem.code == "group_not_online" else ALERT_DELAY_S[_severity(problem)]


def _severity(problem: Problem) -> AlertSeverity:
    return "error" if problem.severity is Severity.ERROR else "warning"


def _new_incidents(view: ClusterView, now_s: float) -> Iterator[Alert]:
    """Yield an alert for each new incident. The id is derived from the incident, so there are no duplicates."""
    first_s = min((known.record.since_s for known in view.alert_receivers.values()), default=now_s)
    for own, known in view.incidents.items():
        if incident_alert_id(own) not in view.alerts and known.record.began_s >= max(
            first_s, now_s - MAX_INCIDENT_ALERT_AGE_S
        ):
            yield _incident_alert(known.record, is_drill=_belongs_to_drill(view, known.record))


def _belongs_to_drill(view: ClusterView, incident: Incident) -> bool:
    drills = (known.record for known in view.drills.values() if known.record.node in incident.nodes)
    return any(
        drill.began_s and drill.began_s - MAX_CLOCK_SKEW_S <= incident.began_s <= (drill.ended_s or incident.began_s)
        for drill in drills
    )


def incident_alert_id(incident: str) -> str:
    """Return the id of the alert about an incident."""
    return f"incident-{incident}"


def _incident_alert(incident: Incident, *, is_drill: bool) -> Alert:
    return Alert(
        id=incident_alert_id(incident.id),
        kind=INCIDENT_ALERT_KIND,
        severity="warning" if incident.has_recovered or is_drill else "error",
        subject=f"incident.{incident.id}",
        what=f"drill: {incident.summary}" if is_drill else incident.summary,
        next_step=f"see what happened: quorate incident show {incident.id}",
        began_s=incident.began_s,
        ended_s=incident.began_s + incident.duration_ms / 1000,
    )


def is_subscribed(receiver: AlertReceiver, alert: Alert) -> bool:
    """Return True if the receiver is subscribed to this alert."""
    return passes_filters(receiver, alert.kind, alert.severity) and alert.began_s >= receiver.since_s


def passes_filters(receiver: AlertReceiver, kind: str, severity: AlertSeverity) -> bool:
    """Return True if the alert receiver accepts alerts of this kind and severity.

    A dead man's switch accepts no alerts, because it treats every message as a sign that the cluster is healthy.
    """
    is_severe = severity == "error" or receiver.severity == "warning"
    kinds = {ALERT_KINDS.get(one, one) for one in receiver.kinds}
    return is_severe and (not kinds or ALERT_KINDS.get(kind, kind) in kinds) and not receiver.alive_every_s


def suppressing_alerts(view: ClusterView, alert: Alert, now_s: float) -> Iterator[Alert]:
    """Yield the alerts that suppress `alert`, because they already list it as a consequence.

    The suppression ends if `alert` is still open a minute after the suppressing alert was resolved.
    """
    for other in (known.record for known in view.alerts.values()):
        is_older = alert.is_resolvable and 0 < alert.ended_s < other.began_s
        outlasts = other.ended_s and (alert.ended_s or now_s) >= other.ended_s + ALERT_DELAY_S["warning"]
        if (alert.kind, alert.subject) in other.includes and not is_older and not outlasts:
            yield other


def due_notifications(view: ClusterView, now_s: float) -> Iterator[tuple[Alert, AlertReceiver, NotificationPhase]]:
    """Yield each notification that must be sent now, oldest alert first.

    If an alert is resolved before its receiver was notified, only the resolution is sent.
    """
    for alert in sorted((known.record for known in view.alerts.values()), key=lambda one: one.began_s):
        for name, known in view.active_receivers.items():
            delivery = alert.deliveries.get(name, AlertDeliveryState())
            phase: NotificationPhase = "ended" if alert.ended_s and alert.is_resolvable else "began"
            if (
                is_delivery_due(delivery, phase, now_s)
                and is_subscribed(known.record, alert)
                and (
                    delivery.began
                    or not any(is_subscribed(known.record, other) for other in suppressing_alerts(view, alert, now_s))
                )
            ):
                yield alert, known.record, phase


def is_delivery_due(delivery: AlertDeliveryState, phase: NotificationPhase, now_s: float) -> bool:
    """Return True if a notification is undelivered, has attempts left, and its retry delay has passed."""
    is_delivered = delivery.ended if phase == "ended" else delivery.began
    pause_s = (
        min(INITIAL_ALERT_RETRY_DELAY_S * 2 ** max(delivery.tries - 1, 0), MAX_ALERT_RETRY_DELAY_S)
        if delivery.tries
        else 0.0
    )
    return (
        not is_delivered and delivery.tries < MAX_DELIVERY_ATTEMPTS and abs(now_s - delivery.tried_s) >= pause_s
    )  # a clock can go back


def with_delivery_result(alert: Alert, receiver: str, phase: NotificationPhase, now_s: float, problem: str) -> Alert:
    """Return the alert with the result of a delivery attempt. `problem` is empty on success."""
    name = receiver.casefold()
    delivery = alert.deliveries.get(name, AlertDeliveryState())
    if problem:
        delivery = replace(delivery, tries=delivery.tries + 1, tried_s=now_s, problem=problem)
    else:
        delivery = AlertDeliveryState(began=True, ended=phase == "ended", tried_s=now_s)
    return replace(alert, deliveries={**alert.deliveries, name: delivery})


def alerts_to_prune(view: ClusterView) -> list[str]:
    """Return the ids of the oldest resolved alerts that must be deleted to make room for a new one."""
    ended = sorted((known.record.began_s, own) for own, known in view.alerts.items() if known.record.ended_s)
    return [own for _, own in ended[: max(0, len(view.alerts) + 1 - MAX_STORED_ALERTS)]]
