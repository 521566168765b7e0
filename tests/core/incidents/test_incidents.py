"""Test incidents: what opens one, which groups it includes, how its time is divided, and when it ends (promise 5)."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster
from in_memory.task_context import REPORT

from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.step_context import StepContext
from quorate.core.authority.timings import PROFILES
from quorate.core.explain.placement_cause import describe_down_cause
from quorate.core.incidents.open_incident import MAX_DETAILED_GROUPS, MAX_INCIDENT_DURATION_S
from quorate.core.incidents.recorder import (
    COORDINATOR_WRITE_WAIT_S,
    RELATED_FAILURE_WAIT_S,
    IncidentRecorder,
)
from quorate.core.incidents.timeline import FINAL_OUTCOME_DELAY_S
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.fencing import FenceHistory, PowerOffTest
from quorate.model.cluster.lease_expiry import LeaseExpiryStatus, LeaseGapReport
from quorate.model.cluster.membership import (
    CoordinatorRecord,
    JoinRequest,
    MemberRecord,
    NodeFailureHistory,
    SuspicionRecord,
)
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.monitoring.incident import Incident, incident_sort_key
from quorate.model.records import StorePosition, WatchEvent
from quorate.model.resources.workload import (
    GroupMoveRequest,
    GroupStatus,
    Reason,
    ResourceFlags,
    ResourceSpec,
    ResourceStatus,
)

GIVES_UP = Reason(code="resource_failed_for_good", subject="r")
WALL_S = 1_800_000_000.0


class Watched:
    """A cluster whose changes an observer sees one by one, at the times that the test gives."""

    def __init__(self, groups: int = 1, nodes: int = 3, owner: int = 2, **spec: object) -> None:
        self.cluster = Cluster(nodes)
        self.cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
        self.groups = ["g", *(f"g{number}" for number in range(2, groups + 1))]
        for group in self.groups:
            self.cluster.group(group, **spec)
            self.cluster.resource("r" if group == "g" else f"r-{group}", group)
            self.cluster.assigned(owner, group)
            self.cluster.status(group)
        self.book = IncidentRecorder()
        self.see(0.0, None)

    def see(self, at_s: float, changed: list[str] | None) -> None:
        self.book.update(self.cluster.view, changed, at_s, WALL_S + at_s)

    def suspected(self, node: int, at_s: float, silent_ms: int = 500) -> None:
        suspicion = SuspicionRecord(id="m", author=1, epoch=1, silent_ms=silent_ms)
        record = MemberRecord(node=node, state="up", incarnation=f"{node}.a", suspicion=suspicion)
        self.cluster.put(keys.member_key(node), record)
        self.see(at_s, [keys.member_key(node)])

    def down(self, node: int, at_s: float, proof: str = "lease_over") -> None:
        record = MemberRecord(node=node, state="down", incarnation=f"{node}.a", proof=proof)
        self.cluster.put(keys.member_key(node), record)
        self.see(at_s, [keys.member_key(node)])

    def decided(self, group: str, at_s: float) -> None:
        self.cluster.carry_out(group)
        self.see(at_s, [keys.ASSIGNMENT + group])

    def said(self, group: str, at_s: float, **status: object) -> None:
        self.cluster.status(group, **status)
        owner = self.cluster.view.assignments[group].record.owner
        self.see(at_s, [keys.group_status_key(owner, group)])

    def one(self) -> Incident:
        """Return the only incident that has ended."""
        (found,) = self.book.ended.values()
        return found


def told(incident: Incident) -> list[tuple[int, str, str]]:
    return [(entry.at_ms, entry.node, entry.what) for entry in incident.timeline]


def test_incident_of_a_lost_node_lasts_from_its_last_heartbeat_to_the_last_start() -> None:
    seen = Watched()
    seen.suspected(2, 10.0)
    assert not seen.book.in_progress
    seen.down(2, 10.75)
    assert seen.book.in_progress
    seen.decided("g", 10.76)
    seen.said("g", 10.8, states="starting")
    seen.said("g", 11.26)
    incident = seen.one()
    assert (incident.cause, incident.nodes, incident.duration_ms) == ("node_lost", (2,), 1760)
    durations = incident.durations
    assert (durations.detect_ms, durations.fence_ms, durations.decide_ms, durations.stop_ms, durations.start_ms) == (
        500,
        750,
        10,
        0,
        500,
    )
    assert incident.summary == (
        "node n2 failed (it was unreachable until its lease expired); group g is online on node n1, 1.76 s after the "
        "failure"
    )
    assert told(incident) == [
        (0, "n2", "sends its last heartbeat"),
        (500, "n1", "suspects node n2"),
        (1250, "n2", "is declared down: it was unreachable until its lease expired"),
        (1260, "n1", "becomes the owner of group g"),
        (1760, "n1", "group g is online"),
    ]
    assert incident.began_s == WALL_S + 9.5
    assert not seen.book.in_progress


def test_incident_counts_from_the_last_heartbeat_if_the_node_is_down_and_up_again_in_one_update() -> None:
    """A node that waits to rejoin is admitted some milliseconds after it was declared down."""
    seen = Watched()
    seen.suspected(2, 20.0, silent_ms=10_000)
    seen.cluster.member(2, incarnation_id="b")
    seen.see(22.0, [keys.member_key(2)])
    seen.decided("g", 22.1)
    seen.said("g", 22.2)
    assert seen.one().duration_ms == 12_200


@pytest.mark.parametrize("has_booted", [True, False])
def test_power_off_test_is_no_incident_if_its_end_arrives_with_the_return_of_the_node(has_booted: bool) -> None:
    """After its boot, the tested node can receive its admission and the result in one batch of watch events."""
    seen, key = Watched(), f"{keys.FENCING}3"
    test = PowerOffTest(id="t", by=1, level="pdu", at_s=WALL_S, state="running")
    seen.cluster.put(key, FenceHistory(test=test))
    seen.book = IncidentRecorder(3) if has_booted else seen.book
    seen.see(1.0, None)
    seen.cluster.put(keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.b"))
    seen.cluster.put(key, FenceHistory(test=replace(test, state="passed")))
    seen.see(2.0, [keys.member_key(3), key])
    assert not seen.book.in_progress
    assert not seen.book.ended
    seen.down(3, 9.0)
    assert seen.book.in_progress or seen.book.ended, "a failure after the test is an incident"


def test_takeover_that_waited_for_the_expulsion_limit_says_so_and_keeps_the_time_of_the_failure() -> None:
    seen = Watched()
    seen.cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", expulsion_limit=1))
    seen.cluster.put(f"{keys.NODE_FAILURES}3", NodeFailureHistory(last_counted="3.z", expulsions=(WALL_S,)))
    seen.suspected(2, 10.0)
    seen.down(2, 600.0)
    seen.decided("g", 600.0)
    seen.said("g", 600.5)
    incident, view = seen.one(), seen.cluster.view
    why = "failover is suspended by expulsion_limit or a maintenance"
    assert (500, "n2", f"cannot be declared down, because {why}") in told(incident)
    seen.cluster.put(keys.INCIDENT + incident.id, incident)
    down = replace(view.authority.members[2].record, at_s=WALL_S + 600, stopped_at_s=WALL_S + 600)
    assert describe_down_cause(view, down, lambda at_s: f" at {at_s - WALL_S}") == "it failed at 9.5"


@pytest.mark.parametrize("wrong_s", [-300.0, 0.0, 300.0])
@pytest.mark.parametrize("asked", [False, True])
def test_duration_of_an_incident_does_not_depend_on_the_clocks_of_other_nodes(wrong_s: float, asked: bool) -> None:
    """Node 2 lost its lease 2 s ago. It has written that into its member record, or into its request to join."""
    seen, timings = Watched(), PROFILES["default"]
    at_s, stopped_at_s = WALL_S + 10.0 + wrong_s, WALL_S + 8.0 + wrong_s
    if asked:
        seen.cluster.put(
            keys.join_request_key(2), JoinRequest(node=2, incarnation="2.b", at_s=at_s, stopped_at_s=stopped_at_s)
        )
        context = StepContext(1, timings, 10.0, seen.cluster.view.authority, REPORT, "1.a", frozenset())
        at_s = context.wall_s = WALL_S + 10.0
        stopped_at_s = context.stop_time(2)
    down = MemberRecord(node=2, state="down", incarnation="2.a", proof="ended", at_s=at_s, stopped_at_s=stopped_at_s)
    seen.cluster.put(keys.member_key(2), down)
    seen.see(10.0, [keys.member_key(2)])
    seen.decided("g", 10.5)
    seen.said("g", 11.0)
    seen.see(10.0 + RELATED_FAILURE_WAIT_S, [])  # other nodes could have had the same trouble
    assert 3000 <= seen.one().duration_ms <= 3000 + (1000 * timings.takeover_bound_s + 1 if asked else 0)


def test_outage_is_recorded_once_although_nodes_see_the_reports_in_another_order() -> None:
    seen, other = Watched(), IncidentRecorder()
    cluster = seen.cluster
    other.update(cluster.view, None, 0.0, WALL_S)
    for node in (3, 2, 1):
        resumption = LeaseGapReport(at_s=WALL_S, ago_ms=500, suspended_ms=4000, since_heard_ms=5400, silent_ms=5300)
        cluster.put(keys.node_status_key(node, "lapses"), LeaseExpiryStatus(resumption=resumption))
        seen.see(20.0, [keys.node_status_key(node, "lapses")])
    other.update(cluster.view, None, 20.0, WALL_S + 20.0)
    assert len(other.ended.keys() - {seen.one().id}) == 1
    cluster.put(keys.INCIDENT + seen.one().id, seen.one())
    other.update(cluster.view, None, 21.0, WALL_S + 21.0)
    assert not other.ended


def test_daemon_that_starts_just_after_an_outage_records_it_unless_it_is_stored_or_old() -> None:
    """The other nodes had seen the outage, but only the coordinator writes, and its daemon had restarted."""
    cluster = Watched().cluster
    for node, frozen in ((1, ()), (2, ("g",)), (3, ())):
        back = LeaseGapReport(
            at_s=WALL_S, ago_ms=500, suspended_ms=4000, since_heard_ms=5400, silent_ms=5300, frozen=frozen
        )
        cluster.put(keys.node_status_key(node, "lapses"), LeaseExpiryStatus(resumption=back))

    def found_by_a_new_daemon(at_s: float) -> list[Incident]:
        recorder = IncidentRecorder()
        recorder.update(cluster.view, None, 100.0, WALL_S + at_s)
        recorder.update(cluster.view, (), 101.0, WALL_S + at_s + 1.0)
        return list(recorder.ended.values())

    (incident,) = found_by_a_new_daemon(2.0)
    assert incident.summary == "all networks were down for 5.3 s; 1 group was suspended, none was restarted"
    assert (round(incident.began_s - WALL_S, 1), incident.duration_ms) == (-5.4, 5400)
    assert found_by_a_new_daemon(60.0) == []
    cluster.put(keys.INCIDENT + "900", replace(incident, id="900", other_ids=(), began_s=WALL_S - 11.0))
    assert found_by_a_new_daemon(2.0) == [incident], "that was an earlier outage"
    cluster.put(keys.INCIDENT + "901", replace(incident, id="901", other_ids=()))
    assert found_by_a_new_daemon(2.0) == []


@pytest.mark.parametrize("obstacle", ["", "it began before the daemon", "it is stored under another id"])
def test_incident_counts_as_missed_only_if_it_was_seen_from_its_start_and_is_not_stored(obstacle: str) -> None:
    seen = Watched()
    seen.suspected(2, 0.1 if obstacle == "it began before the daemon" else 10.0)
    seen.down(2, 10.75)
    seen.decided("g", 10.76)
    seen.said("g", 11.0)
    if obstacle == "it is stored under another id":
        seen.cluster.put(keys.INCIDENT + "900", replace(seen.one(), id="900", other_ids=()))
    assert seen.book.missed_incidents(seen.cluster.view, 12.0) == []
    missed = seen.book.missed_incidents(seen.cluster.view, 11.0 + COORDINATOR_WRITE_WAIT_S)
    assert missed == ([] if obstacle else [seen.one()])


@pytest.mark.parametrize(
    ("author", "suspected_s", "duration_ms"),
    [(1, 10.0, 3700), (3, 10.0, 3700), (3, -3600.0, 1700)],
    ids=["by this node", "by another node", "by a node whose clock may be wrong"],
)
def test_daemon_that_starts_while_a_node_is_suspected_counts_from_the_last_heartbeat(
    author: int, suspected_s: float, duration_ms: int
) -> None:
    seen = Watched()
    suspicion = SuspicionRecord(id="m", author=author, epoch=1, silent_ms=500, at_s=WALL_S + suspected_s)
    seen.cluster.put(keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.a", suspicion=suspicion))
    seen.book = IncidentRecorder(1)
    seen.see(12.0, None)
    seen.down(2, 13.0)
    seen.decided("g", 13.1)
    seen.said("g", 13.2)
    assert seen.one().duration_ms == duration_ms


def test_node_that_saw_only_a_part_of_an_incident_does_not_store_it_later() -> None:
    """It did so when it became the coordinator, and one event had two incidents."""
    seen, other = Watched(), IncidentRecorder()
    ended = MemberRecord(node=1, state="down", incarnation="1.a", proof="ended", at_s=WALL_S, stopped_at_s=WALL_S - 3)
    seen.cluster.put(keys.member_key(1), ended)
    seen.see(20.0, [keys.member_key(1)])
    other.update(seen.cluster.view, None, 20.0, WALL_S + 20.0)
    for node in (2, 3):
        resumption = LeaseGapReport(at_s=WALL_S, ago_ms=500, suspended_ms=3000)
        seen.cluster.put(key := keys.node_status_key(node, "lapses"), LeaseExpiryStatus(resumption=resumption))
        seen.see(20.5, [key])
        other.update(seen.cluster.view, [key], 20.5, WALL_S + 20.5)
    seen.see(30.0, [])
    assert len(other.ended.keys() - {seen.one().id}) == 1
    seen.cluster.put(key := keys.INCIDENT + seen.one().id, seen.one())
    other.update(seen.cluster.view, [key], 31.0, WALL_S + 31.0)
    assert not other.ended


@pytest.mark.parametrize("killed", [("g",), ()], ids=["the daemon knew its groups", "the daemon has restarted"])
def test_outage_that_outlasts_the_limits_of_all_groups_is_not_a_failure_of_nodes(killed: tuple[str, ...]) -> None:
    seen = Watched()
    cluster = seen.cluster
    cluster.resource("r", "g", can_be_suspended=True)
    for node in (1, 2, 3):
        times = {"at_s": WALL_S + 80.0, "stopped_at_s": WALL_S + 10.0}
        cluster.put(keys.member_key(node), MemberRecord(node=node, state="up", incarnation=f"{node}.b", **times))
        seen.see(80.0, [keys.member_key(node)])
    seen.decided("g", 80.1)
    seen.said("g", 80.2)
    for node in (1, 2, 3):
        back = LeaseGapReport(
            at_s=WALL_S,
            ago_ms=500,
            suspended_ms=70_000,
            since_heard_ms=71_400,
            silent_ms=71_000,
            is_new_incarnation=True,
        )
        cluster.put(
            keys.node_status_key(node, "lapses"),
            LeaseExpiryStatus(resumption=replace(back, killed=killed * (node == 2))),
        )
        seen.see(80.5, [keys.node_status_key(node, "lapses")])
    assert seen.one().summary.startswith("all networks were down for 71.0 s; group g is online on node ")
    assert seen.one().duration_ms == 71_600, "from the last heartbeat, and not from the expiry of the lease"
    assert (61_400, "n2", "kills group g: it was suspended for 60 s, which is its suspend_timeout_s") in told(
        seen.one()
    )


def test_summary_of_a_network_outage_names_a_node_that_failed_during_it() -> None:
    seen = Watched()
    for node in (1, 3):
        back = LeaseGapReport(at_s=WALL_S + 18.0, ago_ms=0, suspended_ms=6600, since_heard_ms=8000, silent_ms=8000)
        seen.cluster.put(key := keys.node_status_key(node, "lapses"), LeaseExpiryStatus(resumption=back))
        seen.see(18.0, [key])
    suspicion = SuspicionRecord(id="m", author=1, epoch=1, silent_ms=8100)
    seen.cluster.put(keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.a", suspicion=suspicion))
    seen.see(18.1, [keys.member_key(2)])
    seen.down(2, 20.0)
    seen.decided("g", 20.1)
    seen.said("g", 20.2)
    assert seen.one().summary.startswith("all networks were down for 8.0 s, and node n2 was lost; group g is online")


def test_timeline_has_the_killed_instances_of_a_node_whose_daemon_has_restarted() -> None:
    seen = Watched()
    cluster = seen.cluster
    cluster.group("c", instances=3)
    cluster.resource("c-r", "c", can_be_cloned=True)
    cluster.assigned(3, "c@3")
    seen.see(1.0, None)
    for node in (2, 3):
        again = MemberRecord(node=node, state="up", incarnation=f"{node}.b", at_s=WALL_S + 80, stopped_at_s=WALL_S + 10)
        cluster.put(keys.member_key(node), again)
        seen.see(80.0, [keys.member_key(node)])
    seen.decided("g", 80.1)
    seen.said("g", 80.2)
    back = LeaseGapReport(at_s=WALL_S, ago_ms=500, suspended_ms=70_000, silent_ms=71_000, is_new_incarnation=True)
    cluster.put(key := keys.node_status_key(3, "lapses"), LeaseExpiryStatus(resumption=back))
    seen.see(80.5, [key])
    seen.see(100.0, [])
    assert [node for _, node, what in told(seen.one()) if what.startswith("kills group c@n3")] == ["n3"]


def test_suspicions_that_reach_the_store_late_belong_to_the_last_nodes_suspension() -> None:
    """Nodes 1 and 3 lost power at 10 s. The suspicions that node 2 sent then are written when they have booted."""
    seen = Watched()
    for node in (1, 3):
        seen.suspected(node, 18.0, silent_ms=300)
    back = LeaseGapReport(at_s=WALL_S, ago_ms=500, suspended_ms=6600, frozen=("g",))
    seen.cluster.put(keys.node_status_key(2, "lapses"), LeaseExpiryStatus(resumption=back))
    seen.see(18.5, [keys.node_status_key(2, "lapses")])
    for node in (1, 3):
        seen.down(node, 19.7)
    assert seen.one().summary == "nodes n1 and n3 failed together; 1 group was suspended, none was restarted"


def test_suspended_group_whose_program_was_killed_is_not_reported_as_untouched() -> None:
    seen = Watched()
    seen.cluster.status("g")
    status = seen.cluster.view.facts[2, "g"].record
    restarted = {own: replace(one, failed_at_s=WALL_S - 1.0) for own, one in status.resources.items()}
    seen.cluster.put(keys.group_status_key(2, "g"), replace(status, resources=restarted))
    back = LeaseGapReport(at_s=WALL_S, ago_ms=500, suspended_ms=6600, frozen=("g",))
    seen.cluster.put(keys.node_status_key(2, "lapses"), LeaseExpiryStatus(resumption=back))
    seen.see(18.5, [keys.node_status_key(2, "lapses")])
    seen.see(60.0, [])
    assert seen.one().summary.endswith("; 1 group was suspended, and a resource of g failed")


def test_nodes_that_are_missing_after_a_new_start_of_the_cluster_are_one_incident() -> None:
    seen = Watched()
    seen.cluster.member(1, incarnation_id="b")
    seen.see(10.0, [keys.member_key(1)])
    seen.down(2, 12.0)
    seen.decided("g", 12.1)
    seen.said("g", 12.2)
    seen.down(3, 14.0)
    assert seen.one().summary.startswith("nodes n1, n2 and n3 failed together; ")


def test_same_incident_has_the_same_id_for_every_observer() -> None:
    first = Watched()
    first.down(2, 5.0)
    other = IncidentRecorder()
    cluster = first.cluster
    up = MemberRecord(node=3, state="up", incarnation="3.a")
    other.update(cluster.view, None, 1.0, WALL_S)
    cluster.put(keys.member_key(3), up)
    cluster.member(3, up=False)
    other.update(cluster.view, [keys.member_key(3)], 2.0, WALL_S)
    first.see(8.0, [keys.member_key(3)])
    assert other.ended.keys() == {str(cluster.revision)}
    assert str(cluster.revision) in first.book.ended


def test_incident_names_the_previous_owner_if_loss_and_failover_are_seen_together() -> None:
    seen = Watched()
    seen.cluster.member(2, up=False)
    seen.cluster.carry_out("g")
    seen.see(3.0, [keys.member_key(2), keys.ASSIGNMENT + "g"])
    seen.said("g", 4.0)
    assert (seen.one().groups[0].previous_owner, seen.one().groups[0].owner, seen.one().groups[0].outcome) == (
        2,
        1,
        "online",
    )


def test_clean_stop_and_a_manual_move_are_not_incidents() -> None:
    seen = Watched()
    seen.cluster.intent("g", persistent_state=True, move=GroupMoveRequest(id="m", to=3))
    seen.decided("g", 1.0)
    seen.said("g", 2.0, states="offline", stopped=True)
    seen.decided("g", 3.0)
    seen.said("g", 4.0)
    seen.down(2, 5.0, proof="released")
    assert not seen.book.in_progress
    assert not seen.book.ended


def test_loss_of_a_node_without_groups_is_an_incident_that_ends_immediately() -> None:
    seen = Watched()
    seen.down(3, 1.0)
    assert seen.one().summary.startswith(
        "node n3 failed (it was unreachable until its lease expired); no group had to move"
    )


def test_wait_for_a_required_proof_counts_as_fencing_time() -> None:
    seen = Watched(required_proof="fenced")
    seen.suspected(2, 10.0)
    seen.down(2, 10.5)
    seen.see(20.0, [])
    assert seen.book.in_progress
    seen.down(2, 30.0, proof="fenced")
    seen.decided("g", 30.25)
    seen.said("g", 31.0)
    durations = seen.one().durations
    assert (durations.fence_ms, durations.decide_ms) == (20_000, 250)
    assert (20_500, "n2", "certainly runs nothing any more: it was fenced") in told(seen.one())


def test_return_of_a_node_during_its_incident_is_no_proof_that_it_runs_nothing() -> None:
    seen = Watched()
    seen.down(2, 10.5)
    seen.cluster.member(2, incarnation_id="b")
    seen.see(11.0, [keys.member_key(2)])
    seen.decided("g", 11.5)
    seen.said("g", 12.0)
    assert not any("certainly runs nothing" in what for _, _, what in told(seen.one()))


def test_incident_of_a_failed_resource_begins_with_its_first_failure() -> None:
    seen = Watched()
    seen.said("g", 1.0, states="failed")
    assert not seen.book.in_progress  # the resource may restart on its node
    seen.said("g", 2.5, states="failed", gives_up=GIVES_UP)
    seen.decided("g", 2.6)
    seen.said("g", 2.9, states="offline", stopped=True)
    seen.decided("g", 3.0)
    seen.said("g", 4.0)
    incident = seen.one()
    assert (incident.cause, incident.nodes, incident.duration_ms) == ("resource_failed", (2,), 3000)
    durations = incident.durations
    assert (durations.detect_ms, durations.decide_ms, durations.stop_ms, durations.start_ms) == (1500, 100, 300, 1000)
    assert incident.summary.startswith("resource r failed on node n2; group g is online on node n1, 3.00 s")


@pytest.mark.parametrize("state", ["failed", "offline"])
def test_incident_names_the_group_of_a_resource_whose_name_another_group_has_too(state: str) -> None:
    seen = Watched()
    seen.cluster.group("other")
    seen.cluster.put(keys.SPEC_RESOURCE + "twin", ResourceSpec(id="twin", name="r", group="other", type="t"))
    seen.said("g", 1.0, states=state, gives_up=GIVES_UP)
    seen.see(1.0 + MAX_INCIDENT_DURATION_S, [])
    assert seen.one().summary.startswith("resource g/r failed on node n2")
    assert "resource g/r" in seen.one().timeline[0].what


def test_incident_includes_the_failover_after_hours_of_waiting_for_fencing() -> None:
    seen, fenced_s = Watched(), 4 * MAX_INCIDENT_DURATION_S
    seen.suspected(2, 10.5)
    seen.down(2, fenced_s, "confirmed")
    seen.decided("g", fenced_s)
    seen.said("g", fenced_s + 10.0)
    assert "group g is online on node n1" in seen.one().summary
    assert seen.one().duration_ms == 1000 * fenced_s


def test_incident_begins_with_the_silence_although_the_suspicion_is_committed_late() -> None:
    """The survivor of a pair was etcd's leader. Its write stayed in the log until the peer was confirmed off."""
    seen = Watched()
    seen.book = IncidentRecorder(1)
    seen.see(0.0, None)
    suspicion = SuspicionRecord(id="m", author=1, epoch=1, silent_ms=500, at_s=WALL_S + 10.0)
    seen.cluster.put(keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.a", suspicion=suspicion))
    seen.see(48.0, [keys.member_key(2)])
    seen.down(2, 48.0, "confirmed")
    seen.decided("g", 48.0)
    seen.said("g", 49.0)
    assert (seen.one().duration_ms, seen.one().durations.fence_ms) == (39_500, 38_000)


def test_successful_restart_is_not_part_of_a_later_incident() -> None:
    seen = Watched()
    seen.said("g", 1.0, states="failed")
    seen.said("g", 2.0)
    seen.said("g", 9.0, states="failed", gives_up=GIVES_UP)
    seen.see(9.0 + FINAL_OUTCOME_DELAY_S, [])
    assert seen.one().durations.detect_ms == 0  # the earlier failure was repaired, so it does not count


def test_incident_ends_as_failed_if_no_node_can_bring_the_group_online() -> None:
    seen = Watched(nodes=2)
    seen.cluster.member(1, up=False)
    seen.see(0.5, [keys.member_key(1)])
    seen.book.ended.clear()
    seen.said("g", 1.0, states="failed", gives_up=GIVES_UP)
    seen.see(1.0 + FINAL_OUTCOME_DELAY_S - 0.1, [])
    assert seen.book.in_progress
    seen.see(1.0 + FINAL_OUTCOME_DELAY_S, [])
    assert (seen.one().groups[0].outcome, seen.one().groups[0].owner) == ("failed", 2)
    assert "group g stayed down" in seen.one().summary


def test_group_that_stays_failed_causes_only_one_incident() -> None:
    seen = Watched(nodes=2, failover_threshold=0)
    seen.said("g", 1.0, states="failed", gives_up=GIVES_UP)
    seen.see(1.0 + FINAL_OUTCOME_DELAY_S, [])
    first = seen.one()
    seen.said("g", 20.0, states="failed", gives_up=GIVES_UP)
    seen.see(20.0 + FINAL_OUTCOME_DELAY_S, [])
    assert seen.one() == first
    seen.said("g", 30.0)
    seen.said("g", 40.0, states="failed", gives_up=GIVES_UP)
    seen.see(40.0 + FINAL_OUTCOME_DELAY_S, [])
    assert len(seen.book.ended) == 2


def test_late_retry_that_fails_is_no_new_incident() -> None:
    seen = Watched(nodes=2, failover_threshold=0)
    seen.said("g", 1.0, states="failed", gives_up=GIVES_UP)
    seen.see(1.0 + FINAL_OUTCOME_DELAY_S, [])
    seen.said("g", 31.0, states="starting")
    place = (seen.cluster.view.assignments["g"].record.owner, "g")
    known = seen.cluster.view.facts[place]
    failed = {own: ResourceStatus(state="failed", retries=1) for own in known.record.resources}
    seen.cluster.view.facts[place] = Versioned(
        replace(known.record, resources=failed, gives_up=GIVES_UP), known.revision + 1
    )
    seen.see(32.0, [keys.group_status_key(*place)])
    assert (seen.book.in_progress, len(seen.book.ended)) == (False, 1)


def test_failure_from_before_the_observer_started_is_not_an_incident() -> None:
    seen = Watched(nodes=2, failover_threshold=0)
    seen.cluster.status("g", states="failed", gives_up=GIVES_UP)
    seen.book = IncidentRecorder()
    seen.see(1.0, None)
    seen.said("g", 2.0, states="failed", gives_up=GIVES_UP)
    assert not seen.book.in_progress


def test_groups_that_fail_in_one_transaction_are_separate_incidents() -> None:
    seen = Watched(groups=2, nodes=2, failover_threshold=0)
    for group in seen.groups:
        seen.cluster.status(group, states="failed", gives_up=GIVES_UP)
    both = max(known.revision for known in seen.cluster.view.facts.values())
    for place, known in seen.cluster.view.facts.items():
        seen.cluster.view.facts[place] = Versioned(known.record, both)
    changed = [keys.group_status_key(2, group) for group in seen.groups]
    seen.see(1.0, changed)
    seen.see(1.0 + FINAL_OUTCOME_DELAY_S, [])
    assert list(seen.book.ended) == [str(both), f"{both}.2"]
    assert sorted(seen.book.ended, key=incident_sort_key) == list(seen.book.ended)
    assert [incident.groups[0].name for incident in seen.book.ended.values()] == seen.groups


def test_incident_gives_the_reason_if_a_group_has_to_wait() -> None:
    seen = Watched(priority=0)
    seen.down(2, 1.0)
    seen.decided("g", 1.1)
    assert seen.book.in_progress  # the group may start soon: other groups may be making room for it
    seen.see(1.1 + FINAL_OUTCOME_DELAY_S, [])
    (group,) = seen.one().groups
    assert (group.outcome, seen.one().durations.start_ms, seen.one().duration_ms) == ("on_hold", 0, 100)
    assert "the priority was 0" in group.why


def test_incident_includes_a_preempted_group_and_ignores_a_short_hold() -> None:
    seen = Watched(nodes=2, priority=3000, demand={"memory": 6})
    cluster = seen.cluster
    for node in (1, 2):
        cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", capacity={"memory": 10}))
    cluster.group("low", priority=1000, demand={"memory": 6})
    cluster.resource("low-r", "low")
    cluster.assigned(1, "low")
    cluster.status("low")
    seen.see(0.5, [keys.ASSIGNMENT + "low", keys.group_status_key(1, "low")])
    seen.down(2, 1.0)
    for decision in cluster.decision_result("g").decisions:
        cluster.put(keys.ASSIGNMENT + decision.assignment.group, decision.assignment)
    seen.see(1.1, [keys.ASSIGNMENT + "low", keys.ASSIGNMENT + "g"])
    seen.said("low", 1.2, states="offline", stopped=True)
    seen.said("g", 1.2, states="offline", stopped=True)
    seen.decided("g", 1.3)
    seen.said("g", 2.0)
    seen.see(1.1 + FINAL_OUTCOME_DELAY_S, [])
    assert {(one.name, one.outcome) for one in seen.one().groups} == {("g", "online"), ("low", "on_hold")}


def test_stop_of_a_node_is_not_an_incident() -> None:
    seen = Watched()
    seen.cluster.node(2, stopping=True)
    seen.down(2, 1.0, proof="ended")
    assert not seen.book.in_progress
    assert not seen.book.ended


def test_loss_of_the_new_owner_during_a_takeover_is_a_separate_incident() -> None:
    seen = Watched()
    seen.down(2, 1.0)
    seen.decided("g", 1.1)
    assert seen.cluster.view.assignments["g"].record.owner == 1
    seen.down(1, 2.0)
    first = seen.one()
    assert (first.nodes, first.groups[0].outcome) == ((2,), "next_owner_failed")
    seen.decided("g", 2.1)
    seen.said("g", 3.0)
    assert [(*found.nodes, found.groups[0].outcome) for found in seen.book.ended.values()] == [
        (2, "next_owner_failed"),
        (1, "online"),
    ]


def test_incident_with_many_groups_counts_all_and_lists_the_first_and_the_last() -> None:
    many = MAX_DETAILED_GROUPS + 10
    seen = Watched(groups=many)
    seen.down(2, 1.0)
    for step, group in enumerate(seen.groups):
        seen.decided(group, 1.1 + step / 1000)
    for step, group in enumerate(seen.groups):
        seen.said(group, 2.0 + step / 10)
    incident = seen.one()
    assert len(incident.groups) == many
    assert f"{many} groups are online on nodes n1 and n3" in incident.summary
    assert len([entry for entry in incident.timeline if "is online" in entry.what]) == 2
    assert incident.timeline[-1].what == f"group g{many} is online (the last of {many} groups)"


def test_incident_that_does_not_end_is_closed_after_a_timeout() -> None:
    seen = Watched(required_proof="fenced")
    seen.down(2, 1.0)
    seen.see(1.0 + MAX_INCIDENT_DURATION_S, [])
    assert seen.one().groups[0].outcome == "not_finished"


def test_incident_is_removed_from_memory_when_it_is_in_the_store() -> None:
    seen = Watched()
    seen.down(3, 1.0)
    incident = seen.one()
    seen.cluster.put(keys.INCIDENT + incident.id, incident)
    seen.see(2.0, [keys.INCIDENT + incident.id])
    assert not seen.book.ended
    assert seen.cluster.view.incidents[incident.id].record == incident


def test_failure_of_a_resource_that_is_not_critical_is_not_an_incident() -> None:
    seen = Watched()
    seen.cluster.resource("extra", "g", critical=False)
    now = seen.cluster.view.assignments["g"].record
    gone = {"r": ResourceStatus(state="online"), "extra": ResourceStatus(state="failed", exhausted=True)}
    status = GroupStatus(group="g", incarnation=now.incarnation, number=now.number, resources=gone)
    seen.cluster.put(keys.group_status_key(2, "g"), status)
    seen.see(1.0, [keys.group_status_key(2, "g")])
    seen.see(100.0, [])
    assert not seen.book.in_progress
    assert not seen.book.ended


def test_incident_names_the_node_that_becomes_the_coordinator_meanwhile() -> None:
    seen = Watched(owner=1)
    seen.down(1, 1.0)
    seen.cluster.put(keys.COORDINATOR, CoordinatorRecord(node=3, epoch=2))
    seen.see(1.5, [keys.COORDINATOR])
    seen.decided("g", 2.0)
    seen.said("g", 3.0)
    assert [(at_ms, node) for at_ms, node, what in told(seen.one()) if "coordinator" in what] == [(500, "n3")]


def test_incident_ends_if_its_group_is_taken_offline_or_deleted() -> None:
    seen = Watched(groups=2)
    seen.down(2, 1.0)
    seen.cluster.intent("g", persistent_state=False)
    gone = [keys.SPEC_GROUP + "g2", keys.ASSIGNMENT + "g2"]
    seen.cluster.view.apply(StorePosition(1, 999), [WatchEvent(key, None, 999) for key in gone])
    seen.see(2.0, [keys.INTENT_GROUP + "g", *gone])
    seen.see(2.5, [])
    assert [(group.outcome, group.why) for group in seen.one().groups] == [
        ("offline", "the group should not be online any more"),
        ("offline", "the group was deleted"),
    ]


def test_incident_of_a_pulled_cable_includes_the_wait_for_the_link() -> None:
    seen = Watched()
    seen.said("g", 10.0, resources={"r": ResourceStatus(state="online", flags=ResourceFlags(waits_for_network=True))})
    seen.said("g", 15.0, states="failed", gives_up=GIVES_UP)
    seen.decided("g", 15.0)
    seen.said("g", 15.1, states="offline", stopped=True)
    seen.decided("g", 15.1)
    seen.said("g", 15.2)
    assert seen.one().duration_ms == 5200


@pytest.mark.parametrize("kept_running", [False, True])
def test_outage_after_a_power_loss_of_all_nodes_is_a_lower_bound(kept_running: bool) -> None:
    seen = Watched()
    seen.cluster.put(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=2, machine_kept_running=kept_running))
    seen.cluster.member(1, incarnation_id="b")
    seen.see(10.0, [keys.member_key(1)])
    seen.down(2, 12.0)
    seen.decided("g", 12.1)
    seen.said("g", 12.2)
    seen.down(3, 14.0)
    assert seen.one().summary.endswith(f", {'' if kept_running else 'at least '}2.20 s after the failure")


def test_power_loss_of_all_nodes_is_one_incident_whichever_node_forms_the_cluster_again() -> None:
    seen = Watched()
    seen.cluster.put(keys.COORDINATOR, CoordinatorRecord(node=3, epoch=2))
    again = MemberRecord(node=3, state="up", incarnation="3.b", at_s=WALL_S, stopped_at_s=WALL_S - 3)
    seen.cluster.put(keys.member_key(3), again)
    seen.cluster.member(2, up=False)
    seen.see(10.0, [keys.member_key(2), keys.member_key(3)])
    seen.cluster.member(1, incarnation_id="b")
    seen.see(10.1, [keys.member_key(1)])
    seen.decided("g", 10.2)
    seen.said("g", 10.3)
    seen.see(30.0, [])
    assert seen.one().nodes == (1, 2, 3)


def test_group_keeps_its_previous_owner_if_its_next_owner_belongs_to_the_same_incident() -> None:
    """When the cluster forms again, a group can be assigned to a node that is declared down a moment later."""
    seen = Watched()
    cluster = seen.cluster
    for node in (2, 3):
        again = MemberRecord(node=node, state="up", incarnation=f"{node}.b", at_s=WALL_S + 80, stopped_at_s=WALL_S + 10)
        cluster.put(keys.member_key(node), again)
        seen.see(80.0, [keys.member_key(node)])
        cluster.assigned(3, number=node)
        seen.see(80.0, [keys.ASSIGNMENT + "g"])
    seen.said("g", 80.2)
    seen.see(100.0, [])
    assert [(one.previous_owner, one.owner, one.outcome) for one in seen.one().groups] == [(2, 3, "online")]


def test_group_in_a_crash_loop_has_recovered_only_when_a_run_has_lasted() -> None:
    seen = Watched()
    seen.said("g", 1.0, states="failed", gives_up=GIVES_UP)
    seen.decided("g", 1.1)
    seen.said("g", 1.2, states="offline", stopped=True)
    status = seen.cluster.view.facts[2, "g"].record
    looping = {own: replace(one, is_crash_looping=True) for own, one in status.resources.items()}
    seen.cluster.put(keys.group_status_key(2, "g"), replace(status, resources=looping))
    seen.decided("g", 1.3)
    seen.said("g", 1.4)
    seen.said("g", 1.5, states="failed")
    seen.said("g", 3.0)
    seen.see(4.0, [])
    assert seen.book.in_progress
    seen.see(5.0, [])
    assert (seen.one().has_recovered, seen.one().duration_ms) == (True, 2000)
