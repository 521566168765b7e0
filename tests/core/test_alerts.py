"""Which problems and incidents become alerts, and who is told when."""

from __future__ import annotations

from itertools import count, pairwise

from quorate.core.alerts.cluster_alerts import (
    ALERT_DELAY_S,
    ALERT_RESOLVE_DELAY_S,
    GROUP_START_ALERT_DELAY_S,
    MAX_DELIVERY_ATTEMPTS,
    AlertTracker,
    due_notifications,
    with_delivery_result,
)
from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.cluster.drills import Drill
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.monitoring.alerts import Alert, AlertReceiver
from quorate.model.monitoring.incident import Incident, IncidentGroup
from quorate.model.problems import Problem, Severity


def problem(code: str = "group_failed", severity: Severity = Severity.ERROR) -> Problem:
    return Problem(code=code, severity=severity, what="web is not online", where="group.web", remedy="look at it")


class Cluster:
    """A view with receivers, in which alerts are recorded immediately."""

    def __init__(self, *receivers: AlertReceiver) -> None:
        self.view, self.watch, self._ids = ClusterView(), AlertTracker(), count()
        for receiver in receivers or (AlertReceiver(name="Ops", mode="mail", target="ops@example.org"),):
            self.view.alert_receivers[receiver.name.casefold()] = Versioned(receiver, 1)

    def record(self, alert: Alert) -> None:
        self.view.alerts[alert.id] = Versioned(alert, 1)

    def at(self, now_s: float, *problems: Problem) -> list[Alert]:
        found = self.watch.update(self.view, problems, now_s, lambda: str(next(self._ids)))
        for alert in found:
            self.record(alert)
        return found

    def told(self, now_s: float, why_not: str = "") -> list[tuple[str, str]]:
        """Send all messages that are due. Return what was sent to whom."""
        due = list(due_notifications(self.view, now_s))
        for alert, receiver, phase in due:
            self.record(with_delivery_result(self.view.alerts[alert.id].record, receiver.name, phase, now_s, why_not))
        return [(receiver.name, phase) for _, receiver, phase in due]


def test_problem_that_lasts_is_told_once_and_its_end_too() -> None:
    cluster, hold_s = Cluster(), ALERT_DELAY_S["error"]
    assert cluster.at(0.0, problem()) == []
    assert cluster.at(hold_s - 1, problem()) == []
    (alert,) = cluster.at(hold_s, problem())
    assert (alert.kind, alert.what, alert.next_step, alert.began_s) == (
        *("group_failed", "web is not online", "look at it", 0.0),
    )
    assert cluster.told(hold_s) == [("Ops", "began")]
    assert cluster.at(hold_s + 1, problem()) == []
    assert cluster.told(hold_s + 1) == []
    assert cluster.at(20.0) == []
    assert cluster.at(20.0 + ALERT_RESOLVE_DELAY_S / 2, problem()) == [], "it came back, so it has not ended"
    assert cluster.at(40.0) == []
    (ended,) = cluster.at(40.0 + ALERT_RESOLVE_DELAY_S)
    assert (ended.id, ended.ended_s) == (alert.id, 40.0)
    assert cluster.told(60.0) == [("Ops", "ended")]
    assert cluster.told(61.0) == []
    assert not cluster.watch.has_pending


def test_group_that_is_not_online_has_time_to_start_before_an_error_is_told() -> None:
    cluster, not_online = Cluster(), problem("group_not_online")
    assert cluster.at(0.0, not_online) == cluster.at(GROUP_START_ALERT_DELAY_S - 1, not_online) == []
    assert [alert.severity for alert in cluster.at(GROUP_START_ALERT_DELAY_S, not_online)] == ["error"]


def test_short_problems_and_short_warnings_are_not_told() -> None:
    cluster, warned = Cluster(), problem(severity=Severity.WARNING)
    cluster.at(0.0, problem())
    cluster.at(1.0)
    assert cluster.at(ALERT_DELAY_S["error"] + 1, problem()) == []
    cluster = Cluster()
    cluster.at(0.0, warned)
    assert cluster.at(ALERT_DELAY_S["warning"] - 1, warned) == []
    assert cluster.at(ALERT_DELAY_S["warning"], warned)


def test_next_coordinator_goes_on_with_the_same_alert_and_id() -> None:
    cluster = Cluster()
    cluster.at(0.0, problem())
    (alert,) = cluster.at(10.0, problem())
    cluster.watch = AlertTracker()  # the next coordinator knows only what is recorded
    assert cluster.at(11.0, problem()) == cluster.at(99.0, problem()) == []
    assert [found.id for found, _, _ in due_notifications(cluster.view, 12.0)] == [alert.id]


def test_incident_is_told_once_and_only_if_it_is_newer_than_its_receiver() -> None:
    old = AlertReceiver(name="old", mode="mail", target="a@b", since_s=0.0)
    new = AlertReceiver(name="new", mode="mail", target="a@b", since_s=500.0)
    cluster = Cluster(old, new)
    lost = IncidentGroup(id="g", name="web", previous_owner=1, owner=0, outcome="on_hold")
    incident = Incident(
        id="7", cause="node_lost", nodes=(1,), summary="n1 failed", began_s=400.0, duration_ms=9, groups=(lost,)
    )
    cluster.view.incidents["7"] = Versioned(incident, 1)
    (alert,) = cluster.at(600.0)
    assert (alert.id, alert.severity, alert.what) == ("incident-7", "error", "n1 failed")
    assert "quorate incident show 7" in alert.next_step
    assert cluster.at(601.0) == []
    assert cluster.told(601.0) == [("old", "began")]
    assert cluster.told(9000.0) == []


def test_lost_node_gives_one_message_at_the_beginning_and_one_at_the_end() -> None:
    incidents = AlertReceiver(name="incidents", mode="mail", target="a@b", kinds=("incident",))
    cluster = Cluster(incidents, AlertReceiver(name="all", mode="mail", target="a@b"))
    cluster.view.nodes[1] = Versioned(NodeSpec(node=1, name="n1"), 1)
    down, fragile = (
        replace(problem("node_not_up", Severity.WARNING), where="node.n1"),
        problem("store_no_further_loss", Severity.WARNING),
    )
    incident = Incident(
        id="7", cause="node_lost", nodes=(1,), summary="n1 failed; web moved", began_s=1.0, duration_ms=9
    )
    cluster.view.incidents["7"] = Versioned(incident, 1)
    assert cluster.at(3.0, down, fragile)[0].consequences == ("web moved", fragile.what)
    assert sorted(cluster.told(3.0)) == [("all", "began"), ("incidents", "began")]
    assert [alert.kind for alert in cluster.at(99.0, down, fragile)] == [fragile.code]
    assert cluster.told(99.0) == []
    for now_s in (200.0, 200.0 + ALERT_RESOLVE_DELAY_S):
        cluster.at(now_s, fragile)
    assert cluster.told(220.0) == [("all", "ended")]
    assert cluster.told(200.0 + ALERT_DELAY_S["warning"]) == [("all", "began")], "the warning has outlasted its cause"


def test_failure_that_a_drill_has_caused_is_told_as_a_drill() -> None:
    cluster = Cluster()
    for own, node in (("7", 1), ("8", 2)):
        incident = Incident(id=own, cause="node_lost", nodes=(node,), summary="it failed", began_s=50.0, duration_ms=9)
        cluster.view.incidents[own] = Versioned(incident, 1)
    cluster.view.drills["d"] = Versioned(
        Drill(id="d", kind="kill", node=2, requested_s=49.0, began_s=49.0, ended_s=70.0), 1
    )
    assert [alert.what for alert in cluster.at(60.0)] == ["it failed", "drill: it failed"]


def test_receivers_get_what_they_have_chosen() -> None:
    severe = AlertReceiver(name="severe", mode="mail", target="a@b", severity="error")
    incidents = AlertReceiver(name="incidents", mode="mail", target="a@b", kinds=("incident",))
    everything = AlertReceiver(name="everything", mode="mail", target="a@b")
    cluster = Cluster(severe, incidents, everything)
    warned = problem("backup_late", Severity.WARNING)
    cluster.at(0.0, problem(), warned)
    cluster.at(60.0, problem(), warned)
    assert sorted(cluster.told(60.0)) == [("everything", "began"), ("everything", "began"), ("severe", "began")]


def test_message_that_fails_is_sent_again_with_growing_pauses_until_it_is_given_up() -> None:
    cluster = Cluster()
    cluster.at(0.0, problem())
    cluster.at(10.0, problem())
    times = []
    for now_s in range(10, 200_000, 5):
        if cluster.told(float(now_s), "no answer"):
            times.append(now_s)
    assert times[:4] == [10, 20, 40, 80]
    assert max(later - previous for previous, later in pairwise(times)) == 600
    assert len(times) == MAX_DELIVERY_ATTEMPTS


def test_alert_that_ended_before_anybody_was_told_needs_one_message() -> None:
    cluster = Cluster()
    cluster.at(0.0, problem())
    cluster.at(10.0, problem())
    cluster.told(10.0, "no answer")
    cluster.at(30.0)
    cluster.at(50.0)
    assert cluster.told(60.0) == [("Ops", "ended")]
    assert cluster.told(600.0) == []


def test_alert_is_not_delayed_by_a_clock_that_was_set_back() -> None:
    cluster = Cluster()
    assert cluster.at(10_000.0, problem()) == cluster.at(5000.0, problem()) == []
    assert cluster.at(5000.0 + ALERT_DELAY_S["error"], problem())
    assert cluster.told(5100.0, "no answer") == cluster.told(1000.0) == [("Ops", "began")]
