"""Test the explanations of groups, nodes and resources. The code that decides also says what is due or awaited."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.explain.group import GroupStateExplanation, explain_group
from quorate.core.explain.node import NodeExplanation, explain_node
from quorate.core.explain.resource import ResourceExplanation, explain_resource
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import Reason, ResourceStatus

NOW = DecisionTime(1000.0)


def web() -> Cluster:
    cluster = Cluster()
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.group("g")
    cluster.resource("addr")
    cluster.resource("site", depends_on=(("addr",),))
    return cluster


def running() -> Cluster:
    cluster = web()
    cluster.assigned(1, cause="created", reasons=(Reason(code="fewest_groups", node=1, detail="0"),))
    cluster.status()
    return cluster


def group(cluster: Cluster) -> GroupStateExplanation:
    return explain_group(cluster.view, "g", NOW)


def node(cluster: Cluster, number: int) -> NodeExplanation:
    return explain_node(cluster.view, number, NOW)


def resource(cluster: Cluster, name: str) -> ResourceExplanation:
    return explain_resource(cluster.view, cluster.view.resources[name].record, NOW)


def test_group_explains_a_due_move_before_the_coordinator_has_recorded_it() -> None:
    cluster = running()
    cluster.node(1, drain="d")
    found = group(cluster)
    assert len(found.due_now) == 1
    assert found.due_now[0].startswith("the group will move from n1 to n2, because n1 was drained")
    assert not found.waits_for


def test_drained_group_that_cannot_move_explains_the_reason_for_each_node() -> None:
    cluster = running()
    cluster.member(3, up=False)
    cluster.node(1, drain="d")
    cluster.node(2, paused=True)
    assert group(cluster).waits_for == (
        "n1 is drained", "no other node can take the group", "n2 is paused", "n3 is down",
    )  # fmt: skip


def test_group_in_maintenance_explains_who_started_the_maintenance() -> None:
    cluster = running()
    cluster.intent(persistent_state=True, maintenance=Maintenance(author="ann"))
    cluster.member(1, up=False)
    assert group(cluster).waits_for == (
        "ann has set the group to maintenance: the cluster does not move or start groups",
    )


def test_group_on_hold_explains_the_reason_and_the_command_that_starts_it() -> None:
    cluster = web()
    cluster.assigned(1, phase="hold", cause="node_lost", reasons=(Reason(code="priority_zero"),))
    cluster.status(states="offline", stopped=True)
    found = group(cluster)
    assert found.findings == ("the priority is 0: the group starts only on request",)
    assert found.waits_for == ("the priority is 0: the group starts only on request",)
    assert found.what_would_help == ("quorate group start g",)


def test_waiting_group_explains_which_group_it_waits_for_and_how_long_at_most() -> None:
    cluster = web()
    cluster.group("db")
    cluster.resource("data", "db")
    cluster.group("g", depends_on=(("db",),))
    cluster.assigned(1, at_s=990.0)
    found = group(cluster)
    assert found.waits_for == ("it depends on group db, which is not ready (it waits at most 10 min more)",)
    assert any(why.startswith("its group cannot start: it depends on") for why in resource(cluster, "addr").waits_for)


def test_group_that_has_begun_to_start_waits_for_no_other_group() -> None:
    cluster = web()
    cluster.group("db")
    cluster.resource("data", "db")
    cluster.group("g", depends_on=(("db",),))
    cluster.assigned(1, at_s=990.0)
    cluster.status(states="starting")
    assert not group(cluster).waits_for


def test_node_explains_which_groups_it_runs_and_which_it_cannot_run() -> None:
    cluster = running()
    cluster.group("other")
    cluster.resource("disk", "other", possible_owners=(2,))
    cluster.assigned(2, "other")
    cluster.status("other")
    found = node(cluster, 1)
    assert (found.state_sentence, found.why_so) == ("n1 is up", ("it is the coordinator of the cluster",))
    assert [(h.group, h.why[0]) for h in found.hosts] == [("g", "n1 had the fewest groups when the group was created")]
    assert [(e.group, e.rank, e.why) for e in found.elsewhere] == [
        ("other", 0, "n1 is not a possible owner of resource disk")
    ]
    assert not found.leaving


def test_drained_node_explains_which_groups_remain_and_why() -> None:
    cluster = running()
    cluster.group("stays", locked_from_moving=True)
    cluster.assigned(1, "stays")
    cluster.node(1, paused=True, drain="d")
    cluster.carry_out()
    cluster.status(states="online")
    found = node(cluster, 1)
    assert found.leaving == (
        "g is moving to n2, but addr and site have not stopped yet",
        "stays cannot leave yet: locked_from_moving is set: the cluster does not move the group",
    )
    assert found.state_sentence == "n1 is draining, as requested"
    assert found.what_would_help == ("to let it take groups again: quorate node resume n1",)


def test_node_that_is_down_explains_the_proof_of_its_loss() -> None:
    cluster = running()
    cluster.member(2, up=False)
    found = node(cluster, 2)
    assert found.why_so == ("it was unreachable until its lease expired",)
    assert not found.elsewhere, "the state of the node is not repeated for each group"


def test_failed_resource_explains_its_dependency_and_its_remaining_restarts() -> None:
    cluster = web()
    cluster.assigned(1)
    cluster.status(states="failed")
    found = resource(cluster, "site")
    assert "it depends on addr, which is not online" in found.waits_for
    assert found.if_it_fails[0] == "it is restarted on its node, at most 3 times within 15 min"
    assert any("probation" in line for line in found.if_it_fails)


def test_resource_that_is_offline_by_request_waits_for_nothing() -> None:
    cluster = running()
    cluster.intent(persistent_state=True, own_states={"site": False})
    found = resource(cluster, "site")
    assert found.why_so[0] == "it is stopped on request"
    assert not found.waits_for
    assert found.what_would_help == ("quorate resource start site",)


def test_manual_move_is_explained_only_while_it_prevents_a_failback() -> None:
    cluster = web()
    cluster.group(preferred_owners=(1, 2), auto_failback_type=1)
    by_hand = tuple(Reason(code="moved_by_hand", node=node, detail=f"{node}.a") for node in (1, 2))

    def barred() -> list[str]:
        cluster.status()
        return [words for words in group(cluster).why_here if words.startswith("it does not go back")]

    cluster.assigned(2, cause="moved", no_failback_to=by_hand)
    assert barred() == ["it does not go back: somebody moved the group, and n1 has not restarted since then"]
    cluster.assigned(1, cause="moved", no_failback_to=by_hand)
    assert barred() == [], "it is on the best owner"
    cluster.assigned(2, cause="moved", no_failback_to=by_hand)
    cluster.member(1, incarnation_id="b")
    assert barred() == [], "that node has been restarted"


def test_explanation_proposes_to_end_maintenance_before_a_group_is_started() -> None:
    cluster = web()
    cluster.assigned(1)
    cluster.status(states="offline")
    cluster.intent(persistent_state=False)
    cluster.node(1, maintenance=Maintenance(author="ann", reason="disks"))
    assert group(cluster).what_would_help == (
        "end the maintenance first: quorate node maintenance n1 --off",
        "quorate group start g",
    )


def test_remedy_for_a_failed_resource_is_not_proposed_for_a_resource_that_still_starts() -> None:
    cluster = running()
    cluster.status(
        resources={"addr": ResourceStatus(state="failed", exhausted=True), "site": ResourceStatus(state="starting")}
    )
    found = group(cluster)
    (failed, starting) = found.why_not_running
    assert ("addr" in failed, "site" in starting) == (True, True)
    assert found.remedies_for(failed) == found.what_would_help
    assert found.remedies_for(starting) == ()


def test_last_failure_stays_visible_after_the_failures_were_reset() -> None:
    cluster = running()
    cluster.status(resources={"addr": ResourceStatus(state="online", last_failure="exit 1")})
    assert resource(cluster, "addr").failures == ("earlier failures on n1, last error: exit 1",)
