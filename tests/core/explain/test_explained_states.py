"""Each special state of a resource or a node is named in its explanation, with the step that helps."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.explain.group import GroupStateExplanation, explain_group
from quorate.core.explain.node import NodeExplanation, explain_node
from quorate.core.explain.resource import ResourceExplanation, explain_resource
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord, PowerOffAttestation, SuspicionRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import ResourceFlags, ResourceStatus

NOW = DecisionTime(1000.0)
STUCK = ResourceStatus(state="unable_to_stop", detail="the disk is busy")
AWAITS_RESTART = ResourceStatus(state="failed", restarts=1, restart_at_s=1005.0)


def reported(state: ResourceStatus, **spec: object) -> Cluster:
    """Return a cluster in which node 1 reports this state of the resource `r`."""
    cluster = Cluster()
    cluster.group()
    cluster.resource("r", **spec)
    cluster.assigned(1)
    cluster.status(resources={"r": state})
    return cluster


def of_resource(cluster: Cluster) -> ResourceExplanation:
    return explain_resource(cluster.view, cluster.view.resources["r"].record, NOW)


def of_group(cluster: Cluster) -> GroupStateExplanation:
    return explain_group(cluster.view, "g", NOW)


def of_node(cluster: Cluster, node: int = 1) -> NodeExplanation:
    return explain_node(cluster.view, node, NOW)


@pytest.mark.parametrize(
    ("flags", "sentence"),
    [
        (ResourceFlags(locked="a backup"), "the resource is locked, so its group cannot move or stop now: a backup"),
        (ResourceFlags(found="process 7"), "the resource was already running before its start: process 7"),
        (ResourceFlags(embedded="no DNS"), "something inside the resource failed: no DNS"),
    ],
)
def test_resource_explains_what_its_type_has_reported(flags: ResourceFlags, sentence: str) -> None:
    assert of_resource(reported(ResourceStatus(state="online", flags=flags))).why_so == (sentence,)


@pytest.mark.parametrize(
    ("state", "wait"),
    [
        (AWAITS_RESTART, "it waits for restart 1 of 3, which is due in 5 s"),
        (ResourceStatus(state="failed", retry_at_s=1030.0), "the next try is in 30 s"),
        (ResourceStatus(state="failed", retry_at_s=990.0), "the next try is in 0 s"),
    ],
)
def test_resource_explains_what_its_owner_waits_for(state: ResourceStatus, wait: str) -> None:
    assert of_resource(reported(state, restart_threshold=3)).waits_for == (wait,)


def test_resource_explains_that_its_group_is_on_hold_or_moves() -> None:
    cluster = reported(ResourceStatus(state="offline"))
    cluster.assigned(1, number=2, phase="hold")
    assert of_resource(cluster).waits_for[0] == "its group is on hold"
    assert of_resource(cluster).what_would_help == ("find the reason: quorate explain group g",)
    cluster.assigned(1, number=3, phase="stop", to=2)
    assert of_resource(cluster).waits_for[0] == "its group is moving to n2"


def test_resource_on_a_paused_node_proposes_to_resume_the_node() -> None:
    cluster = reported(ResourceStatus(state="offline"))
    cluster.node(1, paused=True)
    assert of_resource(cluster).waits_for == ("n1 is paused, so no resource starts there",)
    assert of_resource(cluster).what_would_help == ("quorate node resume n1",)


def test_resource_without_restarts_left_shows_its_failures_and_how_to_start_it() -> None:
    cluster = reported(ResourceStatus(state="failed", exhausted=True, failures=2, last_failure="exit 1"))
    found = of_resource(cluster)
    assert found.if_it_fails[0] == "no restarts are left on this node"
    assert found.failures == ("2 failures on n1, last error: exit 1",)
    assert found.what_would_help[0].endswith("quorate resource start r")
    cluster.intent(persistent_state=True, clear_failures=1)
    assert of_resource(cluster).failures == ("earlier failures on n1, last error: exit 1",)


@pytest.mark.parametrize(
    ("spec", "sentence"),
    [
        ({"restart_action": 0}, "the cluster does not restart it, because its restart_action forbids that"),
        ({"restart_action": 1}, "the group stays, because the restart_action of the resource allows no failover"),
        ({"critical": False}, "it is not critical, so the group keeps running without it"),
    ],
)
def test_resource_that_cannot_move_its_group_promises_no_failover(spec: dict[str, object], sentence: str) -> None:
    found = of_resource(reported(ResourceStatus(state="online"), **spec)).if_it_fails
    assert sentence in found
    assert not any("moves to another node" in one for one in found)


@pytest.mark.parametrize(("kind", "can_be_killed"), [("t", True), ("file_system", False)])
def test_resource_that_does_not_stop_is_named_also_in_an_offline_group(kind: str, can_be_killed: bool) -> None:
    cluster = reported(STUCK, type=kind, stop_failure_action="hold")
    cluster.intent(persistent_state=False)
    found = of_group(cluster)
    assert found.why_not_running[0] == (
        "resource r does not stop, so the group cannot move or start again: the disk is busy"
    )
    assert any("--stop-failure-action end" in step for step in found.what_would_help) == can_be_killed
    assert of_resource(cluster).what_would_help[0].startswith("remove what prevents the stop of resource r")


def test_group_explains_when_its_failed_resource_restarts() -> None:
    found = of_group(reported(AWAITS_RESTART, restart_threshold=3))
    assert found.why_not_running == ("resource r has failed; r waits for restart 1 of 3, which is due in 5 s",)
    assert found.what_would_help == ("wait for the restart, or start resource r now: quorate group start g",)


def test_group_explains_that_its_owner_has_restarted() -> None:
    cluster = reported(ResourceStatus(state="online"))
    cluster.member(1, incarnation_id="b")
    assert of_group(cluster).why_not_running == ("n1 has restarted and has not got the group again yet",)


def test_node_that_has_never_been_up_says_so() -> None:
    cluster = Cluster()
    cluster.put(f"{keys.SPEC_NODE}4", NodeSpec(node=4, name="n4"))
    assert of_node(cluster, 4).state_sentence == "n4 has never been up"


def test_node_that_is_down_names_who_has_confirmed_it() -> None:
    cluster, said = Cluster(), PowerOffAttestation(kind="confirmed", by="ann", at="12:00", reason="no cable")
    cluster.put(
        keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a", proof="confirmed", attestation=said)
    )
    assert of_node(cluster, 2).why_so[1] == "confirmed by ann at 12:00: no cable"


@pytest.mark.parametrize(
    ("must_leave", "sentence"),
    [
        (False, "n1 does not hear it, and suspects that it has failed"),
        (True, "n1 has ordered the node to leave the cluster"),
    ],
)
def test_node_tells_a_suspicion_from_an_order_to_leave(must_leave: bool, sentence: str) -> None:
    cluster, suspicion = Cluster(), SuspicionRecord(id="s", author=1, epoch=1, must_leave=must_leave)
    cluster.put(keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.a", suspicion=suspicion))
    assert of_node(cluster, 2).why_so == (sentence,)


def test_node_in_maintenance_names_the_person_and_the_reason() -> None:
    cluster = Cluster()
    cluster.node(2, maintenance=Maintenance(author="ann", reason="new disk"))
    assert of_node(cluster, 2).why_so[-1] == "ann has set it to maintenance: new disk"


def test_drained_node_says_what_the_coordinator_does_next_with_its_group() -> None:
    cluster = reported(ResourceStatus(state="online"))
    cluster.node(1, paused=True, drain="d")
    (leaving,) = of_node(cluster).leaving
    assert leaving.startswith("g leaves next")
    assert "n2" in leaving
    assert "cannot leave" not in leaving


def test_group_that_runs_names_what_has_failed_inside_its_resources() -> None:
    found = of_group(reported(ResourceStatus(state="online", flags=ResourceFlags(embedded="aws refuses"))))
    assert found.embedded_failures == ("resource r: aws refuses",)
