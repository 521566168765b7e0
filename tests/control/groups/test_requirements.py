"""What a resource needs before it may come online: properties, and required dependencies by type or class."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.executor import execute, new_change_context
from quorate.control.groups import group as groups
from quorate.control.groups.resource_definition import change_resource
from quorate.control.queries.objects import show_group, show_resource
from quorate.model import keys
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyKind
from quorate.model.resources.resource_type import Manifest, RequiredDependency, ResourceClass, Timeouts
from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.node.daemon.host_connection import build_open_message
from quorate.schema.resources import ResourceChange


def manifest(name: str, **fields: object) -> Manifest:
    return Manifest(name=name, display_name=name, description="For tests.", **fields)


DISK = manifest("disk", resource_class=ResourceClass.STORAGE, timeouts=Timeouts(is_alive_poll_interval_ms=7_000))
VOLUME = manifest("volume", resource_class=ResourceClass.STORAGE)
SHARE = manifest(
    "share",
    required_dependencies=(
        RequiredDependency(resource_class=ResourceClass.STORAGE),
        RequiredDependency(type_names=("name",)),
    ),
)
NAME = manifest(
    "name",
    properties=(
        PropertyDefinition(
            name="dns_name",
            kind=PropertyKind.STRING,
            words="its name",
            required=True,
            takes_effect=PropertyApplyMode.NEXT_ONLINE,
        ),
    ),
)


class Types:
    """A catalogue with the resource types above."""

    def __init__(self) -> None:
        self.known = {"disk": DISK, "volume": VOLUME, "share": SHARE, "name": NAME}

    def find(self, type_name: str) -> Manifest | None:
        return self.known.get(type_name)

    def names(self) -> tuple[str, ...]:
        return tuple(self.known)

    def why_unusable(self, type_name: str) -> str:
        return "" if self.find(type_name) is not None else "missing"

    def read_code(self, type_name: str, code: str) -> str:
        return self.why_unusable(type_name)

    def violation(self, type_name: str, name: str, values: object) -> None: ...

    def search(self, text: str) -> tuple[str, ...]:
        return tuple(name for name in self.names() if text in name)


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await made.assign("web", 1)
        yield made


async def make(world: NodeInMemory, name: str, kind: str, depends_on: str = "", **properties: str) -> None:
    await make_resource(world, name, type=kind, depends_on=depends_on, properties=properties)


async def depend(world: NodeInMemory, name: str, depends_on: str) -> None:
    await request_change(world, name, ResourceChange(depends_on=depends_on))


async def request_change(world: NodeInMemory, name: str, request: ResourceChange) -> None:
    change_context = new_change_context(world, "ann", "")
    await execute(world, lambda view, o: change_resource(view, name, request, o), change_context)


async def online(world: NodeInMemory) -> list[str]:
    """Request the group online. Return code and place of each problem."""
    command = new_change_context(world, "ann", "")
    try:
        await execute(world, lambda view, o: groups.start_group(view, "web", o), command)
    except Refused as refused:
        assert show_group(world, "web").desired_state == "offline", "nothing has changed"
        return sorted(f"{problem.code} {problem.where}" for problem in refused.problems)
    assert show_group(world, "web").desired_state == "online"
    return []


async def test_group_cannot_come_online_if_a_resource_lacks_a_required_dependency(world: NodeInMemory) -> None:
    world.types = Types()
    await make(world, "d", "disk")
    await make(world, "n", "name", dns_name="files")
    await make(world, "alone", "share")
    await make(world, "half", "share", "[d]")
    missing = "required_dependency_missing resource"
    assert await online(world) == [*2 * [f"{missing}.alone.depends_on"], f"{missing}.half.depends_on"]
    for name in ("alone", "half"):
        await depend(world, name, "[d] and [n]")
    assert await online(world) == []


@pytest.mark.parametrize(("kind", "sufficient"), [("disk", True), ("volume", True), ("name", False)])
async def test_any_type_of_the_required_class_is_sufficient_as_a_dependency(
    world: NodeInMemory, kind: str, sufficient: bool
) -> None:
    types = world.types = Types()
    types.known["name"] = manifest("name")
    await make(world, "n", "name")
    await make(world, "p", kind)
    await make(world, "s", "share", "[n] and [p]")
    assert await online(world) == ([] if sufficient else ["required_dependency_missing resource.s.depends_on"])


async def test_group_cannot_come_online_if_a_resource_lacks_a_required_property(world: NodeInMemory) -> None:
    """A newer release of a resource type can require a property that older resources lack."""
    types = world.types = Types()
    types.known["name"] = manifest("name")
    await make(world, "n", "name")
    types.known["name"] = NAME
    assert await online(world) == ["property_required resource.n.dns_name"]


async def test_poll_intervals_that_are_not_set_come_from_the_resource_type(world: NodeInMemory) -> None:
    world.types = Types()
    await make(world, "d", "disk")
    found = show_resource(world, "d").common
    assert (found["is_alive_poll_interval_ms"], found["looks_alive_poll_interval_ms"]) == (7_000, 5_000)
    (disk,) = world.view.resources.values()
    told = build_open_message(disk.record)
    assert (told.is_alive_poll_interval_ms, told.looks_alive_poll_interval_ms) == (7_000, 5_000), "the host uses them"


async def test_group_can_come_online_if_only_another_node_has_a_resource_type(world: NodeInMemory) -> None:
    types = world.types = Types()
    await make(world, "d", "disk")
    del types.known["disk"]
    assert await online(world) == ["type_not_installed resource.d.type"]
    await world.put((keys.node_status_key(2, "types"), ResourceTypesStatus(versions={"disk": "1"})))
    assert await online(world) == []


async def test_resource_of_an_own_type_gets_its_own_host_unless_the_administrator_refuses(world: NodeInMemory) -> None:
    """An error in the code of the type then costs only this resource."""
    world.types = Types()
    await make(world, "d", "disk")
    assert show_resource(world, "d").common["separate_monitor"] is True
    for value, expected in ((False, False), (None, True)):
        await request_change(world, "d", ResourceChange(common={"separate_monitor": value}))
        assert show_resource(world, "d").common["separate_monitor"] is expected


async def test_new_resource_with_a_unit_names_machines_that_can_start_the_unit_at_their_next_boot(
    world: NodeInMemory,
) -> None:
    everywhere = await make_resource(world, "first", type="systemd:clock")
    await world.delete(keys.member_key(3))
    warned = await make_resource(world, "second", type="systemd:web")
    assert everywhere.warnings == ()
    assert [(problem.code, problem.what.split()[0]) for problem in warned.warnings] == [
        ("unit_on_absent_nodes", "node3")
    ]
