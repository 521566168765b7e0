"""Which devices are multipath disks, and what multipathd is told. The soak tries both with a real kernel."""

from __future__ import annotations

import os
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from quorate.adapters.scsi.disks import DiskNotReservable, MultipathdClient, multipath_device_of, multipath_paths

TIMEOUT_S = 60.0


def described(directory: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(f"{text}\n")
    return directory


def test_multipath_disk_has_the_devices_below_it_as_paths(tmp_path: Path) -> None:
    disk = described(tmp_path / "dm-0", {"dm/uuid": "mpath-36001", "slaves/sdb": "", "slaves/sda": ""})
    assert multipath_paths("disk", disk) == [disk / "slaves/sda", disk / "slaves/sdb"]
    assert multipath_paths("disk", described(tmp_path / "sdc", {"holders/dm-1/dm/uuid": "LVM-x"})) is None


@pytest.mark.parametrize(
    ("files", "reason"),
    [
        ({"partition": "1"}, "is a partition"),
        ({"dm/uuid": "part1-mpath-36001"}, "is a partition"),
        ({"dm/uuid": "LVM-x"}, "is a logical volume"),
        ({"dm/uuid": "CRYPT-LUKS2-x"}, "is encrypted"),
        ({"dm/uuid": ""}, "built on other disks"),
        ({"holders/dm-0/dm/uuid": "mpath-36001"}, "only one path .* use /dev/disk/by-id/dm-uuid-mpath-36001"),
    ],
)
def test_part_of_a_disk_and_one_of_its_paths_are_refused(tmp_path: Path, files: dict[str, str], reason: str) -> None:
    with pytest.raises(DiskNotReservable, match=reason):
        multipath_paths("disk", described(tmp_path, files))


def answer(server: socket.socket, *answers: bytes) -> list[bytes]:
    asked = []
    for text in answers:
        with server.accept()[0] as link, link.makefile("rb") as stream:
            asked.append(stream.read(struct.unpack("N", stream.read(8))[0]))
            link.sendall(struct.pack("N", len(text) + 1) + text + b"\0")
    return asked


@pytest.mark.root
def test_only_a_path_that_quorate_has_disabled_is_enabled_also_by_a_later_process(tmp_path: Path) -> None:
    address = f"\0quorate-test-multipathd-{os.getpid()}"
    first, later = (MultipathdClient(TIMEOUT_S, address, tmp_path / "notes") for _ in range(2))
    with socket.socket(socket.AF_UNIX) as server, ThreadPoolExecutor(1) as pool:
        server.settimeout(TIMEOUT_S)
        server.bind(address)
        server.listen()
        asked = pool.submit(answer, server, b"ok\n", b"timeout\n", b"ok\n")
        first.enable("sda")
        first.disable("sdb")
        with pytest.raises(OSError, match="refused to reinstate path sdb: 'timeout'"):
            first.enable("sdb")
        later.enable("sdb")
        later.enable("sdb")
        assert asked.result() == [b"fail path sdb\0", b"reinstate path sdb\0", b"reinstate path sdb\0"]


def test_path_counts_as_its_multipath_disk(tmp_path: Path) -> None:
    described(tmp_path / "dev/block/8:0", {"holders/dm-3/dm/uuid": "mpath-36001", "holders/dm-3/dev": "253:3"})
    described(tmp_path / "dev/block/8:16", {"holders/dm-1/dm/uuid": "LVM-x", "holders/dm-1/dev": "253:1"})
    found = [multipath_device_of(os.makedev(8, minor), tmp_path) for minor in (0, 16)]
    assert found == [os.makedev(253, 3), os.makedev(8, 16)]
