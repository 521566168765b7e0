"""Checkpoints on the owner: saved while a resource is online and when it stops, and restored before it starts."""

from __future__ import annotations

import asyncio
import hashlib
import os
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext

from quorate.adapters import encryption, file_trees
from quorate.control.groups import checkpoints
from quorate.control.groups import group as groups
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.queries.status import cluster_status
from quorate.core.group_run import BringOnline
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.workload import ResourceSpec
from quorate.node.config.paths import FilePaths
from quorate.node.tasks.resources import checkpoints as checkpoint_keeper
from quorate.node.tasks.resources.checkpoint_store import read_stored_checkpoint
from quorate.node.tasks.resources.checkpoints import CheckpointCipher, CheckpointTask, UnusableCheckpointError
from quorate.ports.store import StoreUnavailable
from quorate.schema.groups import NewGroup
from quorate.schema.resources import NewCheckpoint, NewResource
from quorate.wire.file_tree import pack_tree


class Owner:
    """The checkpoints of one node, without resource hosts."""

    def __init__(self, world: NodeInMemory, node: int, path: Path) -> None:
        self.world = world
        self.path = path
        self.online: list[ResourceSpec] = []
        self.given: list[tuple[BringOnline, str]] = []
        """The commands to the host, each with the content of the file at that time."""
        self.failed: list[str] = []
        self.wanted = True
        self.clock = 0.0
        context = GivenContext(world.view, world.store, node=node, root=path.parent / "root")
        context.file_paths.checkpoints /= str(node)  # the nodes share only their keys
        secret = context.file_paths.secret_keys
        if not secret.exists():
            secret.parent.mkdir(parents=True)
            secret.write_bytes(encryption.generate_key())
        self.keeper = CheckpointTask(
            context, lambda: self.online, lambda command: self.wanted, self._give,
            lambda spec, why: self.failed.append(why), self._now,
        )  # fmt: skip

    def _now(self) -> float:
        self.clock += 1.0
        return self.clock

    def _give(self, command: BringOnline) -> None:
        self.given.append((command, self.path.read_text() if self.path.exists() else "nothing"))

    @property
    def spec(self) -> ResourceSpec:
        return next(iter(self.world.view.resources.values())).record

    async def bring_online(self, token: int) -> None:
        await self.keeper.bring_online(BringOnline(self.spec, token))
        self.online = [self.spec]

    async def check(self) -> None:
        """Let much time pass, then check the files."""
        self.clock += 1000.0
        await self.keeper.check()
        await self.world.caught_up()

    async def kept(self) -> bytes:
        snapshot = await self.world.store.read(prefixes=("",))
        return b"".join(item.value for item in snapshot.items)


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path / "node") as made:
        await run(made, lambda v, o: groups.create_group(v, NewGroup(name="web"), o))
        new = NewResource(
            name="site",
            group="web",
            type="generic_application",
            properties={"command_line": "/bin/sleep 9", "user": "root"},
        )
        await run(made, lambda v, o: resource_writing.create_resource(v, new, o))
        await made.assign("web", 1)
        yield made


async def owner(world: NodeInMemory, path: Path, node: int = 1, *, secret: bool = False) -> Owner:
    """Return the owner of the group. Add the checkpoint if the resource has none yet."""
    made = Owner(world, node, path)
    if not made.spec.checkpoints:
        request = NewCheckpoint(path=str(path), secret=secret)
        await run(world, lambda v, o: checkpoints.add_checkpoint(v, "site", request, o))
    return made


async def test_files_saved_while_online_are_restored_before_the_next_start(world: NodeInMemory, tmp_path: Path) -> None:
    path = tmp_path / "state"
    first = await owner(world, path)
    path.write_text("first")
    await first.bring_online(1)
    assert first.given[0][1] == "first", "nothing was saved: what is there is left alone"
    await first.check()
    path.write_text("changed online")
    await first.check()
    revision = world.engine.engine.revision
    await first.check()
    assert world.engine.engine.revision == revision, "nothing changed, nothing is written"
    first.online = []
    path.write_text("changed offline")
    await first.check()
    assert world.engine.engine.revision == revision, "offline nothing is saved"
    await world.assign("web", 2, number=2)
    second = await owner(world, path, node=2)
    await second.bring_online(2)
    assert second.given == [(BringOnline(second.spec, 2), "changed online")]
    assert not second.failed


async def test_files_that_a_resource_writes_while_it_stops_are_saved_and_restored(
    world: NodeInMemory, tmp_path: Path
) -> None:
    path = tmp_path / "state"
    here = await owner(world, path)
    path.write_text("running")
    await here.bring_online(1)
    await here.check()
    path.write_text("said at the end")
    await here.keeper.save_last_changes(here.spec)
    await world.caught_up()
    path.unlink()
    await here.bring_online(1)
    assert here.given[-1][1] == "said at the end"


async def test_node_that_no_longer_owns_the_group_saves_no_checkpoint(world: NodeInMemory, tmp_path: Path) -> None:
    path = tmp_path / "state"
    late = await owner(world, path)
    path.write_text("good")
    await late.bring_online(1)
    await late.check()
    await world.assign("web", 2, number=2)
    revision = world.engine.engine.revision
    path.write_text("of a node that is no owner any more")
    await late.check()
    await late.keeper.save_last_changes(late.spec)
    assert world.engine.engine.revision == revision


@pytest.mark.parametrize("secret", [False, True])
async def test_secret_checkpoint_never_reaches_the_store_in_clear_text(
    world: NodeInMemory, tmp_path: Path, secret: bool
) -> None:
    """The store is also the way to other nodes. An ordinary checkpoint shows that clear text is found there."""
    path = tmp_path / "key"
    here = await owner(world, path, secret=secret)
    await here.bring_online(1)
    for content in ("hush hush hush", "another secret"):
        path.write_text(content)
        await here.check()
        found, packed = await here.kept(), pack_tree(file_trees.read_tree(path, 1 << 20))
        assert (packed in found) is not secret
        assert (hashlib.sha256(packed).hexdigest().encode() in found) is not secret


async def test_secret_checkpoint_is_restored_only_with_the_keys_of_its_cluster(
    world: NodeInMemory, tmp_path: Path
) -> None:
    path = tmp_path / "key"
    here = await owner(world, path, secret=True)
    path.write_text("hush hush hush")
    await here.bring_online(1)
    await here.check()
    kept = await read_stored_checkpoint(world.store, here.spec.id, here.spec.checkpoints[0].id)
    (tmp_path / "other.key").write_bytes(encryption.generate_key())
    with pytest.raises(UnusableCheckpointError, match="encrypted in another cluster"):
        CheckpointCipher(tmp_path / "other.key").decrypt(kept, here.spec.id, here.spec.checkpoints[0])
    revision = world.engine.engine.revision
    again = await owner(world, path)
    again.online = [again.spec]
    await again.check()
    assert world.engine.engine.revision == revision, "a new service sees that it is saved already"
    secret_keys = FilePaths(tmp_path / "root").secret_keys
    with secret_keys.open("ab") as keys_of_all_nodes:
        keys_of_all_nodes.write(encryption.generate_key())
    assert CheckpointCipher(secret_keys).decrypt(kept, here.spec.id, here.spec.checkpoints[0]), (
        "sealed with a former key"
    )
    path.unlink()
    await again.bring_online(1)
    assert again.given[-1][1] == "hush hush hush"


@pytest.mark.slow
async def test_large_checkpoint_is_stored_in_parts_and_replaced_as_a_whole(world: NodeInMemory, tmp_path: Path) -> None:
    path = tmp_path / "large"
    assert world.view.cluster is not None
    await world.put((keys.SPEC_CLUSTER, replace(world.view.cluster.record, checkpoint_limit_kib=8192)))
    here = await owner(world, path)
    await here.bring_online(1)
    for salt in range(3):
        text = "".join(f"{hash((salt, number)):x}" for number in range(200_000))
        path.write_text(text)
        await here.check()
        kept = await read_stored_checkpoint(world.store, here.spec.id, here.spec.checkpoints[0].id)
        assert kept.state.chunks > 1
        chunks = await world.store.read(prefixes=(keys.CHECKPOINT_DATA,))
        assert len(chunks.items) == kept.state.chunks, "the former content is gone"
        path.unlink()
        await here.bring_online(1)
        assert here.given[-1][1] == text
    await run(world, lambda v, o: checkpoints.remove_checkpoint(v, "site", str(path), o))
    assert not (await world.store.read(prefixes=(keys.CHECKPOINT_DATA, keys.CHECKPOINT))).items


async def test_too_large_files_are_reported_once_and_stay_on_their_node(world: NodeInMemory, tmp_path: Path) -> None:
    path = tmp_path / "state"
    here = await owner(world, path)
    path.write_text("small")
    await here.bring_online(1)
    await here.check()
    path.write_bytes(b"x" * (2 << 20))
    await here.check()
    (known,) = world.view.checkpoints.values()
    assert "larger than 1024 KiB" in known.record.problem
    (shown,) = [problem for problem in cluster_status(world).problems if problem.code == "checkpoint_not_saved"]
    assert "quorate cluster set checkpoint_limit_kib=4096" in shown.remedy
    revision = world.engine.engine.revision
    await here.check()
    assert world.engine.engine.revision == revision, "told once"
    await here.bring_online(1)
    assert len(here.given[-1][1]) == 2 << 20, "these files are the newest, and exist only here"
    await here.check()
    await world.assign("web", 2, number=2)
    second = await owner(world, path, node=2)
    await second.bring_online(2)
    assert second.given[-1][1] == "small", "the last saved content was kept"
    await second.check()
    (known,) = world.view.checkpoints.values()
    assert known.record.problem == ""


async def test_resource_comes_online_although_its_checkpoint_has_too_many_files(
    world: NodeInMemory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory = tmp_path / "tree"
    directory.mkdir()
    (directory / "kept").write_text("x")
    here = Owner(world, 1, directory / "kept")
    await run(world, lambda v, o: checkpoints.add_checkpoint(v, "site", NewCheckpoint(path=str(directory)), o))
    await here.bring_online(1)
    await here.check()
    monkeypatch.setattr(file_trees, "MAX_CHECKPOINT_KIB", 8)
    for number in range(16):  # a restore never removes pipes
        os.mkfifo(directory / str(number))
    await here.bring_online(1)
    assert (len(here.given), here.failed) == (2, [])
    await here.check()
    (known,) = world.view.checkpoints.values()
    assert "more files than a checkpoint" in known.record.problem


async def test_file_name_that_is_not_utf8_is_reported_as_a_checkpoint_problem(
    world: NodeInMemory, tmp_path: Path
) -> None:
    directory = tmp_path / "tree"
    directory.mkdir()
    (directory / "ok").write_text("x")
    here = await owner(world, directory)
    os.close(os.open(bytes(directory) + b"/\xff", os.O_CREAT | os.O_WRONLY))
    here.online = [here.spec]
    await here.check()
    (known,) = world.view.checkpoints.values()
    assert known.record.problem


async def test_withdrawn_or_replaced_command_to_come_online_is_not_sent(world: NodeInMemory, tmp_path: Path) -> None:
    here = await owner(world, tmp_path / "state")
    here.wanted = False
    await here.bring_online(1)
    assert not here.given
    assert here.failed == [""]
    here.wanted = True
    older = asyncio.create_task(here.keeper.bring_online(BringOnline(here.spec, 1)))
    await asyncio.sleep(0)
    await here.keeper.bring_online(BringOnline(here.spec, 2))
    await older
    assert [command.token for command, _ in here.given] == [2]


async def test_without_store_a_resource_starts_only_under_the_same_assignment(
    world: NodeInMemory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(checkpoint_keeper, "RETRY_INTERVAL_S", 0.0)
    path = tmp_path / "state"
    here = await owner(world, path)
    path.write_text("one")
    await here.bring_online(1)
    await here.check()
    path.write_text("two")

    class Gone:
        async def read(self, **_: object) -> object:
            raise StoreUnavailable("no majority")

    here.keeper._store = Gone()
    await here.bring_online(1)
    assert here.given[-1][1] == "two", "it was online here under this assignment: what is here is the newest"
    given = len(here.given)
    await here.bring_online(2)
    assert len(here.given) == given
    assert "no majority" in here.failed[-1]


def set_aside(path: Path) -> list[bytes]:
    return [one.read_bytes() for one in sorted(path.parent.glob(f".quorate-unsaved-*/{path.name}"))]


async def saved_on_node_1(world: NodeInMemory, path: Path) -> Owner:
    here = await owner(world, path)
    here.path.write_text("saved")
    await here.bring_online(1)
    await here.check()
    return here


async def changed_on_node_2(world: NodeInMemory, path: Path) -> None:
    """Let node 2 save newer files on its own disk, and give the group back to node 1."""
    await world.assign("web", 2, number=2, previous_owner=1)
    second = await owner(world, path, node=2)
    disk_of_node_1 = second.path.rename(path.with_name("other disk"))
    await second.bring_online(2)
    second.path.write_text("from node 2")
    await second.check()
    disk_of_node_1.replace(path)
    await world.assign("web", 1, number=3, previous_owner=2)


@pytest.mark.parametrize("unsaved", [b"the last second", b"x" * (2 << 20), None], ids=["small", "too large", "none"])
async def test_restore_sets_files_aside_only_if_they_were_never_saved(
    world: NodeInMemory, tmp_path: Path, unsaved: bytes | None
) -> None:
    path = tmp_path / "state"
    await saved_on_node_1(world, path)
    if unsaved is not None:
        path.write_bytes(unsaved)
    await changed_on_node_2(world, path)
    rebooted = await owner(world, path)
    await rebooted.bring_online(3)
    assert rebooted.given[-1][1] == "from node 2"
    assert set_aside(path) == ([unsaved] if unsaved is not None else [])


@pytest.mark.parametrize("token", [1, 2], ids=["same assignment", "after a reboot"])
async def test_edit_on_the_owner_of_an_offline_resource_is_used_and_saved(
    world: NodeInMemory, tmp_path: Path, token: int
) -> None:
    path = tmp_path / "state"
    await saved_on_node_1(world, path)
    (before,) = world.view.checkpoints.values()
    path.write_text("edited")
    await world.assign("web", 1, number=token, previous_owner=token - 1)
    here = await owner(world, path)
    await here.bring_online(token)
    await here.check()
    (after,) = world.view.checkpoints.values()
    assert (here.given[-1][1], set_aside(path)) == ("edited", [])
    assert after.record.digest != before.record.digest


async def test_edit_on_a_standby_is_kept_but_not_served(world: NodeInMemory, tmp_path: Path) -> None:
    path = tmp_path / "state"
    here = await saved_on_node_1(world, path)
    path.write_text("half finished")
    await world.assign("web", 1, number=3, previous_owner=2)
    await here.bring_online(3)
    assert (here.given[-1][1], set_aside(path)) == ("saved", [b"half finished"])


@pytest.mark.parametrize("fault", ["none", "too large", "no store", "slow store"])
async def test_last_save_tells_whether_it_has_failed(
    world: NodeInMemory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fault: str
) -> None:
    path = tmp_path / "state"
    here = await saved_on_node_1(world, path)
    path.write_bytes(b"x" * (2 << 20 if fault == "too large" else 9))

    class Failing:
        async def commit(self, *_: object, **__: object) -> object:
            if fault == "slow store":
                await asyncio.Event().wait()
            raise StoreUnavailable("no majority")

    if "store" in fault:
        monkeypatch.setattr(checkpoint_keeper, "FINAL_SAVE_TIMEOUT_S", 0.2)
        here.keeper._writer._store = Failing()
    assert await here.keeper.save_last_changes(here.spec) == ("" if fault == "none" else str(path))


@pytest.mark.parametrize(("mode", "is_in_clear"), [(0o644, True), (0o640, False)])
async def test_file_that_not_all_may_read_is_encrypted(world, tmp_path, mode, is_in_clear) -> None:
    first = await owner(world, path := tmp_path / "key")
    path.write_text("the private key")
    path.chmod(mode)
    await first.bring_online(1)
    await first.check()
    (state,) = (known.record for known in world.view.checkpoints.values())
    stored = await read_stored_checkpoint(world.store, first.spec.id, first.spec.checkpoints[0].id)
    assert (stored.content == pack_tree(file_trees.read_tree(path, 1 << 20))) == is_in_clear != state.is_private
    path.unlink()
    await world.assign("web", 2, number=2)
    second = await owner(world, path, node=2)
    await second.bring_online(2)
    assert second.given[0][1] == "the private key"
