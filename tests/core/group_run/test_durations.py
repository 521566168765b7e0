"""Test how the owner of a group measures starts and stops, and what follows for the next interruption."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.group_run import GroupController
from quorate.core.group_run.durations import StartStopDurations, estimate_downtime_ms, last_durations
from quorate.model.resources.workload import Assignment, GroupIntent, GroupStatus, ResourceSpec, ResourceStatus

DISK = ResourceSpec(id="disk", name="disk", type="t", group="g")
ADDRESS = ResourceSpec(id="address", name="address", type="t", group="g")
SERVICE = ResourceSpec(id="service", name="service", type="t", group="g", depends_on=(("disk",), ("address",)))
MEMBERS = {spec.id: spec for spec in (DISK, ADDRESS, SERVICE)}


def step(run: GroupController, now: float, *, online: bool = True) -> GroupStatus:
    assignment = Assignment(group="g", owner=1, incarnation="1.a", number=1)
    intent = GroupIntent(persistent_state=online)
    return run.step(now, assignment, {"disk": DISK}, intent, may_start=True, paused=False)[1]


def durations(status: GroupStatus) -> tuple[int, int]:
    return status.resources["disk"].start_ms, status.resources["disk"].stop_ms


def test_owner_reports_how_long_the_last_start_and_the_last_stop_took() -> None:
    run = GroupController("g")
    step(run, 100.0)
    run.record_state("disk", "starting", "")
    assert durations(step(run, 100.2)) == (0, 0)
    run.record_state("disk", "online", "")
    assert durations(step(run, 101.5)) == (1500, 0)
    assert durations(step(run, 160.0, online=False)) == (1500, 0)
    run.record_state("disk", "offline", "")
    assert durations(step(run, 160.25, online=False)) == (1500, 250)


def test_failures_do_not_count_as_starts_or_stops() -> None:
    run = GroupController("g")
    run.inherit_durations({"disk": StartStopDurations(1500, 250)})
    step(run, 100.0)
    run.record_state("disk", "failed", "it crashed")
    assert durations(step(run, 107.0)) == (1500, 250)
    run.record_state("disk", "online", "")  # it was restarted immediately, and needed 3 s
    step(run, 110.0, online=False)
    run.record_state("disk", "failed", "it crashed")
    assert durations(step(run, 117.0, online=False)) == (3000, 250)


def test_next_owner_takes_over_the_newest_durations() -> None:
    cluster = Cluster()
    cluster.group()
    cluster.resource("disk")
    for owner, start_ms, changed_at_s in ((1, 900, 50.0), (2, 700, 60.0), (3, 0, 70.0)):
        cluster.assigned(owner, number=owner)
        status = ResourceStatus(state="offline", start_ms=start_ms, stop_ms=start_ms, changed_at_s=changed_at_s)
        cluster.status(resources={"disk": status, "deleted": status})
    assert last_durations(cluster.view, "g") == {"disk": StartStopDurations(700, 700)}


def test_group_is_away_for_its_longest_chain_of_dependencies() -> None:
    known = {
        "disk": StartStopDurations(4000, 1000),
        "address": StartStopDurations(10, 20),
        "service": StartStopDurations(2000, 300),
    }
    stops, starts = ("service", "disk", "address"), ("disk", "address", "service")
    assert estimate_downtime_ms(MEMBERS, known, stops, starts) == (300 + 1000) + (4000 + 2000)
    assert estimate_downtime_ms(MEMBERS, known, ("service",), ("service",)) == 300 + 2000


def test_interruption_is_not_known_if_a_duration_is_missing_or_a_resource_moves_while_it_runs() -> None:
    known = {"disk": StartStopDurations(4000, 1000), "address": StartStopDurations(10, 20)}
    assert estimate_downtime_ms(MEMBERS, known, ("disk",), ("disk", "service")) == 0
    assert estimate_downtime_ms(MEMBERS, known | {"disk": StartStopDurations(4000, 0)}, ("disk",), ("disk",)) == 0
    assert estimate_downtime_ms(MEMBERS, known, (), ("disk",)) == 0
    machine = ResourceSpec(id="disk", name="disk", type="t", group="g", stored_properties={"migrate_to": "x"})
    assert estimate_downtime_ms({"disk": machine}, known, ("disk",), ("disk",)) == 0
