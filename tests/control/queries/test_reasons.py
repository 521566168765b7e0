"""Views give reasons as sentences for people, and as data for programs that link to objects or translate."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.executor import DryRunFinished, execute, new_change_context
from quorate.control.groups import group as groups
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.queries.explain import explain_group_view
from quorate.control.queries.forecast import forecast_failures, preview_change, preview_node_loss
from quorate.control.queries.objects import show_group
from quorate.model.resources.workload import Reason
from quorate.schema.nodes import DrainRequest
from quorate.schema.objects import ReasonView

PAUSED = ReasonView(code="node_paused", node="node3", text="node3 is paused")


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "site")
        await run(made, lambda v, o: groups.start_group(v, "web", o))
        failed = Reason(code="resource_failed_for_good", subject="site", detail="no disk")
        chosen = Reason(code="preferred_owner", node=1, detail="1")
        await made.assign("web", 1, cause="resource_failed", reasons=(failed, chosen))
        await made.report_desired_states("web")
        await run(made, lambda v, o: nodes.pause_node(v, "node3", o))
        yield made


async def test_group_has_the_reasons_for_its_owner_as_data_beside_the_sentences(world: NodeInMemory) -> None:
    shown = show_group(world, "web")
    assert [(one.code, one.node, one.subject, one.detail) for one in shown.reason_data] == [
        ("resource_failed_for_good", "", "site", "no disk"),
        ("preferred_owner", "node1", "", "1"),
    ]
    assert tuple(one.text for one in shown.reason_data) == shown.reasons
    await make_group(world, "new")
    assert not show_group(world, "new").reason_data


async def test_explanation_of_a_group_has_the_reason_for_each_node_as_data(world: NodeInMemory) -> None:
    found = {one.node: one for one in explain_group_view(world, "web").nodes}
    assert found["node3"].reason_data == (PAUSED,)
    assert [one.node for one in found["node2"].reason_data] == ["node2"], "also for a node that can own the group"


async def test_preview_has_the_reasons_as_data_for_moves_and_for_groups_that_wait(world: NodeInMemory) -> None:
    change = new_change_context(world, "ann", "", preview=True)
    with pytest.raises(DryRunFinished) as previewed:
        await execute(world, lambda v, o: nodes.drain_node(v, "node1", DrainRequest(), o), change)
    move = preview_change(world, previewed.value.changed_view, "x").steps[0]
    assert [(one.code, one.node) for one in move.reason_data] == [("node_draining", "node1"), ("only_one", "node2")]
    assert tuple(one.text for one in move.reason_data) == move.why[1:], "the first sentence is the cause"
    await run(world, lambda v, o: nodes.pause_node(v, "node2", o))
    assert PAUSED in preview_node_loss(world, "node1").unserved[0].reason_data


async def test_forecast_has_its_many_reasons_only_as_sentences(world: NodeInMemory) -> None:
    move = forecast_failures(world).losses[0].moves[0]
    assert move.why
    assert not move.reason_data
