"""Restore the configuration from a backup: what changes, what stays, and reasons for a refusal."""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from fakes.store_memory import Fault
from in_memory.commands_run import make_group, make_resource, problems_of, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.backup.backup import take_backup
from quorate.control.backup.restore import restore
from quorate.control.backup.restore_checks import validate_backup
from quorate.control.cluster.properties import change_cluster
from quorate.control.execution.executor import TemporarilyRefused
from quorate.control.groups.group import create_group, delete_group, start_group, stop_group
from quorate.control.groups.group_sets import change_group_set, create_group_set, delete_group_set
from quorate.control.groups.resource_definition import change_resource
from quorate.model import keys
from quorate.model.backup.archive import BackupEntry
from quorate.model.backup.checkpoint import Checkpoint, CheckpointState
from quorate.model.backup.restore import RestoreRequest, RestoreResult
from quorate.model.base import Value, decode, encode, replace
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.problems import Severity
from quorate.model.records import Put
from quorate.model.resources.database_jobs import BACKUP_WRITE_PERMISSION_KEY
from quorate.model.resources.group_data import GroupData, StoredValue, read_group_data
from quorate.model.resources.job_runs import JobRun, JobRuns, job_runs_key
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.model.resources.workload import GroupSetSpec, GroupSpec, ResourceSpec
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.resources.scheduled_job import ScheduledJob
from quorate.schema.changes import PropertyChange
from quorate.schema.group_sets import GroupSetRequest
from quorate.schema.groups import NewGroup
from quorate.schema.resources import ResourceChange
from quorate.sdk.memory import MemoryContext, World
from quorate.wire.backup_archive import read_archive, serialize_entries, sha256_hex, write_archive

MEMBERSHIP_KEYS = (
    keys.COORDINATOR,
    keys.MEMBER,
    keys.JOIN_REQUEST,
    keys.ASSIGNMENT,
    keys.STATUS,
    keys.SPEC_NODE,
    keys.NODE_FAILURES,
)


async def make(world: NodeInMemory, name: str) -> None:
    await make_group(world, name, preferred_owners=("node2", "node3"))
    await make_resource(world, f"{name}-app", name, possible_owners=("node2", "node3"))


async def alone(world: NodeInMemory) -> None:
    """Declare the other nodes down."""
    for node in (2, 3):
        await world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a")))


async def save_a_file(world: NodeInMemory, resource: str) -> None:
    """Give a resource a checkpoint with a saved file."""
    own = resource_id(world, resource)
    spec = replace(world.view.resources[own].record, checkpoints=(Checkpoint(id="c", path="/srv/web/settings"),))
    state = CheckpointState(chunks=1, size_bytes=3, digest="d", slot="a")
    await world.engine.client("others").commit((), [Put(keys.checkpoint_chunk_key(own, "c", "a", 0), b"abc")])
    await world.put((keys.SPEC_RESOURCE + own, spec), (keys.checkpoint_key(own, "c"), state))


async def kept(world: NodeInMemory) -> bytes:
    return (await take_backup(world, "ann", "")).archive


async def put_back(world: NodeInMemory, archive: bytes, **options: object) -> RestoreResult:
    request = RestoreRequest(archive=archive, **options)
    return await restore(world, request, "ben", "it was better")


async def refused(world: NodeInMemory, archive: bytes, **options: object) -> set[str]:
    return {problem.code for problem in await problems_of(world, put_back(world, archive, **options))}


async def configuration(world: NodeInMemory) -> dict[str, bytes]:
    found = await world.store.read(prefixes=("spec/", "name/"))
    return {item.key: item.value for item in found.items}


async def membership_data(world: NodeInMemory) -> dict[str, bytes]:
    return {item.key: item.value for item in (await world.store.read(prefixes=MEMBERSHIP_KEYS)).items}


async def test_restore_reverses_every_change_of_the_configuration_since_the_backup(world: NodeInMemory) -> None:
    await make(world, "web")
    await make(world, "mail")
    for name in ("tier", "rest"):
        one = GroupSetRequest(name=name, groups=("web" if name == "tier" else "mail",))
        await run(world, lambda v, o, one=one: create_group_set(v, one, o))
    before, archive = await configuration(world), await kept(world)
    await run(world, lambda v, o: delete_group_set(v, "rest", o))
    await run(world, lambda v, o: change_group_set(v, "tier", GroupSetRequest(startup_delay_s=1), o))
    await run(world, lambda v, o: create_group_set(v, GroupSetRequest(name="new"), o))
    await run(world, lambda v, o: delete_group(v, "mail", o, with_resources=True))
    await make(world, "News")
    request = ResourceChange(properties={"command_line": "/bin/false"})
    await run(world, lambda v, o: change_resource(v, "web-app", request, o))
    properties = PropertyChange(properties={"quarantine_threshold": 5})
    await run(world, lambda v, o: change_cluster(v, properties, o))
    assert await refused(world, archive) == {"cluster_node_up"}
    await alone(world)
    seen = await put_back(world, archive, preview=True)
    reported = {(item.action, item.kind, item.name) for item in seen.items}
    assert reported == {
        ("removed", "group", "News"), ("removed", "resource", "News/News-app"), ("added", "group", "mail"),
        ("added", "resource", "mail/mail-app"), ("changed", "resource", "web/web-app"),
        ("changed", "cluster", "alpha"),
        ("added", "set", "rest"), ("changed", "set", "tier"), ("removed", "set", "new"),
    }  # fmt: skip
    (app,) = (item.detail for item in seen.items if item.name == "web/web-app")
    assert app.startswith("command_line: '/bin/false' -> '"), "a backup may come from somebody else, and this will run"
    assert await configuration(world) != before
    untouched = await membership_data(world)
    done = await put_back(world, archive)
    assert (done.items, done.parts) == (seen.items, 1)
    assert await configuration(world) == before
    assert await membership_data(world) == untouched, (
        "membership, coordinator, epoch, marks and facts are those of this life"
    )
    assert not (await put_back(world, archive)).items
    audit = [decode(i.value, AuditRecord) for i in (await world.store.read(prefixes=(keys.AUDIT,))).items]
    last = next(record for record in audit if record.verb == "restore")
    assert (last.author, last.reason) == ("ben", "it was better")


@contextlib.asynccontextmanager
async def following(node: NodeInMemory) -> AsyncIterator[None]:
    """Let the cache of another node follow the store. At the end it has all changes."""
    task = asyncio.create_task(node.follow())
    try:
        yield
        while node.view.position.revision < node.engine.engine.revision:
            await node.events.wait_for_change()
    finally:
        task.cancel()


def configured(node: NodeInMemory) -> dict[str, Value]:
    """Return the groups and resources in the cache of a node."""
    found: dict[str, Value] = {known.record.name: known.record for known in node.view.groups.values()}
    found |= {known.record.name: known.record for known in node.view.resources.values()}
    return found


async def test_every_node_has_the_restored_data_even_if_it_was_away_during_the_restore(world: NodeInMemory) -> None:
    await make(world, "web")
    await make(world, "mail")
    before, archive = configured(world), await kept(world)
    there, away = (NodeInMemory(world.signer, node=node, engine=world.engine) for node in (2, 3))
    async with following(there):
        async with following(away):
            await run(world, lambda v, o: delete_group(v, "mail", o, with_resources=True))
            await make(world, "news")
            request = ResourceChange(properties={"command_line": "/bin/false"})
            await run(world, lambda v, o: change_resource(v, "web-app", request, o))
        assert configured(away).keys() == {"web", "web-app", "news", "news-app"}
        await put_back(world, archive, force=True)
    async with following(away):
        pass
    assert configured(world) == configured(there) == configured(away) == before


async def test_restore_deletes_under_the_same_rule_as_a_delete_command(world: NodeInMemory) -> None:
    """What is deleted on every node stays while one is down, with its group or alone."""
    await make(world, "web")
    archive = await kept(world)
    await make(world, "new")
    kind = "misbehaving_types:HearsEverything"
    up = world.view.authority.members[3].record
    for group in ("new", "web"):
        await make_resource(world, f"{group}-all", group, type=kind)
        await world.put((keys.member_key(3), replace(up, state="down")))
        assert await refused(world, archive, force=True) >= {"host_node_not_available"}
        await world.put((keys.member_key(3), up))
        await put_back(world, archive, force=True)
    assert {known.record.name for known in world.view.resources.values()} == {"web-app"}


@pytest.mark.parametrize("prefix", [keys.GROUP_DATA, keys.RESOURCE_DATA])
async def test_deleted_object_gets_its_keys_back_and_an_existing_one_keeps_newer_ones(
    world: NodeInMemory, prefix: str
) -> None:
    saved = {}
    for name in ("web", "mail"):
        await make(world, name)
        group = world.group_id(name)
        saved[name] = prefix + (group if prefix == keys.GROUP_DATA else next(iter(world.view.resources_of[group])))
    old, new = (GroupData(keys={"a": StoredValue(value=value, version=1)}) for value in (b"old", b"new"))
    # A restored database must not write to the repository of the original.
    writer = {BACKUP_WRITE_PERMISSION_KEY: old.keys["a"]} if prefix == keys.RESOURCE_DATA else {}
    await world.put(*((key, replace(old, keys=old.keys | writer)) for key in saved.values()))
    archive = await kept(world)
    await world.put((saved["web"], new))
    await run(world, lambda v, o: delete_group(v, "mail", o, with_resources=True))
    await alone(world)
    await put_back(world, archive)
    found = {item.key: item.value for item in (await world.store.read(prefixes=(prefix,))).items}
    assert found == {saved["web"]: encode(new), saved["mail"]: encode(old)}


async def test_restored_job_keeps_its_runs_and_repeats_none_that_has_begun_after_the_backup(world) -> None:
    await make(world, "web")
    own = next(iter(world.view.resources_of[world.group_id("web")]))
    key, name, daily = keys.RESOURCE_DATA + own, job_runs_key(own), "@daily"
    runs = (JobRun(due_s=1.0, node="node1", began_s=1.0, ended_s=2.0, result="done"),)
    stored = StoredValue(value=encode(JobRuns(since_s=0.0, schedule=daily, runs=runs)), version=1)
    await world.put((key, GroupData(keys={name: stored})))
    archive = await kept(world)
    await run(world, lambda v, o: delete_group(v, "web", o, with_resources=True))
    await alone(world)
    await put_back(world, archive)
    given = {"schedule": daily, "command_line": "/bin/job", "user": "root", "max_delay_s": 2 * 86_400}
    context = MemoryContext(resolve_properties(ScheduledJob.manifest, given), World())
    values, name_here = context.stored_values.values, job_runs_key(context.resource_id)
    values[name_here] = restored = read_group_data(await world.store.read(prefixes=(key,)), key).keys[name].value

    await (job := ScheduledJob(context)).online()
    while values[name_here] == restored:  # noqa: ASYNC110 - the fake reports no write
        await asyncio.sleep(0)
    await job.terminate()

    assert decode(values[name_here], JobRuns, name).runs == runs


async def test_backup_with_one_checkpoint_in_two_resources_is_restored(world) -> None:
    for name in ("web", "mail"):
        await make(world, name)
    for own, known in list(world.view.resources.items()):
        point = Checkpoint(id=own, path="/srv/site")
        await world.put((keys.SPEC_RESOURCE + own, replace(known.record, checkpoints=(point,))))
    archive = await kept(world)
    await run(world, lambda v, o: delete_group(v, "mail", o, with_resources=True))
    await alone(world)

    done = await put_back(world, archive)

    assert "checkpoint_shared" in {problem.code for problem in done.problems}
    assert [len(known.record.checkpoints) for known in world.view.resources.values()] == [1, 1]


async def test_restored_group_is_offline_unless_its_previous_state_is_requested(world: NodeInMemory) -> None:
    await make(world, "web")
    await run(world, lambda v, o: start_group(v, "web", o))
    archive = await kept(world)
    await alone(world)
    group = world.group_id("web")
    for restore_group_states in (False, True):
        await run(world, lambda v, o: stop_group(v, "web", o))
        await run(world, lambda v, o: delete_group(v, "web", o, with_resources=True))
        await put_back(world, archive, restore_group_states=restore_group_states)
        assert world.view.intent(group).persistent_state is restore_group_states


async def test_restore_changes_an_online_group_only_with_force_and_stops_it_first(world: NodeInMemory) -> None:
    await make(world, "web")
    await make(world, "same")
    archive = await kept(world)
    request = ResourceChange(properties={"command_line": "/bin/false"})
    await run(world, lambda v, o: change_resource(v, "web-app", request, o))
    for name in ("web", "same"):
        await run(world, lambda v, o, name=name: start_group(v, name, o))
        await world.assign(name, 2)
        await world.report_desired_states(name)
    assert await refused(world, archive) == {"cluster_node_up", "restore_needs_group_offline"}
    restoring = asyncio.create_task(put_back(world, archive, force=True))
    while world.view.intent(world.group_id("web")).persistent_state:
        await world.events.wait_for_change()
    assert not restoring.done()
    assert world.view.resources[resource_id(world, "web-app")].record.properties["command_line"] == "/bin/false"
    await world.report_desired_states("web")
    answer = await restoring
    reported = {problem.code: problem.remedy for problem in answer.problems}
    assert reported.keys() == {"group_goes_offline", "group_left_offline"}
    assert "quorate group start web" in reported["group_left_offline"]
    assert answer.left_offline == ("web",)
    assert world.view.resources[resource_id(world, "web-app")].record.properties["command_line"] == "/bin/sleep 9"
    assert world.view.intent(world.group_id("same")).persistent_state, "what is as in the backup is not disturbed"


async def test_restore_starts_stopped_groups_again_if_another_group_does_not_stop(world: NodeInMemory) -> None:
    for name in ("mail", "web"):
        await make(world, name)
    archive = await kept(world)
    for name in ("mail", "web"):
        request = ResourceChange(properties={"command_line": "/bin/false"}, common={"stop_failure_action": "hold"})
        await run(world, lambda v, o, n=f"{name}-app", r=request: change_resource(v, n, r, o))
        await run(world, lambda v, o, name=name: start_group(v, name, o))
        await world.assign(name, 2)
        await world.report_desired_states(name)
    first, second = sorted(("mail", "web"), key=world.group_id)
    restoring = asyncio.create_task(put_back(world, archive, force=True))
    while world.view.intent(world.group_id(first)).persistent_state:
        await world.events.wait_for_change()
    await world.report_desired_states(first)
    while world.view.intent(world.group_id(second)).persistent_state:
        await world.events.wait_for_change()
    await world.report_states(second, {f"{second}-app": "unable_to_stop"})
    with pytest.raises(TemporarilyRefused) as caught:
        await restoring
    assert [problem.code for problem in caught.value.problems] == ["group_did_not_stop"]
    assert all(world.view.intent(world.group_id(name)).persistent_state for name in ("mail", "web"))


@pytest.mark.slow
async def test_failed_restore_names_the_groups_that_it_left_offline(world: NodeInMemory) -> None:
    await make(world, "web")
    archive = await kept(world)
    request = ResourceChange(properties={"command_line": "/bin/false"})
    await run(world, lambda v, o: change_resource(v, "web-app", request, o))
    await run(world, lambda v, o: start_group(v, "web", o))
    await world.assign("web", 2)
    await world.report_desired_states("web")
    restoring = asyncio.create_task(put_back(world, archive, force=True))
    while world.view.intent(world.group_id("web")).persistent_state:
        await world.events.wait_for_change()
    world.engine.script = lambda call: Fault.UNAVAILABLE if call.client == "faces" else None
    await world.report_desired_states("web")
    with pytest.raises(TemporarilyRefused) as caught:
        await restoring
    assert [problem.code for problem in caught.value.problems] == ["store_unavailable", "group_left_offline"]
    assert "quorate group start web" in caught.value.problems[1].remedy


def resource_id(world: NodeInMemory, name: str) -> str:
    return next(known.record.id for known in world.view.resources.values() if known.record.name == name)


async def test_restore_in_another_cluster_finds_nodes_by_name_or_by_the_given_mapping(
    world: NodeInMemory, tmp_path: Path
) -> None:
    await make(world, "web")
    archive = elsewhere(await kept(world))
    async with faces_world(tmp_path / "other", nodes=1) as other:
        assert await refused(other, archive) == {"owners_unknown", "node_left_out", "access_not_restored"}
        found = await refused(other, archive, map_nodes={"node9": "node1", "node2": "node8"})
        assert found >= {"backup_node_unknown", "name_unknown"}
        done = await put_back(other, archive, map_nodes={"NODE2": "node1"})
        assert other.view.groups[other.group_id("web")].record.preferred_owners == (1,)
        assert [(problem.code, problem.where) for problem in done.problems] == [
            ("node_replaced", "web.preferred_owners"),
            ("node_left_out", "web.preferred_owners"),
            ("node_replaced", "web/web-app.possible_owners"),
            ("node_left_out", "web/web-app.possible_owners"),
            ("access_not_restored", "users"),
            ("group_left_offline", "web"),
        ]
        cluster = other.view.cluster
        assert cluster is not None
        assert (cluster.record.next_node, cluster.record.name) == (2, "alpha")


def elsewhere(archive: bytes) -> bytes:
    """Return the backup as if it came from another cluster."""
    backup = read_archive(archive, "it")
    lines = serialize_entries(backup.entries)
    manifest = replace(backup.manifest, cluster_id="another", sha256=sha256_hex(lines))
    return write_archive(manifest, lines)


async def test_restore_keeps_the_present_role_of_a_network(world: NodeInMemory) -> None:
    network = NetworkSpec(id="n", name="a", prefixes=("127.0.1.0/24",), role="client", description="front")
    await world.put((keys.SPEC_NETWORK + "n", network))
    archive = await kept(world)
    await world.put((keys.SPEC_NETWORK + "n", replace(network, role="both", description="")))
    await alone(world)
    done = await put_back(world, archive)
    assert [problem.code for problem in done.problems] == ["network_role_kept"]
    assert world.view.networks["n"].record == replace(network, role="both")


async def test_large_restore_is_written_in_several_transactions(world: NodeInMemory) -> None:
    for number in range(260):
        request = NewGroup(name=f"g{number}")
        await run(world, lambda v, o, request=request: create_group(v, request, o))
    before, archive = await configuration(world), await kept(world)
    await alone(world)
    for number in range(260):
        await run(world, lambda v, o, n=f"g{number}": delete_group(v, n, o, with_resources=False))
    for number in range(120):
        request = NewGroup(name=f"G{number}")
        await run(world, lambda v, o, request=request: create_group(v, request, o))
    done = await put_back(world, archive)
    assert done.parts > 1
    assert await configuration(world) == before


@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.parametrize("prefix", [keys.SPEC_GROUP, keys.SPEC_RESOURCE, keys.SPEC_GROUP_SET, keys.SPEC_CLUSTER])
async def test_restore_repairs_damaged_records(world: NodeInMemory, prefix: str, restarted: bool) -> None:
    """The status proposes a restore for damaged records. Every restore once failed, because of the unread revision."""
    await make(world, "web")
    await run(world, lambda v, o: create_group_set(v, GroupSetRequest(name="tier", groups=("web",)), o))
    await save_a_file(world, "web-app")
    before, archive = await configuration(world), await kept(world)
    (key,) = (key for key in before if key.startswith(prefix))
    written = await world.engine.client("others").commit((), [Put(key, b"{")])
    while world.view.position.revision < written.position.revision:
        await world.changes.wait_for_change()
    if restarted and prefix != keys.SPEC_CLUSTER:  # without this record, a node has no data that it could restore
        snapshot = await world.store.read(prefixes=[""])
        world.view.reset(snapshot.position, snapshot.items)
    assert key in world.view.corrupt
    await put_back(world, archive, force=True)
    assert world.view.corrupt == {}
    assert await configuration(world) == before


async def test_restore_refuses_a_damaged_incomplete_older_or_newer_backup(world: NodeInMemory) -> None:
    await alone(world)
    assert await refused(world, b"x" * 2000) == {"backup_damaged"}
    backup = read_archive(await kept(world), "it")
    bad = tuple(BackupEntry(key=e.key, value=b"{" if e.key == keys.SPEC_CLUSTER else e.value) for e in backup.entries)
    lines = serialize_entries(bad)
    for level, code in ((99, "backup_newer"), (1, "backup_older")):
        manifest = replace(backup.manifest, size_bytes=len(lines), sha256=sha256_hex(lines), functional_level=level)
        archive = write_archive(manifest, lines)
        assert await refused(world, archive) == {"backup_damaged", "backup_without_cluster", code}


async def test_backup_with_the_level_of_version_1_0_0_is_never_too_old(world: NodeInMemory) -> None:
    """docs/reference/compatibility.md promises that, also when nodes of that release can no longer join."""
    await alone(world)
    backup = read_archive(await kept(world), "it")
    archive = write_archive(replace(backup.manifest, functional_level=3), serialize_entries(backup.entries))
    assert "backup_older" not in {one.code for one in (await put_back(world, archive, preview=True)).problems}


def with_records(archive: bytes, *records: tuple[str, Value | bytes]) -> bytes:
    """Return the backup with these records added, as an attacker could write them."""
    backup = read_archive(archive, "it")
    values = {entry.key: entry.value for entry in backup.entries}
    values |= {key: record if isinstance(record, bytes) else encode(record) for key, record in records}
    entries = tuple(BackupEntry(key=key, value=values[key]) for key in sorted(values))
    lines = serialize_entries(entries)
    manifest = replace(backup.manifest, entries=len(entries), size_bytes=len(lines), sha256=sha256_hex(lines))
    return write_archive(manifest, lines)


async def test_check_of_a_backup_refuses_a_level_that_a_restore_refuses(world: NodeInMemory) -> None:
    await alone(world)
    backup = read_archive(await kept(world), "it")
    assert validate_backup(backup, InstalledTypes()) == []
    for level, code in ((2, "backup_older"), (99, "backup_newer")):
        other = replace(backup, manifest=replace(backup.manifest, functional_level=level))
        assert [one.code for one in validate_backup(other, InstalledTypes())] == [code]


async def test_check_of_a_backup_ignores_the_level_in_the_cluster_record_as_a_restore_does(world: NodeInMemory) -> None:
    """A negative level raised a KeyError (soak part `wrong-input`, seed 918069898)."""
    await alone(world)
    await make_group(world, "web")
    program = ResourceSpec(
        id="r",
        name="site",
        type="generic_application",
        group=world.group_id("web"),
        stored_properties={"command_line": "/bin/true", "user": "root"},
        drift_delay_s=7,
    )
    cluster = replace(world.view.cluster_spec, functional_level=-1)
    archive = with_records(await kept(world), (keys.SPEC_CLUSTER, cluster), (keys.SPEC_RESOURCE + "r", program))
    assert validate_backup(read_archive(archive, "it"), InstalledTypes()) == []


def hostile(world: NodeInMemory) -> tuple[tuple[str, Value], ...]:
    web = world.group_id("web")
    program = ResourceSpec(
        id="r", name="bad\x1b", type="generic_application", group=web, stored_properties={"no_such": 1},
        restart_threshold=-5,
        depends_on=(("gone",),), checkpoints=(Checkpoint(id="c", path="/etc/ssh"),), retry_period_on_failure_ms=5,
    )  # fmt: skip
    pdu = FenceDevice(name="pdu", agent="../../tmp/x", plugs={"2": "a\nb"}, parameters={"action": "on"}, level=99)
    return (
        (keys.SPEC_RESOURCE + "r", program),
        (keys.SPEC_RESOURCE + "s", ResourceSpec(id="s", name="web-APP", type="no/type", group="none")),
        (keys.SPEC_RESOURCE + "u", ResourceSpec(id="u", name="web-app", type="no/type", group="none")),
        (keys.SPEC_FENCE_DEVICE + "pdu", pdu),
        (keys.SPEC_GROUP + "g", GroupSpec(id="g", name="../up", priority=-1, depends_on=(("g",),))),
        (keys.SPEC_GROUP_SET + "t", GroupSetSpec(id="t", name="", groups=("gone",), startup_delay_s=-1)),
        (keys.SPEC_NETWORK + "n", NetworkSpec(id="n", name="a\nb", prefixes=("127.0.1.0/24",), metric=-1)),
        (keys.checkpoint_key("r", "c"), CheckpointState(chunks=10**12, size_bytes=1)),
        (f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="node2\u202e")),
    )


REFUSED = {
    "name_form", "name_in_use", "type_property_unknown", "property_required", "property_range",
    "circular_dependency", "resource_type_form", "checkpoint_of_system",
    "reference_unknown", "checkpoint_incomplete", "fence_agent_form", "fence_plug_form", "fence_parameter_reserved",
}  # fmt: skip


async def test_restore_checks_objects_like_commands_do_and_reports_all_problems(world: NodeInMemory) -> None:
    await make(world, "web")
    await alone(world)
    archive = with_records(await kept(world), *hostile(world))
    assert await refused(world, archive) == REFUSED | {"network_left_out"}
    seen = await put_back(world, archive, preview=True)
    assert {problem.code for problem in seen.problems if problem.severity is Severity.ERROR} == REFUSED
    missing = {problem.where for problem in seen.problems if problem.code == "reference_unknown"}
    assert missing == {
        "resource/web/bad\x1b.depends_on",
        "resource/none/web-APP.group",
        "resource/none/web-app.group",
        "set/.groups",
    }


async def test_backup_is_refused_if_a_program_in_it_has_no_user(world: NodeInMemory) -> None:
    await make(world, "web")
    await alone(world)
    command: dict[str, PropertyValue] = {"command_line": "/bin/true"}
    program = ResourceSpec(
        id="r", name="r", type="generic_application", group=world.group_id("web"), stored_properties=command
    )
    assert "property_required" in await refused(
        world, with_records(await kept(world), (keys.SPEC_RESOURCE + "r", program))
    )


@pytest.mark.parametrize(
    ("key", "record"),
    [
        (keys.SPEC_GROUP + "a/b", GroupSpec(id="a/b", name="x")),
        (keys.SPEC_GROUP + "a", GroupSpec(id="b", name="x")),
        (keys.SPEC_FENCE_DEVICE + "x", FenceDevice(name="x", agent="fence_x", plugs={"one": "1"})),
        (keys.SPEC_NETWORK + "n", b'{"id":"n","name":"n","prefixes":[],"role":"owner"}'),
        (keys.SPEC_GROUP + "a", b'{"id":"a","na\xff":1}'),
        (keys.SPEC_GROUP + "a", GroupSpec(id="a", name="x", description="y" * (1 << 20))),
    ],
)
async def test_backup_with_records_that_no_release_writes_is_refused_as_damaged(
    world: NodeInMemory, key: str, record: Value | bytes
) -> None:
    await alone(world)
    assert await refused(world, with_records(await kept(world), (key, record))) == {"backup_damaged"}


async def test_resource_type_code_runs_in_a_restore_but_never_in_its_preview_or_the_daemon(
    world: NodeInMemory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await make(world, "web")
    await alone(world)
    trace = tmp_path / "trace"
    (tmp_path / "brought_along.py").write_text(f"open({str(trace)!r}, 'w')")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    spec = ResourceSpec(id="r", name="r", type="brought_along:Type", group=world.group_id("web"))
    archive = with_records(await kept(world), (keys.SPEC_RESOURCE + "r", spec))
    seen = await put_back(world, archive, preview=True)
    assert [problem.code for problem in seen.problems] == ["type_not_loaded"]
    assert not trace.exists()
    done = await put_back(world, archive)
    assert "type_not_here" in {problem.code for problem in done.problems}
    assert trace.exists()
    assert "brought_along" not in sys.modules


async def test_backup_without_the_content_of_checkpoints_can_be_restored(world: NodeInMemory) -> None:
    await make(world, "web")
    await alone(world)
    point = Checkpoint(id="c", path="/srv/web/settings")
    spec = ResourceSpec(
        id="r", name="r", type="generic_application", group=world.group_id("web"), checkpoints=(point,),
        stored_properties={"command_line": "/bin/true", "user": "root"}, can_be_suspended=True, can_be_cloned=True,
    )  # fmt: skip
    saved = (keys.checkpoint_key("r", "c"), CheckpointState(chunks=1, size_bytes=3, digest="d"))
    done = await put_back(world, with_records(await kept(world), (keys.SPEC_RESOURCE + "r", spec), saved))
    assert "checkpoint_not_kept" in {problem.code for problem in done.problems}
    assert world.view.resources["r"].record == spec
    assert ("r", "c") not in world.view.checkpoints


async def test_restore_removes_a_newer_group_with_its_assignment_and_its_reports(world: NodeInMemory) -> None:
    archive = await kept(world)
    await make(world, "new")
    group = world.group_id("new")
    await world.assign("new", 2)
    await world.report_desired_states("new")
    await put_back(world, archive, force=True)
    left = await world.store.read(prefixes=(keys.ASSIGNMENT, keys.STATUS, keys.SPEC_GROUP, keys.INTENT_GROUP))
    assert [item.key for item in left.items if group in item.key] == []
