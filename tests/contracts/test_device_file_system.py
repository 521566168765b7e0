"""The file system of a quorum disk is mounted only by the current claim, however the previous one has ended.

A SCSI target in user space provides the reservations. The kernel provides the file system. Each node has its own loop
device, and so its own cache of the disk.
"""

from __future__ import annotations

import asyncio
import contextlib
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import override

import pytest
from loop_clock import leap
from real_nodes.partitions import add_partition, delete_partition
from servers.iscsi_target import OpenDisk, Target, running_target, write

from quorate.adapters.file_systems import is_released
from quorate.adapters.quorum_storage.block_device import BlockDeviceStorage
from quorate.adapters.quorum_storage.disk_file_system import DiskFileSystem
from quorate.adapters.scsi.commands import ScsiStatus
from quorate.adapters.scsi.reservations import ReservationClient
from quorate.node.quorum.storage_check import quorum_storage_problems
from quorate.ports.quorum_storage import ClaimRefused, QuorumStorageHandle, RaftPosition, StorageLost

pytestmark = [pytest.mark.root, pytest.mark.needs("iscsi")]

TIMEOUT_S = 60.0
NOTHING = RaftPosition()


def run(*words: str | Path) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()


@pytest.fixture
def devices(tmp_path: Path) -> Iterator[tuple[str, str]]:
    """One disk with a new file system, as two nodes see it."""
    image = tmp_path / "image"
    run("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0", image, "32M")
    one, two = (run("losetup", "--find", "--show", image) for _ in range(2))
    yield one, two
    run("losetup", "--detach", one, two)


@pytest.fixture
def target(tmp_path: Path) -> Iterator[Target]:
    with running_target(tmp_path) as made:
        yield made


class Node:
    """A node with a cable to the disk. Without the cable, its commands wait, as with iSCSI."""

    def __init__(self, target: Target, device: str, timeout_s: float = TIMEOUT_S, medium: DiskFileSystem | None = None):
        self.device, self.session, self.cable = device, target.path(Path(device).name), threading.Event()
        self.cable.set()
        self.disk = BlockDeviceStorage(self._open, medium or DiskFileSystem(Path(device)), timeout_s=timeout_s)

    def _open(self) -> OpenDisk:
        self.cable.wait(TIMEOUT_S)
        return OpenDisk(self.session)

    async def claim(self, newest: RaftPosition = NOTHING) -> QuorumStorageHandle:
        return await self.disk.claim("c-1", 1, unchanged_claim=(await self.disk.evidence()).claim, newest=newest)

    async def wait_for_answer(self) -> None:
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                with contextlib.suppress(StorageLost):
                    await self.disk.evidence()
                    return
                await asyncio.sleep(0.01)


def files(control: QuorumStorageHandle) -> dict[str, str]:
    return {file.name: file.read_text() for file in Path(control.data_dir).iterdir()}


def save(control: QuorumStorageHandle, name: str, text: str) -> None:
    Path(control.data_dir, name).write_text(text)
    subprocess.run(("sync", "--file-system", control.data_dir), pass_fds=control.descriptors, check=True)


@contextlib.contextmanager
def mounted(device: str, point: Path) -> Iterator[None]:
    run("mount", "--mkdir", device, point)
    try:
        yield
    finally:
        run("umount", point)


async def test_disk_is_mounted_only_while_a_node_controls_it(target: Target, devices: tuple[str, str]) -> None:
    one, two = (Node(target, device) for device in devices)
    control = await one.claim()
    assert not is_released(one.device)
    assert not await control.has_member("a1")
    Path(control.data_dir, "a1").mkdir()  # noqa: ASYNC240
    await control.renew(RaftPosition(2, 9))
    await control.give_up()
    assert is_released(one.device)
    with pytest.raises(ClaimRefused, match="older"):
        await two.claim(RaftPosition(3, 1))
    assert is_released(two.device), "a refused claim leaves nothing mounted"
    taken = await two.claim(RaftPosition(2, 9))
    assert await taken.has_member("a1")
    await taken.give_up()


async def test_node_whose_path_hung_gets_the_newest_data_with_its_next_claim(
    target: Target, devices: tuple[str, str]
) -> None:
    """Such a node once kept its mount, used it again, and overwrote what the other node had written."""
    one, two = Node(target, devices[0]), Node(target, devices[1])
    lost = await one.claim()
    await lost.renew(RaftPosition(1, 10))
    save(lost, "log", "term 1")
    one.cable.clear()
    renewing = asyncio.create_task(lost.renew(RaftPosition(1, 10)))
    await asyncio.sleep(0)
    leap(TIMEOUT_S)
    with pytest.raises(StorageLost):
        await renewing
    await lost.give_up()
    taken = await two.claim()
    await taken.renew(RaftPosition(2, 500))
    one.cable.set()
    await one.wait_for_answer()
    assert is_released(one.device)
    save(taken, "log", "term 2")
    save(taken, "new", "from node 2")
    await taken.give_up()
    again = await one.claim(RaftPosition(1, 10))
    await lost.give_up()
    assert (again.claim.progress, files(again)) == (RaftPosition(2, 500), {"log": "term 2", "new": "from node 2"})
    await again.give_up()


async def test_node_that_lost_the_disk_cannot_write_after_its_successor_gave_it_up(
    target: Target, devices: tuple[str, str]
) -> None:
    """Even the shutdown and the unmount of ext4 write some blocks, which are outdated by then."""
    one, two = (Node(target, device) for device in devices)
    lost = await one.claim()
    await (await two.claim()).give_up()
    assert write(one.session) == ScsiStatus.RESERVATION_CONFLICT
    await lost.give_up()
    assert write(one.session) == ScsiStatus.RESERVATION_CONFLICT
    await (await one.claim()).give_up(permanently=True)
    assert (write(two.session), ReservationClient(two.session).reservation().key) == (ScsiStatus.GOOD, 0)


async def test_mount_ends_with_the_last_killed_process_and_no_claim_succeeds_before(
    target: Target, devices: tuple[str, str]
) -> None:
    script = (
        "import sys; from quorate.adapters.quorum_storage.disk_file_system import DiskFileSystem\n"
        "print(DiskFileSystem(sys.argv[1]).attach(), flush=True); sys.stdin.read()"
    )
    one, pipe = Node(target, devices[0]), asyncio.subprocess.PIPE
    previous = await asyncio.create_subprocess_exec(sys.executable, "-c", script, one.device, stdin=pipe, stdout=pipe)
    try:
        assert previous.stdout is not None
        assert await previous.stdout.readline()
        with pytest.raises(StorageLost, match="still in use"):
            await one.disk.claim("c-1", 1, unchanged_claim=None, newest=NOTHING)
        assert ReservationClient(one.session).keys() == ()
    finally:
        previous.kill()
        await previous.communicate()
    assert is_released(one.device)
    await (await one.claim()).give_up()


class SlowFileSystem(DiskFileSystem):
    """A file system with a long journal: it is mounted only when `replayed` returns."""

    def __init__(self, device: str, replayed: Callable[[float], object]) -> None:
        super().__init__(Path(device))
        self._replayed = replayed

    @override
    def attach(self) -> str:
        self._replayed(TIMEOUT_S)
        return super().attach()


async def test_slow_mount_succeeds_and_the_claim_is_renewed_meanwhile(target: Target, devices: tuple[str, str]) -> None:
    replayed = threading.Event()
    one, two = Node(target, devices[0], 1.0, SlowFileSystem(devices[0], replayed.wait)), Node(target, devices[1])
    claiming = asyncio.create_task(one.claim())
    seen = set[object]()
    while len(seen) < 8 and not claiming.done():  # more renewals than fit into the usual timeout
        seen.add((await two.disk.evidence()).claim)
        await asyncio.sleep(0.05)
    replayed.set()
    control = await claiming
    await control.renew(RaftPosition(1, 1))
    await control.give_up()


async def test_blocks_that_a_waiting_node_has_read_earlier_are_not_used(
    target: Target, devices: tuple[str, str]
) -> None:
    one, two = (Node(target, device) for device in devices)
    run("wipefs", "--all", one.device)
    with Path(two.device).open("rb") as open_elsewhere:  # noqa: ASYNC230
        open_elsewhere.read()
        run("mkfs.ext4", "-q", one.device)
        control = await one.claim()
        save(control, "log", "new")
        await control.give_up()
        taken = await two.claim()
        assert files(taken) == {"log": "new"}
        await taken.give_up()


async def test_disk_that_somebody_has_mounted_is_reported_and_left_alone(
    target: Target, devices: tuple[str, str], tmp_path: Path
) -> None:
    one = Node(target, devices[0])
    assert await one.disk.check() == ()
    with mounted(one.device, tmp_path / "mnt"):
        assert [problem.code for problem in await one.disk.check()] == ["quorum_disk_in_use"]
        with pytest.raises(StorageLost, match=f"mounted on {tmp_path}/mnt"):
            await one.disk.evidence()
        with pytest.raises(StorageLost, match="mounted on"):
            await one.disk.claim("c-1", 1, unchanged_claim=None, newest=NOTHING)
        (tmp_path / "mnt/still-works").touch()


async def test_disk_without_a_file_system_is_refused_and_keeps_no_reservation(
    target: Target, devices: tuple[str, str]
) -> None:
    one = Node(target, devices[0])
    run("wipefs", "--all", one.device)
    assert [problem.code for problem in await one.disk.check()] == ["quorum_disk_without_file_system"]
    with pytest.raises(ClaimRefused, match="no file system"):
        await one.claim()
    assert ReservationClient(one.session).keys() == ()


async def test_check_refuses_what_is_refused_as_a_data_disk(devices: tuple[str, str], tmp_path: Path) -> None:
    async def codes(path: str) -> list[str]:
        return [problem.code for problem in await quorum_storage_problems("block_device", path, timeout_s=TIMEOUT_S)]

    disk = devices[0]
    add_partition(disk, 8)
    try:
        assert await codes(f"{disk}p1") == ["quorum_disk_not_whole"]
    finally:
        delete_partition(disk)
    assert await codes(str(tmp_path / "image")) == ["quorum_disk_not_whole"]
    assert await codes(str(tmp_path / "missing")) == ["quorum_storage_unusable"]
    assert await codes(disk) == ["quorum_storage_without_reservations"]
