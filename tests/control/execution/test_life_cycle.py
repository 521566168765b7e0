"""Rename, change, copy, delete and move groups and resources between groups, and the events of these changes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import Command, make_group, make_resource, problems_of, properties_of, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.cluster import networks
from quorate.control.cluster import properties as cluster
from quorate.control.groups import checkpoints, group_sets
from quorate.control.groups import copy_resource as copying
from quorate.control.groups import group as groups
from quorate.control.groups import move_resource as resource_moves
from quorate.control.groups import resource as resources
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.nodes import properties as node_properties
from quorate.control.queries.objects import show_group, show_resource
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.resources.resource_type import Manifest, TypeCharacteristic
from quorate.model.resources.workload import ResourceState, group_state
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.group_sets import GroupSetRequest
from quorate.schema.groups import NewGroup
from quorate.schema.resources import CopyRequest, MoveResourceRequest, NewCheckpoint, NewResource, ResourceChange


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    """Provide groups web and mail on node 1. In web, `a` depends on `x`, `x` on `y`, `b` on `y`, and `c` on nothing."""
    async with faces_world(tmp_path) as made:
        for name in ("web", "mail"):
            await make_group(made, name)
            await made.assign(name, 1)
        for name, depends_on in (("y", ""), ("x", "[y]"), ("a", "[x]"), ("b", "[y]"), ("c", "")):
            await make_resource(made, name, depends_on=depends_on)
        for name in ("web", "mail"):
            await made.report_desired_states(name)
        yield made


async def refused(world: NodeInMemory, command: Command) -> list[str]:
    return [problem.code for problem in await problems_of(world, run(world, command))]


def regroup(world: NodeInMemory, name: str, to: str) -> Command:
    request = MoveResourceRequest(group=to)
    return lambda v, o: resource_moves.move_to_group(v, name, request, o)


def events_since(world: NodeInMemory, since: int) -> list[tuple[str, str]]:
    return [(event.kind, event.subject) for event in world.recent_events(1000)[since:]]


async def test_group_without_resources_is_offline_even_if_it_should_be_online(world: NodeInMemory) -> None:
    assert show_group(world, "mail").state == "offline"
    await run(world, lambda v, o: groups.start_group(v, "mail", o))
    await world.report_desired_states("mail")
    assert show_group(world, "mail").state == "offline"


STATES: list[tuple[list[ResourceState], str]] = [
    ([], "offline"),
    (["online", "online"], "online"),
    (["online", "failed", "starting"], "failed"),
    (["stopping", "failed"], "failed"),
    (["online", "starting"], "starting"),
    (["offline", "stopping"], "stopping"),
    (["online", "offline"], "partly_online"),
    (["offline", "offline"], "offline"),
]


@pytest.mark.parametrize(("states", "wanted"), STATES)
def test_state_of_a_group_follows_from_the_states_of_its_resources(states: list[ResourceState], wanted: str) -> None:
    assert group_state(states) == wanted


async def test_renamed_group_keeps_its_id_and_an_event_reports_the_new_name(world: NodeInMemory) -> None:
    own = world.group_id("web")
    before = len(world.recent_events(1000))
    await run(world, lambda v, o: groups.rename_group(v, "WEB", RenameRequest(name="shop"), o))
    assert world.group_id("shop") == own
    assert ("group_renamed", "shop") in events_since(world, before)
    await make_group(world)  # the old name is free
    for taken in ("MAIL", "Web"):
        assert await refused(world, lambda v, o, t=taken: groups.rename_group(v, "shop", RenameRequest(name=t), o)) == [
            "name_in_use"
        ]
    await run(
        world, lambda v, o: groups.rename_group(v, "shop", RenameRequest(name="Shop"), o)
    )  # only the case changes
    assert show_group(world, "shop").name == "Shop"


async def test_readers_find_the_replicas_of_a_renamed_group(world: NodeInMemory) -> None:
    readers = NewGroup(name="readers", properties={"reads_from": "WEB"})
    await run(world, lambda v, o: groups.create_group(v, readers, o))
    await run(world, lambda v, o: groups.rename_group(v, "web", RenameRequest(name="shop"), o))
    assert show_group(world, "readers").properties["reads_from"] == "shop"


async def test_renamed_resource_keeps_its_id_and_its_place_in_dependency_expressions(world: NodeInMemory) -> None:
    own = show_resource(world, "y").id
    before = len(world.recent_events(1000))
    await run(world, lambda v, o: resources.rename_resource(v, "y", RenameRequest(name="disk"), o))
    assert show_resource(world, "disk").id == own
    assert show_resource(world, "x").depends_on == "[disk]"
    assert ("resource_renamed", "disk") in events_since(world, before)
    assert await refused(world, lambda v, o: resources.rename_resource(v, "disk", RenameRequest(name="A"), o)) == [
        "name_in_use"
    ]
    faults = await refused(world, lambda v, o: resources.rename_resource(v, "dusk", RenameRequest(name="-"), o))
    assert faults == ["name_unknown", "name_form"]


async def test_online_request_for_a_resource_includes_its_providers_and_no_others(world: NodeInMemory) -> None:
    await run(world, lambda v, o: resources.start_resource(v, "a", o))
    assert {name for name in "abcxy" if show_resource(world, name).desired_state == "online"} == {"a", "x", "y"}


async def test_default_owner_and_time_of_the_last_move_are_shown_after_a_failover(world: NodeInMemory) -> None:
    await world.assign("web", 2, number=2, cause="node_lost", at_s=1_800_000_060.0)
    shown = {one.alias: one.value for one in properties_of(world, "group", "web").objects[0].properties}
    assert shown["DefaultOwner"] == 2
    assert show_group(world, "web").since.startswith("2027-01-15T08:01:00")


@pytest.mark.parametrize("named", ["a", "b", "x", "y"])
async def test_resource_moves_to_another_group_together_with_all_connected_resources(
    world: NodeInMemory, named: str
) -> None:
    await run(world, regroup(world, named, "mail"))
    group_of = {name: show_resource(world, name).group for name in "abxyc"}
    assert group_of == {"a": "mail", "b": "mail", "x": "mail", "y": "mail", "c": "web"}
    assert show_resource(world, "a").depends_on == "[x]"
    assert not (await run(world, regroup(world, named, "mail"))).changed


async def test_offline_resource_stays_offline_after_it_moves_to_an_online_group(world: NodeInMemory) -> None:
    await make_resource(world, "z", group="mail")
    await run(world, lambda v, o: groups.start_group(v, "mail", o))
    await world.report_desired_states("mail")
    await run(world, regroup(world, "c", "mail"))
    assert (show_resource(world, "c").desired_state, show_resource(world, "z").desired_state) == ("offline", "online")


async def test_resource_can_change_its_group_only_if_both_are_on_the_same_active_node(world: NodeInMemory) -> None:
    await world.assign("mail", 2, number=2)
    assert await refused(world, regroup(world, "c", "mail")) == ["groups_on_different_nodes"]
    await world.assign("mail", 1, number=3)
    await world.report_desired_states("mail")
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="ended")))
    assert await refused(world, regroup(world, "c", "mail")) == ["owner_down"]


async def test_resource_that_runs_or_should_run_cannot_move_to_another_group(world: NodeInMemory) -> None:
    await run(world, lambda v, o: groups.start_group(v, "web", o))
    assert await refused(world, regroup(world, "b", "mail")) == ["moving_resource_not_offline"] * 4
    await world.report_desired_states("web")
    await run(world, lambda v, o: groups.stop_group(v, "web", o))
    assert await refused(world, regroup(world, "c", "mail")) == ["moving_resource_not_offline"], (
        "the order alone stops nothing"
    )
    await world.report_desired_states("web")
    await run(world, regroup(world, "c", "mail"))
    assert await refused(world, regroup(world, "d", "male")) == ["name_unknown", "name_unknown"]


async def test_new_dependencies_and_new_possible_owners_are_reported_as_events(world: NodeInMemory) -> None:
    for change in (
        ResourceChange(depends_on="[y]"),
        ResourceChange(possible_owners=("node1", "node2")),
    ):
        before = len(world.recent_events(1000))
        await run(world, lambda v, o, change=change: resource_writing.change_resource(v, "c", change, o))
        assert events_since(world, before) == [("resource_changed", "c")]


async def test_property_changes_are_reported_as_events_for_every_class_of_objects(world: NodeInMemory) -> None:
    await world.put((keys.SPEC_NETWORK + "n1", NetworkSpec(id="n1", name="a", prefixes=("127.0.1.0/24",))))
    before = len(world.recent_events(1000))
    await run(world, lambda v, o: groups.change_group(v, "web", PropertyChange(properties={"priority": 1}), o))
    change = ResourceChange(common={"restart_delay_ms": 1})
    await run(world, lambda v, o: resource_writing.change_resource(v, "a", change, o))
    await run(world, lambda v, o: cluster.change_cluster(v, PropertyChange(properties={"add_evict_delay_s": 1}), o))
    await run(
        world,
        lambda v, o: node_properties.change_node(v, "node2", PropertyChange(properties={"site": "n"}), o),
    )
    await run(world, lambda v, o: networks.change_network(v, "a", PropertyChange(properties={"metric": 5}), o))
    kinds = [kind for kind, _ in events_since(world, before)]
    assert {"group_changed", "resource_changed", "cluster_changed", "node_changed", "network_property"} <= set(kinds)
    before = len(world.recent_events(1000))
    await run(world, lambda v, o: resources.delete_resource(v, "c", o, drop_dependencies=False))
    assert events_since(world, before) == [("resource_deleted", "c")]


async def test_property_changes_of_group_sets_and_interfaces_are_reported_as_events(world: NodeInMemory) -> None:
    await world.put((keys.SPEC_NETWORK + "n1", NetworkSpec(id="n1", name="a", prefixes=("127.0.1.0/24",))))
    await run(world, lambda v, o: group_sets.create_group_set(v, GroupSetRequest(name="tier"), o))
    before = len(world.recent_events(1000))
    count, text = PropertyChange(properties={"startup_count": 1}), PropertyChange(properties={"description": "left"})
    await run(world, lambda v, o: group_sets.change_group_set_properties(v, "tier", count, o))
    await run(world, lambda v, o: networks.change_interface(v, "node1 - a", text, o))
    assert events_since(world, before) == [("set_changed", "tier"), ("network_property", "a")]


async def test_resource_that_all_nodes_must_delete_cannot_be_deleted_if_a_node_is_down(world: NodeInMemory) -> None:
    kind = "misbehaving_types:HearsEverything"
    for name in ("all", "none"):
        await make_resource(world, name, type=kind)
    await world.report_desired_states("web")
    up = world.view.authority.members[3].record
    await world.put((keys.member_key(3), replace(up, state="down")))
    assert await refused(world, lambda v, o: resources.delete_resource(v, "all", o, drop_dependencies=False)) == [
        "host_node_not_available"
    ]
    assert await refused(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True)) == [
        "host_node_not_available", "host_node_not_available",
    ]  # fmt: skip
    await run(world, lambda v, o: resources.delete_resource(v, "c", o, drop_dependencies=False))
    await world.put((keys.member_key(3), up))
    await run(world, lambda v, o: resources.delete_resource(v, "all", o, drop_dependencies=False))
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    assert not world.view.resources


def copy(world: NodeInMemory, original: str, **request: object) -> Command:
    made = CopyRequest(**request)
    return lambda v, o: copying.copy_resource(v, original, made, o)


async def prepare_copying(world: NodeInMemory) -> None:
    change = ResourceChange(
        properties={"environment": ["A=1"], "stop_grace_ms": 5},
        common={"restart_delay_ms": 7, "critical": False},
        possible_owners=("node1", "node2"),
        starts_after=("c",),
    )
    await run(world, lambda v, o: resource_writing.change_resource(v, "a", change, o))
    point = NewCheckpoint(path="/srv/a", secret=True)
    await run(world, lambda v, o: checkpoints.add_checkpoint(v, "a", point, o))


async def test_copy_of_a_resource_has_the_same_settings_but_is_offline(world: NodeInMemory) -> None:
    await prepare_copying(world)
    await run(world, lambda v, o: groups.start_group(v, "web", o))
    await world.report_desired_states("web")
    done = await run(world, copy(world, "a", name="a2", properties={"command_line": "/bin/sleep 8"}))
    assert not done.warnings
    first, second = (world.view.find_resource(world.group_id("web"), name) for name in ("a", "a2"))
    assert first is not None
    assert second is not None
    assert not second.checkpoints, "each would overwrite the files of the other"
    assert (
        replace(second, id=first.id, name="a", checkpoints=first.checkpoints, stored_properties=first.properties)
        == first
    )
    assert second.properties == {**first.properties, "command_line": "/bin/sleep 8"}
    assert show_resource(world, "a2").desired_state == "offline"
    assert show_resource(world, "a").desired_state == "online"


async def test_copy_of_a_resource_in_another_group_includes_all_its_dependencies(world: NodeInMemory) -> None:
    await prepare_copying(world)
    await run(world, copy(world, "a", name="m", group="mail", names={"y": "other y"}))
    copied = {r.name: r for r in world.view.resources_of[world.group_id("mail")].values()}
    assert copied.keys() == {"m", "x", "other y"}
    assert copied["m"].depends_on == ((copied["x"].id,),)
    assert copied["x"].depends_on == ((copied["other y"].id,),)
    assert (copied["m"].starts_after, copied["m"].restart_delay_ms) == ((), 7)
    await run(world, copy(world, "b", name="b2", with_dependencies=True))
    (below,) = (r for r in world.view.resources_of[world.group_id("web")].values() if r.name == "b2-y")
    assert next(r for r in world.view.resources.values() if r.record.name == "b2").record.depends_on == ((below.id,),)


async def test_copy_of_a_resource_is_refused_with_all_errors_together(world: NodeInMemory) -> None:
    assert await refused(world, copy(world, "nothing", name="m", group="nowhere")) == [
        "name_unknown", "name_unknown",
    ]  # fmt: skip
    wrong = copy(world, "a", name="B", names={"z": "w"}, properties={"stop_grace": 1})
    assert sorted(await refused(world, wrong)) == ["name_in_use", "not_copied", "type_property_unknown"]
    assert await refused(world, copy(world, "a", name="m", group="mail", names={"x": "M"})) == ["name_in_use"]


class _Single:
    """A catalogue with one resource type, which allows only one instance."""

    def __init__(self, world: NodeInMemory, characteristic: TypeCharacteristic) -> None:
        plain = world.types.find("generic_application")
        assert plain is not None
        self._manifest = replace(plain, characteristics=characteristic.value)

    def find(self, type_name: str) -> Manifest | None:
        return self._manifest if type_name == self._manifest.name else None

    def names(self) -> tuple[str, ...]:
        return (self._manifest.name,)

    def why_unusable(self, type_name: str) -> str:
        return "" if self.find(type_name) is not None else "missing"

    def read_code(self, type_name: str, code: str) -> str:
        return self.why_unusable(type_name)

    def violation(self, type_name: str, name: str, values: object) -> None: ...

    def search(self, text: str) -> tuple[str, ...]:
        return tuple(name for name in self.names() if text in name)


async def test_second_resource_is_refused_if_its_type_allows_only_one_instance(world: NodeInMemory) -> None:
    async def second(characteristic: TypeCharacteristic, group: str) -> list[str]:
        request = NewResource(
            name="second",
            group=group,
            type="generic_application",
            properties={"command_line": "/bin/sleep 9", "user": "root"},
        )
        types = _Single(world, characteristic)
        return await refused(world, lambda v, o: resource_writing.create_resource(v, request, replace(o, types=types)))

    await make_group(world, "third")
    assert await second(TypeCharacteristic.SINGLE_CLUSTER_INSTANCE, "mail") == ["single_instance"]
    assert await second(TypeCharacteristic.SINGLE_GROUP_INSTANCE, "web") == ["single_instance"]
    await make_resource(world, "box", group="mail")
    await world.report_desired_states("mail")
    single = _Single(world, TypeCharacteristic.SINGLE_GROUP_INSTANCE)
    request = MoveResourceRequest(group="mail")
    assert await refused(
        world, lambda v, o: resource_moves.move_to_group(v, "c", request, replace(o, types=single))
    ) == ["single_instance"]
    lone = NewResource(
        name="lone",
        group="third",
        type="generic_application",
        properties={"command_line": "/bin/sleep 9", "user": "root"},
    )
    await run(
        world, lambda v, o: resource_writing.create_resource(v, lone, replace(o, types=single))
    )  # the first in its group


async def test_resource_that_changes_its_group_leaves_no_desired_state_behind(world: NodeInMemory) -> None:
    await run(world, lambda v, o: groups.start_group(v, "web", o))
    await run(world, lambda v, o: resources.stop_resource(v, "c", o))
    await world.report_desired_states("web")
    assert world.view.intent(world.group_id("web")).own_states
    await run(world, regroup(world, "c", "mail"))
    assert not world.view.intent(world.group_id("web")).own_states
