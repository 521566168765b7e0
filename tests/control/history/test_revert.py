"""The history keeps previous values; `history revert` restores them."""

from __future__ import annotations

import json
import zlib

import pytest
from in_memory.commands_run import Command, problems_of
from in_memory.node_in_memory import NodeInMemory

from quorate.control.cluster import alert_receivers as alerts
from quorate.control.cluster import fence_devices as fencing
from quorate.control.cluster import networks, quorum
from quorate.control.cluster import properties as cluster
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import DryRunFinished, execute, new_change_context
from quorate.control.groups import group as groups
from quorate.control.groups import group_sets
from quorate.control.groups import resource as resources
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.groups.move_resource import move_to_group
from quorate.control.history.past_changes import diff_revisions, read_history, show_change
from quorate.control.history.revert import revert_change
from quorate.control.nodes import properties as node_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import CorruptData, replace
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.history.changes import (
    MAX_RAW_EDIT_BYTES,
    ChangeEditsRecord,
    HistoryPrunePoint,
    KeyEdit,
    pack_edits,
    unpack_edits,
)
from quorate.model.problems import Refused
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.fencing import FenceDeviceChange, NewFenceDevice
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetRequest
from quorate.schema.groups import NewGroup
from quorate.schema.quorum import QuorumRequest
from quorate.schema.resources import MoveResourceRequest, NewResource, ResourceChange


async def run(world: NodeInMemory, command: Command, author: str = "ann") -> ChangeResult:
    return await execute(world, command, new_change_context(world, author, "because"))


async def make_group(world: NodeInMemory) -> None:
    """Create group `web` with resources `addr` and `site`; `site` depends on `addr`."""
    request = NewGroup(name="web", preferred_owners=("node2", "node1"), properties={"priority": 7})
    await run(world, lambda view, change_context: groups.create_group(view, request, change_context))
    for name, needs in (("addr", ""), ("site", "[addr]")):
        new = NewResource(
            name=name, group="web", type="generic_application", depends_on=needs, possible_owners=("node1", "node2"),
            properties={"command_line": "/bin/sleep 9", "user": "root"},
        )  # fmt: skip
        await run(world, lambda v, o, new=new: resource_writing.create_resource(v, new, o))


async def set_resource(world: NodeInMemory, author: str = "ann", **fields: object) -> None:
    request = ResourceChange(**fields)
    await run(world, lambda v, o: resource_writing.change_resource(v, "site", request, o), author)


async def newest(world: NodeInMemory) -> str:
    return str((await read_history(world)).changes[0].revision)


async def revert(world: NodeInMemory, word: str, *, force: bool = False, preview: bool = False) -> ChangeResult:
    change_context = new_change_context(world, "bob", "a mistake", preview=preview)
    return await revert_change(world, word, change_context, force=force)


async def refused(world: NodeInMemory, word: str) -> dict[str, str]:
    return {problem.code: problem.what for problem in await problems_of(world, revert(world, word))}


def specs(world: NodeInMemory) -> dict[str, object]:
    found: dict[str, object] = {key: known.record for key, known in world.view.resources.items()}
    return found | {key: known.record for key, known in world.view.groups.items()}


def site(world: NodeInMemory) -> tuple[object, object]:
    spec = next(k.record for k in world.view.resources.values() if k.record.name == "site")
    return spec.properties["command_line"], spec.restart_threshold


async def test_history_shows_the_previous_values_of_a_change_and_revert_restores_them(world: NodeInMemory) -> None:
    await make_group(world)
    await set_resource(world, properties={"command_line": "/bin/other"}, common={"restart_threshold": 9})
    change = await newest(world)
    shown = await show_change(world, change)
    assert (shown.author, shown.reason, shown.what) == ("ann", "because", "set resource site")
    (one,) = shown.objects
    fields = {field.field: (field.before, field.after) for field in one.fields}
    assert fields == {
        "properties.command_line": ("/bin/sleep 9", "/bin/other"),
        "restart_threshold": (3, 9),
    }
    with pytest.raises(DryRunFinished) as seen:
        await revert(world, change, preview=True)
    assert seen.value.has_changes
    assert site(world) == ("/bin/other", 9)
    await revert(world, change)
    assert site(world) == ("/bin/sleep 9", 3)
    taken = await show_change(world, await newest(world))
    assert (taken.author, taken.reason, taken.what) == ("bob", "a mistake", "revert resource site")
    assert not (await revert(world, change)).changed
    await revert(world, taken.id.lower())
    assert site(world) == ("/bin/other", 9), "taking back is a change like others"


async def test_revert_keeps_later_changes_and_is_refused_if_they_set_the_same_fields(world: NodeInMemory) -> None:
    await make_group(world)
    await set_resource(world, properties={"command_line": "/bin/two"}, common={"restart_threshold": 9})
    change = await newest(world)
    await set_resource(world, common={"restart_delay_ms": 1})
    await revert(world, change)
    assert site(world) == ("/bin/sleep 9", 3)
    spec = next(k.record for k in world.view.resources.values() if k.record.name == "site")
    assert spec.restart_delay_ms == 1
    await set_resource(world, "carl", properties={"command_line": "/bin/three"}, common={"restart_threshold": 1})
    with pytest.raises(Refused) as caught:
        await revert(world, change)
    (shown,) = [problem.what for problem in caught.value.problems]
    assert "by carl" in shown
    assert all(field in shown for field in ("command_line", "restart_threshold")), "every field is told"
    done = await revert(world, change, force=True)
    assert {problem.code for problem in done.warnings} == {"later_change_lost"}
    assert site(world) == ("/bin/sleep 9", 3)


async def test_revert_restores_deleted_objects_and_deletes_created_ones(world: NodeInMemory) -> None:
    await make_group(world)
    before = specs(world)
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    deletion = await newest(world)
    await revert(world, deletion)
    assert specs(world) == before, "under the same ids"
    await run(world, lambda v, o: resources.delete_resource(v, "addr", o, drop_dependencies=True))
    await revert(world, await newest(world))
    assert specs(world) == before
    made = next(change for change in reversed((await read_history(world)).changes) if change.edits)
    assert made.record.verb == "create"
    assert "still_in_use" in await refused(world, made.id)
    await revert(world, deletion)  # the objects exist already: nothing changes
    for name in ("site", "addr"):
        await run(world, lambda v, o, name=name: resources.delete_resource(v, name, o, drop_dependencies=False))
    await revert(world, made.id)
    assert not world.view.groups


async def test_revert_is_refused_if_an_object_that_it_needs_was_deleted(world: NodeInMemory) -> None:
    await make_group(world)
    await set_resource(world, possible_owners=("node1", "node3"))
    await set_resource(world, possible_owners=("node1",))
    change = await newest(world)
    await set_resource(world, depends_on="")
    dropped = await newest(world)
    await run(world, lambda v, o: resources.delete_resource(v, "addr", o, drop_dependencies=False))
    assert "reference_unknown" in await refused(world, dropped)
    await run(world, lambda v, o: resources.delete_resource(v, "site", o, drop_dependencies=False))
    assert "was deleted later" in (await refused(world, change))["deleted_since"]
    assert "change_unknown" in await refused(world, "NONE")


async def test_revert_is_refused_for_fields_that_no_command_can_set(world: NodeInMemory) -> None:
    def level(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        assert view.cluster is not None
        raised = replace(view.cluster.record, functional_level=3)
        return cluster.write_cluster_spec(view.cluster, raised, change_context, "upgrade-level")

    await run(world, level)
    assert "functional_level of cluster alpha" in (await refused(world, await newest(world)))["cannot_revert"]


async def test_revert_restores_names_and_properties_of_the_cluster_and_its_networks(world: NodeInMemory) -> None:
    spec = NetworkSpec(id="n1", name="a", prefixes=("127.0.1.0/24",))
    await world.put((keys.SPEC_NETWORK + "n1", spec))
    first = world.view.position.revision
    await run(world, lambda v, o: cluster.rename_cluster(v, RenameRequest(name="beta"), o))
    request = PropertyChange(properties={"quarantine_threshold": 5})
    await run(world, lambda v, o: cluster.change_cluster(v, request, o))
    await run(world, lambda v, o: networks.rename_network(v, "a", RenameRequest(name="lan"), o))
    metric = PropertyChange(properties={"metric": 7})
    await run(world, lambda v, o: networks.change_network(v, "lan", metric, o))
    shown = await diff_revisions(world, str(first), "", "")
    assert {(one.kind, one.name) for one in shown.objects} == {
        ("cluster", "beta"), ("network", "lan"), ("node", "node1"), ("node", "node2"), ("node", "node3"),
    }  # fmt: skip
    assert [one.name for one in (await diff_revisions(world, str(first), "", "LAN")).objects] == ["lan"]
    for change in (await read_history(world)).changes:
        await revert(world, change.id)
    assert (await diff_revisions(world, str(first), "", "")).objects == ()
    assert world.view.networks["n1"].record == spec


async def test_revert_restores_properties_of_groups_and_weights_of_nodes(world: NodeInMemory) -> None:
    await make_group(world)
    first = world.view.position.revision
    request = PropertyChange(properties={"priority": 9, "failover_threshold": 4, "preferred_owners": ["node3"]})
    await run(world, lambda v, o: groups.change_group(v, "web", request, o))
    weight = PropertyChange(properties={"weight": 0})
    await run(world, lambda v, o: node_properties.change_node(v, "node3", weight, o))
    assert len((await diff_revisions(world, str(first), "", "")).objects) == 2
    for change in (await read_history(world)).changes[:2]:
        await revert(world, change.id)
    assert (await diff_revisions(world, str(first), "", "")).objects == ()


def groups_in_sets(world: NodeInMemory) -> set[str]:
    return {group for known in world.view.sets.values() for group in known.record.groups}


async def test_revert_restores_group_sets_and_dependencies_of_groups(world: NodeInMemory) -> None:
    await make_group(world)
    await run(world, lambda v, o: groups.create_group(v, NewGroup(name="db"), o))
    first = world.view.position.revision
    for request in (
        GroupSetRequest(name="storage", startup_count=1),
        GroupSetRequest(name="databases", groups=("db",), depends_on="[storage]", description="both"),
    ):
        await run(world, lambda v, o, request=request: group_sets.create_group_set(v, request, o))
    await run(world, lambda v, o: group_sets.change_group_set(v, "databases", GroupSetRequest(is_global=True), o))
    is_global = await newest(world)
    await run(world, lambda v, o: groups.delete_group(v, "db", o, with_resources=False))
    deletion = await newest(world)
    await run(world, lambda v, o: group_sets.delete_group_set(v, "databases", o))
    await revert(world, await newest(world))
    assert groups_in_sets(world) == set()
    await revert(world, is_global)
    await revert(world, deletion)
    assert groups_in_sets(world) == {world.group_id("db")}, "the group is in its set again"
    fewer = GroupSetRequest(groups=(), depends_on="", startup_count=0, description="none")
    await run(world, lambda v, o: group_sets.change_group_set(v, "databases", fewer, o))
    dependency = GroupDependencyRequest(depends_on="[databases]")
    await run(world, lambda v, o: group_sets.set_group_dependency(v, "web", dependency, o))
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    await revert(world, await newest(world))
    assert world.view.groups[world.group_id("web")].record.depends_on
    await run(world, lambda v, o: group_sets.set_group_dependency(v, "web", GroupDependencyRequest(depends_on=""), o))
    await run(world, lambda v, o: group_sets.delete_group_set(v, "databases", o))
    for change in (await read_history(world)).changes[:-4]:
        await revert(world, change.id)
    assert (await diff_revisions(world, str(first), "", "")).objects == ()


async def test_revert_restores_parameters_of_fence_devices_but_not_secrets(world: NodeInMemory) -> None:
    new = NewFenceDevice(
        name="pdu", plugs={"node1": "1"}, parameters={"ip": "10.0.0.1"}, properties={"agent": "fence_apc"}
    )
    await run(world, lambda v, o: fencing.create_device(v, new, True, o))
    device = world.view.fence_devices["pdu"].record
    edit = FenceDeviceChange(parameters={"ip": None, "ssh": "1"}, secrets={"passwd": "hush"})
    await run(world, lambda v, o: fencing.change_device(v, "pdu", edit, o))
    await revert(world, await newest(world))
    assert world.view.fence_devices["pdu"].record == device
    assert "secrets.passwd" in (await refused(world, await newest(world)))["cannot_revert"]


async def test_revert_restores_quorum_settings(world: NodeInMemory) -> None:
    async def change(**settings: object) -> None:
        request = QuorumRequest(**settings)
        await run(world, lambda v, o: quorum.set_quorum(v, request, (), o))

    first = world.view.quorum_spec
    await change(dynamic_votes=False, lower_priority_node="node2")
    settings = await newest(world)
    await change(model="node_and_disk_majority", directory="/srv/quorum")
    storage = await newest(world)
    await revert(world, settings)
    assert (world.view.quorum_spec.dynamic_votes, world.view.quorum_spec.lower_priority_node) == (True, 0)
    await revert(world, storage)
    assert world.view.quorum_spec.model == first.model
    await world.put((keys.SPEC_QUORUM, first))  # the coordinator forgets the storage after it has removed its vote
    assert "quorum_storage_missing" in await refused(world, await newest(world))


async def test_revert_of_a_deleted_fence_device_asks_for_its_secrets_as_history_keeps_no_secrets(
    world: NodeInMemory,
) -> None:
    request = NewFenceDevice(
        name="pdu", plugs={"node1": "1"}, secrets={"passwd": "hush"}, properties={"agent": "fence_apc"}
    )
    await run(world, lambda v, o: fencing.create_device(v, request, True, o))
    made = await newest(world)
    await run(world, lambda v, o: fencing.delete_device(v, "pdu", o))
    deletion = await newest(world)
    kept = await world.store.read(prefixes=(keys.CHANGE_VALUES, keys.AUDIT))
    assert not any(b"hush" in item.value for item in kept.items)
    assert not (await revert(world, made)).changed
    (missing,) = (await revert(world, deletion)).warnings
    assert missing.remedy.endswith("quorate fence set pdu --secret-file passwd=FILE")
    assert fencing.show_device(world, "pdu").secrets_missing == ("passwd",)


async def test_history_refuses_a_revision_that_it_no_longer_keeps(world: NodeInMemory) -> None:
    await make_group(world)
    await world.put((keys.HISTORY_PRUNE_POINT, HistoryPrunePoint(revision=3)))
    assert (await diff_revisions(world, "3", "", "")).objects
    for word, code in (("2", "history_compacted"), ("99999", "revision_unknown"), ("", "history_start_missing")):
        with pytest.raises(Refused) as caught:
            await diff_revisions(world, word, "", "")
        assert [problem.code for problem in caught.value.problems] == [code]
    with pytest.raises(Refused) as caught:
        await show_change(world, "2")
    assert caught.value.problems[0].code == "history_compacted"


async def test_comparison_refuses_a_misspelt_object_instead_of_finding_no_differences(world: NodeInMemory) -> None:
    empty = str(world.view.position.revision)
    await make_group(world)
    made = str(world.view.position.revision)
    with pytest.raises(Refused) as caught:
        await diff_revisions(world, empty, "", "wbe")
    assert [problem.code for problem in caught.value.problems] == ["compared_object_unknown"]
    assert (await diff_revisions(world, made, "", "web")).objects == ()
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    assert (await diff_revisions(world, made, made, "web")).objects == (), "it was deleted later"


def test_history_compresses_many_values_and_leaves_out_too_many() -> None:
    edits = tuple(KeyEdit(key=f"spec/resource/{n}", after={"name": f"r{n}", "text": "x" * 100}) for n in range(1000))
    packed = pack_edits(edits)
    assert not packed.edits
    assert unpack_edits(packed, "it") == edits
    noise = tuple(
        KeyEdit(key=f"k{n}", after={"text": json.dumps([hash((n, m)) for m in range(60)])}) for n in range(900)
    )
    assert pack_edits(noise) == ChangeEditsRecord(left_out=900)
    bomb = ChangeEditsRecord(packed=zlib.compress(b" " * (MAX_RAW_EDIT_BYTES + 1)))
    with pytest.raises(CorruptData, match="larger than"):
        unpack_edits(bomb, "past/1")


async def test_revert_restores_a_changed_or_deleted_receiver_of_alerts(world: NodeInMemory) -> None:
    new = NewAlertReceiver(name="ops", properties={"mode": "mail", "target": "ops@example.org", "severity": "error"})
    await run(world, lambda v, o: alerts.create_receiver(v, new, o))
    receiver = world.view.alert_receivers["ops"].record
    await run(
        world,
        lambda v, o: alerts.change_receiver(v, "ops", AlertReceiverChange(properties={"target": "a@example.org"}), o),
    )
    await revert(world, await newest(world))
    assert world.view.alert_receivers["ops"].record == receiver
    await run(world, lambda v, o: alerts.delete_receiver(v, "ops", o))
    await revert(world, await newest(world))
    assert world.view.alert_receivers["ops"].record == receiver


async def test_revert_restores_names_the_group_of_a_resource_and_a_fence_device(world: NodeInMemory) -> None:
    await make_group(world)
    await run(world, lambda v, o: groups.create_group(v, NewGroup(name="other"), o))
    await run(
        world,
        lambda v, o: fencing.create_device(
            v, NewFenceDevice(name="pdu", plugs={"node2": "1"}, properties={"agent": "fence_apc"}), True, o
        ),
    )
    before, device = specs(world), world.view.fence_devices["pdu"].record
    commands: tuple[Command, ...] = (
        lambda v, o: groups.rename_group(v, "web", RenameRequest(name="shop"), o),
        lambda v, o: resources.rename_resource(v, "site", RenameRequest(name="page"), o),
        lambda v, o: move_to_group(v, "site", MoveResourceRequest(group="other"), o),
        lambda v, o: fencing.delete_device(v, "pdu", o),
    )
    for command in commands:
        assert (await run(world, command)).changed
        await revert(world, await newest(world))
        assert (specs(world), world.view.fence_devices["pdu"].record) == (before, device)


async def test_first_change_of_the_profile_in_a_cluster_of_an_older_release_is_reverted(world: NodeInMemory) -> None:
    assert not world.view.cluster_spec.settled_profile
    await run(world, lambda v, o: cluster.change_cluster(v, PropertyChange(properties={"profile": "wide"}), o))
    await revert(world, await newest(world))
    assert world.view.cluster_spec.profile == "fast"
