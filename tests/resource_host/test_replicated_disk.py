"""The first start, the resyncs and the refusals of a Replicated Disk, on the fake of DRBD."""

from __future__ import annotations

import asyncio
import copy
import shutil
import struct
import subprocess
from pathlib import Path
from typing import cast

import pytest
from simulator.replicated_disk.kernel import SIZE_BYTES, Disk, FakeDevice
from simulator.replicated_disk.node import REPLICAS, disk_on

from quorate.files import drbd
from quorate.model.resources.properties import PropertyValue
from quorate.resources.replicated_disk import kernel_device
from quorate.resources.replicated_disk.content import (
    DiskContent,
    DrbdMetadata,
    GenerationIds,
    choose_resync,
    parse_metadata,
)
from quorate.resources.replicated_disk.manifest import Settings
from quorate.resources.replicated_disk.node_checks import check_disk_content
from quorate.resources.replicated_disk.resource import ReplicatedDisk
from quorate.sdk.memory import MemoryContext, MemoryValues, World
from quorate.sdk.replicated_type import Promotion
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, ResourceFailed

STATES = """version: 8.4.11 (api:1/proto:86-101)
 0: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----
    ns:16348 nr:0 dw:4 dr:16344 al:9 bm:0 lo:2 pe:1 ua:0 ap:1 ep:1 wo:f oos:4
 1: cs:Unconfigured

10: cs:StandAlone ro:Primary/Unknown ds:Diskless/DUnknown   r-----
    ns:0 nr:0 dw:4 dr:0 al:9 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
11: cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate C r-----
    ns:0 nr:0 dw:4 dr:0 al:9 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
"""
OURS, USABLE = 7, DiskContent(size_bytes=SIZE_BYTES).usable_bytes
SOURCE = DrbdMetadata(ancestry=GenerationIds(current=30, base=20, history=(10, 0)), size_bytes=USABLE, identity=OURS)


def with_data(current: int, base: int = 0, *, identity: int = OURS, previous: tuple[int, ...] = ()) -> DiskContent:
    metadata = DrbdMetadata(
        ancestry=GenerationIds(current=current, base=base, history=previous), identity=identity, is_up_to_date=True
    )
    return DiskContent(size_bytes=SIZE_BYTES, metadata=metadata, signatures=("ext4",))


def pair(first: Disk, second: Disk, **properties: PropertyValue) -> tuple[ReplicatedDisk, ReplicatedDisk]:
    values, devices = MemoryValues(), [FakeDevice(None, lambda _: None) for _ in range(2)]
    for device, disk, peer in zip(devices, (first, second), reversed(devices), strict=True):
        device.disk, device.peer = disk, peer
    return disk_on(1, devices[0], values, None, **properties), disk_on(2, devices[1], values, None, **properties)


async def start_alone(primary: ReplicatedDisk) -> None:
    await primary.create()
    primary.promotion = Promotion(1, (), 0)
    await primary.online()
    await primary.followers()


def test_states_of_the_kernel_are_read() -> None:
    frozen, ended, in_sync = (drbd.parse_status(STATES, minor) for minor in (0, 10, 11))
    assert frozen == drbd.DrbdStatus(
        connection="WFConnection",
        is_primary=True,
        disk="UpToDate",
        peer_disk="DUnknown",
        is_frozen=True,
        local_requests=2,
        out_of_sync_bytes=4096,
    )
    assert ended is not None
    assert (ended.is_standalone, ended.has_disk, ended.is_frozen) == (True, False, False)
    assert in_sync is not None
    assert in_sync.is_in_sync
    assert [drbd.parse_status(STATES, minor) for minor in (1, 2)] == [None, None]


def test_drbd_9_is_refused_with_the_reason() -> None:
    assert kernel_device.drbd_version_error(STATES) == ""
    refusal = kernel_device.drbd_version_error("version:        9.2.8\n")
    assert "has DRBD 9.2.8, and only 8.4 was tried" in refusal
    assert "Boot a kernel that has DRBD 8.4" in refusal, "version 9 can be the kernel's own"


def test_metadata_are_read_without_the_bit_of_the_primary() -> None:
    block = struct.pack(">7Q2I", 8, 31, 20, 11, 0, OURS, 0, 0x11, 0x8374026C).ljust(4096)
    assert parse_metadata(block) == DrbdMetadata(
        ancestry=SOURCE.ancestry, size_bytes=4096, identity=OURS, is_up_to_date=True
    )
    assert parse_metadata(bytes(4096)) is None
    assert DiskContent(size_bytes=16 << 20).usable_bytes == 16344 << 10  # as DRBD says for such a disk


@pytest.mark.parametrize(
    ("content", "has_failed", "way"),
    [
        (DiskContent(size_bytes=SIZE_BYTES), False, "everything"),
        (with_data(20), False, "changes"),
        (with_data(99, 20), False, "changes"),
        (with_data(20), True, "everything"),
        (with_data(99, 98, previous=(10,)), False, "everything"),
        (with_data(4, identity=0), True, "everything"),
    ],
    ids=["empty", "behind", "former primary", "after an error", "distant relative", "interrupted preparation"],
)
def test_only_the_changes_are_copied_if_the_notes_of_drbd_are_complete(
    content: DiskContent, has_failed: bool, way: str
) -> None:
    assert choose_resync(content, "/dev/a", SOURCE, has_failed=has_failed, takes_over=False) == way


@pytest.mark.parametrize(
    ("content", "takes_over", "reason"),
    [
        (DiskContent(size_bytes=SIZE_BYTES - 4096), False, "Enlarge it by 4096 bytes"),
        (DiskContent(size_bytes=SIZE_BYTES, signatures=("xfs",)), True, "it contains xfs"),
        (with_data(20, identity=8), False, "it has data of DRBD"),
        (DiskContent(size_bytes=SIZE_BYTES, metadata=SOURCE), False, "is the disk of the primary itself"),
        (with_data(4, identity=0), False, "it has data of DRBD"),
        (with_data(99, 20, identity=0), True, "it has changes that the primary lacks"),
    ],
)
def test_disk_with_other_data_or_too_little_room_gets_no_resync(
    content: DiskContent, takes_over: bool, reason: str
) -> None:
    with pytest.raises(CannotComeOnlineHere, match=reason):
        choose_resync(content, "/dev/a", SOURCE, has_failed=False, takes_over=takes_over)


@pytest.mark.parametrize(
    ("content", "source", "reasons"),
    [
        (DiskContent(size_bytes=SIZE_BYTES), None, ["", ""]),
        (DiskContent(size_bytes=4096), None, ["it is smaller than 4 MiB"]),
        (with_data(20), None, ["it has data of DRBD", ""]),
        (with_data(20), "NODE1", [""]),
        (with_data(20), "node2", [""]),
        (DiskContent(size_bytes=SIZE_BYTES), "node1", ["take_over_from names this node"]),
    ],
)
def test_node_checks_its_disk(content: DiskContent, source: str | None, reasons: list[str]) -> None:
    checks = check_disk_content(content, Settings("/dev/a", 0, 0, "none", source, 100, 0), "node1")
    assert [check.reason[: len(reason) or None] for check, reason in zip(checks, reasons, strict=True)] == reasons


async def test_first_start_formats_an_empty_disk_and_refuses_one_with_data() -> None:
    empty, used = Disk(), Disk(signatures=("xfs",))
    first, second = pair(empty, used, file_system="ext4")

    await start_alone(first)

    assert empty.signatures == ("ext4",)
    for step in (second.create, lambda: second.rebuild(REPLICAS[1])):
        with pytest.raises(CannotComeOnlineHere, match="it contains xfs"):
            await step()
    assert used == Disk(signatures=("xfs",))


async def test_only_the_named_node_has_the_data_that_are_taken_over() -> None:
    disks = [Disk(metadata=with_data(20, identity=0).metadata, signatures=("xfs",)) for _ in range(2)]
    first, second = pair(*disks, take_over_from="node1", file_system="ext4")
    assert [await first.has_data(), await second.has_data()] == [True, False]
    with pytest.raises(CannotComeOnlineAnywhere, match="no possible owner has this name"):
        await second.create()

    await start_alone(first)

    assert (disks[0].signatures, disks[0].ancestry.base) == (("xfs",), 20)


async def test_data_of_an_earlier_first_start_of_the_same_resource_are_never_replaced() -> None:
    """A restore of the cluster brings a resource back, but not what was known about its data."""
    newest, stale = Disk(), Disk()
    earlier, _ = pair(newest, Disk(), file_system="ext4")
    await start_alone(earlier)
    first, second = pair(stale, newest)
    await start_alone(first)
    await second.device.write_state("failed")
    before = copy.deepcopy(newest)

    for step in (second.create, lambda: second.rebuild(REPLICAS[1])):
        with pytest.raises(CannotComeOnlineHere, match="it has data of DRBD"):
            await step()

    assert newest == before


async def test_only_copy_keeps_its_position_if_its_disk_fails_and_is_queried_as_it_stops() -> None:
    first, _ = pair(Disk(), Disk())
    await start_alone(first)
    fake, before = cast("FakeDevice", first.device), await first.position()
    fake.lose_disk(is_noted=True)
    fake.disk.fails = False

    await asyncio.gather(first.terminate(), first.position())

    assert await first.position() == before


async def test_standby_takes_another_disk_immediately() -> None:
    _, second = pair(Disk(), Disk())
    fake = cast("FakeDevice", second.device)
    await fake.prepare(OURS, keeps_data=False)
    await fake.up()
    fake.has_new_properties = True

    await second.stand_by(REPLICAS[1])

    assert fake.status() is None


async def test_standby_says_why_it_gets_no_resync() -> None:
    first, second = pair(Disk(), Disk(), minor=3)
    with pytest.raises(ResourceFailed, match="not online on node1"):
        await second.rebuild(REPLICAS[1])
    await start_alone(first)

    with pytest.raises(ResourceFailed, match="accept TCP port 7791 and ESP"):
        await second.rebuild(REPLICAS[1])


async def test_node_that_cannot_encrypt_works_alone_says_why_and_does_not_connect() -> None:
    first, second = pair(Disk(), Disk())
    first.device.encryption_error = second.device.encryption_error = "no ESP"

    await start_alone(first)

    assert (first.device.status().is_primary, first.device.connection, first.problem()) == (
        True,
        "StandAlone",
        "no ESP",
    )
    with pytest.raises(ResourceFailed, match="no ESP"):
        await second.rebuild(REPLICAS[1])
    first.device.encryption_error = ""
    await first.followers()
    assert first.device.connection == "WFConnection"


def test_handler_lets_a_primary_continue_only_with_the_mark_and_notes_a_failed_disk(tmp_path: Path) -> None:
    def handle(*words: str) -> int:
        return subprocess.run((tmp_path / "handler", *words), check=False).returncode

    (tmp_path / "handler").symlink_to(Path(kernel_device.__file__).with_name("handler"))
    (marks := tmp_path / drbd.marker_directory(3).name).mkdir()
    (marks / kernel_device.STATE_FILE_SYMLINK).write_text("a position")
    assert handle("fence-peer", drbd.resource_name(3)) == 1
    assert handle("before-resync-source", marks.name) == 0

    (marks / drbd.STANDALONE_ALLOWED_MARKER).touch()
    assert handle("fence-peer", drbd.resource_name(3)) == 7
    handle("local-io-error", marks.name)
    assert (marks / kernel_device.STATE_FILE_SYMLINK).read_text() == "a position", "it has the only copy"

    (marks / drbd.STANDALONE_ALLOWED_MARKER).unlink()
    handle("local-io-error", marks.name)
    assert (
        (marks / kernel_device.STATE_FILE_SYMLINK).read_text(),
        (marks / kernel_device.DISK_FAILED_MARKER).exists(),
    ) == ("", True)


@pytest.mark.parametrize(("marker", "has_crashed"), [(drbd.DETACHED_MARKER, False), (drbd.DISK_FAILED_MARKER, True)])
async def test_replica_counts_as_crashed_until_its_device_goes_down_with_a_working_disk(
    tmp_path, monkeypatch, marker, has_crashed
) -> None:
    monkeypatch.setattr(drbd, "DRBD_MARKER_DIRECTORY", tmp_path / "run")
    monkeypatch.setattr(drbd, "PROC_DRBD", tmp_path / "no module")
    (state := tmp_path / "disk.own").write_text('{"note":[3,2,1]}')  # all that release 2.0.1 leaves on the disk
    settings = Settings("/dev/a", 0, 0, "none", None, 100, 0)
    device = kernel_device.KernelDrbdDevice(MemoryContext({}, World()), lambda: settings, state)
    assert (await device.read_state(), await device.has_crashed()) == ((3, 2, 1), True)
    (markers := drbd.marker_directory(0)).mkdir(parents=True)
    (markers / kernel_device.STATE_FILE_SYMLINK).symlink_to(state)
    assert not await device.has_crashed(), "the device has come up in this boot"

    (markers / marker).touch()
    await device.down()
    shutil.rmtree(tmp_path / "run")  # a reboot

    assert await device.has_crashed() == has_crashed


async def test_primary_gives_up_a_disk_that_hangs_only_if_the_standby_has_every_write() -> None:
    disk = Disk()
    first, second = pair(disk, Disk())
    await start_alone(first)
    disk.hangs = True
    assert await first.is_alive()
    assert first.problem() == "the disk hangs"
    copying, kernel = asyncio.create_task(second.rebuild(REPLICAS[1])), cast("FakeDevice", first.device)
    while not copying.done():
        kernel.meet()
        kernel.copy()
        await asyncio.sleep(0)
    assert await first.followers()
    await first.acknowledge_by(("node2",), 1)

    with pytest.raises(ResourceFailed, match="the disk hangs"):
        await first.is_alive()

    await first.terminate()
    assert await first.position() is None
    assert await second.position() is not None


def test_device_whose_disk_hangs_has_ended_only_if_the_disk_is_noted_as_failed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """DRBD stays in the state Failed for as long as a request hangs."""
    monkeypatch.setattr(drbd, "DRBD_MARKER_DIRECTORY", tmp_path)
    monkeypatch.setattr(drbd, "PROC_DRBD", tmp_path / "states")
    drbd.PROC_DRBD.write_text(STATES.replace("Diskless", "Failed"))
    assert not drbd.is_stopped(10)
    drbd.marker_directory(10).mkdir()
    (drbd.marker_directory(10) / drbd.DISK_FAILED_MARKER).touch()
    assert drbd.is_stopped(10)
