"""The properties that choose the durability of a database: what is refused, and what the status says."""

from __future__ import annotations

from functools import partial

import pytest
from in_memory.commands_run import Command, make_group, make_resource, problems_of, refused, run
from in_memory.database_group import DatabaseGroup
from in_memory.node_in_memory import NodeInMemory

from quorate.control.groups.resource_definition import change_resource
from quorate.control.nodes.pause_drain_stop import rename_node
from quorate.control.rules.resources import validate_resource_spec
from quorate.core.placement.replicas import durability_policy_of
from quorate.model.base import replace
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import RenameRequest
from quorate.schema.resources import ResourceChange


def setting(common: dict[str, PropertyValue], owners: tuple[str, ...] | None = None) -> Command:
    request = ResourceChange(common=common, possible_owners=owners)
    return lambda view, context: change_resource(view, "server", request, context)


async def test_durability_that_the_cluster_cannot_give_is_refused(world: NodeInMemory) -> None:
    await DatabaseGroup(world).start(required_standbys=1)
    cases: tuple[tuple[dict[str, PropertyValue], str], ...] = (
        ({"required_standbys": 2}, "more_required_than_synchronous"),
        ({"standbys": 0}, "too_few_standbys"),
        ({"standbys": 1, "synchronous_standbys": 2}, "too_few_standbys"),
        ({"required_standbys": 3, "synchronous_standbys": 3}, "commits_would_always_wait"),
        ({"asynchronous_nodes": ["node2"], "never_primary_nodes": ["NODE3"]}, "commits_would_always_wait"),
        ({"never_primary_nodes": ["node1", "node2", "node3"], "required_standbys": 0}, "no_node_for_primary"),
        ({"never_primary_nodes": ["node1"]}, "never_primary_is_primary"),
        ({"asynchronous_nodes": ["node9"]}, "name_unknown"),
    )
    for common, code in cases:
        assert await refused(world, setting(common)) == {code}, common
    assert await refused(world, setting({}, owners=("node1",))) == {"commits_would_always_wait"}


async def test_change_warns_if_commits_get_fewer_copies_or_begin_to_wait(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start()
    assert [one.code for one in (await run(world, setting({"synchronous_standbys": 3}))).warnings] == [
        "fewer_synchronous"
    ]
    await database.relies_on(1)
    changed = await run(world, setting({"synchronous_standbys": 1, "required_standbys": 1}))
    assert [one.code for one in changed.warnings] == ["commits_will_wait"]


@pytest.mark.parametrize(
    "common", [{"required_standbys": 1}, {"synchronous_standbys": 2}, {"asynchronous_nodes": ["node2"]}]
)
async def test_type_that_never_waits_for_a_replica_refuses_a_durability(
    world: NodeInMemory, common: dict[str, PropertyValue]
) -> None:
    await DatabaseGroup(world).start()
    await make_group(world, "cache")
    allowed = {"acceptable_loss": "any", "never_primary_nodes": ["node3"]}
    create = partial(make_resource, world, "redis", "cache", type="redis", properties={"password": "0123456789abcdef"})
    problems = await problems_of(world, create(common=allowed | common))
    assert [(one.code, one.where) for one in problems] == [("commits_cannot_wait", f"common.{next(iter(common))}")]
    await create(common=allowed)


async def test_backup_with_an_impossible_durability_is_noticed(world: NodeInMemory) -> None:
    spec = replace((await DatabaseGroup(world).start()).spec, required_standbys=2)
    manifest = world.types.find("postgresql")
    assert manifest is not None
    problems = validate_resource_spec(spec, manifest)
    assert [one.code for one in problems] == ["more_required_than_synchronous"]


async def test_node_that_is_renamed_keeps_its_place_in_the_properties(world: NodeInMemory) -> None:
    database = await DatabaseGroup(world).start(never_primary_nodes=["Node3"], asynchronous_nodes=["node2"])
    await run(world, lambda view, context: rename_node(view, "node3", RenameRequest(name="far"), context))
    assert (database.spec.never_primary_nodes, database.spec.asynchronous_nodes) == (("far",), ("node2",))
    assert durability_policy_of(world.view, database.spec).never_primary == {3}
