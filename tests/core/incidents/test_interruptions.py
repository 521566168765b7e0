"""A change of single keys begins and ends the interruptions of exactly the groups that it concerns."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.incidents.availability import availability_updates
from quorate.core.incidents.interruptions import EndedInterruption, InterruptionRecorder
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.lease_expiry import LeaseExpiryStatus, LeaseGapReport
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord, SuspicionRecord
from quorate.model.cluster.nodes import ClusterIntent
from quorate.model.monitoring.availability import GroupAvailability, Interruption
from quorate.model.records import StorePosition, WatchEvent
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import ResourceFlags, ResourceStatus

EARLIER = Interruption(since_s=5.0, cause="node_failure")


def watched() -> tuple[Cluster, InterruptionRecorder]:
    """Return a cluster in which g works on node 1 since second 8, and h on node 2."""
    cluster, recorder = Cluster(), InterruptionRecorder()
    for node, group in enumerate(("g", "h"), 1):
        cluster.group(group)
        cluster.resource(f"{group}-r", group)
        cluster.assigned(node, group)
        cluster.status(group, changed_at_s=8.0)
    recorder.update(cluster.view, None, 10.0)
    return cluster, recorder


def test_lost_node_interrupts_only_its_own_groups_until_they_work_again() -> None:
    cluster, recorder = watched()
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 20.0)
    lost = Interruption(since_s=20.0, cause="node_failure")
    assert recorder.open == {"h": lost}
    cluster.carry_out("h")
    recorder.update(cluster.view, [keys.ASSIGNMENT + "h"], 21.0)
    assert recorder.open == {"h": lost}
    cluster.status("h")
    recorder.update(cluster.view, [keys.group_status_key(cluster.view.assignments["h"].record.owner, "h")], 22.0)
    assert (recorder.open, recorder.ended) == ({}, [EndedInterruption("h", lost, 22.0)])


def suspect(cluster: Cluster, recorder: InterruptionRecorder, node: int, at_s: float, silent_ms: int) -> None:
    suspicion = SuspicionRecord(id="s", author=1, epoch=1, silent_ms=silent_ms)
    cluster.put(keys.member_key(node), replace(cluster.view.authority.members[node].record, suspicion=suspicion))
    recorder.update(cluster.view, [keys.member_key(node)], at_s)


def test_downtime_counts_from_the_last_heartbeat_if_the_node_is_down_and_up_again_in_one_update() -> None:
    cluster, recorder = watched()
    suspect(cluster, recorder, 2, 20.0, silent_ms=10_000)
    cluster.member(2, incarnation_id="b")
    recorder.update(cluster.view, [keys.member_key(2)], 22.0)
    assert recorder.open == {"h": Interruption(since_s=10.0, cause="node_failure")}


def test_daemon_that_starts_while_a_node_is_suspected_counts_from_the_last_heartbeat() -> None:
    cluster, recorder = watched()[0], InterruptionRecorder(1)
    suspicion = SuspicionRecord(id="s", author=3, epoch=1, silent_ms=500, at_s=10.0)
    cluster.put(keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.a", suspicion=suspicion))
    recorder.update(cluster.view, None, 12.0)
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 13.0)
    assert recorder.open == {"h": Interruption(since_s=9.5, cause="node_failure")}


def after_power_loss() -> tuple[Cluster, InterruptionRecorder]:
    """Return a cluster whose node 1 has started at second 15, has formed the cluster at 20, and runs g again."""
    cluster, recorder = watched()
    cluster.put(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=2, has_formed=True))
    cluster.put(keys.member_key(1), MemberRecord(node=1, state="up", incarnation="1.b", at_s=20.0, stopped_at_s=15.0))
    recorder.update(cluster.view, [keys.COORDINATOR, keys.member_key(1)], 20.0)
    cluster.assigned(1, "g", number=2)
    cluster.status("g")
    recorder.update(cluster.view, None, 20.1)
    return cluster, recorder


@pytest.mark.parametrize(("started_s", "first_start_s"), [(22.0, 15.0), (12.0, 12.0)], ids=["later", "earlier"])
def test_after_a_power_loss_all_groups_count_from_the_start_of_the_first_node(
    started_s: float, first_start_s: float
) -> None:
    cluster, recorder = after_power_loss()
    suspect(cluster, recorder, 2, 20.4, silent_ms=300)
    lost = MemberRecord(node=2, state="down", incarnation="2.a", proof="lease_over", at_s=22.0, stopped_at_s=started_s)
    cluster.put(keys.member_key(2), lost)
    recorder.update(cluster.view, [keys.member_key(2)], 22.0)
    outage = Interruption(since_s=first_start_s, cause="node_failure")
    assert (recorder.open, recorder.ended) == ({"h": outage}, [EndedInterruption("g", outage, 20.1)])


def test_node_that_fails_soon_after_a_power_loss_has_an_outage_of_its_own() -> None:
    cluster, recorder = after_power_loss()
    cluster.member(1, up=False, incarnation_id="b")
    recorder.update(cluster.view, [keys.member_key(1)], 50.0)
    assert recorder.open == {"g": Interruption(since_s=50.0, cause="node_failure")}


@pytest.mark.parametrize(
    ("changed_at_s", "since_s"),
    [(8.0, 20.0), (21.2, 21.2), (99.0, 21.5)],
    ids=["the previous daemon has stopped it", "the new daemon has stopped it", "the owner's clock is ahead"],
)
def test_move_counts_from_the_stop_if_the_owners_daemon_restarts_before_it_reports_that(
    changed_at_s: float, since_s: float
) -> None:
    cluster, recorder = watched()
    cluster.assigned(1, "g", number=2, phase="stop", to=2, cause="moved")
    recorder.update(cluster.view, [keys.ASSIGNMENT + "g"], 20.0)
    cluster.status(states="offline", changed_at_s=changed_at_s, stopped=True)
    recorder.update(cluster.view, [keys.group_status_key(1, "g")], 21.5)
    assert recorder.open == {"g": Interruption(since_s=since_s, cause="planned_move")}


def test_new_resource_interrupts_its_group_until_it_is_online() -> None:
    cluster, recorder = watched()
    cluster.resource("new")
    recorder.update(cluster.view, [keys.SPEC_RESOURCE + "new", keys.SPEC_RESOURCE + "deleted", keys.COORDINATOR], 20.0)
    assert recorder.open == {"g": Interruption(since_s=20.0, cause="other")}


def test_maintenance_of_the_cluster_ends_the_counted_interruption_of_a_group() -> None:
    cluster, recorder = watched()
    cluster.status(states="failed")
    recorder.update(cluster.view, [keys.group_status_key(1, "g")], 20.0)
    cluster.put(keys.INTENT_CLUSTER, ClusterIntent(maintenance=Maintenance(author="ann")))
    recorder.update(cluster.view, [keys.INTENT_CLUSTER], 30.0)
    assert recorder.ended == [EndedInterruption("g", Interruption(since_s=20.0, cause="resource_failure"), 30.0)]
    assert recorder.open == {"g": Interruption(since_s=30.0, cause="maintenance")}


def test_interruption_of_a_deleted_group_is_forgotten() -> None:
    cluster, recorder = watched()
    cluster.status(states="failed")
    recorder.update(cluster.view, [keys.group_status_key(1, "g")], 20.0)
    cluster.view.apply(StorePosition(1, 999), [WatchEvent(keys.SPEC_GROUP + "g", None, 999)])
    recorder.update(cluster.view, [keys.SPEC_GROUP + "g"], 30.0)
    assert (recorder.open, recorder.ended) == ({}, [])


def test_interruption_that_began_before_this_node_watched_counts_from_its_start() -> None:
    cluster, recorder = watched()
    cluster.status("h", states="failed")
    recorder.update(cluster.view, None, 20.0)
    for group in ("g", "h"):
        recorder.backdate(cluster.view, group, EARLIER)
    assert (recorder.open, recorder.ended) == ({"h": EARLIER}, [EndedInterruption("g", EARLIER, 8.0)])


def test_first_start_of_a_new_group_is_no_downtime() -> None:
    cluster, recorder = watched()
    cluster.group("new")
    cluster.resource("new-r", "new")
    recorder.update(cluster.view, [keys.SPEC_GROUP + "new"], 20.0)
    cluster.assigned(1, "new")
    cluster.status("new")
    recorder.update(cluster.view, [keys.group_status_key(1, "new")], 39.0)
    assert {one.interruption.cause for one in recorder.ended} == {"on_request"}


@pytest.mark.parametrize("killed", [("h",), ()], ids=["the daemon knew its groups", "the daemon has restarted"])
@pytest.mark.parametrize("failed_before", [False, True])
def test_network_outage_that_several_nodes_report_is_no_node_failure(
    killed: tuple[str, ...], failed_before: bool
) -> None:
    """The nodes heard each other until second 71, and had no lease from 72 to 80. Node 2 may have failed at 60."""
    cluster, recorder = watched()
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 60.0 if failed_before else 72.0)
    if failed_before:
        cluster.carry_out("h")
        cluster.status("h")
        recorder.update(cluster.view, None, 62.0)
    back = LeaseGapReport(
        at_s=80.0, ago_ms=1000, suspended_ms=8000, since_heard_ms=9000, silent_ms=8500, is_new_incarnation=True
    )
    found = []
    for node, report in ((2, replace(back, killed=killed)), (3, back)):
        cluster.put(key := keys.node_status_key(node, "lapses"), LeaseExpiryStatus(resumption=report))
        recorder.update(cluster.view, [key], 81.0)
        one = recorder.ended[0].interruption if failed_before else recorder.open["h"]
        found.append((one.cause, one.since_s))
    assert found == ([("node_failure", 60.0)] * 2 if failed_before else [("node_failure", 72.0), ("suspension", 71.0)])


def test_node_that_is_isolated_soon_after_a_network_outage_has_a_node_failure() -> None:
    """No node heard another from second 51 to 60. Node 2 alone was cut off again from second 71 to 80."""
    cluster, recorder = watched()

    def report(node: int, at_s: float) -> None:
        back = LeaseGapReport(
            at_s=at_s, ago_ms=1000, suspended_ms=8000, since_heard_ms=9000, silent_ms=8500, is_new_incarnation=True
        )
        cluster.put(key := keys.node_status_key(node, "lapses"), LeaseExpiryStatus(resumption=back))
        recorder.update(cluster.view, [key], at_s + 1)

    report(2, 60.0)
    report(3, 60.0)
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 72.0)
    report(2, 80.0)
    assert recorder.open["h"] == Interruption(since_s=72.0, cause="node_failure")


def test_daemon_that_starts_just_after_a_suspension_counts_it_once() -> None:
    cluster, _ = watched()
    back = LeaseGapReport(at_s=80.0, ago_ms=500, suspended_ms=4000, frozen=("h",))
    cluster.put(keys.node_status_key(2, "lapses"), LeaseExpiryStatus(resumption=back))
    known, updates = dict.fromkeys("gh", GroupAvailability(first_s=0.0)), []
    for at_s in (82.0, 84.0):
        recorder = InterruptionRecorder()
        recorder.update(cluster.view, None, at_s)
        assert recorder.ended == [EndedInterruption("h", Interruption(since_s=76.0, cause="suspension"), 80.0)]
        made = availability_updates(cluster.view, recorder, known, at_s, lambda _: ("m", 1e9))
        known |= {group: one for group, one in made.items() if one is not None}
        updates.append(list(made))
    assert updates == [["h"], []]


def test_node_failure_is_not_stored_while_a_second_node_can_still_report_a_network_outage() -> None:
    cluster, recorder = watched()
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 15.0)
    back = LeaseGapReport(at_s=80.0, ago_ms=0, suspended_ms=70_000, silent_ms=71_000, is_new_incarnation=True)
    cluster.put(key := keys.node_status_key(3, "lapses"), LeaseExpiryStatus(resumption=back))
    recorder.update(cluster.view, [key], 81.0)
    known = dict.fromkeys("gh", GroupAvailability(first_s=0.0))
    stored = [availability_updates(cluster.view, recorder, known, at_s, lambda _: ("m", 1e9)) for at_s in (85, 111)]
    assert [list(one) for one in stored] == [[], ["h"]]


def test_node_failure_that_begins_after_a_network_outage_is_stored_without_delay() -> None:
    """While it waits, a change of the coordinator can lose it."""
    cluster, recorder = watched()
    back = LeaseGapReport(at_s=80.0, ago_ms=0, suspended_ms=8000, since_heard_ms=9000, silent_ms=8500)
    cluster.put(key := keys.node_status_key(3, "lapses"), LeaseExpiryStatus(resumption=back))
    recorder.update(cluster.view, [key], 80.0)
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 83.0)
    assert recorder.undecided_groups(85.0) == set()


def test_failover_before_the_first_record_of_a_group_counts_in_full() -> None:
    cluster, recorder = watched()
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 11.0)
    cluster.carry_out("h")
    cluster.status("h")
    recorder.update(cluster.view, None, 13.0)
    made = availability_updates(cluster.view, recorder, {}, 14.0, lambda _: ("1970-01", 1e6))["h"]
    assert made is not None
    assert made.months["1970-01"]["node_failure"].total_s == 2.0


def test_wait_for_a_lost_link_is_downtime() -> None:
    cluster, recorder = watched()
    cluster.status(resources={"g-r": ResourceStatus(state="online", flags=ResourceFlags(waits_for_network=True))})
    recorder.update(cluster.view, [keys.group_status_key(1, "g")], 20.0)
    assert recorder.open == {"g": Interruption(since_s=20.0, cause="resource_failure")}


@pytest.mark.parametrize("state", ["offline", "failed"])
def test_group_that_a_silent_node_reports_as_stopped_has_a_node_failure(state: str) -> None:
    """The sentinel hung. The daemon reported the killed group, and the downtime was booked as a planned move."""
    cluster, recorder = watched()
    suspicion = SuspicionRecord(id="s", author=1, epoch=1, silent_ms=500)
    cluster.put(keys.member_key(2), replace(cluster.view.authority.members[2].record, suspicion=suspicion))
    recorder.update(cluster.view, [keys.member_key(2)], 20.5)
    cluster.status("h", states=state)
    recorder.update(cluster.view, [keys.group_status_key(2, "h")], 21.4)
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 22.0)
    assert (recorder.open, recorder.ended) == ({"h": Interruption(since_s=20.0, cause="node_failure")}, [])


def test_resource_failure_before_the_loss_of_its_node_stays_the_cause() -> None:
    cluster, recorder = watched()
    cluster.status("h", states="failed")
    recorder.update(cluster.view, [keys.group_status_key(2, "h")], 15.0)
    cluster.member(2, up=False)
    recorder.update(cluster.view, [keys.member_key(2)], 22.0)
    assert recorder.open == {"h": Interruption(since_s=15.0, cause="resource_failure")}


def test_move_that_has_ended_is_not_the_cause_of_a_later_interruption() -> None:
    cluster, recorder = watched()
    cluster.assigned(2, "g", number=2, cause="moved")
    recorder.update(cluster.view, [keys.ASSIGNMENT + "g"], 20.0)
    for state, at_s in (("online", 21.0), ("offline", 90.0)):
        cluster.status(states=state)
        recorder.update(cluster.view, [keys.group_status_key(2, "g")], at_s)
    assert recorder.ended == [EndedInterruption("g", Interruption(since_s=20.0, cause="planned_move"), 21.0)]
    assert recorder.open == {"g": Interruption(since_s=90.0, cause="other")}


def with_clone() -> tuple[Cluster, InterruptionRecorder]:
    """Return a cluster in which the cloned group c has worked on all three nodes since second 8."""
    cluster, recorder = Cluster(), InterruptionRecorder()
    cluster.group("c", instances=3)
    cluster.resource("c-r", "c", can_be_cloned=True)
    for node in (1, 2, 3):
        cluster.assigned(node, f"c@{node}")
        cluster.status(f"c@{node}", changed_at_s=8.0)
    recorder.update(cluster.view, None, 10.0)
    return cluster, recorder


def resumes(cluster: Cluster, recorder: InterruptionRecorder, node: int, since_s: float, until_s: float) -> None:
    length_ms = round(1000 * (until_s - since_s))
    back = LeaseGapReport(at_s=until_s, ago_ms=0, suspended_ms=length_ms, frozen=(f"c@{node}",))
    cluster.put(key := keys.node_status_key(node, "lapses"), LeaseExpiryStatus(resumption=back))
    recorder.update(cluster.view, [key], until_s)


def downtime_of_clone(recorder: InterruptionRecorder) -> list[tuple[str, float, float]]:
    ended = (one for one in recorder.ended if one.group == "c")
    return [(one.interruption.cause, one.interruption.since_s, one.until_s) for one in ended]


def test_cloned_group_is_down_while_all_its_instances_are_suspended() -> None:
    cluster, recorder = with_clone()
    resumes(cluster, recorder, 1, 20.0, 30.0)
    resumes(cluster, recorder, 2, 21.0, 31.0)
    assert downtime_of_clone(recorder) == []
    resumes(cluster, recorder, 3, 20.5, 32.0)
    resumes(cluster, recorder, 3, 40.0, 45.0)
    assert downtime_of_clone(recorder) == [("suspension", 21.0, 30.0)]


def test_suspension_of_a_cloned_group_is_not_found_again_when_an_instance_is_removed() -> None:
    cluster, recorder = with_clone()
    for node in (1, 2, 3):
        resumes(cluster, recorder, node, 20.0, 29.0 + node)
    cluster.view.apply(StorePosition(1, 999), [WatchEvent(key := keys.ASSIGNMENT + "c@1", None, 999)])
    recorder.update(cluster.view, [key], 40.0)
    assert downtime_of_clone(recorder) == [("suspension", 20.0, 30.0)]


def test_cloned_group_was_not_down_if_a_node_that_has_just_joined_again_still_ran_an_instance() -> None:
    cluster, recorder = with_clone()
    resumes(cluster, recorder, 3, 20.0, 30.0)
    for node in (1, 2):
        again = MemberRecord(node=node, state="up", incarnation=f"{node}.b", at_s=40.0, stopped_at_s=35.0)
        cluster.put(keys.member_key(node), again)
        cluster.view.apply(StorePosition(1, 999), [WatchEvent(key := f"{keys.ASSIGNMENT}c@{node}", None, 999)])
        recorder.update(cluster.view, [keys.member_key(node), key], 40.0)
    assert downtime_of_clone(recorder) == []


@pytest.mark.parametrize(("stopped_s", "downtime"), [(22.0, [("suspension", 22.0, 30.0)]), (33.0, [])])
def test_instance_on_a_node_that_never_returns_has_served_until_that_node_stopped(
    stopped_s: float, downtime: list[tuple[str, float, float]]
) -> None:
    cluster, recorder = with_clone()
    resumes(cluster, recorder, 1, 20.0, 30.0)
    resumes(cluster, recorder, 2, 20.0, 30.0)
    lost = MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over", at_s=40.0, stopped_at_s=stopped_s)
    cluster.put(keys.member_key(3), lost)
    recorder.update(cluster.view, [keys.member_key(3)], 40.0)
    assert downtime_of_clone(recorder) == downtime


def test_cloned_group_whose_nodes_all_join_again_is_down_since_the_last_of_them_stopped() -> None:
    cluster, recorder = with_clone()
    for node in (1, 2, 3):
        again = MemberRecord(node=node, state="up", incarnation=f"{node}.b", at_s=80.0, stopped_at_s=20.0 + node)
        cluster.put(keys.member_key(node), again)
    recorder.update(cluster.view, [keys.member_key(node) for node in (1, 2, 3)], 80.0)
    assert recorder.open == {"c": Interruption(since_s=23.0, cause="node_failure")}


def test_cloned_group_was_without_a_majority_until_its_first_instance_started() -> None:
    cluster, recorder = with_clone()
    cluster.status("c@2", changed_at_s=7.0)
    cluster.status("c@3", states="starting", changed_at_s=6.0)
    recorder.backdate(cluster.view, "c", EARLIER)
    assert recorder.ended == [EndedInterruption("c", EARLIER, 7.0)]


def test_run_that_fails_at_once_is_no_uptime() -> None:
    cluster, recorder = watched()
    for at_s, state in ((20.0, "failed"), (50.0, "online"), (50.5, "failed")):
        cluster.status("g", states=state)
        recorder.update(cluster.view, [keys.group_status_key(1, "g")], at_s)
    assert recorder.open["g"].since_s == 50.0
