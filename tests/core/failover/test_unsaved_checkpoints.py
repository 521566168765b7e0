"""A planned move never gives the next owner older checkpoint files than the present owner has."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.model import keys
from quorate.model.backup.checkpoint import Checkpoint, CheckpointState
from quorate.model.resources.workload import GroupMoveRequest, Reason, ResourceFlags, ResourceStatus

UNSAVED = Reason(code="checkpoint_unsaved", node=1, subject="/srv/state")


def running(*, problem: str = "") -> Cluster:
    cluster = Cluster()
    cluster.group()
    cluster.resource("r", checkpoints=(Checkpoint(id="c", path="/srv/state"),))
    cluster.put(keys.checkpoint_key("r", "c"), CheckpointState(chunks=1, problem=problem))
    cluster.assigned(1)
    cluster.status()
    return cluster


def ask(cluster: Cluster, how: str) -> None:
    if how == "move":
        cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", to=2))
    else:
        cluster.node(1, drain="d", paused=True)


def test_move_with_a_checkpoint_that_is_too_large_ends_without_a_stop() -> None:
    cluster = running(problem="too large")
    ask(cluster, "move")
    decision = cluster.decide()
    assert (decision.assignment.phase, decision.assignment.number) == ("run", 1)
    assert UNSAVED in decision.assignment.reasons
    assert decision.finishes_move is not None


def test_drain_waits_until_the_checkpoint_is_saved() -> None:
    cluster = running(problem="too large")
    ask(cluster, "drain")
    assert (cluster.decide(), cluster.decision_result().waits) == (None, (UNSAVED,))
    cluster.put(keys.checkpoint_key("r", "c"), CheckpointState(chunks=1))
    assert cluster.carry_out().phase == "stop"


@pytest.mark.parametrize("how", ["move", "drain"])
def test_group_starts_again_on_its_owner_after_a_failed_last_save(how: str) -> None:
    cluster = running()
    ask(cluster, how)
    assert cluster.carry_out().phase == "stop"
    flags = ResourceFlags(unsaved_checkpoint="/srv/state")
    cluster.status(stopped=True, resources={"r": ResourceStatus(state="offline", flags=flags)})
    assert (cluster.decide().finishes_move is not None) == (how == "move")
    made = cluster.carry_out()
    assert (made.phase, made.owner, UNSAVED in made.reasons) == ("run", 1, True)
    cluster.intent(persistent_state=True)
    cluster.status()
    assert cluster.decide() is None, "a drain does not stop the group again and again"
    ask(cluster, "move")
    assert cluster.carry_out().phase == "stop"


@pytest.mark.parametrize("event", ["node is lost", "node stops", "resource fails"])
def test_failover_does_not_wait_for_a_checkpoint(event: str) -> None:
    cluster = running(problem="too large")
    match event:
        case "node is lost":
            cluster.member(1, up=False)
        case "node stops":
            cluster.node(1, stopping=True)
        case _:
            cluster.status(states="failed", gives_up=Reason(code="resource_failed_for_good"))
    made = cluster.carry_out()
    assert (made.to or made.owner) != 1
