"""Register, replace and remove a resource type: the commands, the files of a node, the history and backups."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from in_memory.command_line import CommandLine
from in_memory.commands_run import Command, make_group, make_resource, problems_of, refused, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext

from quorate.control.backup.backup import take_backup
from quorate.control.backup.restore import restore
from quorate.control.cluster.registered_types import register_type, unregister_type, until_type_distributed
from quorate.control.execution.executor import DryRunFinished, execute, new_change_context
from quorate.control.execution.resource_types import EMPTY_TYPE_CATALOG
from quorate.control.execution.wait import wait_for
from quorate.control.groups.resource import delete_resource
from quorate.control.queries.resource_types import list_types
from quorate.model import keys
from quorate.model.backup.restore import RestoreRequest
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.registered_type import (
    MAX_REGISTERED_TYPES,
    MAX_TYPE_CODE_BYTES,
    RegisteredType,
    code_digest,
)
from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.model.resources.workload import ResourceSpec
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.node.tasks.resources.type_reports import TypeReportTask, write_type_files
from quorate.resources.loading.custom_types import TypeLoadError, load_manifest_from_source, types_directory
from quorate.schema.resource_types import RegisterTypeRequest

CODE = """
from quorate.model.base import replace
from misbehaving_types import WellBehaved

class Own(WellBehaved):
    manifest = replace(WellBehaved.manifest, name="own")
"""
NEWER = CODE + "# corrected\n"
TIMEOUT_S = 60.0


def register(code: str, name: str = "own") -> Command:
    return lambda view, change_context: register_type(view, name, RegisterTypeRequest(code=code), change_context)


def unregister(name: str = "own") -> Command:
    return lambda view, change_context: unregister_type(view, name, change_context)


async def prepare(world: NodeInMemory) -> None:
    """Let only node 1 be up."""
    for node in (2, 3):
        await world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a")))


async def put_type(world: NodeInMemory, code: str = CODE, name: str = "own") -> None:
    """Store a type without the process that loads it."""
    await world.put((keys.SPEC_RESOURCE_TYPE + name, RegisteredType(name=name, code=code)))


async def put_resource(world: NodeInMemory, **fields: Any) -> None:
    """Store the resource `r` of the type `own`, without the process that loads the type."""
    group = world.view.find(world.view.groups, "web") or await make_group(world)
    spec = replace(ResourceSpec(id="r", name="r", type="own", group=group.id), **fields)
    await world.put((keys.SPEC_RESOURCE + "r", spec))


async def let_node_follow(world: NodeInMemory, root: Path, node: int = 1) -> None:
    """Run the task of a node until all nodes that are up know the type `own` as it is registered."""
    task = TypeReportTask(GivenContext(world.view, world.store, node=node, root=root), lambda: world.types)
    task.wake.trigger()
    async with asyncio.TaskGroup() as group:
        running = group.create_task(task.run())
        assert await wait_for(world, until_type_distributed("own"), TIMEOUT_S) == "done"
        running.cancel()


@pytest.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[NodeInMemory]:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    (tmp_path / "var/lib/quorate").mkdir(parents=True, exist_ok=True)
    async with faces_world(tmp_path) as world:
        await prepare(world)
        yield world


async def test_type_that_is_registered_once_reaches_a_node_that_was_down(
    cluster: NodeInMemory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await run(cluster, register(CODE))
    await let_node_follow(cluster, tmp_path)
    await make_group(cluster)
    await make_resource(cluster, "r", type="own")
    assert not (await run(cluster, register(CODE))).changed

    second = tmp_path / "second"
    (second / "var/lib/quorate").mkdir(parents=True)
    monkeypatch.setenv("QUORATE_ROOT", str(second))
    cluster.types = InstalledTypes()
    await cluster.put((keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.b")))
    assert until_type_distributed("own")(cluster.view) == "pending"
    await let_node_follow(cluster, second, node=2)
    versions = {"own": code_digest(CODE.encode())}
    assert [cluster.view.types[node].record for node in (1, 2)] == [
        ResourceTypesStatus(versions=versions, received=versions)
    ] * 2
    assert list_types(cluster.view, cluster.types, "own").registered == versions


async def test_type_is_removed_only_without_resources_and_other_files_stay(
    cluster: NodeInMemory, tmp_path: Path
) -> None:
    await put_type(cluster)
    await let_node_follow(cluster, tmp_path)
    await make_group(cluster)
    removal = unregister()(cluster.view, new_change_context(cluster, "ben", ""))
    await make_resource(cluster, "r", type="own")
    assert not (await cluster.store.commit(removal.guards, removal.writes)).succeeded, "the resource came first"
    assert await refused(cluster, unregister()) == {"still_in_use"}

    await run(cluster, lambda view, change_context: delete_resource(view, "r", change_context))
    await run(cluster, unregister())
    (problem,) = await problems_of(cluster, make_resource(cluster, "r", type="own"))
    assert problem.code == "type_outdated_here", "the node still has its copy"
    await let_node_follow(cluster, tmp_path)
    assert ("own" in cluster.types.names(), cluster.types.find("own")) == (False, None)
    assert await refused(cluster, unregister()) == {"name_unknown"}

    types_directory().mkdir(parents=True)
    (types_directory() / "own.py").write_text("import nothing_like_this")
    await put_type(cluster)
    await let_node_follow(cluster, tmp_path)
    assert cluster.view.types[1].record.unusable == {}, "the registered type counts, and not the node's own file"
    await run(cluster, unregister())
    await let_node_follow(cluster, tmp_path)
    assert (types_directory() / "own.py").exists()


@pytest.mark.parametrize(
    ("name", "code", "problem"),
    [
        ("own", "class Own(:", "type_code_unusable"),
        ("own", "import os; os._exit(0)", "type_code_unusable"),
        ("../own", CODE, "type_name_form"),
        ("Redis", CODE, "type_built_in"),
        ("own", CODE + "#" * MAX_TYPE_CODE_BYTES, "type_code_too_large"),
    ],
    ids=["syntax", "exit", "path", "built in", "size"],
)
async def test_bad_type_is_refused_and_changes_nothing(
    cluster: NodeInMemory, name: str, code: str, problem: str
) -> None:
    assert await refused(cluster, register(code, name)) == {problem}


async def test_names_of_types_ignore_case_and_a_built_in_type_stays(cluster: NodeInMemory) -> None:
    await put_type(cluster)
    assert "name_in_use" in await refused(cluster, register(CODE, "Own"))
    assert await refused(cluster, unregister("Redis")) == {"type_not_removable"}
    assert (await run(cluster, unregister("OWN"))).name == "own"
    assert not cluster.view.registered_types


async def test_type_is_refused_in_a_full_cluster(cluster: NodeInMemory) -> None:
    for number in range(MAX_REGISTERED_TYPES):
        await put_type(cluster, name=f"type{number}")
    assert await refused(cluster, register(CODE)) == {"too_many_types"}


async def test_new_version_is_refused_if_a_resource_cannot_use_it(cluster: NodeInMemory) -> None:
    await put_type(cluster)
    await put_resource(cluster, stored_properties={"port": 80})
    needs_fencing = CODE.replace('name="own"', 'name="own", handle_kinds=("unknown",)')
    first, second = await problems_of(cluster, run(cluster, register(needs_fencing)))
    assert (first.code, second.code) == ("type_does_not_fit", "type_does_not_fit")
    assert "port" in first.what
    assert "required_proof" in second.what


async def test_previews_of_a_registration_and_of_a_restore_run_no_code(cluster: NodeInMemory, tmp_path: Path) -> None:
    code = f"open({str(tmp_path / 'ran')!r}, 'w')"
    with pytest.raises(DryRunFinished):
        await execute(cluster, register(code), new_change_context(cluster, "ann", "", preview=True))
    await put_type(cluster, code)
    await put_resource(cluster)
    archive = (await take_backup(cluster, "ann", "")).archive
    await put_type(cluster, CODE)
    answer = await restore(cluster, RestoreRequest(archive=archive, preview=True), "ann", "")
    assert [(item.action, item.kind) for item in answer.items] == [("changed", "resource_type")]
    assert [problem.code for problem in answer.problems] == ["type_not_loaded"]
    assert not (tmp_path / "ran").exists()


async def test_restore_brings_types_back_and_keeps_those_that_resources_use(cluster: NodeInMemory) -> None:
    await put_resource(cluster)
    before_registration = (await take_backup(cluster, "ann", "")).archive
    await put_type(cluster)
    archive = (await take_backup(cluster, "ann", "")).archive
    await put_type(cluster, NEWER)
    await put_type(cluster, name="later")
    for backup in (archive, before_registration):
        await restore(cluster, RestoreRequest(archive=backup), "ann", "")
        assert {name: known.record.code for name, known in cluster.view.registered_types.items()} == {"own": CODE}


async def test_node_that_cannot_use_the_registered_version_is_named(cluster: NodeInMemory, tmp_path: Path) -> None:
    await put_type(cluster)
    (tmp_path / "var/lib/quorate/types").touch()
    await let_node_follow(cluster, tmp_path)
    assert "its file cannot be written" in cluster.view.types[1].record.unusable["own"]
    (problem,) = list_types(cluster.view, cluster.types, "").problems
    assert (problem.code, problem.what[:16]) == ("type_unusable_there", "node1 cannot use")


def test_file_is_written_only_for_new_code_and_stays_if_its_record_is_damaged(tmp_path: Path) -> None:
    file = tmp_path / "types/own.py"
    write_type_files(file.parent, {"own": RegisteredType(name="own", code=CODE)}, ())
    first = file.stat().st_ino
    write_type_files(file.parent, {"own": RegisteredType(name="own", code=CODE)}, ())
    write_type_files(file.parent, {}, ("own",))
    assert file.stat().st_ino == first
    write_type_files(file.parent, {"own": RegisteredType(name="own", code=NEWER)}, ())
    assert file.read_text() == NEWER


def test_history_shows_versions_but_no_code_and_reverts_a_replacement(line: CommandLine, tmp_path: Path) -> None:
    line.do(prepare(line.world))
    line.do(put_type(line.world))
    old, new = code_digest(CODE.encode()), code_digest(NEWER.encode())
    line.do(line.world.put((keys.node_status_key(1, "types"), ResourceTypesStatus(received={"own": new}))))
    (tmp_path / "own.py").write_text(NEWER)
    assert line.run("resource", "type", "register", str(tmp_path / "own.py")) == "own: registered\n"
    newest = json.loads(line.run("history", "list", "--json"))["changes"][0]["id"]
    shown = line.run("history", "show", newest, "--json")
    assert json.loads(shown)["objects"][0]["fields"] == [{"field": "version", "before": old, "after": new}]
    assert "WellBehaved" not in shown
    line.run("history", "revert", newest)
    assert line.world.view.registered_types["own"].record.code == CODE
    assert line.run("resource", "type", "unregister", "own") == "own: unregistered\n"
    line.run("history", "revert", json.loads(line.run("history", "list", "--json"))["changes"][0]["id"])
    assert line.world.view.registered_types["own"].record.code == CODE


@pytest.mark.parametrize(
    ("name", "content", "words"),
    [("own", b"", "not the name of a Python file"), ("own.py", b"\xff", "UTF-8"), ("own.py", b"#" * 70_000, "64 KiB")],
    ids=["ending", "binary", "size"],
)
def test_command_refuses_a_file_that_cannot_be_a_type(
    line: CommandLine, tmp_path: Path, name: str, content: bytes, words: str
) -> None:
    (tmp_path / name).write_bytes(content)
    assert words in line.run("resource", "type", "register", str(tmp_path / name), status=2)


def test_manifest_is_read_only_from_code_that_has_a_type_of_that_name() -> None:
    assert load_manifest_from_source("own", CODE.encode()).name == "own"
    with pytest.raises(TypeLoadError, match="has the name other, but only own"):
        load_manifest_from_source("other", CODE.encode())
    with pytest.raises(TypeLoadError, match=r"own\.py cannot be loaded: SystemExit"):
        load_manifest_from_source("own", b"raise SystemExit(0)")


async def test_node_without_a_catalogue_knows_no_type_and_registers_none(cluster: NodeInMemory) -> None:
    cluster.types = EMPTY_TYPE_CATALOG
    (problem,) = await problems_of(cluster, run(cluster, register(CODE)))
    assert "this node has no resource type own" in problem.what
    assert (EMPTY_TYPE_CATALOG.find("ip_address"), EMPTY_TYPE_CATALOG.names(), EMPTY_TYPE_CATALOG.search("")) == (
        None,
        (),
        (),
    )
    assert EMPTY_TYPE_CATALOG.violation("ip_address", "address", {}) is None
