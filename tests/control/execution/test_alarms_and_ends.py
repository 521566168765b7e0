"""A command names the alarm of the store, and a wait knows when its request has been executed."""

from __future__ import annotations

import pytest
from in_memory.commands_run import make_group
from in_memory.node_in_memory import NodeInMemory
from in_memory.small_views import Cluster

from quorate.control.execution.executor import TemporarilyRefused
from quorate.control.execution.wait import until_node_stopped
from quorate.control.nodes.drills import until_drill_ended
from quorate.model import keys
from quorate.model.cluster.drills import Drill, DrillState


@pytest.mark.parametrize(
    ("alarm", "code"), [("NOSPACE", "store_full"), ("CORRUPT", "store_with_damaged_member"), ("NEW", "store_alarm")]
)
async def test_change_is_refused_with_the_alarm_of_the_store(world: NodeInMemory, alarm: str, code: str) -> None:
    world.engine.alarm = alarm
    with pytest.raises(TemporarilyRefused) as caught:
        await make_group(world)
    assert [problem.code for problem in caught.value.problems] == [code]


@pytest.mark.parametrize(
    ("state", "outcome"),
    [("running", "pending"), ("succeeded", "done"), ("failed", "failed"), ("interrupted", "failed")],
)
def test_wait_for_a_drill_is_done_only_if_the_drill_has_succeeded(state: DrillState, outcome: str) -> None:
    cluster = Cluster()
    assert until_drill_ended("d")(cluster.view) == "pending"
    cluster.put(keys.DRILL + "d", Drill(id="d", kind="drain", node=1, requested_s=1.0, state=state))
    assert until_drill_ended("d")(cluster.view) == outcome


def test_wait_for_the_stop_of_a_node_is_done_when_the_node_is_down() -> None:
    cluster = Cluster()
    cluster.member(2, up=False)
    assert [until_node_stopped(node)(cluster.view) for node in (1, 2)] == ["pending", "done"]
