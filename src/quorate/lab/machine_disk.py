"""Gives each lab machine a disk that loses unsynced data on power loss.

The disk is an ext4 image on a loop device. It is mounted only in the machine's mount namespace, so no other lab
inherits the mount. The kernel removes the mount and the device when the machine's last process exits.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from quorate.adapters import file_systems

IMAGE_FILE: Final = "disk.img"
DISK_SIZE_BYTES: Final = 8 << 30
MOUNT_POINT: Final = Path("/run/lab/disk")
MOUNT_OPTIONS: Final = (
    "loop",
    "barrier=0",  # data is safe once it reaches the image; `fsync` need not wait for the host's disk
    "commit=3600",  # new directory entries reach the disk at the next `fsync`, not after 5 s
    "noauto_da_alloc",  # a rename does not flush the file's data, as on XFS
    "noinit_itable",  # a new image is already all zeros
)
LOOP_DETACH_TIMEOUT_S: Final = 10.0


def mount(directory: Path) -> None:
    """Mount a machine's disk image from `directory` on `MOUNT_POINT`. Create a missing image. May raise OSError.

    Call this in the machine's mount namespace, after an empty tmpfs has been mounted on /run.
    """
    file = directory / IMAGE_FILE
    if not file.exists():
        _create(file)
    # `mount` would reuse the previous device, whose file system is shut down.
    deadline_s = time.monotonic() + LOOP_DETACH_TIMEOUT_S
    while devices := _loop_devices(file):
        if time.monotonic() >= deadline_s:
            raise OSError(f"a program outside the machine still uses its disk {devices[0]}")
        time.sleep(0.01)
    MOUNT_POINT.mkdir(parents=True)
    run("mount", "-t", "ext4", "-o", ",".join(MOUNT_OPTIONS), str(file), str(MOUNT_POINT))


def sync() -> None:
    """Flush this lab machine's file system at `MOUNT_POINT` to its disk. May raise OSError."""
    run("sync", "--file-system", str(MOUNT_POINT))


@contextlib.contextmanager
def simulate_power_loss(directory: Path, init_process: int) -> Iterator[None]:
    """Drop a lab machine's unsynced data when the `with` block ends. The block must kill the machine.

    The file system is kept open during the block, because an unmount would flush the data. Writes are dropped only
    afterwards, when no process is left that could acknowledge a lost write. May raise OSError.
    """
    with contextlib.ExitStack() as held:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the machine has just exited by itself
            for overlay in ("", "/var/lib"):
                held.callback(os.close, os.open(f"/proc/{init_process}/root{overlay}", os.O_PATH | os.O_CLOEXEC))
        disks = []
        for device in _loop_devices(directory / IMAGE_FILE):
            # While the device is open, no other lab can get it.
            held.callback(os.close, os.open(device, os.O_RDONLY | os.O_CLOEXEC))
            if device in _loop_devices(directory / IMAGE_FILE):
                disks.append(held.enter_context(open_root(device)))
        yield
        for disk in disks:
            file_systems.shut_down_fs_by_fd(disk)


@contextlib.contextmanager
def open_root(device: str) -> Iterator[int]:
    """Yield a descriptor of the root directory of the ext4 file system on `device`. May raise OSError."""
    with contextlib.ExitStack() as held:
        held.callback(os.close, mounted := file_systems.mount_detached(device, "ext4"))
        held.callback(os.close, top := os.open(".", os.O_RDONLY | os.O_CLOEXEC, dir_fd=mounted))
        yield top


def run(*argv: str) -> None:
    """Run a program. Raises OSError with its error output."""
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError(f"{' '.join(argv)}: {' '.join(done.stderr.split())}")


def _create(file: Path) -> None:
    """Create an empty disk image atomically, so that an interruption leaves no partial image at `file`."""
    unfinished = file.with_suffix(".new")
    with unfinished.open("wb") as disk:
        disk.truncate(DISK_SIZE_BYTES)
    # These options keep mkfs from writing more than a few blocks.
    little = ("-O", "sparse_super2,^resize_inode", "-E", "nodiscard,lazy_itable_init,lazy_journal_init,num_backup_sb=0")
    run("mkfs.ext4", "-q", "-m0", *little, str(unfinished))
    unfinished.rename(file)


def _loop_devices(file: Path) -> list[str]:
    found, wanted = [], f"{file.resolve()}\n"
    for device in Path("/sys/block").glob("loop*"):
        with contextlib.suppress(OSError):  # the device is not in use
            if (device / "loop/backing_file").read_text() == wanted:
                found.append(f"/dev/{device.name}")
    return found
