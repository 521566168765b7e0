"""A group requires a proof before it leaves a lost node: commands, refusals, views, and the end of the wait."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import Command, make_group, problems_of
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import execute, new_change_context
from quorate.control.groups import group as groups
from quorate.control.groups.resource_definition import create_resource
from quorate.control.nodes import evict as evicting
from quorate.control.nodes.confirm_off import confirm_node_off
from quorate.control.queries.explain import explain_group_view
from quorate.control.queries.objects import show_group, show_node
from quorate.control.queries.status import cluster_status
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord, WatchdogStatus
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange
from quorate.schema.nodes import ConfirmPowerOffRequest, EvictRequest
from quorate.schema.resources import NewResource


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    """Provide a group on node 3 that requires fencing."""
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await made.assign("web", 3)
        await run(made, change(required_proof="fenced"))
        yield made


async def run(world: NodeInMemory, command: Command) -> ChangeResult:
    return await execute(world, command, new_change_context(world, "ann", "looked"))


def change(**properties: PropertyValue) -> Command:
    return lambda view, change_context: groups.change_group(
        view, "web", PropertyChange(properties=properties), change_context
    )


def add(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    request = NewResource(
        name="r", group="web", type="Generic Application", properties={"command_line": "/bin/sleep 9", "user": "root"}
    )
    return create_resource(view, request, change_context)


def off(heard: frozenset[int] = frozenset()) -> Command:
    return lambda view, change_context: confirm_node_off(
        view, "node3", ConfirmPowerOffRequest(name="node3"), heard, change_context
    )


async def refused(world: NodeInMemory, command: Command) -> set[str]:
    return {problem.code for problem in await problems_of(world, run(world, command))}


async def lose(world: NodeInMemory) -> None:
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over")))


def problems(world: NodeInMemory) -> set[str]:
    return {problem.code for problem in cluster_status(world).problems}


async def test_status_warns_if_a_group_requires_fencing_but_there_is_no_fence_device(world: NodeInMemory) -> None:
    assert show_group(world, "web").properties["required_proof"] == "fenced"
    assert "fence_device_missing" in problems(world)
    assert not (await run(world, change(required_proof="fenced"))).changed
    wrong = change(required_proof="sealed", Prioritty=3)
    assert await refused(world, wrong) == {"property_unknown", "property_choice"}
    await run(world, change(required_proof=None, Priority=3000))
    assert "fence_device_missing" not in problems(world)


async def test_group_is_shown_as_failed_while_it_waits_for_its_required_proof(
    world: NodeInMemory,
) -> None:
    await run(world, add)
    await world.report_states("web", {"r": "online"})
    assert show_group(world, "web").state == "online"
    await lose(world)
    shown = show_group(world, "web")
    assert (shown.state, shown.owner) == ("failed", "node3"), "what a lost owner said last is not shown as true"
    assert "waits for the proof 'fenced'" in shown.resources[0].detail
    assert "required_proof_missing" in problems(world)
    assert await refused(world, change(required_proof="lease")) == {"required_proof_in_use"}
    await run(world, change(priority=3000))
    evict: Command = lambda v, o: evicting.evict_node(v, "node3", EvictRequest(force=True), o)  # noqa: E731
    assert await refused(world, evict) == {"group_waits_for_proof"}


async def test_nobody_is_asked_to_confirm_what_the_watchdog_is_about_to_prove(world: NodeInMemory) -> None:
    await run(world, add)
    await run(world, lambda view, context: groups.start_group(view, "web", context))
    await run(world, change(required_proof="watchdog"))
    await lose(world)
    assert "required_proof_missing" in problems(world), "the node has armed no watchdog"

    await world.put((keys.node_status_key(3, "watchdog"), WatchdogStatus(incarnation="3.a", timeout_s=5.0)))
    (found,) = (one for one in cluster_status(world).problems if one.code == "group_waits_for_watchdog")
    assert "required_proof_missing" not in problems(world)
    assert found.what == "group web does not run: it waits up to 5 s for the watchdog timeout of node3"
    assert explain_group_view(world, "web").what_would_help == ("wait up to 5 s for the watchdog timeout of node3",)


async def test_confirm_off_ends_the_wait_of_a_group_whose_node_was_declared_down(world: NodeInMemory) -> None:
    await lose(world)
    assert await refused(world, off(frozenset({3}))) == {"node_is_heard"}
    assert (await run(world, off())).changed
    shown = show_node(world, "node3")
    assert (shown.proof, shown.attestation) == ("confirmed", f"confirmed by ann at {world.wall_time()}: looked")
    assert fencing_shortfall(world.view, world.group_id("web")) is None
    assert not (await run(world, off())).changed, "nothing waits for it any more"
    assert "required_proof_missing" not in problems(world)
