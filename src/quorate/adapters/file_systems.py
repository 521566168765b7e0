"""Release a local or network file system, so that another node can mount it.

A local file system counts as released when its device can be opened with O_EXCL, which also detects mounts in other
namespaces. A network file system counts as released when no process has it in its mount table.

A busy ext4 or XFS file system is shut down by ioctl, so that no more data reach the device. That is enough for XFS.
All others write when they are unmounted, so they are unmounted after the processes that use them are killed.

These functions can block forever on unresponsive storage, so the sentinel (the node's supervisor process) calls them in
a child process.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import signal
import struct
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NoReturn

from quorate import _compat
from quorate.adapters.hidden_holders import iter_process_dirs, read_fdinfos, signal_namespace_holders
from quorate.files.drbd import is_stopped_device
from quorate.files.mounts import (
    Mount,
    all_mounts,
    is_mounted_anywhere,
    is_network_source,
    mounts_of_device,
    mounts_of_source,
)
from quorate.files.unmounting import mounts_over, unmount_all, with_submounts
from quorate.runtime import file_status

SHUTDOWN_CAPABLE_FS_TYPES: Final = frozenset({"ext4", "xfs"})
SHUTDOWN_MARKER_DIRECTORY: Final = Path("/run/quorate/ended-file-systems")
IO_DRAIN_TIMEOUT_S: Final = 5.0
"""Seconds to wait for in-flight writes to reach the device after a shutdown."""
FS_SHUTDOWN_DELAY_S: Final = 0.01
UNMOUNT_RETRY_DELAY_S: Final = 0.1
MAX_UNMOUNT_ATTEMPTS: Final = 20

_SHUT_DOWN: Final = 0x8004_587D
"""The `XFS_IOC_GOINGDOWN` ioctl, which ext4 shares."""
_WRITE_NOTHING: Final = 2
_WRITE_EVERYTHING: Final = 0

_LIBC: Final = ctypes.CDLL(None, use_errno=True)
_FSOPEN, _FSCONFIG, _FSMOUNT = 430, 431, 432  # the numbers of these system calls on x86, ARM, POWER, s390 and RISC-V
_CLOEXEC, _SET_STRING, _CREATE = 1, 1, 6
_NOSUID_NODEV_NOEXEC_NOATIME: Final = 0x1E


@dataclass(frozen=True, slots=True)
class MountHolder:
    """A process that keeps a mount busy."""

    pid: int
    program: str
    mount_id: int

    def send(self, signal_number: int) -> None:
        """Signal the process if it still uses the mount. Safe against PID reuse."""
        with contextlib.suppress(ProcessLookupError):
            handle = _compat.pidfd_open(self.pid)
            try:
                if _uses(Path(f"/proc/{self.pid}"), self.mount_id):
                    _compat.pidfd_send_signal(handle, signal_number)  # noqa: TID251 - it uses the disk
            finally:
                os.close(handle)


def resolve_device_path(device: str) -> str:
    """Resolve symlinks such as /dev/disk/* to the kernel's device path. Leave network sources unchanged."""
    return device if is_network_source(device) else os.path.realpath(device)


def find_mounts(device: str) -> list[Mount]:
    """Return all mounts of a device or of a network file system. Raises OSError if this node has no such device."""
    return mounts_of_source(device) if is_network_source(device) else mounts_of_device(device, device_number(device))


def device_number(device: str) -> int:
    """Return the device number (`st_rdev`). Raises OSError, also if the path is not a block device."""
    status = Path(device).stat()
    if not status.st_rdev or not file_status.is_block_device(Path(device)):
        raise OSError(errno.ENOTBLK, f"{device} is no block device")
    return status.st_rdev


def is_released(device: str) -> bool:
    """Return True if this machine no longer uses the device or network file system. May raise OSError.

    A device that has disappeared counts as released.
    """
    if is_network_source(device):
        return not is_mounted_anywhere(device)
    try:
        os.close(os.open(device, os.O_RDONLY | os.O_EXCL | os.O_CLOEXEC))
    except OSError as problem:
        if problem.errno not in {errno.EBUSY, errno.ENOENT, errno.EMEDIUMTYPE}:  # EMEDIUMTYPE: DRBD is not primary
            raise
        return problem.errno != errno.EBUSY
    return True


def mount_detached(device: str, kind: str) -> int:
    """Create a detached mount with fsmount(2), and return its file descriptor. May raise OSError."""

    def call(*arguments: int | bytes | None) -> int:
        result = int(_LIBC.syscall(*(ctypes.c_long(one) if isinstance(one, int) else one for one in arguments)))
        if result < 0:
            number = ctypes.get_errno()
            raise OSError(number, f"{device} cannot be mounted: {os.strerror(number)}")
        return result

    settings = call(_FSOPEN, kind.encode(), _CLOEXEC)
    try:
        call(_FSCONFIG, settings, _SET_STRING, b"source", os.fsencode(device), 0)
        call(_FSCONFIG, settings, _CREATE, None, None, 0)
        return call(_FSMOUNT, settings, _CLOEXEC, _NOSUID_NODEV_NOEXEC_NOATIME)
    finally:
        os.close(settings)


def has_file_system_failed(mount: Mount) -> bool:
    """Return True if the kernel blocks writes to this file system after an error, although it is mounted read-write.

    This works for XFS, and since Linux 6.15 for ext4. The check never waits for the disk.
    """
    if mount.type != "xfs":
        return not mount.options.isdisjoint({"emergency_ro", "shutdown"})
    with contextlib.suppress(OSError):  # a failed path lookup says nothing about the mount itself
        directory = os.open(mount.point, os.O_PATH | os.O_CLOEXEC)
        try:
            os.fstat(directory)
        except OSError as problem:
            is_this_mount = f"mnt_id:\t{mount.mount_id}\n" in Path(f"/proc/self/fdinfo/{directory}").read_text()
            return problem.errno == errno.EIO and is_this_mount
        finally:
            os.close(directory)
    return False


def shut_down_file_system(mount: Mount, *, flush: bool = False) -> None:
    """Shut down an ext4 or XFS file system by ioctl, so that all further I/O fails. May raise OSError.

    With `flush`, write dirty data first. A file system that hides this one is unmounted, and its users are killed.
    """
    if mount.type not in SHUTDOWN_CAPABLE_FS_TYPES:
        raise OSError(errno.ENOTSUP, f"the kernel cannot shut down {mount.type}")
    _uncover(mount)
    try:
        directory = os.open(mount.point, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError as problem:
        # After a shutdown, XFS fails to open directories on all mounts of the file system. And a single-file bind
        # mount, as containers use, is not a directory.
        others = mounts_of_device(mount.source, mount.device) if problem.errno in {errno.EIO, errno.ENOTDIR} else []
        if not any(was_shut_down(other) or (other.type == "xfs" and has_file_system_failed(other)) for other in others):
            raise
        _write_shutdown_marker(mount)
        return
    try:
        # After a concurrent unmount, this directory belongs to another file system, perhaps the root one.
        if os.fstat(directory).st_dev != mount.device:
            raise OSError(errno.ESTALE, f"another file system is mounted on {mount.point} now")
        shut_down_fs_by_fd(directory, flush=flush)
    finally:
        os.close(directory)
    _write_shutdown_marker(mount)


def _uncover(mount: Mount) -> None:
    """Remove other file systems from the mount point, because the ioctl needs a path that leads to this one."""
    for attempt in range(MAX_UNMOUNT_ATTEMPTS):
        if not (others := [one for one in mounts_over(mount) if one.device != mount.device]):
            return
        if attempt:
            time.sleep(UNMOUNT_RETRY_DELAY_S)
        _kill_and_unmount(others)


def shut_down_fs_by_fd(directory: int, *, flush: bool = False) -> None:
    """Shut down the ext4 or XFS file system of an open directory, so that all I/O fails. May raise OSError."""
    fcntl.ioctl(directory, _SHUT_DOWN, struct.pack("I", _WRITE_EVERYTHING if flush else _WRITE_NOTHING))


def drop_cache(device: str) -> None:
    """Drop the page cache of an unmounted device. May raise OSError.

    Another node may have written to the shared device, and a later mount would use the stale cached blocks.
    """
    opened = os.open(device, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.posix_fadvise(opened, 0, 0, os.POSIX_FADV_DONTNEED)
    finally:
        os.close(opened)


def flush_device(device: str, number: int) -> None:
    """Flush a device's write cache, and wait until no I/O is in flight. May raise OSError."""
    if is_stopped_device(number):
        return
    opened = os.open(device, os.O_RDWR | os.O_CLOEXEC)
    try:
        os.fsync(opened)
    finally:
        os.close(opened)
    wait_until_idle(device, number)


def wait_until_idle(device: str, number: int) -> None:
    """Wait until a device has no I/O in flight. May raise OSError."""
    description = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    if file_status.exists(description / "dm"):
        # `inflight` omits writes that multipath queues while no path is up. A read waits behind them.
        opened = os.open(device, os.O_RDONLY | os.O_DIRECT | os.O_CLOEXEC)
        try:
            with mmap.mmap(-1, mmap.PAGESIZE) as page, contextlib.suppress(OSError):  # then the writes have failed too
                os.readv(opened, [page])
        finally:
            os.close(opened)
    in_flight = description / "inflight"
    deadline_s = time.monotonic() + IO_DRAIN_TIMEOUT_S
    while file_status.exists(in_flight) and in_flight.read_text().split() != ["0", "0"]:
        if time.monotonic() >= deadline_s:
            raise OSError(errno.ETIMEDOUT, f"{device} still writes")
        time.sleep(0.001)


def find_holders(mount: Mount) -> list[MountHolder]:
    """Return the processes that use this mount. Other mounts of the same file system do not count."""
    found = (process for process in iter_process_dirs() if _uses(process, mount.mount_id))
    return [MountHolder(int(process.name), _program(process), mount.mount_id) for process in found]


def _program(process: Path) -> str:
    try:
        return (process / "comm").read_text().strip()
    except OSError:
        return "a process that has exited"


def _uses(process: Path, mount_id: int) -> bool:
    line = f"mnt_id:\t{mount_id}\n"
    with contextlib.suppress(OSError):
        for kind in ("cwd", "root", "exe"):
            opened = os.open(process / kind, os.O_PATH | os.O_CLOEXEC)
            try:
                if line in Path(f"/proc/self/fdinfo/{opened}").read_text():
                    return True
            finally:
                os.close(opened)
        return any(line.encode() in info for info in read_fdinfos(process))
    return False


# ---------------------------------------------------------------- lease expiry


def _shutdown_marker_path(number: int) -> Path:
    return SHUTDOWN_MARKER_DIRECTORY / f"{os.major(number)}:{os.minor(number)}"


def _write_shutdown_marker(mount: Mount) -> None:
    """Record that this mount was shut down, because the kernel does not report it."""
    SHUTDOWN_MARKER_DIRECTORY.mkdir(mode=0o700, parents=True, exist_ok=True)
    path = _shutdown_marker_path(mount.device)
    previous = path.read_text().split() if file_status.exists(path) else []
    path.write_text(" ".join(sorted({*previous, str(mount.mount_id)})))


def was_shut_down(mount: Mount) -> bool:
    """Return True if a marker file records that this mount's file system was shut down by ioctl."""
    with contextlib.suppress(FileNotFoundError):
        return str(mount.mount_id) in _shutdown_marker_path(mount.device).read_text().split()
    return False


def clear_shutdown_markers(number: int) -> None:
    """Delete the marker files that record a shutdown of the device's file system. Call it before a mount."""
    _shutdown_marker_path(number).unlink(missing_ok=True)
    _release_marker_path(number).unlink(missing_ok=True)


def _release_marker_path(number: int) -> Path:
    return SHUTDOWN_MARKER_DIRECTORY / f"{os.major(number)}:{os.minor(number)}.ended"


def fork_device_release(device: str, number: int) -> int:
    """Fork a child that stops all writes from this node to a block device, and return the child's pidfd.

    Return -1 without forking if the writes are already stopped. Call again after each child exits. May raise OSError.
    """
    mounts = mounts_of_device(device, number)
    # The marker is void if the file system was mounted again after it was written.
    if file_status.exists(_release_marker_path(number)) and all(was_shut_down(mount) for mount in mounts):
        return -1
    child = os.fork()
    if child == 0:
        _release_in_child(device, number, mounts)
    return _compat.pidfd_open(child)


def fork_network_fs_release(source: str) -> int:
    """Fork a child that unmounts a network file system after killing the processes that use it. Return its pidfd.

    Return -1 without forking if nothing is mounted any more. Call again after each child exits. May raise OSError.
    """
    if is_released(source):
        return -1
    child = os.fork()
    if child == 0:
        try:
            with contextlib.suppress(OSError):
                os.closerange(0, os.sysconf("SC_OPEN_MAX"))
                _kill_and_unmount(mounts_of_source(source), force=True)  # the server may be unresponsive
                if not mounts_of_source(source):
                    signal_namespace_holders(source, 0, signal.SIGKILL)
            time.sleep(UNMOUNT_RETRY_DELAY_S)
        finally:
            os._exit(1)
    return _compat.pidfd_open(child)


def _kill_and_unmount(mounts: list[Mount], *, force: bool = False) -> None:
    for mount in with_submounts(mounts):
        for holder in find_holders(mount):
            holder.send(signal.SIGKILL)
    unmount_all(mounts, force=force)


def _unmount_later(mounts: list[Mount]) -> None:
    """Fork a child that retries the unmounts. This function returns in both processes, and both must then exit."""
    if os.fork() == 0:
        for _ in range(MAX_UNMOUNT_ATTEMPTS):
            if not unmount_all([mount for mount in all_mounts() if _identity(mount) in map(_identity, mounts)]):
                return
            time.sleep(UNMOUNT_RETRY_DELAY_S)


def _identity(mount: Mount) -> tuple[int, int]:
    return mount.mount_id, mount.device


def _release_in_child(device: str, number: int, mounts: list[Mount]) -> NoReturn:
    """In a forked child, stop all writes to the device and exit. A marker file tells the parent of success."""
    try:
        with contextlib.suppress(OSError):
            # This process can hang on unresponsive storage, so it must not hold its parent's sockets.
            os.closerange(0, os.sysconf("SC_OPEN_MAX"))
            time.sleep(FS_SHUTDOWN_DELAY_S)
            for mount in mounts:
                if mount.type in SHUTDOWN_CAPABLE_FS_TYPES:
                    shut_down_file_system(mount)
            is_silent = bool(mounts) and all(mount.type == "xfs" for mount in mounts)
            left = mounts_of_device(device, number)  # the shutdown has changed their options
            left = [mount for mount in left if _identity(mount) in map(_identity, mounts)]
            if not is_silent:  # on Linux 6.1, unmounting ext4 writes the superblock even after a shutdown
                _kill_and_unmount(left)
            elif len(with_submounts(left)) == len(left):  # a submount could hang
                unmount_all(left)
            flush_device(device, number)
            if is_silent or is_released(device):
                SHUTDOWN_MARKER_DIRECTORY.mkdir(mode=0o700, parents=True, exist_ok=True)
                _release_marker_path(number).touch()
                _unmount_later(mounts)  # nobody waits for programs that still use a mount
                os._exit(0)
            if not mounts_of_device(device, number):  # only mounts in other namespaces are left
                signal_namespace_holders(device, number, signal.SIGKILL)
        time.sleep(UNMOUNT_RETRY_DELAY_S)
    finally:  # on any error too, or this child would continue as a second sentinel
        os._exit(1)
