"""Nodes that keep running without a majority, and what a node that stays suspected for hours does to other work."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster
from simulator.keep_running.runs import run_keep_running
from simulator.keep_running.world import FencedWorld
from simulator.options import FaultKind, Options

from quorate.control.backup.restore_plan import groups_to_stop
from quorate.control.execution.change import ChangeContext
from quorate.control.groups.group import delete_group
from quorate.core.housekeeping.key_rotation import rotation_participants
from quorate.core.membership.eviction_steps import NO_EVICTION_STEP, next_eviction_step, vote_removal_obstacle
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import SuspicionRecord
from quorate.model.cluster.nodes import EvictionRequest, NodeSpec
from quorate.model.problems import Refused
from quorate.model.resources.workload import GroupMoveRequest, GroupStatus, ResourceStatus

HOURS_LATER_S = 12 * 3600.0


@pytest.mark.slow
@pytest.mark.no_cover
@pytest.mark.parametrize("seed", [1, 12, 13, 74, 77])
def test_nodes_that_keep_running_keep_every_promise(seed: int) -> None:
    """Seed 74 is a cold start in a maintenance, after which `confirm-off` once refused the lost coordinator.

    In seed 77, an upgrade costs the coordinator its lease again while it waits for the last link.
    """
    assert not run_keep_running(seed).problem


@pytest.mark.slow
@pytest.mark.no_cover
@pytest.mark.parametrize(
    ("fault", "at_s"), [("kill_service", 3.0), ("kill_service", 6.9), ("kill_service", 8.0), ("replace_programs", 8.0)]
)
def test_daemons_that_restart_during_an_outage_still_wait_for_the_last_link(fault: FaultKind, at_s: float) -> None:
    world = FencedWorld(Options(seed=0, groups=1))
    world.set_keep_running(is_on=True)
    world.await_flags()
    world.sleep(1.0)
    world.protected = set(world.nodes)
    world.fault("silence", 1, 2, for_s=7.0)
    world.fault("silence", 3, for_s=12.0)
    world.sleep(at_s)
    world.fault(fault, 1, 2, for_s=0.05)
    world.sleep(13.0 - at_s)
    assert world.whole()


@pytest.mark.slow
@pytest.mark.no_cover
def test_node_that_is_heard_again_is_not_fenced_while_its_daemon_restarts() -> None:
    world = FencedWorld(Options(seed=0, groups=1, service_start_s=3.0))
    world.set_keep_running(is_on=True)
    world.await_flags()
    world.sleep(1.0)
    world.protected, node = set(world.nodes), world.coordinator % 3 + 1
    world.fault("kill_service", node)
    world.fault("pause_sentinel", node, for_s=0.5)
    world.sleep(1.4)
    assert node in world.records().authority.awaiting_fencing()
    world.expect("the daemon", world.whole, 6.0)


@pytest.fixture(params=[False, True], ids=["plain", "replicated"])
def cluster(request: pytest.FixtureRequest) -> Cluster:
    """Three nodes. Node 3 runs a group, and waits for fencing."""
    made = Cluster()
    made.group()
    made.resource("r", is_replicated=request.param)
    made.assigned(3)
    made.status()
    suspicion = SuspicionRecord(id="s", author=1, epoch=1)
    made.put(
        keys.member_key(3), replace(made.view.authority.members[3].record, keeps_running=True, suspicion=suspicion)
    )
    return made


def test_group_of_an_unfenced_node_gets_no_new_owner_by_a_move_or_a_drain(cluster: Cluster) -> None:
    assert cluster.decide(wall_s=HOURS_LATER_S) is None
    cluster.node(3, paused=True, drain="d", eviction=EvictionRequest(id="e", author="a", force=True))
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=1))
    for wall_s in (HOURS_LATER_S * step for step in range(1, 5)):
        if cluster.decide(wall_s=wall_s) is not None:
            assert cluster.carry_out(wall_s=wall_s).owner == 3


def test_group_of_an_unfenced_node_is_neither_deleted_nor_restored(cluster: Cluster) -> None:
    cluster.status(states="offline")  # the node may have started the group after this report
    cluster.intent(persistent_state=False)
    context, specs = ChangeContext("a", "", "", HOURS_LATER_S, "id", "audit"), {keys.SPEC_RESOURCE + "r": None}
    assert groups_to_stop(cluster.view, specs)
    with pytest.raises(Refused):
        delete_group(cluster.view, "g", context, with_resources=True)
    cluster.member(3, up=False)
    cluster.assigned(1, number=2)
    status = GroupStatus(
        group="g",
        incarnation="1.a",
        number=2,
        resources={"r": ResourceStatus(state="offline")},
        intent=cluster.revision,
    )
    cluster.put(keys.group_status_key(1, "g"), status)
    assert not groups_to_stop(cluster.view, specs)
    assert delete_group(cluster.view, "g", context, with_resources=True).writes


def test_forced_eviction_waits_until_the_node_is_fenced(cluster: Cluster) -> None:
    cluster.node(3, eviction=EvictionRequest(id="e", author="a", force=True))
    cluster.put(f"{keys.SPEC_NODE}3", NodeSpec(node=3, name="n3", votes=0))
    assert next_eviction_step(cluster.view, 3, None, (), "", HOURS_LATER_S) == NO_EVICTION_STEP
    cluster.member(3, up=False)
    assert next_eviction_step(cluster.view, 3, None, (), "", HOURS_LATER_S) != NO_EVICTION_STEP


def test_healthy_node_keeps_its_vote_while_another_one_waits_for_fencing(cluster: Cluster) -> None:
    assert vote_removal_obstacle(cluster.view, 2)
    cluster.member(3)
    assert not vote_removal_obstacle(cluster.view, 2)


def test_key_rotation_does_not_lock_out_a_node_that_may_still_run_groups(cluster: Cluster) -> None:
    assert rotation_participants(cluster.view) == {1, 2, 3}
    cluster.member(3, up=False)
    assert rotation_participants(cluster.view) == {1, 2}
