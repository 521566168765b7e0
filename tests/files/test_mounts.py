"""The file system of a path is found, whatever the names of other mounted directories are."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from quorate.files.mounts import (
    Mount,
    find_containing_mount,
    is_in_fstab,
    is_mounted_anywhere,
    is_root_mount_shared,
    mounts_of_device,
)


def test_mount_of_a_path_is_the_deepest_one_and_then_the_newest_one(tmp_path: Path) -> None:
    info = tmp_path / "mountinfo"
    info.write_text(
        "21 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
        "30 21 0:40 / /srv/q\\040x rw shared:3 - nfs4 server:/q rw\n"
        "31 21 0:41 / /srv/q\\040x rw shared:4 - xfs /dev/sdb rw\n"
    )
    assert find_containing_mount(Path("/srv/q x/deep"), info) == Mount(
        Path("/srv/q x"),
        "xfs",
        "/dev/sdb",
        shared=True,
        parent=21,
        peer_group="4",
        mount_id=31,
        device=os.makedev(0, 41),
        options=frozenset({"rw"}),
    )
    assert find_containing_mount(Path("/srv/qq"), info).type == "ext4"


def test_mounts_of_a_logical_volume_are_found_under_its_other_name(tmp_path: Path) -> None:
    volume, info = tmp_path / "shared-data", tmp_path / "mountinfo"
    volume.symlink_to("/dev/dm-3")
    info.write_text(f"30 21 0:40 / /srv/data rw - btrfs {volume} rw\n31 21 0:41 / /srv/other rw - btrfs /dev/sdb rw\n")
    assert [mount.point for mount in mounts_of_device("/dev/dm-3", os.makedev(253, 3), info)] == [Path("/srv/data")]


@pytest.mark.parametrize("name", [b"\xfcbung", b"a\x0bb", b"a\rb", "a\u2028b".encode()])
def test_directory_with_an_unusual_name_does_not_hide_other_mounts(tmp_path: Path, name: bytes) -> None:
    """Every user can mount a file system on such a directory."""
    info = tmp_path / "mountinfo"
    info.write_bytes(
        b"30 21 0:40 / /home/ann/%b rw - fuse sshfs rw\n21 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n" % name
    )
    assert find_containing_mount(Path("/srv"), info).type == "ext4"
    assert is_root_mount_shared(info)


SHARE = "30 21 0:40 / /srv rw - nfs4 server:/data rw\n"


def process_with(directory: Path, mountinfo: str, root: str) -> None:
    """Create a process's directory in /proc. All such processes have one namespace, and roots with one name."""
    (directory / "ns").mkdir(parents=True)
    (directory / "ns/mnt").symlink_to("/proc/self/ns/mnt")
    (directory / "mountinfo").write_text(mountinfo)
    (directory / "same name").symlink_to(root)
    (directory / "root").symlink_to("same name")


@pytest.mark.parametrize("user", ["1", "2"])
def test_thread_of_the_kernel_does_not_hide_the_mounts_of_other_processes(tmp_path: Path, user: str) -> None:
    for name in ("1", "2"):
        process_with(tmp_path / name, *((SHARE, "/") if name == user else ("", "/proc")))
    assert is_mounted_anywhere("server:/data", tmp_path)
    assert not is_mounted_anywhere("server:/other", tmp_path)


def test_mounts_of_a_process_count_although_its_root_cannot_be_read(tmp_path: Path) -> None:
    process_with(tmp_path / "1", SHARE, "/nowhere")
    assert is_mounted_anywhere("server:/data", tmp_path)


def test_mount_point_is_found_in_fstab_also_with_noauto_but_not_in_a_comment(tmp_path: Path) -> None:
    fstab = tmp_path / "fstab"
    fstab.write_text("\n/dev/a /srv/my\\040data/ xfs noauto 0 0\n#/dev/b /srv/old xfs defaults\n# /srv/old\n")
    assert [is_in_fstab(point, fstab) for point in ("/srv/my data", "/srv/old", "/srv")] == [True, False, False]
