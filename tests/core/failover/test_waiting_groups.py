"""Test groups that wait: on hold, after a cold start, for a failback window, for people."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.failover.batch import decide_batch
from quorate.core.failover.cold_start import build_formation_record
from quorate.core.failover.decision import NO_CHANGE
from quorate.core.failover.failback import is_in_failback_window
from quorate.core.network.blocked_heartbeats import BlockedPairTimers
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import ClusterFormationRecord, CoordinatorRecord, JoinRequest, MemberRecord
from quorate.model.cluster.nodes import ClusterIntent, ClusterSpec, NodeSpec
from quorate.model.cluster.topology import HeartbeatPathsStatus
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.workload import (
    CORE_GROUP_ID,
    GroupMoveRequest,
    GroupStatus,
    Reason,
    ResourceFlags,
    ResourceStatus,
)

FAILED = Reason(code="resource_failed_for_good", subject="r")


def owned(owner: int, nodes: int = 3, **spec: object) -> Cluster:
    """Return a cluster whose group has one resource and is online on that node."""
    cluster = Cluster(nodes)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.group(**spec)
    cluster.resource("r")
    cluster.assigned(owner)
    cluster.status()
    return cluster


def codes(reasons: tuple[Reason, ...]) -> list[str]:
    return [reason.code for reason in reasons]


# ------------------------------------------------------------------------------------------- cold start


def formed(cluster: Cluster, at_s: float, *expected_nodes: int) -> None:
    cluster.put(keys.CLUSTER_FORMATION, ClusterFormationRecord(epoch=1, at_s=at_s, expected_nodes=expected_nodes))


def test_group_waits_for_its_node_after_a_cold_start_and_then_starts_elsewhere() -> None:
    cluster = owned(3)
    formed(cluster, 1000.0, 3)
    cluster.member(3, up=False)
    waits = cluster.decision_result(wall_s=1100.0)
    assert (waits.decisions, codes(waits.waits), waits.next_check_s) == ((), ["waits_for_node"], 1120.0)
    made = cluster.carry_out(wall_s=1120.0)
    assert (made.owner, made.phase) == (1, "run")


def test_group_waits_for_its_preferred_owner_as_long_as_the_cluster_is_set_to() -> None:
    cluster = owned(1, preferred_owners=(3,))
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", cluster_group_wait_delay_s=300))
    formed(cluster, 1000.0, 3)
    cluster.member(1, incarnation_id="b")
    cluster.member(3, up=False)
    assert codes(cluster.decision_result(wall_s=1299.0).waits) == ["waits_for_node"]
    assert cluster.carry_out(wall_s=1300.0).phase == "run"


def test_group_waits_only_seconds_for_a_node_that_runs_but_is_not_admitted() -> None:
    """All machines had lost power, and a firewall dropped heartbeats. The groups were offline for two minutes."""
    cluster = owned(3)
    formed(cluster, 1000.0, 3)
    cluster.member(3, up=False)
    waits = cluster.decision_result(wall_s=1006.0, joining_since_s={3: 1005.0})
    assert (waits.decisions, codes(waits.waits), waits.next_check_s) == ((), ["waits_for_node"], 1007.0)
    assert cluster.decision_result(wall_s=1015.0, joining_since_s={3: 1005.0}).decisions


def test_group_does_not_wait_for_a_node_whose_heartbeats_are_blocked() -> None:
    cluster = owned(3)
    formed(cluster, 1000.0, 3)
    cluster.member(3, up=False)
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b"))
    cluster.put(keys.node_status_key(1, "paths"), HeartbeatPathsStatus(node=1, incarnation="1.a"))
    assert codes(cluster.decision_result(wall_s=1001.0, joining_since_s={3: 1000.0}).waits) == ["waits_for_node"]
    cluster.view.observed = replace(
        cluster.view.observed, blocked_pairs=BlockedPairTimers().update(cluster.view, 0.0, timeout_s=0.0)
    )
    assert cluster.decision_result(wall_s=1001.0, joining_since_s={3: 1000.0}).decisions


def test_group_waits_only_seconds_for_its_node_if_the_machines_kept_running() -> None:
    """The only remaining node lost the store for a moment, and formed the cluster again beside a lost node."""
    cluster = owned(3, cold_start_setting=1)
    cluster.put(
        keys.CLUSTER_FORMATION,
        ClusterFormationRecord(epoch=1, at_s=1000.0, expected_nodes=(3,), machine_kept_running=True),
    )
    cluster.member(3, up=False)
    assert cluster.decision_result(wall_s=1001.0).next_check_s == 1010.0
    made = cluster.carry_out(wall_s=1010.0)
    assert (made.owner, made.phase) == (1, "run")


def test_group_starts_on_its_preferred_node_without_a_wait_for_its_last_node() -> None:
    cluster = owned(3, preferred_owners=(2,))
    formed(cluster, 1000.0, 2, 3)
    cluster.member(3, up=False)
    assert cluster.carry_out(wall_s=1001.0).owner == 2


@pytest.mark.parametrize("why", ["not awaited", "asked for", "lost later"])
def test_group_starts_immediately_if_its_node_is_not_awaited_or_somebody_asked(why: str) -> None:
    cluster = owned(3)
    if why != "lost later":
        formed(cluster, 1000.0, *(() if why == "not awaited" else (3,)))
    else:
        formed(cluster, 1000.0, 3)
        cluster.assigned(3, number=2)
    cluster.member(3, up=False)
    if why == "asked for":
        cluster.intent(persistent_state=True, clear_failures=1)
    assert cluster.carry_out(wall_s=1001.0).phase == "run"


def test_cold_start_setting_keeps_a_group_offline_until_somebody_asks_for_it() -> None:
    cluster = owned(3, cold_start_setting=1)
    formed(cluster, 1000.0)
    cluster.member(3, up=False)
    made = cluster.carry_out(wall_s=1001.0)
    assert (made.owner, made.phase) == (1, "hold")
    cluster.status(states="offline", stopped=True)
    assert codes(cluster.decision_result().waits) == ["cold_start_off"]
    cluster.intent(persistent_state=True, clear_failures=1)
    assert cluster.carry_out().phase == "run"


def test_group_stays_offline_if_ignore_persistent_state_on_startup_is_set() -> None:
    cluster = owned(3)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", ignore_persistent_state_on_startup=True))
    formed(cluster, 1000.0)
    cluster.member(3, up=False)
    made = cluster.carry_out(wall_s=1001.0)
    assert (made.phase, "all_stay_offline" in codes(made.reasons)) == ("hold", True)


def test_core_group_is_decided_first_and_starts_although_all_other_groups_stay_offline() -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", ignore_persistent_state_on_startup=True))
    for group, priority in (("a", 4000), (CORE_GROUP_ID, 0)):
        cluster.group(group, priority=priority)
        cluster.resource(f"{group}-r", group)
        cluster.assigned(2, group)
    formed(cluster, 1000.0)
    cluster.member(2, up=False)
    batch = decide_batch(cluster.view, ("a", CORE_GROUP_ID), DecisionTime(1001.0), take=lambda *_: True)
    found = [(decision.assignment.group, decision.assignment.phase) for decision in batch.decisions]
    assert found == [(CORE_GROUP_ID, "run"), ("a", "hold")]


def test_group_with_priority_0_changes_its_owner_and_starts_only_on_request() -> None:
    cluster = owned(3, priority=0)
    cluster.member(3, up=False)
    made = cluster.carry_out()
    assert (made.owner, made.phase) == (1, "hold")
    cluster.status(states="offline", stopped=True)
    cluster.intent(persistent_state=True, clear_failures=1)
    assert cluster.carry_out().phase == "run"


def forms(cluster: Cluster) -> None:
    """Let node 1 form the cluster. Its member record then changes again, as when it clears a late suspicion."""
    cluster.put(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=1, has_formed=True))
    cluster.member(1)


def test_coordinator_records_awaited_nodes_after_forming_but_not_after_a_takeover() -> None:
    cluster = owned(1)
    cluster.member(2, up=False)
    assert build_formation_record(cluster.view, 1, 5.0) is None
    forms(cluster)
    assert build_formation_record(cluster.view, 1, 5.0) == ClusterFormationRecord(
        epoch=1, at_s=5.0, expected_nodes=(3,)
    )


def test_groups_do_not_wait_for_a_node_that_was_stopped_before_the_power_failed() -> None:
    """A node was off for repair, and the power failed: the groups that prefer it started two minutes late."""
    cluster = owned(1)
    cluster.put(keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a", proof="released"))
    forms(cluster)
    found = build_formation_record(cluster.view, 1, 5.0)
    assert found is not None
    assert found.expected_nodes == (3,)
    cluster.put(keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="released"))
    found = build_formation_record(cluster.view, 1, 5.0)
    assert found is not None
    assert found.expected_nodes == (2, 3), "the whole cluster was stopped"


# ------------------------------------------------------------------------------------------- lack of capacity


def test_group_with_enforced_anti_affinity_waits_until_the_other_group_is_offline() -> None:
    cluster = owned(2, 2, anti_affinity_class_names=("twins",), anti_affinity_enforced=True)
    cluster.group("other", anti_affinity_class_names=("twins",))
    cluster.assigned(1, "other")
    cluster.member(2, up=False)
    made = cluster.carry_out()
    assert (made.owner, made.phase) == (1, "hold")
    cluster.status(states="offline", stopped=True)
    assert codes(cluster.decision_result().waits) == ["anti_affinity", "node_down"]
    cluster.intent("other", persistent_state=False)
    assert cluster.carry_out().phase == "run"


def test_waiting_group_is_assigned_only_to_a_possible_owner() -> None:
    cluster = owned(2, 3, demand={"memory": 8})
    cluster.resource("r", possible_owners=(2, 3))
    cluster.member(2, up=False)
    made = cluster.decide()
    assert made is not None
    assert (made.assignment.owner, made.assignment.phase) == (3, "hold")
    cluster.resource("r", possible_owners=(2,))
    assert cluster.decide() is None
    assert set(codes(cluster.decision_result().waits)) == {"not_possible_owner", "node_down"}


def test_group_preempts_one_of_lower_priority_which_returns_when_there_is_room() -> None:
    cluster = owned(2, 2, priority=2500, demand={"memory": 8})
    cluster.put(f"{keys.SPEC_NODE}1", NodeSpec(node=1, name="n1", capacity={"memory": 10}))
    cluster.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", capacity={"memory": 10}))
    cluster.group("low", priority=1000, demand={"memory": 4})
    cluster.resource("lr", "low")
    cluster.assigned(1, "low")
    cluster.status("low")
    cluster.member(2, up=False)
    made = {decision.assignment.group: decision.assignment for decision in cluster.decision_result().decisions}
    assert (made["low"].phase, made["low"].cause, made["g"].phase) == ("hold", "preempted", "hold")
    for group, assignment in made.items():
        cluster.put(keys.ASSIGNMENT + group, assignment)
    cluster.status(states="offline", stopped=True)
    assert cluster.decision_result().decisions == ()  # the room is not free yet, and no other group must stop
    cluster.status("low", states="offline", stopped=True)
    assert cluster.carry_out().phase == "run"
    assert codes(cluster.decision_result("low").waits) == ["lacks_capacity", "node_down"]
    cluster.member(2, incarnation_id="b")
    assert (cluster.carry_out("low").owner, cluster.view.assignments["low"].record.phase) == (2, "run")


def test_room_made_for_a_group_is_not_taken_by_a_group_of_lower_priority() -> None:
    """Otherwise the lower group would be preempted again, another one would return meanwhile, and so on without end."""
    cluster = owned(1, 3, priority=2000, demand={"memory": 3})
    for node in (1, 2, 3):
        cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", capacity={"memory": 4}))
    for group, node, priority in (("lesser", 1, 1000), ("wide", 2, 2000), ("equal", 3, 2000), ("least", 3, 0)):
        cluster.group(group, priority=priority, demand={"memory": 2 if group == "wide" else 1})
        cluster.resource(f"{group}r", group)
        cluster.assigned(node, group)
        cluster.status(group)
    cluster.member(1, up=False)
    batches = []
    for _ in range(9):
        found = decide_batch(cluster.view, cluster.view.groups, DecisionTime(1000.0), take=lambda *_: True)
        batches.append({one.assignment.group: (one.assignment.phase, one.assignment.owner) for one in found.decisions})
        for one in found.decisions:
            cluster.put(keys.ASSIGNMENT + one.assignment.group, one.assignment)
            runs = one.assignment.phase == "run"
            cluster.status(one.assignment.group, states="online" if runs else "offline", stopped=not runs)
    assert batches[0] == {"g": ("hold", 2), "least": ("hold", 3), "lesser": ("run", 2)}
    assert batches[1] == {"g": ("run", 3), "least": ("run", 2)}
    assert not any(batches[2:])


# ------------------------------------------------------------------------------------------- failback


@pytest.mark.parametrize(
    ("start", "end", "hours"),
    [
        (-1, -1, range(24)),
        (3, -1, range(24)),
        (-1, 3, range(24)),
        (5, 5, range(24)),
        (8, 17, range(8, 17)),
        (22, 6, [*range(22, 24), *range(6)]),
    ],
)
def test_failback_window_may_pass_midnight_and_needs_both_a_start_and_an_end(
    start: int, end: int, hours: object
) -> None:
    assert [hour for hour in range(24) if is_in_failback_window(start, end, hour)] == sorted(hours)


def test_group_waits_for_its_failback_window() -> None:
    cluster = owned(2, preferred_owners=(1,), auto_failback_type=1, failback_window_start=22, failback_window_end=6)
    waits = cluster.decision_result(hour=15, next_hour_s=1500.0)
    assert (waits.decisions, codes(waits.waits), waits.next_check_s) == ((), ["failback_window"], 1500.0)
    assert cluster.decision_result(hour=22).decisions[0].assignment.to == 1
    cluster.member(1, up=False)
    assert cluster.decision_result(hour=22).decisions == (), "the preferred owner was lost meanwhile"


def test_group_fails_back_only_to_a_node_that_has_been_up_long_enough() -> None:
    cluster = owned(2, preferred_owners=(1,), auto_failback_type=1, failback_stable_s=60)
    waits = cluster.decision_result(wall_s=1000.0, up_since_s={1: 970.0})
    assert (waits.decisions, waits.next_check_s) == ((), 1030.0)
    assert cluster.decision_result(wall_s=1030.0, up_since_s={1: 970.0}).decisions


def test_groups_fail_back_to_a_node_one_at_a_time() -> None:
    cluster = owned(2, preferred_owners=(1,), auto_failback_type=1)
    cluster.group("other", preferred_owners=(1,), auto_failback_type=1)
    cluster.assigned(2, "other", phase="stop", to=1, cause="failback")
    assert codes(cluster.decision_result().waits) == ["failback_one_by_one"]


def test_failback_waits_until_other_groups_free_the_capacity_of_the_node() -> None:
    cluster = owned(2, preferred_owners=(1,), auto_failback_type=1, demand={"memory": 1})
    for node in (1, 2):
        cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", capacity={"memory": 1}))
    cluster.group("other", demand={"memory": 1})
    cluster.assigned(1, "other")
    assert codes(cluster.decision_result().waits) == ["failback_barred", "lacks_capacity"]
    cluster.intent("other", persistent_state=False)
    assert cluster.carry_out().to == 1
    cluster.member(1, up=False)
    cluster.assigned(2, number=3)
    cluster.status()
    assert cluster.decision_result() == NO_CHANGE, "a node that is down tells by itself when it is back"


def test_drained_group_returns_only_if_its_node_is_told_to_take_groups_back() -> None:
    cluster = owned(1)
    cluster.node(1, paused=True, drain="d")
    away = cluster.carry_out()
    cluster.status(states="offline", stopped=True)
    assert (away.cause, cluster.carry_out().drained_from) == ("drained", 1)
    cluster.status()
    cluster.node(1)
    assert cluster.decide() is None
    cluster.node(1, failback_after_drain="x")
    assert cluster.carry_out().to == 1
    cluster.status(states="offline", stopped=True)
    cluster.carry_out()
    cluster.status()
    assert cluster.decide() is None


# ------------------------------------------------------------------------------------------- moves


def test_moved_group_returns_if_it_cannot_come_online_on_the_target() -> None:
    cluster = owned(1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2, return_on_error=True))
    cluster.carry_out()
    cluster.status(states="offline", stopped=True)
    assert cluster.carry_out().returns_to == 1
    cluster.intent(persistent_state=True)
    cluster.status(states="failed", gives_up=FAILED)
    back = cluster.carry_out()
    assert (back.to, back.cause, back.failovers) == (1, "returned", ())


def test_moved_group_returns_at_its_first_failure_until_it_has_run_for_a_moment() -> None:
    cluster = owned(1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2, return_on_error=True))
    cluster.carry_out()
    cluster.status(states="offline", stopped=True)
    cluster.carry_out()
    cluster.intent(persistent_state=True)
    cluster.status(changed_at_s=1000.0)
    assert cluster.decide(wall_s=1001.0) is None, "a program that rejects its settings is online for a moment"
    assert cluster.decide(wall_s=1002.0).assignment.returns_to == 0
    restarting = ResourceStatus(state="starting", restarts=1, last_failure="it exited")
    cluster.status(resources=dict.fromkeys(cluster.view.resources_of["g"], restarting))
    back = cluster.carry_out()
    assert (back.to, back.cause, back.reasons[0].detail) == (1, "returned", "it exited")


def test_failure_after_a_completed_move_is_a_failover_and_not_a_return() -> None:
    cluster = owned(1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2, return_on_error=True))
    cluster.carry_out()
    cluster.status(states="offline", stopped=True)
    cluster.carry_out()
    cluster.intent(persistent_state=True)
    cluster.status()
    assert cluster.carry_out().returns_to == 0
    cluster.status(gives_up=FAILED)
    assert cluster.carry_out().cause == "resource_failed"


def test_queued_move_waits_until_the_target_can_take_the_group() -> None:
    cluster = owned(1)
    cluster.node(2, paused=True)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2, queue=True))
    assert codes(cluster.decision_result().waits) == ["move_queued", "node_paused"]
    cluster.node(2)
    assert cluster.carry_out().to == 2


@pytest.mark.parametrize("stopped", [False, True])
def test_cancelled_move_keeps_the_group_on_its_node(stopped: bool) -> None:
    cluster = owned(1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    cluster.carry_out()
    cluster.status(states="offline" if stopped else "online", stopped=stopped)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="x", cancels=True))
    decision = cluster.decide()
    assert decision is not None
    made = decision.assignment
    assert (made.owner, made.phase, made.cause) == (1, "run", "cancelled")
    assert decision.finishes_move is not None


def test_cancelled_move_does_not_stop_a_drain() -> None:
    cluster = owned(1)
    cluster.node(1, paused=True, drain="d")
    assert cluster.carry_out().cause == "drained"
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="x", cancels=True))
    assert cluster.decide() is None
    cluster.status(states="offline", stopped=True)
    assert cluster.carry_out().owner == 2


def test_group_that_is_locked_from_moving_fails_over_but_is_not_moved_or_drained() -> None:
    cluster = owned(1, locked_from_moving=True)
    cluster.node(1, paused=True, drain="d")
    assert codes(cluster.decision_result().waits) == ["node_draining", "locked_from_moving"]
    cluster.node(1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    decision = cluster.decide()
    assert decision is not None
    assert "locked_from_moving" in codes(decision.assignment.reasons)
    cluster.intent(persistent_state=True)
    cluster.member(1, up=False)
    assert cluster.carry_out().owner == 2


def with_status(cluster: Cluster, **resource: object) -> None:
    """Record the owner's report about its one resource."""
    now = cluster.view.assignments["g"].record
    told = ResourceStatus(**{"state": "online", **resource})
    made = GroupStatus(group="g", incarnation=now.incarnation, number=now.number, resources={"r": told})
    cluster.put(keys.group_status_key(now.owner, "g"), made)


def test_group_with_a_locked_resource_is_not_drained_and_does_not_fail_back() -> None:
    cluster = owned(2, preferred_owners=(1,), auto_failback_type=1)
    with_status(cluster, flags=ResourceFlags(locked="copying"))
    assert cluster.decide() is None
    cluster.node(2, paused=True, drain="d")
    assert codes(cluster.decision_result().waits) == ["node_draining", "resource_locked"]
    with_status(cluster)
    assert cluster.carry_out().to == 1


@pytest.mark.parametrize("critical", [True, False])
def test_failed_resource_prevents_failback_only_if_it_is_critical(critical: bool) -> None:
    cluster = owned(2, preferred_owners=(1,), auto_failback_type=1)
    cluster.resource("r", critical=critical)
    with_status(cluster, state="failed", exhausted=True)
    assert (cluster.decide() is None) == critical


def test_drain_limit_delays_the_next_group_of_a_drained_node() -> None:
    cluster = owned(1)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", drain_limit=1))
    cluster.group("other")
    cluster.assigned(1, "other", phase="stop", to=2, cause="drained")
    cluster.node(1, paused=True, drain="d")
    assert codes(cluster.decision_result().waits) == ["node_draining", "drain_limit"]


@pytest.mark.parametrize("of", ["group", "node", "cluster"])
def test_failed_group_in_maintenance_stays_until_the_maintenance_time_is_over(of: str) -> None:
    cluster = owned(1)
    by = Maintenance(author="ann", until_s=2000.0)
    if of == "group":
        cluster.intent(persistent_state=True, maintenance=by)
    elif of == "node":
        cluster.node(1, maintenance=by)
    else:
        cluster.put(keys.INTENT_CLUSTER, ClusterIntent(maintenance=by))
    cluster.status(states="failed", gives_up=FAILED)
    for _ in range(2):
        waits = cluster.decision_result(wall_s=1999.0)
        assert (waits.decisions, codes(waits.waits), waits.next_check_s) == ((), ["in_maintenance"], 2000.0)
        assert cluster.decision_result(wall_s=2000.0).decisions
        cluster.member(1, up=False)  # the same is true if its owner is lost
