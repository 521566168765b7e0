"""Test when a group moves to another node."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.failover.batch import decide_batch
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import JoinRequest
from quorate.model.records import StorePosition, WatchEvent
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.resources.workload import GroupMoveRequest, Reason

FAILED = Reason(code="resource_failed_for_good", subject="r")


def owned(owner: int, nodes: int = 3, **spec: object) -> Cluster:
    cluster = Cluster(nodes)
    cluster.group(**spec)
    cluster.resource("r")
    cluster.assigned(owner)
    cluster.status()
    return cluster


def test_a_new_group_gets_an_owner() -> None:
    cluster = Cluster()
    cluster.group(online=False)
    made = cluster.carry_out()
    assert (made.owner, made.cause) == (1, "created")


def test_group_that_was_deleted_and_comes_back_gets_a_higher_number() -> None:
    """Nodes refuse commands with a number that is lower than one they know."""
    cluster = Cluster()
    cluster.group(online=False)
    previous = cluster.carry_out()
    cluster.revision += 1
    cluster.view.apply(StorePosition(1, cluster.revision), [WatchEvent(f"{keys.ASSIGNMENT}g", None, cluster.revision)])
    assert cluster.carry_out().number > previous.number


def test_group_stays_on_its_node_if_nothing_has_changed() -> None:
    assert owned(1).decide() is None


def test_group_fails_over_immediately_when_its_node_is_lost() -> None:
    cluster = owned(3)
    cluster.member(3, up=False)
    made = cluster.carry_out()
    assert (made.owner, made.phase, made.cause) == (1, "run", "node_lost")
    assert Reason(code="owner_lost", node=3, detail="lease_over") in made.reasons
    assert cluster.decide() is None


def test_group_gets_a_new_assignment_when_its_owner_has_restarted() -> None:
    cluster = owned(2)
    cluster.member(2, incarnation_id="b")
    made = cluster.carry_out()
    assert made.number == 2
    assert made.incarnation != "2.a"


def test_failover_goes_to_the_next_preferred_owner() -> None:
    cluster = owned(2, preferred_owners=(1, 2, 3))
    cluster.status(gives_up=FAILED)
    made = cluster.carry_out()
    assert (made.phase, made.to) == ("stop", 3)


def test_failover_from_the_last_preferred_owner_that_is_up_goes_to_the_first() -> None:
    cluster = owned(2, preferred_owners=(1, 2, 3))
    cluster.member(3, up=False)
    cluster.status(gives_up=FAILED)
    assert cluster.carry_out().to == 1


@pytest.mark.parametrize(("lost", "owner"), [((2,), 3), ((2, 3), 1)])
def test_group_of_a_lost_node_goes_to_the_next_preferred_owner_that_is_up(lost: tuple[int, ...], owner: int) -> None:
    cluster = owned(2, nodes=4, preferred_owners=(1, 2, 3))
    for node in lost:
        cluster.member(node, up=False)
    assert cluster.carry_out().owner == owner


def test_group_fails_over_only_to_a_possible_owner_of_all_its_resources() -> None:
    cluster = owned(3, preferred_owners=(1, 2))
    cluster.resource("r2", possible_owners=(2, 3))
    cluster.status()
    cluster.member(3, up=False)
    made = cluster.carry_out()
    assert made.owner == 2
    assert Reason(code="not_possible_owner", node=1, subject="r2") in made.reasons


def test_group_of_a_lost_node_keeps_its_owner_if_no_other_node_can_own_it() -> None:
    cluster = owned(3)
    cluster.resource("r2", possible_owners=(3,))
    cluster.member(3, up=False)
    assert cluster.decide() is None


def test_moved_group_starts_on_the_target_only_after_the_source_has_stopped_it() -> None:
    cluster = owned(1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    stop = cluster.carry_out()
    assert (stop.owner, stop.phase, stop.to) == (1, "stop", 2)
    assert cluster.decide() is None
    cluster.status(states="stopping")
    assert cluster.decide() is None
    cluster.status(states="offline", stopped=True)
    run = cluster.carry_out()
    assert (run.owner, run.phase, run.number) == (2, "run", stop.number + 1)


def test_stop_report_for_an_older_assignment_does_not_complete_a_move() -> None:
    cluster = owned(1)
    cluster.status(states="offline", stopped=True)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    cluster.carry_out()
    assert cluster.decide() is None


def without_late_retries(cluster: Cluster) -> Cluster:
    for own, known in list(cluster.view.resources.items()):
        cluster.put(keys.SPEC_RESOURCE + own, replace(known.record, retry_period_on_failure_ms=UINT32_MAX))
    return cluster


def test_pauses_between_failovers_beyond_the_limit_double_up_to_ten_minutes() -> None:
    cluster, at_s = owned(1, nodes=2), 100.0
    for pause_s in (0, 30, 60, 120, 240, 480, 600, 600):
        cluster.status(states="failed", gives_up=FAILED)
        at_s += pause_s
        assert not pause_s or cluster.decide(wall_s=at_s - 1) is None
        assert cluster.carry_out(wall_s=at_s).phase == "stop"
        cluster.status(states="offline", stopped=True)
        assert cluster.carry_out(wall_s=at_s).phase == "run"


def test_failovers_without_late_retries_stop_at_the_threshold_for_the_period() -> None:
    cluster = without_late_retries(owned(1, nodes=2))
    cluster.status(gives_up=FAILED)
    assert cluster.carry_out(wall_s=100.0).to == 2
    cluster.status(states="offline", stopped=True)
    assert cluster.carry_out().owner == 2
    cluster.status(states="failed", gives_up=FAILED)
    assert cluster.decide(wall_s=200.0) is None
    assert cluster.decide(wall_s=100.0 + 6 * 3600 + 1) is not None


@pytest.mark.parametrize("threshold", [1, 4], ids=["below the default", "above the default"])
def test_group_fails_over_as_often_as_its_own_threshold_and_period_allow(threshold: int) -> None:
    cluster = without_late_retries(owned(1, nodes=3, failover_threshold=threshold, failover_period_h=2))
    for _ in range(threshold):
        cluster.status(states="failed", gives_up=FAILED)
        assert cluster.carry_out(wall_s=100.0).phase == "stop"
        cluster.status(states="offline", stopped=True)
        assert cluster.carry_out(wall_s=100.0).phase == "run"
    cluster.status(states="failed", gives_up=FAILED)
    assert cluster.decide(wall_s=100.0 + 2 * 3600 - 1) is None
    assert cluster.carry_out(wall_s=100.0 + 2 * 3600 + 1).phase == "stop"


@pytest.mark.parametrize("nodes", [2, 3, 5])
def test_group_may_fail_over_as_often_as_there_are_other_nodes_by_default(nodes: int) -> None:
    cluster = owned(1, nodes=nodes)
    for _ in range(nodes - 1):
        cluster.status(states="failed", gives_up=FAILED)
        assert cluster.carry_out().phase == "stop"
        cluster.status(states="offline", stopped=True)
        assert cluster.carry_out().phase == "run"
    cluster.status(states="failed", gives_up=FAILED)
    assert cluster.decide() is None


def test_group_with_failover_threshold_0_does_not_fail_over() -> None:
    cluster = owned(1, failover_threshold=0)
    cluster.status(states="failed", gives_up=FAILED)
    assert cluster.decide() is None


def test_moves_do_not_count_as_failovers() -> None:
    cluster = owned(1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    assert cluster.carry_out().failovers == ()


def test_group_without_preferred_owners_fails_over_to_the_node_with_fewest_groups() -> None:
    cluster = owned(3)
    cluster.group("h")
    cluster.assigned(1, "h")
    cluster.member(3, up=False)
    made = cluster.carry_out()
    assert made.owner == 2
    assert Reason(code="fewest_groups", node=2, detail="0") in made.reasons


def test_offline_group_of_a_lost_node_gets_a_new_owner() -> None:
    cluster = owned(3, online=False)
    cluster.member(3, up=False)
    made = cluster.carry_out()
    assert (made.owner, made.phase) == (1, "run")


@pytest.mark.parametrize("how", ["down", "paused", "stopping", "drain"])
def test_move_to_a_node_that_cannot_take_the_group_is_refused(how: str) -> None:
    cluster = owned(1)
    if how == "down":
        cluster.member(2, up=False)
    else:
        cluster.node(2, **{how: True if how != "drain" else "d"})
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    decision = cluster.decide()
    assert decision is not None
    assert (decision.assignment.owner, decision.assignment.number) == (1, 1)
    assert decision.finishes_move is not None


def test_move_without_a_target_goes_to_the_most_preferred_other_owner() -> None:
    cluster = owned(1, preferred_owners=(1, 3, 2))
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m"))
    assert cluster.carry_out().to == 3


def test_group_moves_to_another_node_when_its_node_is_drained() -> None:
    cluster = owned(1)
    cluster.node(1, paused=True, drain="d1")
    made = cluster.carry_out()
    assert (made.phase, made.to, made.cause, made.drained_from) == ("stop", 2, "drained", 1)


def test_drain_with_a_target_moves_the_group_to_that_node() -> None:
    cluster = owned(1)
    cluster.node(1, paused=True, drain="d1", drain_target=3)
    assert cluster.carry_out().to == 3


def test_a_paused_node_keeps_its_groups() -> None:
    cluster = owned(1)
    cluster.node(1, paused=True)
    assert cluster.decide() is None


def back(cluster: Cluster, node: int) -> None:
    cluster.member(node, up=False)
    cluster.carry_out()
    cluster.status()
    cluster.member(node, incarnation_id="b")


def test_group_fails_back_when_its_preferred_owner_returns() -> None:
    cluster = owned(1, preferred_owners=(1,), auto_failback_type=1)
    back(cluster, 1)
    made = cluster.carry_out()
    assert (made.phase, made.to, made.cause) == ("stop", 1, "failback")


def test_group_does_not_fail_back_if_failback_is_not_allowed() -> None:
    cluster = owned(1, preferred_owners=(1,))
    back(cluster, 1)
    assert cluster.decide() is None


def test_group_without_preferred_owners_does_not_fail_back() -> None:
    cluster = owned(1, auto_failback_type=1)
    back(cluster, 1)
    assert cluster.decide() is None


def test_group_does_not_fail_back_to_a_less_preferred_owner() -> None:
    cluster = owned(1, preferred_owners=(1, 2), auto_failback_type=1)
    assert cluster.decide() is None


def test_group_does_not_fail_back_to_a_paused_node() -> None:
    cluster = owned(1, preferred_owners=(1,), auto_failback_type=1)
    back(cluster, 1)
    cluster.node(1, paused=True)
    assert cluster.decide() is None


def test_group_does_not_fail_back_to_a_node_that_runs_but_is_not_admitted() -> None:
    cluster = owned(1, preferred_owners=(1,), auto_failback_type=1)
    cluster.member(1, up=False)
    cluster.carry_out()
    cluster.status()
    cluster.put(keys.join_request_key(1), JoinRequest(node=1, incarnation="1.b"))
    assert cluster.decide() is None
    cluster.member(1, incarnation_id="b")
    assert cluster.decide() is not None


def test_manually_moved_group_fails_back_only_after_its_preferred_owner_restarts() -> None:
    cluster = owned(1, preferred_owners=(1,), auto_failback_type=1)
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    cluster.carry_out()
    cluster.status(states="offline", stopped=True)
    cluster.carry_out()
    cluster.intent(persistent_state=True)
    cluster.status()
    assert cluster.decide() is None
    cluster.member(1, up=False)
    cluster.member(1, incarnation_id="b")
    assert cluster.carry_out().to == 1


def test_moving_group_goes_to_another_node_if_its_target_is_lost() -> None:
    cluster = owned(1)
    cluster.node(1, paused=True, drain="d1")
    assert cluster.carry_out().to == 2
    cluster.member(2, up=False)
    cluster.status(states="offline", stopped=True)
    made = cluster.carry_out()
    assert made.owner == 3
    assert Reason(code="node_down", node=2) in made.reasons


def test_full_batch_leaves_the_groups_with_lower_priority_for_the_next_one() -> None:
    cluster = Cluster()
    for name, priority in (("low", 1000), ("high", 3000), ("medium", 2000)):
        cluster.group(name, priority=priority)
    batch = decide_batch(cluster.view, ("low", "high", "medium"), DecisionTime(1000.0), take=lambda *_: False)
    assert [decision.assignment.group for decision in batch.decisions] == ["high"]
    assert batch.postponed == {"low", "medium"}
