"""End the use of a file system on a block device or of a network file system, so that another node can mount it.

A file system is *released* when this node can open its device exclusively. Then nothing on this machine uses the
device. A missing entry in the list of mounts proves nothing, because another mount namespace may still have the mount.

If a file system is in use and may not be written any more, the kernel can *shut it down*: every later access fails, and
nothing reaches the device. Only ext4 and XFS can do this. The device itself may still have data in its cache, which are
flushed afterwards.

A *network file system* has a source such as server:/folder instead of a device. It is released when no process on this
machine sees its mount any more. To end it, this module kills the programs that use it, and unmounts it by force.

Each of these calls can wait for ever if the storage does not answer. The sentinel makes them in a process of its own.
It loads this module, so this module uses only Python's standard library.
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

from quorate.adapters.hidden_holders import descriptor_infos, processes, signal_namespaces_of_users
from quorate.files.drbd import is_ended_device
from quorate.files.mounts import (
    Mount,
    all_mounts,
    is_mounted_anywhere,
    is_network_source,
    mounts_of_device,
    mounts_of_source,
)
from quorate.files.unmounting import unmount_all, with_inner_mounts

CAN_BE_SHUT_DOWN: Final = frozenset({"ext4", "xfs"})
ENDED: Final = Path("/run/quorate/ended-file-systems")
"""The folder with one file for each file system that was ended on this node since its last mount."""
IDLE_LIMIT_S: Final = 5.0
"""Seconds in which the last writes must have reached the device after a file system was shut down."""
PROGRAMS_END_S: Final = 0.01
"""Seconds in which the programs that were just killed end, before their file system is shut down."""
RETRY_PAUSE_S: Final = 0.1
UNMOUNT_TRIES: Final = 20
"""Programs that use a mount are being killed, and may need a moment to end."""

_SHUT_DOWN: Final = 0x8004_587D
"""The request `XFS_IOC_GOINGDOWN`, which is the same for ext4."""
_WRITE_NOTHING: Final = 2
_WRITE_EVERYTHING: Final = 0

_LIBC: Final = ctypes.CDLL(None, use_errno=True)
_FSOPEN, _FSCONFIG, _FSMOUNT = 430, 431, 432  # the numbers of these system calls on x86, ARM, POWER, s390 and RISC-V
_CLOEXEC, _SET_STRING, _CREATE = 1, 1, 6
_NOSUID_NODEV_NOEXEC_NOATIME: Final = 0x1E


@dataclass(frozen=True, slots=True)
class Holder:
    """A process that uses a mount, so that the mount cannot be removed."""

    pid: int
    program: str
    mount_number: int

    def send(self, signal_number: int) -> None:
        """Send a signal to the process if it still uses the mount. A later process with the same id gets none."""
        with contextlib.suppress(ProcessLookupError):
            handle = os.pidfd_open(self.pid)
            try:
                if _uses(Path(f"/proc/{self.pid}"), self.mount_number):
                    signal.pidfd_send_signal(handle, signal_number)  # noqa: TID251 - it uses the disk
            finally:
                os.close(handle)


def real_path(device: str) -> str:
    """Return the path of a device that the kernel uses, because names below /dev/disk are links.

    Return the source of a network file system unchanged.
    """
    return device if is_network_source(device) else os.path.realpath(device)


def mounts_of(device: str) -> list[Mount]:
    """Return all mounts of a device or of a network file system. Raises OSError if this node has no such device."""
    return mounts_of_source(device) if is_network_source(device) else mounts_of_device(device, device_number(device))


def device_number(device: str) -> int:
    """Return the number of a block device. Raises OSError, also if this path is no block device."""
    status = Path(device).stat()
    if not status.st_rdev or not Path(device).is_block_device():
        raise OSError(errno.ENOTBLK, f"{device} is no block device")
    return status.st_rdev


def is_released(device: str) -> bool:
    """Return True if nothing on this machine uses the device or network file system, or if the device has disappeared.

    Raises OSError for other problems.
    """
    if is_network_source(device):
        return not is_mounted_anywhere(device)
    try:
        os.close(os.open(device, os.O_RDONLY | os.O_EXCL | os.O_CLOEXEC))
    except OSError as problem:
        if problem.errno not in {errno.EBUSY, errno.ENOENT, errno.EMEDIUMTYPE}:  # the last: DRBD is not primary
            raise
        return problem.errno != errno.EBUSY
    return True


def mount_without_point(device: str, kind: str) -> int:
    """Mount a file system without a mount point, and return the descriptor of the mount. Raises OSError."""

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


def has_failed(mount: Mount) -> bool:
    """Return True if the kernel refuses to write a file system after an error, although its mount is not read-only.

    Since Linux 6.15, ext4 says so in its options. XFS only refuses each access. Neither question waits for the disk.
    """
    if mount.type != "xfs":
        return not mount.options.isdisjoint({"emergency_ro", "shutdown"})
    with contextlib.suppress(OSError):  # an error on the way to the mount says nothing about the mount
        folder = os.open(mount.point, os.O_PATH | os.O_CLOEXEC)
        try:
            os.fstat(folder)
        except OSError as problem:
            is_this_mount = f"mnt_id:\t{mount.number}\n" in Path(f"/proc/self/fdinfo/{folder}").read_text()
            return problem.errno == errno.EIO and is_this_mount
        finally:
            os.close(folder)
    return False


def shut_down(mount: Mount, *, write_everything: bool = False) -> None:
    """Let every later access to a file system fail, and write nothing to its device any more. Raises OSError.

    With `write_everything`, first write all data that programs have already given to the kernel.
    """
    if mount.type not in CAN_BE_SHUT_DOWN:
        raise OSError(errno.ENOTSUP, f"the kernel cannot shut down {mount.type}")
    try:
        folder = os.open(mount.point, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError as problem:
        # After a shutdown, XFS opens no folder any more, also at the other mounts of the same file system. The mount of
        # a single file, as containers have them, is no folder.
        others = mounts_of_device(mount.source, mount.device) if problem.errno in {errno.EIO, errno.ENOTDIR} else []
        if not any(was_shut_down(other) or (other.type == "xfs" and has_failed(other)) for other in others):
            raise
        _record(mount)
        return
    try:
        # If the file system was unmounted meanwhile, this folder belongs to another one, perhaps that of the machine.
        if os.fstat(folder).st_dev != mount.device:
            raise OSError(errno.ESTALE, f"another file system is mounted on {mount.point} now")
        shut_down_at(folder, write_everything=write_everything)
    finally:
        os.close(folder)
    _record(mount)


def shut_down_at(folder: int, *, write_everything: bool = False) -> None:
    """Shut down the file system of an open folder, as `shut_down` does. Raises OSError."""
    fcntl.ioctl(folder, _SHUT_DOWN, struct.pack("I", _WRITE_EVERYTHING if write_everything else _WRITE_NOTHING))


def drop_cache(device: str) -> None:
    """Forget the blocks of an unmounted device that this node has read. Raises OSError.

    Another node may have changed them. The kernel keeps them as long as any program has the device open, and a mount
    would use them.
    """
    opened = os.open(device, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.posix_fadvise(opened, 0, 0, os.POSIX_FADV_DONTNEED)
    finally:
        os.close(opened)


def flush_device(device: str, number: int) -> None:
    """Write the cache of a device, and wait until no access to the device is under way. Raises OSError."""
    if is_ended_device(number):
        return
    opened = os.open(device, os.O_RDWR | os.O_CLOEXEC)
    try:
        os.fsync(opened)
    finally:
        os.close(opened)
    wait_until_idle(device, number)


def wait_until_idle(device: str, number: int) -> None:
    """Wait until no access to a device is under way. Raises OSError."""
    description = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    if (description / "dm").exists():
        # The kernel does not count the writes that multipath keeps until a path is back. A read waits behind them.
        opened = os.open(device, os.O_RDONLY | os.O_DIRECT | os.O_CLOEXEC)
        try:
            with mmap.mmap(-1, mmap.PAGESIZE) as page, contextlib.suppress(OSError):  # then the writes have failed too
                os.readv(opened, [page])
        finally:
            os.close(opened)
    in_flight = description / "inflight"
    deadline_s = time.monotonic() + IDLE_LIMIT_S
    while in_flight.exists() and in_flight.read_text().split() != ["0", "0"]:
        if time.monotonic() >= deadline_s:
            raise OSError(errno.ETIMEDOUT, f"{device} still writes")
        time.sleep(0.001)


def holders(mount: Mount) -> list[Holder]:
    """Return the processes that use exactly this mount."""
    found = (process for process in processes() if _uses(process, mount.number))
    return [Holder(int(process.name), _program(process), mount.number) for process in found]


def _program(process: Path) -> str:
    try:
        return (process / "comm").read_text().strip()
    except OSError:
        return "a process that has exited"


def _uses(process: Path, mount_number: int) -> bool:
    line = f"mnt_id:\t{mount_number}\n"
    with contextlib.suppress(OSError):
        for kind in ("cwd", "root", "exe"):
            opened = os.open(process / kind, os.O_PATH | os.O_CLOEXEC)
            try:
                if line in Path(f"/proc/self/fdinfo/{opened}").read_text():
                    return True
            finally:
                os.close(opened)
        return any(line.encode() in info for info in descriptor_infos(process))
    return False


# ---------------------------------------------------------------- the end of a lease


def _record_path(number: int) -> Path:
    return ENDED / f"{os.major(number)}:{os.minor(number)}"


def _record(mount: Mount) -> None:
    """Remember that this mount was shut down, because the kernel does not tell."""
    ENDED.mkdir(mode=0o700, parents=True, exist_ok=True)
    path = _record_path(mount.device)
    former = path.read_text().split() if path.exists() else []
    path.write_text(" ".join(sorted({*former, str(mount.number)})))


def was_shut_down(mount: Mount) -> bool:
    """Return True if this node has shut this mount down."""
    with contextlib.suppress(FileNotFoundError):
        return str(mount.number) in _record_path(mount.device).read_text().split()
    return False


def forget_end(number: int) -> None:
    """Forget that the file system of a device was ended, before the device is mounted again."""
    _record_path(number).unlink(missing_ok=True)
    _proof_path(number).unlink(missing_ok=True)


def _proof_path(number: int) -> Path:
    return ENDED / f"{os.major(number)}:{os.minor(number)}.ended"


def end_file_system(device: str, number: int) -> int:
    """Let nothing on this node write to a device any more.

    Return -1 if that is proven already. Otherwise return the pid handle of a process that works on it. When this
    process has ended, call this function again. Raises OSError if the process cannot be started.
    """
    mounts = mounts_of_device(device, number)
    # A file system that was mounted after the proof makes the proof invalid.
    if _proof_path(number).exists() and all(was_shut_down(mount) for mount in mounts):
        return -1
    child = os.fork()
    if child == 0:
        _end_in_child(device, number, mounts)
    return os.pidfd_open(child)


def end_network_file_system(source: str) -> int:
    """Let no program on this node use a network file system any more.

    The result has the same meaning as that of `end_file_system`. Raises OSError.
    """
    if is_released(source):
        return -1
    child = os.fork()
    if child == 0:
        try:
            with contextlib.suppress(OSError):
                os.closerange(0, os.sysconf("SC_OPEN_MAX"))
                _kill_and_unmount(mounts_of_source(source), force=True)  # the server may not answer
                if not mounts_of_source(source):
                    signal_namespaces_of_users(source, 0, signal.SIGKILL)
            time.sleep(RETRY_PAUSE_S)
        finally:
            os._exit(1)
    return os.pidfd_open(child)


def _kill_and_unmount(mounts: list[Mount], *, force: bool = False) -> None:
    for mount in with_inner_mounts(mounts):
        for holder in holders(mount):
            holder.send(signal.SIGKILL)
    unmount_all(mounts, force=force)


def _unmount_later(mounts: list[Mount]) -> None:
    """Unmount in a process of its own, which ends in the same way as its caller."""
    if os.fork() == 0:
        for _ in range(UNMOUNT_TRIES):
            if not unmount_all([mount for mount in all_mounts() if _identity(mount) in map(_identity, mounts)]):
                return
            time.sleep(RETRY_PAUSE_S)


def _identity(mount: Mount) -> tuple[int, int]:
    return mount.number, mount.device


def _end_in_child(device: str, number: int, mounts: list[Mount]) -> NoReturn:
    """Shut the file system down and flush its device. Leave a proof if both have succeeded."""
    try:
        with contextlib.suppress(OSError):
            # If the storage does not answer, this process stays. It must not keep the sockets of its parent.
            os.closerange(0, os.sysconf("SC_OPEN_MAX"))
            time.sleep(PROGRAMS_END_S)
            for mount in mounts:
                if mount.type in CAN_BE_SHUT_DOWN:
                    shut_down(mount)
                else:  # unmounting writes, but the group starts elsewhere only after the proof
                    _kill_and_unmount([mount])
            # With Linux 6.1, the unmount of ext4 writes the superblock even now. So it comes before the proof, unless
            # a program prevents it, or a mount inside could hang.
            left = mounts_of_device(device, number)  # the shutdown has changed their options
            if len(with_inner_mounts(left)) == len(left):
                unmount_all([mount for mount in left if _identity(mount) in map(_identity, mounts)])
            flush_device(device, number)
            if is_released(device) or (mounts and all(mount.type in CAN_BE_SHUT_DOWN for mount in mounts)):
                ENDED.mkdir(mode=0o700, parents=True, exist_ok=True)
                _proof_path(number).touch()
                _unmount_later(mounts)  # nobody waits for programs that still use a mount
                os._exit(0)
            if not mounts_of_device(device, number):  # only copies are left, which this process cannot shut down
                signal_namespaces_of_users(device, number, signal.SIGKILL)
        time.sleep(RETRY_PAUSE_S)
    finally:  # after any other error too: otherwise, this process would go on as a second sentinel
        os._exit(1)
