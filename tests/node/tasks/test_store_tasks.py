"""Old history is removed, backups are made on time, and each node keeps a snapshot of the store.

The tests use a store in memory and real files.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Any

import pytest
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory, cluster_spec, faces_world
from in_memory.task_context import GivenContext

from quorate.adapters.backup_files import PARTIAL_FILE_MAX_AGE_S, remove_old_backups
from quorate.control.backup.backup import build_archive, take_backup
from quorate.control.cluster.properties import change_cluster
from quorate.control.execution.pagination import UNPAGINATED_REQUEST, PageRequest
from quorate.control.history.past_changes import BATCH_SIZE, diff_revisions, list_history
from quorate.control.queries.status import cluster_status
from quorate.core.housekeeping.history_retention import SECONDS_PER_DAY
from quorate.model import keys
from quorate.model.backup.archive import BackupArchive, BackupEntry
from quorate.model.base import encode, replace
from quorate.model.cluster.enrolment import AuditRecord, TokenRecord
from quorate.model.cluster.membership import CoordinatorRecord
from quorate.model.problems import Refused
from quorate.model.records import CommitResult, Guard, Put, StorePage, StoreSnapshot, Write
from quorate.node.config.paths import FilePaths
from quorate.node.tasks.database.backups import BackupTask
from quorate.node.tasks.database.retention import RetentionTask
from quorate.node.tasks.database.store_snapshot import StoreSnapshotTask
from quorate.ports.store import StoreAlarm
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.schema.changes import PropertyChange
from quorate.wire.backup_archive import read_archive, serialize_entries, sha256_hex, write_archive


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path / "node") as made:
        yield made


async def set_cluster(world: NodeInMemory, **properties: int | str) -> None:
    request = PropertyChange(properties={**properties})
    await run(world, lambda v, o: change_cluster(v, request, o))


def context_of(world: NodeInMemory, *, leads: bool = True) -> GivenContext:
    context = GivenContext(world.view, world.store)
    context.is_coordinator, context.clock = leads, world.wall_time_s
    return context


# ---------------------------------------------------------------- pruning


async def test_old_changes_are_removed_from_the_history_with_their_previous_values(world: NodeInMemory) -> None:
    pruner = RetentionTask(context_of(world))
    for number in range(1, 6):
        await set_cluster(world, quarantine_threshold=number + 10)
        world.now_s += SECONDS_PER_DAY
    await set_cluster(world, history_keep_days=3)
    token = TokenRecord(created_at="", expires_s=int(world.now_s - 31 * SECONDS_PER_DAY))
    await world.put((keys.TOKEN + "h", token), (keys.TOKEN + "i", replace(token, expires_s=int(world.now_s))))
    await pruner.check()
    left = await list_history(world, UNPAGINATED_REQUEST, "")
    assert [change.record.detail for change in left.changes] == [
        "history_keep_days=3",
        "quarantine_threshold=15",
        "quarantine_threshold=14",
    ]
    values = await world.store.read(prefixes=(keys.CHANGE_VALUES, keys.TOKEN))
    assert len(values.items) == 4
    with pytest.raises(Refused) as caught:
        await diff_revisions(world, "3", "", "")
    assert caught.value.problems[0].code == "history_compacted"
    assert (await diff_revisions(world, str(left.changes[-1].revision), "", "")).objects
    before = world.engine.engine.revision
    await pruner.check()
    assert world.engine.engine.revision == before, "nothing is left to forget"


@pytest.mark.parametrize("page_size", [1, 4, 7, 500])
async def test_history_keeps_its_number_of_changes_with_any_page_size(world: NodeInMemory, page_size: int) -> None:
    await set_cluster(world, history_keep_number=100)
    for number in range(111):
        await set_cluster(world, quarantine_threshold=number % 2 + 10)
    newest = (await list_history(world, UNPAGINATED_REQUEST, "")).changes[:100]
    world.now_s += 3600
    await RetentionTask(context_of(world), page_size).check()
    left = await list_history(world, UNPAGINATED_REQUEST, "")
    assert (left.total, left.changes[-1].revision) == (100, newest[-1].revision)


async def test_newest_changes_are_listed_without_reading_the_older_ones(world: NodeInMemory) -> None:
    for number in range(5):
        await set_cluster(world, quarantine_threshold=number + 10)
    store, whole = world.store, await list_history(world, UNPAGINATED_REQUEST, "", "threshold")

    class OnlyPages:
        read_page = store.read_page

    world.store = OnlyPages()
    assert await list_history(world, PageRequest(limit=2), "") == replace(whole, changes=whole.changes[:2])
    world.store = store
    await store.commit([], [Put(keys.AUDIT + "X", b"damaged")])
    found = await list_history(world, PageRequest(limit=2), "")
    assert found == replace(whole, changes=whole.changes[:2], damaged=(keys.AUDIT + "X",))


async def test_search_reads_the_history_in_batches_and_ignores_later_changes(world: NodeInMemory) -> None:
    store, count, sizes = world.store, 2 * BATCH_SIZE + 1, list[int]()

    def record(name: str) -> bytes:
        return encode(AuditRecord(at="", author="root", verb="set", kind="group", object_id=name, object_name=name))

    ids = [f"{number * 37 % count:04}" for number in range(count)]  # the order of the names is not that of the writes
    for number, own in enumerate(ids):
        await store.commit([], [Put(keys.AUDIT + own, record("web" if number % 2 else "db"))])

    class Batches:
        async def read(self, *, keys: Sequence[str], prefixes: Sequence[str], timeout_s: float) -> StoreSnapshot:
            assert not prefixes
            return await store.read(keys=keys, timeout_s=timeout_s)

        async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float) -> StoreSnapshot:
            found = await store.read_after(prefix, after, limit, timeout_s=timeout_s)
            sizes.append(len(found.items))
            await store.commit([], [Put(keys.AUDIT + "LATER", record("web"))])
            return found

    world.store = Batches()
    found, expected = await list_history(world, PageRequest(limit=3), "web"), ids[1::2][::-1]
    assert ([one.id for one in found.changes], found.total) == (expected[:3], len(expected))
    assert sizes == [BATCH_SIZE, BATCH_SIZE, 2]
    found = await list_history(world, PageRequest(limit=3, after=expected[2]), "web")
    assert [one.id for one in found.changes] == expected[3:6]


async def test_only_the_present_coordinator_removes_old_history(world: NodeInMemory) -> None:
    await set_cluster(world, quarantine_threshold=9)
    world.now_s += 400 * SECONDS_PER_DAY
    follower = RetentionTask(context_of(world, leads=False))
    await follower.check()

    class Late:
        """The store, in which another node becomes coordinator after the first read."""

        async def read_page(self, prefix: str, limit: int, *, newest: bool, timeout_s: float = 1) -> StorePage:
            found = await world.store.read_page(prefix, limit, newest=newest, timeout_s=timeout_s)
            await world.put(("coordinator", CoordinatorRecord(node=2, epoch=2)))
            return found

        async def commit(
            self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1
        ) -> CommitResult:
            return await world.store.commit(guards, writes, timeout_s=timeout_s)

    context = context_of(world)
    context.store = Late()
    await RetentionTask(context).check()
    assert (await list_history(world, UNPAGINATED_REQUEST, "")).total == 1


# ---------------------------------------------------------------- scheduled backups


def backups(world: NodeInMemory, *, leads: bool = True) -> BackupTask:
    async def take() -> BackupArchive:
        return await take_backup(world, "cluster", "scheduled")

    return BackupTask(context_of(world, leads=leads), take)


async def test_scheduled_backups_are_made_on_time_and_only_the_newest_are_kept(
    world: NodeInMemory, tmp_path: Path
) -> None:
    directory = tmp_path / "backups"
    directory.mkdir()
    foreign = directory / "quorate-alpha-by-hand.tar"
    foreign.write_text("kept")
    with pytest.raises(Refused) as caught:
        await set_cluster(world, backup_interval_min=60)
    assert caught.value.problems[0].code == "backup_without_directory"
    await set_cluster(world, backup_interval_min=60, backup_directory=str(directory), backup_keep=2)
    await backups(world, leads=False).check()
    keeper = backups(world)
    for _ in range(4):
        await keeper.check()
        await keeper.check()
        await world.caught_up()
        world.now_s += 3600
    made = sorted(path for path in directory.iterdir() if path != foreign)
    assert len(made) == 2
    assert foreign.read_text() == "kept"
    assert world.view.backup is not None
    standing = world.view.backup.record
    assert (standing.node, standing.failures) == ("node1", 0)
    newest = read_archive(made[-1].read_bytes(), "it")
    assert str(made[-1]) == standing.path
    assert (newest.manifest.revision, newest.manifest.reason) == (standing.revision, "scheduled")
    status = cluster_status(world)
    assert status.backup == standing
    assert not [problem for problem in status.problems if problem.where == "backup"]


async def test_failed_scheduled_backup_is_reported_and_retried(world: NodeInMemory, tmp_path: Path) -> None:
    directory = tmp_path / "later"
    await set_cluster(world, backup_interval_min=60, backup_directory=str(directory))
    keeper = backups(world)
    for _ in range(2):
        await keeper.check()
        await world.caught_up()
        await keeper.check()
        world.now_s += 300
    (told,) = [problem for problem in cluster_status(world).problems if problem.where == "backup"]
    assert (told.code, told.severity.value) == ("backup_failing", "error")
    assert "failures in a row: 2" in told.what
    assert "is not a directory" in told.what
    directory.mkdir()
    await keeper.check()
    await world.caught_up()
    assert not [problem for problem in cluster_status(world).problems if problem.where == "backup"]
    assert len(list(directory.iterdir())) == 1


async def test_full_store_delays_the_record_of_a_backup_but_no_old_backup_is_lost(
    world: NodeInMemory, tmp_path: Path
) -> None:
    directory = tmp_path / "backups"
    directory.mkdir()
    await set_cluster(world, backup_interval_min=60, backup_directory=str(directory), backup_keep=2)
    keeper = backups(world)
    await keeper.check()
    await world.caught_up()
    (old,) = directory.iterdir()
    world.engine.alarm = "NOSPACE"
    world.now_s += 3 * 3600
    for _ in range(5):
        with pytest.raises(StoreAlarm):
            await keeper.check()
        world.now_s += 5
    made = sorted(directory.iterdir())
    assert (len(made), made[0]) == (2, old)
    (shown,) = [problem for problem in cluster_status(world).problems if problem.where == "backup"]
    assert shown.code == "backup_overdue"
    assert f"quorate cluster backup --to {directory}" in shown.remedy
    world.engine.alarm = None
    await keeper.check()
    await world.caught_up()
    assert world.view.backup is not None
    assert world.view.backup.record.path == str(made[1])
    assert not [problem for problem in cluster_status(world).problems if problem.where == "backup"]


def test_old_backups_are_removed_only_if_the_schedule_of_this_cluster_made_them(tmp_path: Path) -> None:
    own = [
        tmp_path / f"quorate-scheduled-c1-20270115T08000{n}Z-r1.{revision}.tar" for n, revision in enumerate((9, 10))
    ]
    others = [
        tmp_path / "quorate-scheduled-c2-20270115T080000Z-r1.1.tar",
        tmp_path / "quorate-scheduled-c1-20270115T080000Z-r1.1.tar.bak",
        tmp_path / "quorate-alpha-20270115T080000Z-r1.1.tar",
    ]
    stale = tmp_path / f".{own[0].name}.0a1b.partial"
    fresh = tmp_path / f".{own[0].name}.0a1c.partial"
    for path in (*own, *others, stale, fresh):
        path.write_text("x")
    os.utime(stale, (1000, 1000))
    link = tmp_path / "quorate-scheduled-c1-20270115T080000Z-r1.2.tar"
    link.symlink_to(others[0])
    removed = remove_old_backups(tmp_path, "c1", 1, fresh.stat().st_mtime + PARTIAL_FILE_MAX_AGE_S - 1)
    assert set(removed) == {own[0], stale}, "by revision, not by name"
    assert set(tmp_path.iterdir()) == {own[1], *others, fresh, link}


# ---------------------------------------------------------------- the snapshot


def copies(world: NodeInMemory, tmp_path: Path) -> StoreSnapshotTask:
    async def packed(snapshot: StoreSnapshot) -> BackupArchive:
        return build_archive(snapshot, cluster_spec(), "node1", world.wall_time(), "", "copy")

    context = GivenContext(world.view, world.store, root=tmp_path / "node1", cluster_id=cluster_spec().id)
    context.file_paths.state.mkdir(parents=True, exist_ok=True)
    return StoreSnapshotTask(context, packed)


async def test_snapshot_is_renewed_only_after_a_change_and_contains_no_tokens(
    world: NodeInMemory, tmp_path: Path
) -> None:
    path = FilePaths(tmp_path / "node1").store_snapshot
    keeper = copies(world, tmp_path)
    await world.put((keys.TOKEN + "h", TokenRecord(created_at="", expires_s=1)))
    await keeper.check()
    first = path.stat().st_ino
    await keeper.check()
    assert path.stat().st_ino == first, "nothing has changed"
    await set_cluster(world, quarantine_threshold=9)
    await keeper.check()
    kept = read_archive(path.read_bytes(), "it")
    assert kept.manifest.revision == world.view.position.revision
    assert not [
        entry.key for entry in kept.entries if entry.key.startswith((keys.TOKEN, keys.AUDIT, keys.CHANGE_VALUES))
    ]
    assert path.stat().st_mode & 0o777 == 0o600


async def test_snapshot_that_is_newer_than_the_store_is_kept_and_reported(world: NodeInMemory, tmp_path: Path) -> None:
    path = FilePaths(tmp_path / "node1").store_snapshot
    await copies(world, tmp_path).check()
    previous = read_archive(path.read_bytes(), "it")
    later = replace(previous.manifest, revision=previous.manifest.revision + 40)
    lines = serialize_entries(previous.entries)
    path.write_bytes(write_archive(later, lines))
    keeper = copies(world, tmp_path)
    await keeper.check()
    kept = path.parent / f"copy-r{later.generation}.{later.revision}.tar"
    assert keeper.rollback_problem is not None
    assert (keeper.rollback_problem.code, str(kept) in keeper.rollback_problem.remedy) == ("store_went_back", True)
    assert read_archive(kept.read_bytes(), "it").manifest == later
    assert read_archive(path.read_bytes(), "it").manifest.revision == previous.manifest.revision
    again = copies(world, tmp_path)
    await again.check()
    assert again.rollback_problem is not None, "it is told until somebody has settled it"
    kept.unlink()
    await again.check()
    assert again.rollback_problem is None


async def test_snapshot_is_kept_if_the_store_continued_from_older_data(world: NodeInMemory, tmp_path: Path) -> None:
    """The cluster started from older data. Since then it has made more changes than it had lost."""
    path = FilePaths(tmp_path / "node1").store_snapshot
    await copies(world, tmp_path).check()
    previous = read_archive(path.read_bytes(), "it")
    lost = tuple(
        BackupEntry(key=entry.key, value=b"{}" if entry.key == keys.SPEC_CLUSTER else entry.value)
        for entry in previous.entries
    )
    lines = serialize_entries(lost)
    manifest = replace(previous.manifest, size_bytes=len(lines), sha256=sha256_hex(lines))
    path.write_bytes(write_archive(manifest, lines))
    await world.put((keys.TOKEN + "h", TokenRecord(created_at="", expires_s=1)))
    keeper = copies(world, tmp_path)
    assert await keeper.is_ahead(), "so the member of this node does not start"
    await keeper.check()
    assert keeper.rollback_problem is not None
    assert keeper.rollback_problem.code == "store_went_back"
    assert not await keeper.is_ahead(), "the new copy is of the present database"


@pytest.mark.parametrize("other", [{"generation": 0}, {"cluster_id": "another"}])
async def test_snapshot_of_another_cluster_or_generation_is_not_compared(
    world: NodeInMemory, tmp_path: Path, other: dict[str, Any]
) -> None:
    path = FilePaths(tmp_path / "node1").store_snapshot
    await copies(world, tmp_path).check()
    previous = read_archive(path.read_bytes(), "it")
    foreign = replace(previous.manifest, revision=previous.manifest.revision + 40, **other)
    path.write_bytes(write_archive(foreign, serialize_entries(previous.entries)))
    keeper = copies(world, tmp_path)
    await keeper.check()
    assert keeper.rollback_problem is None
    assert not list(path.parent.glob("copy-*"))


async def test_snapshot_that_cannot_be_written_is_reported_until_it_is_written(
    world: NodeInMemory, tmp_path: Path
) -> None:
    path = FilePaths(tmp_path / "node1").store_snapshot
    keeper = copies(world, tmp_path)
    path.parent.rmdir()
    await keeper.check()
    assert keeper.problem is not None
    assert (keeper.problem.code, keeper.problem.where) == ("snapshot_not_written", str(path))
    path.parent.mkdir()
    await keeper.check()
    assert keeper.problem is None


async def test_hanging_disk_blocks_no_caller_and_uses_only_one_thread() -> None:
    ends, before = threading.Event(), set(threading.enumerate())
    disk = DiskExecutor("the disk", 0.05)
    for _ in range(3):
        with pytest.raises(DiskNotResponding):
            await disk.run(ends.wait)
    assert [thread.name for thread in set(threading.enumerate()) - before].count("the disk") == 1
    ends.set()
    async with asyncio.timeout(60):
        while True:
            try:
                assert await disk.run(lambda: 7) == 7
                break
            except DiskNotResponding:
                await asyncio.sleep(0)
    with pytest.raises(OSError, match="full"):
        await DiskExecutor("the disk", 60.0).run(_full)


def _full() -> None:
    raise OSError("full")
