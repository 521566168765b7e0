"""Maintenance of one resource: refusals, views, events and its end."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import Command, make_group, make_resource, problems_of, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution import wait
from quorate.control.execution.pagination import PageRequest
from quorate.control.groups import group as groups
from quorate.control.groups import resource as resources
from quorate.control.groups.resource_maintenance import set_resource_maintenance
from quorate.control.history.past_changes import list_history
from quorate.control.queries.explain import explain_resource_view
from quorate.control.queries.objects import show_group, show_resource
from quorate.control.queries.status import cluster_status
from quorate.core.group_run.resource_maintenance import resources_in_maintenance
from quorate.model import keys
from quorate.model.resources.workload import GroupStatus, ResourceFlags, ResourceStatus
from quorate.schema.groups import MaintenanceRequest


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "db")
        await make_resource(made, "odd", type="misbehaving_types:NotMaintained")
        await made.assign("web", 1)
        await run(made, lambda v, o: groups.start_group(v, "web", o))
        await made.report_desired_states("web")
        yield made


async def refused(world: NodeInMemory, command: Command, reason: str = "") -> list[str]:
    return [problem.code for problem in await problems_of(world, run(world, command, reason))]


def maintain(world: NodeInMemory, name: str = "db", **request: object) -> Command:
    made = MaintenanceRequest(**request)
    return lambda v, o: set_resource_maintenance(v, name, made, o)


async def report_maintenance(world: NodeInMemory) -> None:
    """Report every resource as online, as an owner does after it has told its resource hosts about the maintenance."""
    group = world.group_id("web")
    assignment, intent = world.view.assignments[group].record, world.view.intents[group]
    maintenance_records = resources_in_maintenance(world.view, group, world.wall_time_s())
    statuses = {
        resource: ResourceStatus(state="online", flags=ResourceFlags(maintained=resource in maintenance_records))
        for resource in world.view.resources_of[group]
    }
    status = GroupStatus(
        group=group,
        incarnation=assignment.incarnation,
        number=assignment.number,
        resources=statuses,
        intent=intent.revision,
        clear_failures=intent.record.clear_failures,
    )
    await world.put((keys.group_status_key(assignment.owner, group), status))


def warned(world: NodeInMemory) -> list[str]:
    return [problem.what for problem in cluster_status(world).problems if problem.code == "in_maintenance"]


async def test_maintenance_requires_an_online_resource_of_a_type_that_supports_it(world: NodeInMemory) -> None:
    assert await refused(world, maintain(world, "nothing"), "x") == ["name_unknown"]
    wrong = ["maintenance_duration", "maintenance_without_reason"]
    assert await refused(world, maintain(world, "db", for_s=-1)) == wrong
    assert await refused(world, maintain(world, "odd"), "x") == ["maintenance_not_supported"]
    await run(world, lambda v, o: resources.stop_resource(v, "db", o))
    await world.report_desired_states("web")
    assert await refused(world, maintain(world, "db"), "x") == ["resource_not_online"]
    await world.report_states("web", {"db": "starting", "odd": "offline"})
    assert await refused(world, maintain(world, "db"), "x") == ["resource_not_online"]
    assert await refused(world, maintain(world, "odd"), "x") == ["resource_not_online", "maintenance_not_supported"]
    assert not (await run(world, maintain(world, "db", on=False))).changed


async def test_start_and_end_of_resource_maintenance_are_shown_and_recorded(world: NodeInMemory) -> None:
    done = await run(world, maintain(world, for_s=60), "new disks")
    assert wait.until_resource_maintenance(done.id, on=True)(world.view) == "pending"
    await report_maintenance(world)
    assert wait.until_resource_maintenance(done.id, on=True)(world.view) == "done"
    (reported,) = warned(world)
    assert "resource db is in maintenance since" in reported
    assert "started by ann" in reported
    assert "new disks" in show_resource(world, "db").flags["in_maintenance"]
    assert "in_maintenance" in show_group(world, "web").flags
    (why,) = [line for line in explain_resource_view(world, "db").why_so if "maintenance" in line]
    assert "for 60 s more, set by ann: new disks" in why
    await run(world, maintain(world, on=False))
    await report_maintenance(world)
    assert wait.until_resource_maintenance(done.id, on=False)(world.view) == "done"
    assert warned(world) == []
    assert "in_maintenance" not in show_resource(world, "db").flags
    kinds = [event.kind for event in world.recent_events(20)]
    assert kinds.index("resource_maintenance_began") < kinds.index("resource_maintenance_ended")
    changes = (await list_history(world, PageRequest(limit=2), "db")).changes
    assert {(one.record.verb, one.record.author, one.record.reason) for one in changes} == {
        ("begin-maintenance", "ann", "new disks"),
        ("end-maintenance", "ann", ""),
    }


@pytest.mark.parametrize("what", ["failover", "restart of the node", "offline", "group offline", "time"])
async def test_resource_maintenance_ends_after_a_failover_restart_offline_or_timeout(
    world: NodeInMemory, what: str
) -> None:
    await run(world, maintain(world, for_s=60), "new disks")
    await report_maintenance(world)
    match what:
        case "failover":
            await world.assign("web", 2, number=2)
        case "restart of the node":
            await world.assign("web", 1, number=2)
        case "offline":
            await run(world, lambda v, o: resources.stop_resource(v, "db", o))
        case "group offline":
            await run(world, lambda v, o: groups.stop_group(v, "web", o))
        case _:
            world.now_s += 61
    assert warned(world) == []
    assert not resources_in_maintenance(world.view, world.group_id("web"), world.wall_time_s())
    await report_maintenance(world)
    assert "resource_maintenance_ended" in [event.kind for event in world.recent_events(10)]
    if "group" not in what:
        await run(world, maintain(world), "again")
        assert len(world.view.intent(world.group_id("web")).resource_maintenance) == 1


async def test_deleted_resource_leaves_no_maintenance_record(world: NodeInMemory) -> None:
    await run(world, maintain(world), "new disks")
    await world.assign("web", 2, number=2)
    await run(world, lambda v, o: resources.stop_resource(v, "odd", o))
    await world.report_desired_states("web")
    await run(world, lambda v, o: resources.stop_resource(v, "db", o))
    await world.report_desired_states("web")
    await run(world, lambda v, o: resources.delete_resource(v, "db", o, drop_dependencies=False))
    assert world.view.intent(world.group_id("web")).resource_maintenance == {}
