"""Maintenance of groups, nodes and the cluster; queued moves; group sets."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import Command, make_group, make_resource, refused, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.groups import group as groups
from quorate.control.groups import group_sets, maintenance
from quorate.control.groups import move as moving
from quorate.control.nodes.pause_drain_stop import drain_node
from quorate.control.queries.status import cluster_status
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value
from quorate.model.cluster.nodes import ClusterIntent
from quorate.schema.group_sets import STARTUP_COUNT_ALL, GroupDependencyRequest, GroupSetRequest
from quorate.schema.groups import ClusterMaintenanceRequest, MoveRequest
from quorate.schema.nodes import DrainRequest


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        for name in ("db", "web"):
            await make_group(made, name)
            await made.assign(name, 1)
        yield made


def maintain(kind: str, name: str, **given: object) -> Command:
    request = ClusterMaintenanceRequest(**given)
    if kind == "cluster":
        return lambda v, o: maintenance.set_cluster_maintenance(v, request, o)
    command = maintenance.set_group_maintenance if kind == "group" else maintenance.set_node_maintenance
    return lambda v, o: command(v, name, request, o)


def move(**request: object) -> Command:
    return lambda v, o: moving.move_group(v, "web", MoveRequest(**request), o)


def cancel(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    return moving.cancel_move(view, "web", change_context)


async def make_set(world: NodeInMemory, name: str, **request: object) -> ChangeResult:
    made = GroupSetRequest(name=name, **request)
    return await run(world, lambda v, o: group_sets.create_group_set(v, made, o))


def depend(group: str, expression: str) -> Command:
    return lambda v, o: group_sets.set_group_dependency(v, group, GroupDependencyRequest(depends_on=expression), o)


@pytest.mark.parametrize(("kind", "name"), [("group", "web"), ("node", "node1"), ("cluster", "")])
async def test_maintenance_requires_a_reason_and_prevents_online_and_move_until_it_ends(
    world: NodeInMemory, kind: str, name: str
) -> None:
    assert await refused(world, maintain(kind, name)) == {"maintenance_without_reason"}
    assert await refused(world, maintain(kind, name, for_s=-1), "x") == {"maintenance_duration"}
    await run(world, maintain(kind, name, for_s=60), "new disks")
    code = "cluster_in_maintenance" if kind == "cluster" else "in_maintenance"
    (reported,) = [problem for problem in cluster_status(world).problems if problem.code == code]
    assert "by ann" in reported.what
    assert "new disks" in reported.what
    await make_resource(world, "r")
    assert await refused(world, lambda v, o: groups.start_group(v, "web", o)) == {code}
    assert await refused(world, move(to="node2")) == {code}
    await run(world, maintain(kind, name, on=False))
    assert not (await run(world, maintain(kind, name, on=False))).changed
    assert (await run(world, move(to="node2"))).changed


@pytest.mark.parametrize(("kind", "name", "code"), [("group", "web", "in_"), ("cluster", "", "cluster_in_")])
async def test_drain_is_refused_if_no_other_node_would_start_the_group(
    world: NodeInMemory, kind: str, name: str, code: str
) -> None:
    for group in ("db", "web"):
        await run(world, lambda v, o: groups.start_group(v, group, o))  # noqa: B023
    await run(world, maintain(kind, name), reason="work")
    assert await refused(world, lambda v, o: drain_node(v, "node1", DrainRequest(), o)) == {f"{code}maintenance"}
    await run(world, lambda v, o: drain_node(v, "node2", DrainRequest(), o))


async def test_failed_keep_running_does_not_take_back_a_later_maintenance(world: NodeInMemory) -> None:
    await run(world, maintain("cluster", ""), reason="first")
    revision = world.view.position.revision
    await run(world, maintain("cluster", ""), reason="second")
    undone = await run(world, lambda v, o: maintenance.restore_cluster_maintenance(v, ClusterIntent(), revision, o))
    assert not undone.changed


async def test_maintenance_of_an_unknown_group_or_node_is_refused(world: NodeInMemory) -> None:
    assert await refused(world, maintain("group", "nothing"), "x") == {"name_unknown"}
    assert await refused(world, maintain("node", "nothing"), "x") == {"name_unknown"}


async def test_move_to_a_paused_node_can_be_queued_and_cancelled(world: NodeInMemory) -> None:
    assert await refused(world, cancel) == {"nothing_to_cancel"}
    await world.put(("intent/node/2", _paused()))
    assert await refused(world, move(to="node2")) == {"node_cannot_own"}
    await run(world, move(to="node2", queue=True, return_on_error=True))
    asked = world.view.intent(world.group_id("web")).move
    assert asked is not None
    assert (asked.queue, asked.return_on_error) == (True, True)
    assert await refused(world, move(to="node3")) == {"operation_under_way"}
    await run(world, cancel)
    asked = world.view.intent(world.group_id("web")).move
    assert asked is not None
    assert asked.cancels


def _paused() -> Value:
    from quorate.model.cluster.nodes import NodeIntent

    return NodeIntent(paused=True)


async def test_group_set_can_be_changed_and_deleted_only_if_no_group_depends_on_it(world: NodeInMemory) -> None:
    await make_set(world, "databases", groups=("DB",), startup_setting=2, startup_count=0, startup_delay_s=5)
    (shown,) = group_sets.list_group_sets(world).sets
    assert (shown.groups, shown.needed, shown.ready) == (("db",), 1, False)
    request = GroupSetRequest(startup_count=STARTUP_COUNT_ALL, is_global=True, description="first of all")
    await run(world, lambda v, o: group_sets.change_group_set(v, "databases", request, o))
    (shown,) = group_sets.list_group_sets(world).sets
    assert (shown.startup_count, shown.is_global, shown.groups, shown.startup_delay_s) == (None, True, ("db",), 5)
    await run(world, depend("web", "[databases]"))
    assert await refused(world, lambda v, o: group_sets.delete_group_set(v, "databases", o)) == {"still_in_use"}
    await run(world, depend("web", ""))
    await run(world, lambda v, o: group_sets.delete_group_set(v, "databases", o))
    assert group_sets.list_group_sets(world).sets == ()


async def test_group_set_is_refused_with_all_errors_together(world: NodeInMemory) -> None:
    await make_set(world, "databases", groups=("db",))
    request = GroupSetRequest(
        name="Databases", groups=("db", "nothing"), startup_setting=9, startup_delay_s=-1, depends_on="[nowhere]"
    )
    assert await refused(world, lambda v, o: group_sets.create_group_set(v, request, o)) == {
        "name_in_use",
        "name_unknown",
        "group_in_other_set",
        "property_range",
    }


async def test_group_cannot_depend_on_itself_through_groups_or_group_sets(world: NodeInMemory) -> None:
    await make_set(world, "databases", groups=("db",))
    assert await refused(world, depend("db", "[databases]")) == {"circular_dependency"}
    assert await refused(world, depend("db", "[db]")) == {"circular_dependency"}
    await run(world, depend("web", "[databases]"))
    assert await refused(world, depend("db", "[web]")) == {"circular_dependency"}
    request = GroupSetRequest(name="other", groups=("web",))
    await make_set(world, "front", groups=("web",))
    assert await refused(world, lambda v, o: group_sets.create_group_set(v, request, o)) == {"group_in_other_set"}
    back = GroupSetRequest(depends_on="[front]")
    assert await refused(world, lambda v, o: group_sets.change_group_set(v, "databases", back, o)) == {
        "circular_dependency"
    }
