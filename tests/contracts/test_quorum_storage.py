"""The guarantees of every quorum storage, tested with the fake and real ones (design §3: control of the storage)."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Protocol

import pytest
from fakes.quorum_storage_memory import MemoryStorage
from fakes.scsi_memory import MemoryTarget
from loop_clock import leap
from servers.iscsi_target import OpenDisk, Target, running_target

from quorate.adapters.quorum_storage import claim_block
from quorate.adapters.quorum_storage.block_device import (
    CLAIM_ID_MODULUS,
    RENEWAL_COUNTER_MODULUS,
    BlockDeviceStorage,
    ReservationKey,
)
from quorate.adapters.quorum_storage.directory import DirectoryStorage
from quorate.adapters.quorum_storage.io_thread import StorageIoThread
from quorate.files.mounts import Mount, find_containing_mount
from quorate.ports.quorum_storage import (
    ClaimRefused,
    QuorumStorage,
    QuorumStorageHandle,
    RaftPosition,
    StorageClaim,
    StorageLost,
)

CLUSTER = "c-1"
NOTHING = RaftPosition()
HELD = {"quorum_storage_held", "quorum_storage_claim_moves"}
"""The first code if a lock shows that the holder is alive, the second one if only new renewals show it."""


class World(Protocol):
    """One storage that two nodes can reach."""

    def way(self, node: int) -> QuorumStorage:
        """Return the access of a node to the storage."""
        ...

    def kill_holder(self, control: QuorumStorageHandle) -> None:
        """Kill everything that has open descriptors of the storage."""
        ...

    def make_member(self, control: QuorumStorageHandle, name: str) -> None:
        """Create the data of a member on the storage."""
        ...

    def take_away(self) -> None:
        """Make the storage unreachable from every node, as if it was not mounted."""
        ...

    def snapshot(self) -> object:
        """Return a copy of the storage."""
        ...

    def roll_back(self, snapshot: object) -> None:
        """Replace the storage by this copy."""
        ...


class FakeWorld:
    def __init__(self, *, falls: bool = True) -> None:
        self.storage = MemoryStorage(lock_ends_with_holder=falls)

    def way(self, node: int) -> QuorumStorage:
        return self.storage.access_for(node)

    def kill_holder(self, control: QuorumStorageHandle) -> None:
        self.storage.drop(control.claim.node)

    def make_member(self, control: QuorumStorageHandle, name: str) -> None:
        self.storage.members.add(name)

    def take_away(self) -> None:
        self.storage.cut_off |= {1, 2}

    def snapshot(self) -> object:
        return self.storage.copy()

    def roll_back(self, snapshot: object) -> None:
        assert isinstance(snapshot, tuple)
        self.storage.put_back(snapshot)


class DirectoryWorld:
    """A real directory. If `falls` is False, the kernel seems to report that it is on NFS version 4."""

    def __init__(self, directory: Path, *, falls: bool = True) -> None:
        self.directory = directory
        self._kind = find_containing_mount(directory).type if falls else "nfs4"

    def way(self, node: int) -> QuorumStorage:
        return DirectoryStorage(
            self.directory, timeout_s=20.0, find_mount=lambda path: Mount(path, self._kind, "server:/share")
        )

    def kill_holder(self, control: QuorumStorageHandle) -> None:
        for descriptor in control.descriptors:
            os.close(descriptor)

    def make_member(self, control: QuorumStorageHandle, name: str) -> None:
        (Path(control.data_dir) / name).mkdir()

    def take_away(self) -> None:
        """Make the storage look unmounted: the directory exists, but is empty."""
        self.directory.rename(self.directory.with_name(f"{self.directory.name}-away"))
        self.directory.mkdir()

    def snapshot(self) -> object:
        return (self.directory / "claim").read_bytes()

    def roll_back(self, snapshot: object) -> None:
        assert isinstance(snapshot, bytes)
        (self.directory / "claim").write_bytes(snapshot)


class DirectoryMedium:
    """A directory that replaces the file system of the device, and remembers whether it is mounted."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.attached = False
        self.descriptors: tuple[int, ...] = ()

    def problems(self) -> tuple[()]:
        return ()

    def require_unused(self) -> None:
        """Do nothing: `test_device_file_system` tests this with real devices."""

    def attach(self) -> str:
        self.attached = True
        return str(self.directory)

    def detach(self, *, may_write: bool) -> None:
        self.attached = False

    def read_progress(self) -> bytes:
        path = self.directory / "progress"
        return path.read_bytes() if path.exists() else b""

    def write_progress(self, block: bytes) -> None:
        (self.directory / "progress").write_bytes(block)


class DeviceWorld:
    """A SCSI target. Each node has its own sessions, one for each path."""

    def __init__(self, target: Target | MemoryTarget, directory: Path, paths: int = 1) -> None:
        self._target = target
        self._paths = paths
        self._directory = directory
        self._directory.mkdir()
        self._devices: dict[int, BlockDeviceStorage] = {}

    def way(self, node: int) -> BlockDeviceStorage:
        if node not in self._devices:
            disk = OpenDisk(*(self._target.path(f"node{node}") for _ in range(self._paths)))
            self._devices[node] = BlockDeviceStorage(lambda: disk, DirectoryMedium(self._directory), timeout_s=20.0)
        return self._devices[node]

    def kill_holder(self, control: QuorumStorageHandle) -> None:
        """Do nothing: the reservation stays, because the device does not know processes."""

    def make_member(self, control: QuorumStorageHandle, name: str) -> None:
        (Path(control.data_dir) / name).mkdir(parents=True)

    def take_away(self) -> None:
        self._directory.rename(self._directory.with_name("away"))
        self._directory.mkdir()

    def snapshot(self) -> object:
        return (self._directory / "progress").read_bytes()

    def roll_back(self, snapshot: object) -> None:
        assert isinstance(snapshot, bytes)
        (self._directory / "progress").write_bytes(snapshot)


@pytest.fixture
def device_world(tmp_path: Path) -> Iterator[DeviceWorld]:
    with running_target(tmp_path) as target:
        yield DeviceWorld(target, tmp_path / "file-system")


@pytest.fixture(params=["twin", "directory"])
def world(request: pytest.FixtureRequest, tmp_path: Path) -> World:
    """A storage that releases a lock when its holder dies."""
    return FakeWorld() if request.param == "twin" else DirectoryWorld(tmp_path)


@pytest.fixture(
    params=[
        "twin",
        "directory",
        "multipath",
        pytest.param("device", marks=[pytest.mark.root, pytest.mark.needs("iscsi")]),
    ]
)
def slow_world(request: pytest.FixtureRequest, tmp_path: Path) -> World:
    """A storage that releases a lock some time after its holder dies, and perhaps before."""
    if request.param == "multipath":
        return DeviceWorld(MemoryTarget(), tmp_path / "file-system", paths=2)
    if request.param == "device":
        made: World = request.getfixturevalue("device_world")
        return made
    return FakeWorld(falls=False) if request.param == "twin" else DirectoryWorld(tmp_path, falls=False)


@pytest.fixture(
    params=[
        "twin",
        "directory",
        "slow twin",
        "nfs",
        "multipath",
        pytest.param("device", marks=[pytest.mark.root, pytest.mark.needs("iscsi")]),
    ]
)
def any_world(request: pytest.FixtureRequest, tmp_path: Path) -> World:
    """Every kind of storage, no matter when it releases a lock."""
    match request.param:
        case "twin" | "slow twin":
            return FakeWorld(falls=request.param == "twin")
        case "directory" | "nfs":
            return DirectoryWorld(tmp_path, falls=request.param == "directory")
        case "multipath":
            return DeviceWorld(MemoryTarget(), tmp_path / "file-system", paths=2)
        case _:
            made: World = request.getfixturevalue("device_world")
            return made


async def claimed(
    world: World, node: int, newest: RaftPosition = NOTHING, unchanged_claim: StorageClaim | None = None
) -> QuorumStorageHandle:
    return await world.way(node).claim(CLUSTER, node, unchanged_claim=unchanged_claim, newest=newest)


async def refused(
    world: World, node: int, newest: RaftPosition = NOTHING, unchanged_claim: StorageClaim | None = None
) -> str:
    before = (await world.way(node).evidence()).claim
    with pytest.raises(ClaimRefused) as caught:
        await claimed(world, node, newest, unchanged_claim)
    assert (await world.way(node).evidence()).claim == before
    assert caught.value.problem.remedy
    return caught.value.problem.code


async def test_new_quorum_storage_has_no_claim_and_no_lock(any_world: World) -> None:
    assert await any_world.way(1).check() == ()
    seen = await any_world.way(1).evidence()
    assert (seen.claim, seen.yielded, seen.locked) == (None, False, False)


async def test_only_one_node_at_a_time_controls_the_quorum_storage(any_world: World) -> None:
    control = await claimed(any_world, 1)
    assert await refused(any_world, 2) in HELD
    assert await refused(any_world, 1) in HELD, "nor the same node a second time"
    seen = await any_world.way(2).evidence()
    assert seen.claim is not None
    assert (seen.claim.node, seen.claim.start, seen.yielded) == (1, control.claim.start, False)
    await control.give_up()


async def test_renewal_changes_the_claim_and_keeps_the_furthest_progress(any_world: World) -> None:
    control = await claimed(any_world, 1)
    await control.renew(RaftPosition(2, 70))
    await control.renew(RaftPosition(2, 60))
    before, beat_before = (await any_world.way(2).evidence()).claim, control.claim.renewal
    await control.renew(RaftPosition(2, 65))
    after = (await any_world.way(2).evidence()).claim
    assert before is not None
    assert after is not None
    assert (before.renewal, after.renewal) == (beat_before, control.claim.renewal)
    assert after != before
    assert control.claim.progress == RaftPosition(2, 70)
    await control.give_up()


async def test_storage_that_a_node_has_given_up_can_be_claimed_immediately(slow_world: World) -> None:
    control = await claimed(slow_world, 1)
    await control.renew(RaftPosition(1, 5))
    await control.give_up()
    seen = await slow_world.way(2).evidence()
    assert seen.yielded or seen.claim is None
    assert not seen.locked
    with pytest.raises(StorageLost):
        await control.renew(RaftPosition(1, 6))
    await control.give_up()
    successor = await claimed(slow_world, 2, newest=RaftPosition(1, 5))
    assert successor.claim.progress == RaftPosition(1, 5)
    assert successor.claim.start != control.claim.start
    await successor.give_up()


async def test_storage_can_be_claimed_when_its_lock_has_ended_with_the_holder(world: World) -> None:
    control = await claimed(world, 1)
    await control.renew(RaftPosition(1, 9))
    world.kill_holder(control)
    seen = await world.way(2).evidence()
    assert (seen.yielded, seen.locked) == (False, False)
    successor = await claimed(world, 2)
    with pytest.raises(StorageLost):
        await control.renew(RaftPosition(1, 10))
    await successor.renew(RaftPosition(2, 11))
    await successor.give_up()


async def test_storage_with_slow_locks_can_be_claimed_only_after_renewals_have_stopped(slow_world: World) -> None:
    control = await claimed(slow_world, 1)
    await control.renew(RaftPosition(1, 1))
    watched = (await slow_world.way(2).evidence()).claim
    await control.renew(RaftPosition(1, 2))
    slow_world.kill_holder(control)
    assert await refused(slow_world, 2) == "quorum_storage_claim_moves"
    assert await refused(slow_world, 2, unchanged_claim=watched) == "quorum_storage_claim_moves"
    last = (await slow_world.way(2).evidence()).claim
    successor = await claimed(slow_world, 2, unchanged_claim=last, newest=RaftPosition(1, 2))
    await successor.give_up()


async def test_older_copy_of_the_quorum_storage_is_refused(any_world: World) -> None:
    control = await claimed(any_world, 1)
    await control.renew(RaftPosition(3, 10))
    old = any_world.snapshot()
    await control.renew(RaftPosition(3, 20))
    await control.give_up()
    any_world.roll_back(old)
    assert await refused(any_world, 2, newest=RaftPosition(3, 20)) == "quorum_storage_older"


async def test_known_storage_that_has_become_empty_is_refused(any_world: World) -> None:
    """An empty mount point looks like a new storage. Nothing may be created there."""
    with pytest.raises(ClaimRefused) as refused:
        await any_world.way(1).claim(CLUSTER, 1, unchanged_claim=None, newest=NOTHING, known=True)
    assert refused.value.problem.code == "quorum_storage_empty"
    assert (await any_world.way(2).evidence()).claim is None
    await any_world.way(1).claim(CLUSTER, 1, unchanged_claim=None, newest=NOTHING)


async def test_no_claim_is_written_below_a_storage_that_is_unmounted_during_the_claim(tmp_path: Path) -> None:
    """With a claim in it, the empty mount point looks like a storage that has lost its data."""
    directory = tmp_path / "storage"
    directory.mkdir()
    (directory / "claim").write_bytes(claim_block.encode(StorageClaim(CLUSTER, 2, "0" * 16, 0, NOTHING), yielded=False))

    def unmount(path: Path) -> Mount:
        directory.rename(tmp_path / "away")
        directory.mkdir()
        return Mount(path, "ext4", "disk")

    way = DirectoryStorage(directory, timeout_s=20.0, find_mount=unmount)
    with pytest.raises(StorageLost):
        await way.claim(CLUSTER, 1, unchanged_claim=None, newest=NOTHING, known=True)
    assert list(directory.iterdir()) == []


async def test_unreachable_storage_does_not_count_as_one_without_the_data_of_a_member(any_world: World) -> None:
    """An unreachable storage once counted as one that had lost its data, and the quorum resource lost its vote."""
    control = await claimed(any_world, 1)
    assert not await control.has_member("a1")
    any_world.make_member(control, "a1")
    assert await control.has_member("a1")
    assert not await control.has_member("b2")
    any_world.take_away()
    with pytest.raises(StorageLost):
        await control.has_member("a1")


async def test_the_storage_of_another_cluster_is_refused(any_world: World) -> None:
    other = await any_world.way(1).claim("c-2", 1, unchanged_claim=None, newest=NOTHING)
    await other.give_up()
    assert await refused(any_world, 2) in {"quorum_storage_foreign", "quorum_disk_reserved"}


async def test_storage_that_another_cluster_has_retired_is_refused(any_world: World) -> None:
    other = await any_world.way(1).claim("c-2", 1, unchanged_claim=None, newest=NOTHING)
    await other.give_up(permanently=True)
    assert await refused(any_world, 2) == "quorum_storage_foreign"


def living_with(descriptors: tuple[int, ...]) -> subprocess.Popen[bytes]:
    return subprocess.Popen(
        [sys.executable, "-c", "import sys; sys.stdin.read()"], stdin=subprocess.PIPE, pass_fds=descriptors
    )


async def test_lock_lasts_until_every_process_that_inherited_it_has_ended(tmp_path: Path) -> None:
    """The process that claimed the storage dies, but its member still runs: no other node may write there."""
    world = DirectoryWorld(tmp_path)
    control = await claimed(world, 1)
    member = living_with(control.descriptors)
    try:
        world.kill_holder(control)
        assert (await world.way(2).evidence()).locked
        assert await refused(world, 2) == "quorum_storage_held"
    finally:
        member.kill()
        member.communicate()
    successor = await claimed(world, 2)
    await successor.give_up()


async def test_damaged_claim_is_reported_and_the_storage_cannot_be_claimed(tmp_path: Path) -> None:
    world = DirectoryWorld(tmp_path)
    await (await claimed(world, 1)).give_up()
    whole = (tmp_path / "claim").read_bytes()
    (tmp_path / "claim").write_bytes(whole[:40] + b"?" + whole[41:])
    with pytest.raises(StorageLost, match="damaged"):
        await claimed(world, 2)
    with pytest.raises(StorageLost, match="damaged"):
        await world.way(2).evidence()


async def test_storage_whose_directory_is_missing_is_reported_as_lost(tmp_path: Path) -> None:
    directory = tmp_path / "share"
    directory.mkdir()
    world = DirectoryWorld(directory)
    control = await claimed(world, 1)
    directory.rename(tmp_path / "elsewhere")
    with pytest.raises(StorageLost):
        await control.renew(RaftPosition(1, 1))
    with pytest.raises(StorageLost):
        await control.renew(RaftPosition(1, 1))
    with pytest.raises(StorageLost):
        await world.way(2).evidence()
    assert [problem.code for problem in await world.way(2).check()] == ["quorum_directory_missing"]
    await control.give_up()


@pytest.mark.parametrize("kind", ["cifs", "nfs", "fuse.sshfs"])
async def test_storage_without_locks_is_refused(tmp_path: Path, kind: str) -> None:
    way = DirectoryStorage(tmp_path, timeout_s=20.0, find_mount=lambda path: Mount(path, kind, "server"))
    assert [problem.code for problem in await way.check()] == ["quorum_storage_without_locks"]


async def test_response_of_the_storage_counts_if_a_busy_event_loop_sees_it_late() -> None:
    worker, may_answer, has_answered = StorageIoThread("storage", 60.0), threading.Event(), threading.Event()
    asking = asyncio.create_task(worker.run(may_answer.wait))
    await asyncio.sleep(0)
    worker._pool.submit(has_answered.set)
    may_answer.set()
    has_answered.wait()
    leap(60.0)
    assert await asking


async def test_storage_that_hangs_does_not_block_callers_and_keeps_no_lock(tmp_path: Path) -> None:
    way, answers = DirectoryStorage(tmp_path, timeout_s=0.05), threading.Event()
    hanging = asyncio.create_task(way.worker.run(answers.wait))
    await asyncio.sleep(0)  # this request is the first in the queue, like an earlier one to a dead server
    with pytest.raises(StorageLost, match="not responded"):
        await way.claim(CLUSTER, 1, unchanged_claim=None, newest=NOTHING)
    with pytest.raises(StorageLost, match="does not respond"):
        await way.evidence()
    answers.set()
    with pytest.raises(StorageLost):
        await hanging
    async with asyncio.timeout(60):
        while not (tmp_path / "claim").exists() or (await DirectoryStorage(tmp_path, timeout_s=20.0).evidence()).locked:  # noqa: ASYNC110
            await asyncio.sleep(0.01)


async def test_pipe_instead_of_the_claim_file_is_reported(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "claim")
    with pytest.raises(StorageLost, match="a pipe"):
        await DirectoryStorage(tmp_path, timeout_s=20.0).evidence()


def test_claim_can_be_read_back_and_an_incomplete_one_is_refused() -> None:
    claim = StorageClaim("c" * 36, 64, "f" * 16, 2**60, RaftPosition(2**40, 2**60))
    block = claim_block.encode(claim, yielded=True)
    assert len(block) == claim_block.CLAIM_BLOCK_BYTES
    assert claim_block.decode(block) == (claim, True)
    assert claim_block.decode(b"\0" * 512) is None
    for cut in (1, 100, 511):
        with pytest.raises(claim_block.CorruptClaimBlock):
            claim_block.decode(block[:cut] + b"\0" * (512 - cut))
    with pytest.raises(ValueError, match="too large for one block"):
        claim_block.encode(StorageClaim("c" * 600, 1, "", 0, RaftPosition()), yielded=False)


# ---------------------------------------------------------------- only the device


@pytest.mark.root
@pytest.mark.needs("iscsi")
async def test_previous_holder_can_no_longer_renew_after_another_node_took_the_device(
    device_world: DeviceWorld,
) -> None:
    sleeper = await claimed(device_world, 1)
    await sleeper.renew(RaftPosition(1, 1))
    seen = (await device_world.way(2).evidence()).claim
    taker = await claimed(device_world, 2, unchanged_claim=seen)
    with pytest.raises(StorageLost):
        await sleeper.renew(RaftPosition(1, 2))
    await sleeper.give_up()
    still = (await device_world.way(3).evidence()).claim
    assert still is not None
    assert still.node == 2, "who has lost it gives nothing back"
    await taker.give_up()


@pytest.mark.root
@pytest.mark.needs("iscsi")
async def test_a_node_that_restarts_takes_its_own_reservation_back(device_world: DeviceWorld) -> None:
    await claimed(device_world, 1)
    seen = (await device_world.way(1).evidence()).claim
    assert await refused(device_world, 1) in HELD, "its former member may still run"
    again = await claimed(device_world, 1, unchanged_claim=seen)
    await again.renew(RaftPosition(1, 1))
    await again.give_up()
    assert (await device_world.way(2).evidence()).claim is None


@pytest.mark.root
@pytest.mark.needs("iscsi")
async def test_file_system_is_mounted_only_while_the_node_has_the_reservation(device_world: DeviceWorld) -> None:
    medium = device_world.way(1).medium
    assert isinstance(medium, DirectoryMedium)
    control = await claimed(device_world, 1)
    assert medium.attached
    await control.give_up()
    assert not medium.attached
    assert await refused(device_world, 1, newest=RaftPosition(9, 9)) == "quorum_storage_older"
    assert not medium.attached
    assert (await device_world.way(2).evidence()).claim is None


@pytest.mark.root
@pytest.mark.needs("iscsi")
async def test_damaged_record_on_a_quorum_device_is_refused_with_a_remedy(device_world: DeviceWorld) -> None:
    await (await claimed(device_world, 1)).give_up()
    whole = device_world.snapshot()
    assert isinstance(whole, bytes)
    for damaged in (whole[:40] + b"?" + whole[41:], whole[:40]):
        device_world.roll_back(damaged)
        assert await refused(device_world, 2) == "quorum_storage_damaged"
    device_world.roll_back(whole)
    await (await claimed(device_world, 2)).give_up()


def test_claim_key_can_be_decoded_and_its_counter_restarts_at_zero() -> None:
    """Also for high numbers of nodes: they only rise, because no number is used again."""
    for node in (1, 64, 256, 70_000, (1 << 20) - 1):
        key = ReservationKey(cluster=0xABCD, node=node, start=CLAIM_ID_MODULUS - 1, renewal=RENEWAL_COUNTER_MODULUS - 1)
        assert ReservationKey.from_number(key.number) == key
        assert key.number < 1 << 64
        assert key.renewed() == ReservationKey(0xABCD, node, CLAIM_ID_MODULUS - 1, 0)


async def test_holder_of_a_multipath_disk_keeps_its_heartbeat_while_a_write_waits(tmp_path: Path) -> None:
    """The write is on a silent path, and multipath repeats it when the kernel has noticed the failure."""
    target, medium, path_failed_over = MemoryTarget(), DirectoryMedium(tmp_path), threading.Event()
    disk = OpenDisk(target.path(""), target.path(""))
    storage = BlockDeviceStorage(lambda: disk, medium, timeout_s=4.0)
    control = await storage.claim(CLUSTER, 1, unchanged_claim=None, newest=NOTHING)
    write = medium.write_progress
    medium.write_progress = lambda block: write(block) if path_failed_over.wait() else None
    disk.paths[0].is_plugged, seen = False, set()
    try:
        for _ in range(3):
            await control.renew(RaftPosition(1, 5))
            seen.add((await storage.evidence()).claim)
        assert (len(seen), control.claim.progress) == (3, NOTHING)
    finally:
        path_failed_over.set()
    while control.claim.progress != RaftPosition(1, 5):
        await control.renew(RaftPosition(1, 5))
    await control.give_up()
    assert (await storage.evidence()).yielded
