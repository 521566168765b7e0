"""Commands on checkpoints, and their saved content in deletions, backups and restores."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, cluster_spec, faces_world

from quorate.adapters import encryption
from quorate.control.backup.backup import take_backup
from quorate.control.backup.restore import restore
from quorate.control.cluster import fence_devices as fencing
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.executor import new_change_context
from quorate.control.execution.secret_values import without_secret_values
from quorate.control.groups import checkpoints
from quorate.control.groups import group as groups
from quorate.control.groups import resource as resources
from quorate.control.groups.checkpoints import list_checkpoints
from quorate.control.history.past_changes import read_history
from quorate.control.history.revert import revert_change
from quorate.control.queries.status import cluster_status
from quorate.model import keys
from quorate.model.backup.checkpoint import CheckpointState
from quorate.model.backup.restore import RestoreRequest
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.model.records import Put
from quorate.node.tasks.resources.checkpoint_store import read_stored_checkpoint
from quorate.schema.fencing import NewFenceDevice
from quorate.schema.resources import NewCheckpoint


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "site")
        yield made


async def add(world: NodeInMemory, path: str = "/srv/site/state", *, secret: bool = False) -> ChangeResult:
    request = NewCheckpoint(path=path, secret=secret)
    return await run(world, lambda v, o: checkpoints.add_checkpoint(v, "site", request, o))


async def remove(world: NodeInMemory, path: str = "/srv/site/state") -> ChangeResult:
    return await run(world, lambda v, o: checkpoints.remove_checkpoint(v, "site", path, o))


async def save(world: NodeInMemory, chunks: int = 2) -> list[str]:
    """Save content for every checkpoint, as its owner does. Return the keys of the content."""
    made = list[str]()
    for resource in world.view.resources.values():
        for point in resource.record.checkpoints:
            state = CheckpointState(
                slot="b", chunks=chunks, begun_chunks=chunks, digest="d", size_bytes=chunks, at="then", node=2
            )
            names = [keys.checkpoint_chunk_key(resource.record.id, point.id, "b", number) for number in range(chunks)]
            await world.store.commit((), [Put(name, b"x") for name in names])
            await world.put((keys.checkpoint_key(resource.record.id, point.id), state))
            made += names
    return made


async def kept(world: NodeInMemory) -> list[str]:
    snapshot = await world.store.read(prefixes=(keys.CHECKPOINT, keys.CHECKPOINT_DATA))
    return [item.key for item in snapshot.items]


def codes(caught: pytest.ExceptionInfo[Refused]) -> set[str]:
    return {problem.code for problem in caught.value.problems}


async def test_removal_of_a_checkpoint_also_deletes_a_save_that_has_just_begun(world: NodeInMemory) -> None:
    await add(world)
    planned = checkpoints.remove_checkpoint(world.view, "site", "/srv/site/state", new_change_context(world, "a", ""))
    await save(world)
    assert not (await world.store.commit(planned.guards, planned.writes)).succeeded
    await remove(world)
    assert await kept(world) == []


async def test_checkpoint_cannot_be_added_twice_nor_removed_if_it_does_not_exist(
    world: NodeInMemory,
) -> None:
    await add(world)
    with pytest.raises(Refused, match="already has the checkpoint") as caught:
        await add(world, secret=True)
    assert codes(caught) == {"checkpoint_exists"}
    with pytest.raises(Refused, match="has no checkpoint") as caught:
        await remove(world, "/srv/other")
    assert codes(caught) == {"checkpoint_unknown"}
    await remove(world)
    with pytest.raises(Refused):
        await remove(world)


@pytest.mark.parametrize(
    ("path", "code"),
    [
        ("", "checkpoint_path"),
        ("state", "checkpoint_path"),
        ("/", "checkpoint_of_system"),
        ("/etc", "checkpoint_of_system"),
        ("/srv/", "checkpoint_path"),
        ("/srv/../etc", "checkpoint_path"),
        ("//srv/x", "checkpoint_path"),
        ("/proc/1", "checkpoint_of_system"),
        ("/var/lib/quorate/pki", "checkpoint_of_quorate"),
        ("/a\nb", "checkpoint_path"),
        ("/etc/passwd", "checkpoint_of_system"),
        ("/etc/ssh/x", "checkpoint_of_system"),
        ("/usr/bin/x", "checkpoint_of_system"),
    ],
)
async def test_checkpoint_with_an_invalid_or_forbidden_path_is_refused(
    world: NodeInMemory, path: str, code: str
) -> None:
    with pytest.raises(Refused) as caught:
        await add(world, path)
    assert codes(caught) == {code}


async def test_nested_checkpoint_is_refused_also_in_another_resource(world: NodeInMemory) -> None:
    await add(world, "/srv/site")
    with pytest.raises(Refused) as caught:
        await add(world, "/srv/site/state")
    assert codes(caught) == {"checkpoint_overlaps"}
    await make_resource(world, "two")
    request = NewCheckpoint(path="/srv/site/state")
    with pytest.raises(Refused) as caught:
        await run(world, lambda v, o: checkpoints.add_checkpoint(v, "two", request, o))
    assert codes(caught) == {"checkpoint_shared"}


async def test_saved_content_is_deleted_with_its_checkpoint_resource_or_group(world: NodeInMemory) -> None:
    await add(world)
    await save(world)
    await remove(world)
    assert await kept(world) == []
    await add(world)
    await save(world)
    await run(world, lambda v, o: resources.delete_resource(v, "site", o, drop_dependencies=False))
    assert await kept(world) == []
    (change,) = (await read_history(world)).changes[:1]
    await revert_change(world, change.id, new_change_context(world, "ann", ""), force=False)
    assert [point.path for point in list_checkpoints(world, "site").checkpoints] == ["/srv/site/state"]
    await save(world)
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    assert await kept(world) == []


async def test_checkpoint_list_shows_the_last_save_and_the_status_names_a_failed_one(world: NodeInMemory) -> None:
    await add(world, secret=True)
    assert list_checkpoints(world, "site").checkpoints[0].saved_at == ""
    await save(world)
    (shown,) = list_checkpoints(world, "SITE").checkpoints
    assert (shown.saved_by, shown.size_bytes, shown.secret, shown.problem) == ("node2", 2, True, "")
    ((resource, own), known), *_ = world.view.checkpoints.items()
    await world.put((keys.checkpoint_key(resource, own), replace(known.record, problem="too large")))
    (problem,) = [p for p in cluster_status(world).problems if p.code == "checkpoint_not_saved"]
    assert "/srv/site/state of resource site is not saved: too large" in problem.what


async def test_restore_brings_back_checkpoints_with_their_saved_content(world: NodeInMemory) -> None:
    await add(world)
    await add(world, "/srv/key", secret=True)
    names = await save(world)
    archive = (await take_backup(world, "ann", "")).archive
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    assert await kept(world) == []
    await restore(world, RestoreRequest(archive=archive, force=True), "ann", "")
    states = {own: known.record for (_, own), known in world.view.checkpoints.items()}
    assert len(states) == 2
    snapshot = await world.store.read(prefixes=(keys.CHECKPOINT_DATA,))
    assert len(snapshot.items) == len(names)
    for (resource, own), known in world.view.checkpoints.items():
        for number in range(known.record.chunks):
            assert snapshot.get(keys.checkpoint_chunk_key(resource, own, known.record.slot, number)) is not None
    again = await restore(world, RestoreRequest(archive=archive, force=True), "ann", "")
    assert again.items == ()


async def test_restore_in_another_cluster_reports_secret_checkpoints_as_left_out(world: NodeInMemory) -> None:
    await add(world)
    await add(world, "/srv/key", secret=True)
    await save(world)
    archive = (await take_backup(world, "ann", "")).archive
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    await world.put((keys.SPEC_CLUSTER, replace(cluster_spec(), id="another")))
    answer = await restore(world, RestoreRequest(archive=archive, force=True), "ann", "")
    assert [problem.code for problem in answer.problems if "key" in problem.what] == ["checkpoint_sealed"]
    assert len(world.view.checkpoints) == 1


@pytest.mark.parametrize("has_passphrase", [True, False])
async def test_private_files_reach_another_cluster_only_with_the_passphrase(world, has_passphrase) -> None:
    def keyring():
        return encryption.keyring_from_text(encryption.generate_key().decode())

    await add(world)
    (spec,), files, passphrase = (known.record for known in world.view.resources.values()), bytes(1_500_000), keyring()
    own = spec.id, spec.checkpoints[0].id
    _, content = world.secret_keys.seal_checkpoint(files, "/".join(own))
    await world.put((keys.checkpoint_key(*own), CheckpointState(chunks=2, size_bytes=len(content), is_private=True)))
    for number, chunk in enumerate((content[: 1 << 20], content[1 << 20 :])):
        await world.store.commit((), [Put(keys.checkpoint_chunk_key(*own, "a", number), chunk)])
    archive = (await take_backup(world, "ann", "", encryption.new_scrypt_parameters(), passphrase)).archive
    await run(world, lambda v, o: groups.delete_group(v, "web", o, with_resources=True))
    await world.put((keys.SPEC_CLUSTER, replace(cluster_spec(), id="another")))
    world.signer._file_paths.secret_keys.write_bytes(encryption.generate_key())
    request = RestoreRequest(archive=archive, force=True)
    with pytest.raises(Refused, match="cannot be decrypted with this passphrase"):
        await restore(world, request, "ann", "", keyring())

    answer = await restore(world, request, "ann", "", passphrase if has_passphrase else None)

    assert ("checkpoint_sealed" in {problem.code for problem in answer.problems}) != has_passphrase
    stored = await read_stored_checkpoint(world.store, *own)
    assert (stored.content and world.secret_keys.open_checkpoint(stored.content, "/".join(own))) == (
        files if has_passphrase else b""
    )


async def test_restore_adds_deleted_fence_devices_and_removes_new_ones(world: NodeInMemory) -> None:
    request = NewFenceDevice(
        name="pdu", plugs={"node1": "1"}, secrets={"passwd": "hush"}, properties={"agent": "fence_apc"}
    )
    await run(world, lambda v, o: fencing.create_device(v, request, installed=True, change_context=o))
    archive = (await take_backup(world, "ann", "")).archive
    before = without_secret_values(world.view.fence_devices["pdu"].record)
    await run(world, lambda v, o: fencing.delete_device(v, "pdu", o))
    other = replace(request, name="other")
    await run(world, lambda v, o: fencing.create_device(v, other, installed=True, change_context=o))
    answer = await restore(world, RestoreRequest(archive=archive, force=True), "ann", "")
    reported = {(item.action, item.kind, item.name) for item in answer.items}
    assert reported == {("added", "fence_device", "pdu"), ("removed", "fence_device", "other")}
    assert world.view.fence_devices["pdu"].record == before
