"""A drill begins only if no group would stay offline, and is stopped if the cluster is not safe any more."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.drills import (
    DRILL_TIMEOUT_S,
    DrillOutcome,
    drill_outcome,
    drill_violations,
    next_scheduled_drill_node,
    with_drill_drain,
    with_drill_outcome,
    without_drill_drain,
)
from quorate.core.incidents.interruptions import EndedInterruption
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.drills import Drill, DrillDowntime, DrillKind
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.membership import NodeFailureHistory, SuspicionRecord, WatchdogStatus
from quorate.model.cluster.nodes import ClusterSpec, NodeIntent
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.monitoring.availability import Interruption
from quorate.model.resources.workload import ResourceStatus

BEGAN_S = 1000.0
DRAIN = Drill(id="d", kind="drain", node=1, requested_s=990.0, state="running", began_s=BEGAN_S, incarnation="1.a")
AWAY = EndedInterruption("g", Interruption(since_s=BEGAN_S - 1, cause="node_failure"), BEGAN_S + 2)


@pytest.fixture
def cluster() -> Cluster:
    """Three nodes that can restart. Group g works on node 1."""
    made = Cluster(3)
    made.put(keys.SPEC_CLUSTER, ClusterSpec(name="alpha", id="x", quarantine_threshold=3))
    made.put(keys.node_status_key(1, "software"), SoftwareInfo(can_restart=True))
    made.group()
    made.resource("r")
    made.assigned(1)
    made.status()
    return made


def against(cluster: Cluster, kind: DrillKind = "drain") -> list[str]:
    return [
        one.code
        for one in drill_violations(cluster.view, replace(DRAIN, kind=kind, resource="r"), DecisionTime(BEGAN_S))
    ]


@pytest.mark.parametrize(("ago_s", "codes"), [(899.0, ["drill_without_restart"]), (901.0, [])])
def test_crash_drill_waits_only_for_the_end_of_the_restart_period(
    cluster: Cluster, ago_s: float, codes: list[str]
) -> None:
    cluster.status(resources={"r": ResourceStatus(state="online", restarts=3, failed_at_s=BEGAN_S - ago_s)})
    assert against(cluster, "crash") == codes


def test_drill_begins_only_if_the_whole_cluster_works_and_no_group_would_stay_offline(cluster: Cluster) -> None:
    kinds: tuple[DrillKind, ...] = ("drain", "crash", "kill", "isolate")
    for kind in kinds:
        assert against(cluster, kind) == []
    cluster.resource("r", restart_action=0)
    assert against(cluster, "crash") == ["drill_without_restart"]
    cluster.resource("r", possible_owners=(1,))
    assert against(cluster) == ["drill_leaves_groups"]
    cluster.resource("r")
    cluster.group(locked_from_moving=True)
    assert (against(cluster), against(cluster, "kill")) == (["drill_group_stays"], [])
    cluster.group()
    cluster.status(states="failed")
    cluster.node(2, paused=True)
    cluster.put(keys.DRILL + "other", replace(DRAIN, id="other"))
    assert against(cluster) == ["drill_under_way", "drill_node_not_ready", "drill_group_not_online"]


def test_failures_that_lead_to_no_quarantine_prevent_no_drill(cluster: Cluster) -> None:
    for failures in ((900.0,), (-5000.0, -4000.0)):
        cluster.put(f"{keys.NODE_FAILURES}1", NodeFailureHistory(failures=failures))
        assert against(cluster, "kill") == []


def test_node_is_not_killed_or_isolated_if_it_could_stay_away(cluster: Cluster) -> None:
    cluster.put(keys.node_status_key(1, "software"), SoftwareInfo())
    cluster.put(keys.node_status_key(1, "watchdog"), WatchdogStatus(incarnation="1.a", timeout_s=5.0))
    cluster.put(f"{keys.NODE_FAILURES}1", NodeFailureHistory(failures=(800.0, 900.0)))
    cluster.put(f"{keys.SPEC_FENCE_DEVICE}pdu", FenceDevice(name="pdu", agent="fence_apc", plugs={"1": "7"}))
    known = ["drill_after_failures", "drill_fences_node"]
    assert against(cluster, "kill") == [*known, "node_cannot_restart", "drill_watchdog"]
    assert against(cluster, "isolate") == known
    assert against(cluster, "drain") == []
    two = Cluster(2)
    two.view.authority.voters = frozenset({1, 2})
    assert against(two, "isolate") == ["drill_loses_majority", "drill_needs_majority"]


def test_drill_ends_when_the_cluster_works_again_and_its_result_has_the_times(cluster: Cluster) -> None:
    assert drill_outcome(cluster.view, DRAIN, (), BEGAN_S + 1) is None, "the node still has its group"
    cluster.assigned(2, number=2, cause="drained")
    assert drill_outcome(cluster.view, DRAIN, (), BEGAN_S + 1) is None, "the group does not work yet"
    cluster.status()
    ending = drill_outcome(cluster.view, DRAIN, (), BEGAN_S + 2)
    assert ending == DrillOutcome("succeeded")
    earlier = replace(AWAY.interruption, since_s=BEGAN_S - 60)
    done = with_drill_outcome(
        cluster.view, DRAIN, ending, (AWAY, EndedInterruption("g", earlier, BEGAN_S - 50)), BEGAN_S + 2
    )
    assert (done.state, done.groups) == ("succeeded", (DrillDowntime(name="g", downtime_ms=3000),))
    killed = replace(DRAIN, kind="kill")
    assert drill_outcome(cluster.view, killed, (), BEGAN_S + 2) is None, "the node was not killed yet"
    cluster.member(1, incarnation_id="b")
    assert drill_outcome(cluster.view, killed, (), BEGAN_S + 2) == DrillOutcome("succeeded")
    crash = replace(DRAIN, kind="crash", resource="r")
    assert drill_outcome(cluster.view, crash, (), BEGAN_S + 2) is None
    assert drill_outcome(cluster.view, crash, (AWAY,), BEGAN_S + 2) == DrillOutcome("succeeded")
    late = drill_outcome(cluster.view, crash, (), BEGAN_S + 30)
    assert late is not None
    assert late.state == "failed"


def test_drill_is_stopped_and_undone_if_another_node_fails(cluster: Cluster) -> None:
    member = cluster.view.authority.members[3].record
    suspicion = SuspicionRecord(id="s", author=DRAIN.node, epoch=1)
    cluster.put(keys.member_key(3), replace(member, suspicion=suspicion))
    assert drill_outcome(cluster.view, DRAIN, (), BEGAN_S + 1) is None, "an isolated node suspects the others"
    cluster.put(keys.member_key(3), replace(member, suspicion=replace(suspicion, author=2)))
    ending = drill_outcome(cluster.view, DRAIN, (), BEGAN_S + 1)
    assert ending is not None
    assert (ending.state, ending.why) == (
        "interrupted",
        "the cluster was not safe any more: n3 is suspected to have failed",
    )
    intent = with_drill_drain(NodeIntent(), DRAIN, BEGAN_S)
    assert (intent.paused, intent.drain) == (True, "d")
    undone = without_drill_drain(intent, DRAIN)
    assert undone is not None
    assert not undone.paused
    assert without_drill_drain(replace(intent, drain="by hand"), DRAIN) is None, (
        "somebody drained the node in the meantime"
    )


def test_scheduled_drills_take_the_nodes_in_turn(cluster: Cluster) -> None:
    day_s = 86_400.0
    assert next_scheduled_drill_node(cluster.view, 3, day_s) == 0
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", drill_interval_days=7))
    assert (next_scheduled_drill_node(cluster.view, 3, day_s), next_scheduled_drill_node(cluster.view, 4, day_s)) == (
        1,
        0,
    )
    cluster.put(keys.DRILL + "1", replace(DRAIN, id="1", requested_s=day_s, state="succeeded"))
    assert next_scheduled_drill_node(cluster.view, 3, 7 * day_s) == 0
    assert next_scheduled_drill_node(cluster.view, 3, 8 * day_s) == 2


def test_drill_fails_at_its_timeout_and_says_what_has_not_happened(cluster: Cluster) -> None:
    assert drill_outcome(cluster.view, DRAIN, (), BEGAN_S + DRILL_TIMEOUT_S - 1) is None
    stays = DrillOutcome("failed", "the node did not execute it, or did not return in time")
    assert drill_outcome(cluster.view, DRAIN, (), BEGAN_S + DRILL_TIMEOUT_S) == stays
    cluster.assigned(2, number=2)
    idle = DrillOutcome("failed", "these groups did not work again in time: g")
    assert drill_outcome(cluster.view, DRAIN, (), BEGAN_S + DRILL_TIMEOUT_S) == idle
