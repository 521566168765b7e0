"""Add and remove one dependency, ask about dependencies, and show the impact of a failure."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import Command, make_group, make_resource, problems_of, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.executor import new_change_context
from quorate.control.groups import dependency_changes
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.groups.dependency_changes import check_new_dependency, show_dependencies, show_offline_impact
from quorate.schema.dependencies import DependencyRequest, UnaffectedResource
from quorate.schema.resources import ResourceChange


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    """Provide group web with d1, d2, addr, db (needs d1 or d2) and site (needs db and addr); group mail with box."""
    async with faces_world(tmp_path) as made:
        for name in ("web", "mail"):
            await make_group(made, name)
        for name, depends_on, group in (
            ("d1", "", "web"), ("d2", "", "web"), ("addr", "", "web"), ("db", "[d1] or [d2]", "web"),
            ("site", "[db] and [addr]", "web"), ("box", "", "mail"),
        ):  # fmt: skip
            await make_resource(made, name, group, depends_on=f"({depends_on})" if " or " in depends_on else depends_on)
        yield made


async def refused(world: NodeInMemory, command: Command) -> list[str]:
    return [problem.code for problem in await problems_of(world, run(world, command))]


def add(world: NodeInMemory, name: str, on: str) -> Command:
    return lambda v, o: dependency_changes.add_dependency(v, name, DependencyRequest(on=on), o)


def remove(world: NodeInMemory, name: str, on: str) -> Command:
    return lambda v, o: dependency_changes.remove_dependency(v, name, DependencyRequest(on=on), o)


async def test_dependency_expression_stays_valid_after_a_part_is_added_or_removed(world: NodeInMemory) -> None:
    await run(world, add(world, "DB", "addr"))
    assert show_dependencies(world, "db").expression == "([d1] or [d2]) and [addr]"
    await run(world, remove(world, "db", "d1"))
    assert show_dependencies(world, "db").expression == "[d2] and [addr]"
    await run(world, remove(world, "db", "d2"))
    assert show_dependencies(world, "db").expression == "[addr]"
    await run(world, remove(world, "db", "addr"))
    assert show_dependencies(world, "db").expression == ""


async def test_dependency_that_already_exists_cannot_be_added_again(world: NodeInMemory) -> None:
    assert await refused(world, add(world, "site", "db")) == ["dependency_already_exists"]
    assert await refused(world, add(world, "db", "D1")) == ["dependency_already_exists"], "an alternative is there too"


async def test_dependency_that_does_not_exist_cannot_be_removed(world: NodeInMemory) -> None:
    assert await refused(world, remove(world, "site", "d1")) == ["dependency_not_found"], "an indirect one is none"
    assert await refused(world, remove(world, "sight", "d3")) == ["name_unknown", "name_unknown"]


async def test_circular_dependency_and_dependency_on_another_group_are_refused(world: NodeInMemory) -> None:
    assert await refused(world, add(world, "d1", "site")) == ["circular_dependency"]
    assert await refused(world, add(world, "d1", "d1")) == ["circular_dependency"]
    assert await refused(world, add(world, "d1", "box")) == ["dependency_in_other_group"]


async def test_can_depend_reports_if_a_dependency_is_possible_and_changes_nothing(world: NodeInMemory) -> None:
    before = world.engine.engine.revision
    change_context = new_change_context(world, "ann", "")

    def ask(name: str, on: str) -> tuple[bool, list[str]]:
        found = check_new_dependency(world.view, name, on, change_context)
        return found.possible, [problem.code for problem in found.problems]

    assert ask("addr", "d1") == (True, [])
    assert ask("d1", "site") == (False, ["circular_dependency"])
    assert ask("d1", "box") == (False, ["dependency_in_other_group"])
    assert ask("site", "db") == (False, ["dependency_already_exists"])
    assert world.engine.engine.revision == before
    assert show_dependencies(world, "addr").depends_on == ()


async def test_dependency_view_lists_only_direct_dependencies_by_name_and_by_id(world: NodeInMemory) -> None:
    ids = {known.record.name: known.record.id for known in world.view.resources.values()}
    found = show_dependencies(world, "db")
    assert (found.depends_on, found.provides_for) == (("d1", "d2"), ("site",))
    assert show_dependencies(world, "d1").provides_for == ("db",), "site rests on it, but not directly"
    assert show_dependencies(world, "site").depends_on == ("db", "addr")
    assert found.expression == "([d1] or [d2])"
    assert found.expression_by_id == f"([{ids['d1']}] or [{ids['d2']}])"
    change = ResourceChange(depends_on=found.expression_by_id)
    done = await run(world, lambda v, o: resource_writing.change_resource(v, "db", change, o))
    assert not done.changed, "either form is read as the same"


async def test_impact_of_a_failure_excludes_resources_that_have_an_online_alternative(world: NodeInMemory) -> None:
    assert show_offline_impact(world, "d1").assumed
    await world.assign("web", 1)
    await world.report_states("web", dict.fromkeys(("d1", "d2", "addr", "db", "site"), "online"))
    found = show_offline_impact(world, "d1")
    assert (found.assumed, found.goes_offline) == (False, ())
    assert found.unaffected == (UnaffectedResource(resource="db", by=("d2",)),)
    await world.report_states(
        "web", {"d1": "online", "d2": "failed", "addr": "online", "db": "online", "site": "online"}
    )
    assert show_offline_impact(world, "d1").goes_offline == ("site", "db"), (
        "the last alternative takes both, dependents first"
    )
    assert show_offline_impact(world, "addr").goes_offline == ("site",)
    assert show_offline_impact(world, "site").goes_offline == ()
