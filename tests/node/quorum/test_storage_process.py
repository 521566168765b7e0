"""The process that controls the quorum storage, with a real directory and without a real etcd member."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from in_memory.data_files import write_data_file, write_log

from quorate.adapters.quorum_storage.directory import DirectoryStorage
from quorate.model.base import encode, replace
from quorate.node.config.paths import FilePaths
from quorate.node.quorum import storage_process
from quorate.node.quorum.quorum_resource import QuorumStorageConnection
from quorate.node.quorum.storage_process import QuorumStorageProcess, StorageState
from quorate.ports.quorum_storage import RaftPosition
from quorate.runtime.threads import in_thread
from quorate.wire.quorum_channel import StorageDesiredState, StorageProcessStatus


def order(directory: Path, *, known: bool) -> StorageDesiredState:
    return StorageDesiredState(
        mode="hold", kind="directory", path=str(directory), cluster="c", node=1, profile="wide", member="",
        may_create=False, known=known, argv=(),
    )  # fmt: skip


async def used_storage(tmp_path: Path) -> tuple[Path, FilePaths]:
    """Return a storage that another node has given up, and the directories of a node."""
    directory, file_paths = tmp_path / "storage", FilePaths(tmp_path / "node")
    for made in (directory, file_paths.quorum_socket.parent, file_paths.quorum_seen.parent):
        made.mkdir(parents=True, exist_ok=True)
    control = await DirectoryStorage(directory, timeout_s=20.0).claim(
        "c", 2, unchanged_claim=None, newest=RaftPosition()
    )
    await control.give_up()
    return directory, file_paths


class Service:
    """Gives orders to the storage process, and reads its status."""

    def __init__(self, file_paths: FilePaths) -> None:
        self._changed = asyncio.Event()
        self.connection = QuorumStorageConnection(file_paths.quorum_socket, self._changed.set)

    async def until(self, holds: Callable[[StorageProcessStatus], bool]) -> StorageProcessStatus:
        async with asyncio.timeout(60):
            while (status := self.connection.storage_status) is None or not holds(status):
                await self._changed.wait()
                self._changed.clear()
        return status


@contextlib.asynccontextmanager
async def running(file_paths: FilePaths, first: StorageDesiredState) -> AsyncIterator[Service]:
    service = Service(file_paths)
    service.connection.send_order(first)
    tasks = [asyncio.create_task(work) for work in (QuorumStorageProcess(file_paths).run(), service.connection.run())]
    try:
        yield service
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


@pytest.mark.parametrize(("known", "code"), [(False, ""), (True, "quorum_storage_older")])
async def test_older_storage_is_refused_only_if_the_cluster_has_a_member_there(
    tmp_path: Path, known: bool, code: str
) -> None:
    """A new directory was once refused if it had the name of a quorum storage that the cluster had given up."""
    directory, file_paths = await used_storage(tmp_path)
    file_paths.quorum_seen.write_bytes(encode(StorageState(path=str(directory), term=3, index=900)))
    async with running(file_paths, order(directory, known=known)) as node:
        status = await node.until(lambda status: status.controls_storage or bool(status.code))
    assert (status.controls_storage, status.code) == (not code, code)


async def test_node_that_controls_a_storage_without_the_data_of_the_member_says_so(tmp_path: Path) -> None:
    directory, file_paths = await used_storage(tmp_path)
    async with running(file_paths, replace(order(directory, known=True), member="a1")) as node:
        status = await node.until(lambda status: bool(status.code))
        assert (status.controls_storage, status.lacks_data, status.code) == (True, True, "quorum_member_missing")
        node.connection.send_order(order(directory, known=True))  # the cluster has removed this member
        assert not (await node.until(lambda status: not status.code)).lacks_data


async def test_new_cas_restart_the_member_while_the_node_keeps_the_storage(tmp_path: Path) -> None:
    directory, file_paths = await used_storage(tmp_path)
    (directory / "member/a1").mkdir()
    first = replace(order(directory, known=True), member="a1", argv=("sleep", "600"), authorities="old")
    observer = DirectoryStorage(directory, timeout_s=20.0)
    async with running(file_paths, first) as node:
        await node.until(lambda status: status.runs)
        before = (await observer.evidence()).claim
        node.connection.send_order(replace(first, authorities="new"))
        await node.until(lambda status: status.runs and status.authorities == "new")
        after = (await observer.evidence()).claim
    assert before is not None
    assert after is not None
    assert after.start == before.start


@pytest.mark.slow
async def test_node_whose_member_does_not_end_stops_saying_that_it_controls_the_storage(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """On NFS, a killed member can hang. The cluster then looked for it here, although another node ran the next one."""
    monkeypatch.setattr(storage_process, "MEMBER_STOP_TIMEOUT_S", 3600.0)
    directory, file_paths = await used_storage(tmp_path)
    (directory / "member/a1").mkdir()
    os.mkfifo(pipe := tmp_path / "pipe")
    first = replace(order(directory, known=True), member="a1", argv=("sh", "-c", f"trap '' TERM; read line <{pipe}"))
    async with running(file_paths, first) as node:
        with await in_thread(pipe.open, "w"):
            await node.until(lambda status: status.runs)
            node.connection.send_order(replace(first, mode="release"))
            await node.until(lambda status: not status.controls_storage)
            assert (await DirectoryStorage(directory, timeout_s=20.0).evidence()).locked, "the member can still write"


async def test_member_that_the_cluster_has_replaced_makes_way_for_the_new_one(tmp_path: Path) -> None:
    """A learner that is removed while it starts never learns of that, so its process does not end."""
    directory, file_paths = await used_storage(tmp_path)
    (directory / "member/a1").mkdir()
    first = replace(order(directory, known=True), member="a1", argv=("sleep", "600"))
    async with running(file_paths, first) as node:
        await node.until(lambda status: status.runs)
        node.connection.send_order(replace(first, member="b2"))
        await node.until(lambda status: status.lacks_data and not status.runs)


@pytest.mark.slow
@pytest.mark.parametrize(("applied", "code"), [(7, ""), (8, "quorum_member_missing")])
async def test_member_does_not_start_if_its_data_are_newer_than_its_log(
    tmp_path: Path, applied: int, code: str
) -> None:
    """Such files were copied while the member ran. It has forgotten entries that it has acknowledged."""
    directory, file_paths = await used_storage(tmp_path)
    write_log(directory / "member/a1", 0xA101, 7)
    write_data_file(directory / "member/a1", applied)
    first = replace(order(directory, known=True), member="a1", may_create=True, argv=("sleep", "600"))
    async with running(file_paths, first) as node:
        status = await node.until(lambda status: status.runs or status.lacks_data)
        assert (status.runs, status.code) == (not code, code)
        write_log(directory / "member/a1", 0xA101, 8)
        await node.until(lambda status: status.runs and not status.lacks_data)


async def test_node_renews_its_claim_while_it_reads_the_log(tmp_path: Path) -> None:
    directory, file_paths = await used_storage(tmp_path)
    (directory / "member/a1/member/wal").mkdir(parents=True)
    os.mkfifo(slow_log := directory / "member/a1/member/wal/0.wal")
    first = replace(order(directory, known=True), member="a1", argv=("sleep", "600"))
    observer = DirectoryStorage(directory, timeout_s=20.0)
    async with running(file_paths, first) as node, asyncio.timeout(60):
        with await in_thread(slow_log.open, "wb"):
            before = (await observer.evidence()).claim
            while (await observer.evidence()).claim == before:  # noqa: ASYNC110 - a storage sends no events
                await asyncio.sleep(0.05)
            assert not (await node.until(lambda status: status.controls_storage)).runs
        await node.until(lambda status: status.runs)


async def test_member_that_has_taken_the_id_of_a_removed_member_lacks_its_data(tmp_path: Path) -> None:
    directory, file_paths = await used_storage(tmp_path)
    write_log(directory / "member/b2", 0xA101, 0)
    async with running(file_paths, replace(order(directory, known=True), member="b2", argv=("sleep", "600"))) as node:
        assert (await node.until(lambda status: status.runs or status.lacks_data)).lacks_data
