"""Mount and unmount the file systems of a resource. A resource type uses this module as `context.mounts`.

Before a mount, the resource host checks the node's lease and registers the device with the sentinel (the node's
supervisor process). A device counts as unmounted only when it can be opened exclusively. `umount --lazy` is never used,
because programs could keep writing to the hidden file system.

An unprivileged user who owns a parent directory could redirect the mount point to a system directory with a symlink. So
the mount point is opened safely (`files.paths`), and the mount targets the resulting file descriptor.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import signal
import tempfile
from collections.abc import Awaitable, Callable, Iterator, Sequence
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final, override

from quorate import _compat
from quorate.adapters import disk_ids, file_systems, hidden_holders, replicated_disks
from quorate.adapters.file_systems import device_number
from quorate.files.mounts import (
    SOURCE_TAG_PREFIXES,
    Mount,
    all_mounts,
    is_network_source,
    mounts_of_device,
    mounts_of_source,
)
from quorate.files.paths import locate_file
from quorate.files.unmounting import mounts_over, unmount_all, with_submounts
from quorate.model.base import encode
from quorate.resource_host.facilities.disk_monitor import DiskMonitor
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.stored_values import response_error_text
from quorate.resource_host.outages import OutageDetector
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import HoldRefused
from quorate.sdk.mounts import DeviceMissing, DiskTaken, MountedElsewhere, MountFailed, Mounts
from quorate.wire.handles import FileSystemHandle, NetworkFileSystemHandle, ReplicatedDiskHandle
from quorate.wire.program_requests import DISK_CLAIM_PATH, NO_CONTENT_RESPONSE, ProgramAnswer, ProgramRequest

MOUNT_COMMAND_TIMEOUT_S: Final = 86_400.0
"""The last-resort timeout for `mount` and `umount`. Normally the resource's own timeout cancels them."""
FILE_SERVER_TIMEOUT_S: Final = 5.0
UNMOUNT_POLL_INTERVAL_S: Final = 0.02
DISK_HANG_POLL_INTERVAL_S: Final = 1.0
KILLED_PROCESS_EXIT_WAIT_S: Final = 2.0
"""How long killed processes may take to exit before the file system is shut down regardless."""
BUSY_DEVICE_TIMEOUT_S: Final = 5.0
MAX_KILL_ROUNDS: Final = 3
"""How often one unmount kills processes that keep the file system busy indirectly. Their user can start new ones."""
MAX_PROCESSES_IN_MESSAGE: Final = 3
BLKID_TIMEOUT_S: Final = 10.0
"""The timeout for blkid to scan all disks."""
_NOT_FOUND: Final = 2


class MountManager(Mounts):
    """Mounts the file systems of one resource. `send_request` sends a request to the daemon."""

    def __init__(
        self,
        resource_id: str,
        handles: HandlesClient,
        lease_is_valid: Callable[[], bool],
        log: Callable[[str], None],
        send_request: Callable[[ProgramRequest], Awaitable[ProgramAnswer]],
        on_stuck: Callable[[bool], None] = lambda _: None,
        outages: OutageDetector | None = None,
    ) -> None:
        """After each forced unmount, `on_stuck` is told whether a hung disk blocked that unmount."""
        self._on_stuck, self._outages = on_stuck, outages or OutageDetector()
        self._monitor: DiskMonitor | None = None
        self._send_request = send_request
        self._resource_id = resource_id
        self._handles = handles
        self._lease_is_valid = lease_is_valid
        self._log = log
        self._held: dict[str, FileSystemHandle | NetworkFileSystemHandle] = {}
        self._replicated_disks: set[int] = set()
        self._points: dict[str, Path] = {}

    @override
    async def find(self, name: str) -> str:
        return await resolve_mount_source(name)

    @override
    async def claim(self, devices: Sequence[str]) -> None:
        disks = {}
        for device in devices:
            try:
                disks[device] = await DiskExecutor(device, disk_ids.DISK_PROBE_TIMEOUT_S).run(
                    partial(disk_ids.read_blkid_tag, device, "UUID")
                )
            except (OSError, DiskNotResponding) as problem:
                raise DeviceMissing(f"this node cannot read {device}: {problem}") from problem
        response = await self._send_request(ProgramRequest(method="PUT", path=DISK_CLAIM_PATH, body=encode(disks)))
        if response.status == HTTPStatus.LOCKED:
            raise DiskTaken(response_error_text(response))
        if response.status != NO_CONTENT_RESPONSE.status:
            raise MountFailed(
                f"the cluster cannot say if another resource has the disk: {response_error_text(response)}"
            )
        # Unmounting a file system that is left from an earlier lease writes its stale superblock. So unmount it before
        # this node takes over the last owner's reservation, while the disk still rejects that write.
        for device in devices:
            path, handle, mounts = _inspect_device(device)
            if mounts and all(map(file_systems.was_shut_down, mounts)):
                await self._remove_mounts(path, handle)

    @override
    async def watch_disk(self, device: str, timeout_ms: int, on_hang: Callable[[str], None]) -> None:
        await self._stop_monitor()
        if timeout_ms:
            self._monitor = DiskMonitor(
                file_systems.resolve_device_path(device), timeout_ms / 1000, self._outages, on_hang
            )

    @override
    def disk_hang(self) -> str:
        return self._monitor.hang_message if self._monitor is not None else ""

    async def _stop_monitor(self) -> None:
        watch, self._monitor = self._monitor, None
        if watch is not None:
            await watch.stop()

    @override
    def fault(self, device: str, point: str) -> str:
        try:
            mounts = file_systems.find_mounts(file_systems.resolve_device_path(device))
        except OSError as problem:
            return str(problem)
        here = next((mount for mount in mounts if mount.point == self._points.get(point)), None)
        if here is None:
            return f"{device} is not mounted on {point}"
        if others := mounts_over(here):
            return f"{others[0].source} is mounted over {point}, and hides {device}"
        if here.options >= {"rw", "ro"}:  # the mount is read-write, but its superblock has become read-only
            return (
                f"the kernel has made {point} read-only, because {device} has reported errors or is corrupt; see dmesg"
            )
        if file_systems.has_file_system_failed(here):
            return f"the kernel has shut down {point}, probably because {device} has reported errors; see dmesg"
        return ""

    @override
    async def answers(self, device: str, point: str) -> bool:
        if not is_network_source(device):
            return True
        # The kernel can wait for the server forever, so query it from a subprocess.
        return (await ChildProgram(("stat", "--file-system", point), timeout_s=FILE_SERVER_TIMEOUT_S).run()).status == 0

    @override
    async def mount(self, device: str, point: str, file_system: str, options: str, password: str = "") -> None:
        path, handle, mounts = _inspect_device(device)
        own = Path(await in_thread(os.path.realpath, point))  # only for comparison: a user can change it
        places = {mount.point for mount in mounts if not file_systems.was_shut_down(mount)}
        if places and (own not in places or Path("/") in places):
            raise MountedElsewhere(
                f"{device} is already mounted on {min(places)}, and not by this resource. If it is the right one, "
                "unmount it, and remove it from /etc/fstab"
            )
        if mounts:
            await self._remove_mounts(path, handle)
        if other := next((mount for mount in all_mounts() if mount.point == own and _must_stay_visible(mount)), None):
            raise MountFailed(f"{other.source} is already mounted on {point}; unmount it, or set another mount_point")
        self._require_lease()
        try:
            directory, place, is_guarded = await in_thread(_open_mount_point, point)
        except OSError as problem:
            raise MountFailed(f"{point} cannot be the mount point: {problem.strerror or problem}") from problem
        self._points[point] = place
        with _closing(directory), _credentials(password) as files:
            options = ",".join(
                (_with_safe_options(options, file_system), *(f"credentials=/proc/self/fd/{file}" for file in files))
            )
            args = ("-t", file_system, "-o", options, path)
            await self._hold(path, handle)
            if isinstance(handle, FileSystemHandle):
                with contextlib.suppress(OSError):  # mount will report what is wrong with the device
                    await in_thread(file_systems.drop_cache, path)
                if refusal := await _mount_on(directory, *args):
                    refusal = await diagnose_file_system_type(path, file_system) or refusal
            elif is_guarded:  # the mount helpers of network file systems look the directory up by name
                refusal = await _run("mount", *args, str(place), descriptors=files)
            else:
                refusal = await _mount_via_staging(directory, files, *args)
        if refusal:
            raise MountFailed(f"{device} cannot be mounted: {refusal.replace(f'/proc/self/fd/{directory}/.', point)}")
        if not self._mounts(path):  # the sentinel would not find it
            await in_thread(unmount_all, [mount for mount in all_mounts() if mount.point == place][-1:])
            raise MountFailed(f"{device} has another name in /proc/self/mountinfo; use that name")

    @override
    async def release(self, device: str, grace_ms: int) -> None:
        path = file_systems.resolve_device_path(device)
        if path not in self._held:
            return
        for signal_number, timeout_s in (
            (signal.SIGTERM, grace_ms / 1000),
            (signal.SIGKILL, KILLED_PROCESS_EXIT_WAIT_S),
        ):
            if await self._unmount(path):
                break
            await self._signal_holders(path, signal_number, timeout_s)
        else:
            if not await self._unmount(path):
                await self._shut_down(path, write_everything=True)
        await self._wait_until_released(path, grace_s=grace_ms / 1000)

    @override
    async def cut(self, device: str) -> None:
        path = file_systems.resolve_device_path(device)
        if path not in self._held:
            return
        work = start_task(self._cut(path), f"cut {path}", raises=Exception) if not self.disk_hang() else None
        try:
            while work is not None and not self.disk_hang():  # the disk can start to hang at any step
                if (await asyncio.wait({work}, timeout=DISK_HANG_POLL_INTERVAL_S))[0]:
                    work.result()
                    return
        finally:
            self._on_stuck(bool(self.disk_hang()))
            if work is not None:
                work.cancel()
        raise MountFailed(self.disk_hang())

    async def _cut(self, path: str) -> None:
        if self._mounts(path):
            # Kill first: a write during the shutdown could be reported as successful although its data are lost.
            await self._signal_holders(path, signal.SIGKILL, 0.0)
            await self._shut_down(path, write_everything=False)
            await self._signal_holders(path, signal.SIGKILL, KILLED_PROCESS_EXIT_WAIT_S)
        await self._wait_until_released(path, by_force=is_network_source(path))

    @override
    async def hold_replicated_disk(self, minor: int) -> None:
        self._require_lease()
        await self._handles.register(self._resource_id, ReplicatedDiskHandle(minor))
        self._replicated_disks.add(minor)

    @override
    async def end_replicated_disk(self, minor: int) -> None:
        try:
            await in_thread(replicated_disks.take_down_drbd_device, minor)
        except OSError as problem:
            raise MountFailed(problem.strerror or str(problem)) from problem
        await self._stop_monitor()
        if minor in self._replicated_disks:
            self._replicated_disks.remove(minor)
            await self._handles.release(self._resource_id, ReplicatedDiskHandle(minor))

    async def force_unmount_all(self) -> None:
        """Forcibly unmount all of the resource's file systems, and take its DRBD devices down. May raise OSError."""
        try:
            for path in list(self._held):
                await self.cut(path)
            for minor in list(self._replicated_disks):
                await self.end_replicated_disk(minor)
        except MountFailed as problem:
            raise OSError(str(problem)) from problem

    def _require_lease(self) -> None:
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired")

    async def _hold(self, path: str, handle: FileSystemHandle | NetworkFileSystemHandle) -> None:
        await self._handles.register(self._resource_id, handle)
        self._held[path] = handle

    async def _remove_mounts(self, path: str, handle: FileSystemHandle | NetworkFileSystemHandle) -> None:
        self._require_lease()  # an unmount writes too
        await self._hold(path, handle)
        await self.release(path, 0)

    def _mounts(self, path: str) -> list[Mount]:
        """Return the mounts of one of this resource's file systems, even if its device has disappeared."""
        handle = self._held[path]
        if isinstance(handle, FileSystemHandle):
            return mounts_of_device(path, handle.number)
        return mounts_of_source(path)

    async def _unmount(self, path: str) -> bool:
        """Unmount the file system and its nested mounts. Return False if a mount is left."""
        try:
            problems = await in_thread(unmount_all, self._mounts(path))
        except OSError as problem:
            problems = [f"{path} cannot be unmounted yet: {problem}"]
        for message in problems[:1]:  # the others are mostly consequences of the first
            self._log(message)
        return not self._mounts(path)

    async def _signal_holders(self, path: str, signal_number: signal.Signals, timeout_s: float) -> None:
        deadline_s = asyncio.get_running_loop().time() + timeout_s
        named = False
        while found := await in_thread(_holders, self._mounts(path)):
            if not named:
                message = ", ".join(f"{holder.program} ({holder.pid})" for holder in found)
                self._log(f"{signal_number.name} is sent to the processes that use the file system: {message}")
            for holder in found if not named or signal_number == signal.SIGKILL else ():
                await in_thread(holder.send, signal_number)
            named = True
            if asyncio.get_running_loop().time() >= deadline_s:
                return
            await asyncio.sleep(UNMOUNT_POLL_INTERVAL_S)

    async def _shut_down(self, path: str, *, write_everything: bool) -> None:
        for mount in self._mounts(path):
            try:
                await in_thread(file_systems.shut_down_file_system, mount, flush=write_everything)
            except OSError as problem:
                if mount.type in file_systems.SHUTDOWN_CAPABLE_FS_TYPES:
                    raise MountFailed(f"{mount.point} cannot be shut down: {problem}") from problem

    async def _wait_until_released(self, path: str, *, grace_s: float = 0.0, by_force: bool = False) -> None:
        """Retry the unmount until nothing uses the device. `by_force` does not wait for a file server.

        Unprivileged processes that hold the mount in another mount namespace get SIGTERM, then SIGKILL after `grace_s`.
        """
        now_s, handle = asyncio.get_running_loop().time, self._held[path]
        number = handle.number if isinstance(handle, FileSystemHandle) else 0
        deadline_s, kill_at_s, kills_left = now_s() + BUSY_DEVICE_TIMEOUT_S, None, MAX_KILL_ROUNDS
        try:
            while not await in_thread(file_systems.is_released, path):
                # A killed process holds a mount briefly, or until the first attempt aborts its wait for the server.
                await in_thread(unmount_all, self._mounts(path), force=by_force)
                if not self._mounts(path) and (kill_at_s is None or now_s() >= kill_at_s):
                    chosen = signal.SIGTERM if kill_at_s is None else signal.SIGKILL
                    named = await in_thread(hidden_holders.signal_namespace_holders, path, number, chosen)
                    if named and kill_at_s is None:
                        self._log(f"these processes keep a copy of the mount, and are killed: {', '.join(named)}")
                        kill_at_s, deadline_s = now_s() + grace_s, deadline_s + grace_s
                if now_s() >= deadline_s:
                    killed = (
                        await in_thread(hidden_holders.kill_unprivileged_holders, path, number) if kills_left else []
                    )
                    if not killed:
                        raise MountFailed(await in_thread(_busy_message, path, number, self._mounts(path)))
                    self._log(f"these processes are killed: {', '.join(killed)}")
                    deadline_s, kills_left = now_s() + KILLED_PROCESS_EXIT_WAIT_S, kills_left - 1
                await asyncio.sleep(UNMOUNT_POLL_INTERVAL_S)
        except OSError as problem:
            raise MountFailed(f"{path} cannot be opened: {problem}") from problem
        await self._forget(path)

    async def _forget(self, path: str) -> None:
        await self._stop_monitor()
        handle = self._held.pop(path, None)
        if handle is not None:
            await self._handles.release(self._resource_id, handle)


def _must_stay_visible(mount: Mount) -> bool:
    """Return True for a working disk or network file system. It can belong to another resource."""
    has_storage = mount.source.startswith("/") or mount.type.startswith("nfs")
    return has_storage and mount.root == Path("/") and not file_systems.was_shut_down(mount)


def _inspect_device(device: str) -> tuple[str, FileSystemHandle | NetworkFileSystemHandle, list[Mount]]:
    path = file_systems.resolve_device_path(device)
    try:
        return path, _handle(path), file_systems.find_mounts(path)
    except OSError as problem:
        raise DeviceMissing(f"this node cannot use {device}: {problem}") from problem


async def resolve_mount_source(name: str) -> str:
    """Resolve a disk name to its device path. Return a network share unchanged. May raise DeviceMissing."""
    try:
        return name if is_network_source(name) else await _find_device(name)
    except OSError as problem:
        raise DeviceMissing(f"this node cannot use {name}: {problem.strerror or problem}") from problem


async def diagnose_file_system_type(device: str, wanted: str) -> str:
    """Return an error message with a remedy if `device` lacks the file system type `wanted`.

    Return "" if the type matches, or if the device cannot be read.
    """
    work = DiskExecutor(device, disk_ids.DISK_PROBE_TIMEOUT_S)
    try:
        found = await work.run(partial(disk_ids.read_blkid_tag, device, "TYPE"))
        partition_table = "" if found else await work.run(partial(disk_ids.read_blkid_tag, device, "PTTYPE"))
    except OSError, DiskNotResponding:
        return ""
    if found == wanted or (wanted == "ext4" and found in {"ext2", "ext3"}):
        return ""
    if partition_table:
        return "it has partitions; set device to one of them"
    if not found:
        return f"it has no file system. Check that it is the right disk. If it is new, format it with mkfs.{wanted}"
    if found in {"ext2", "ext3", "ext4", "xfs", "btrfs"}:
        kind = "ext4" if found.startswith("ext") else found
        return f"it has the file system {found}, not {wanted}. If it is the right disk, set file_system={kind}"
    return f"it contains {found}, not {wanted}. Check that it is the right disk"


@contextlib.contextmanager
def _credentials(password: str) -> Iterator[tuple[int, ...]]:
    """Yield a memfd with the password for mount.cifs, if there is a password. This keeps the password off disk."""
    if not password:
        yield ()
        return
    with os.fdopen(_compat.memfd_create("credentials"), "wb", buffering=0) as file:
        file.write(f"password={password}\n".encode())
        yield (file.fileno(),)


def _with_safe_options(options: str, file_system: str) -> str:
    """Add `nosuid` and `nodev` to the mount options. An explicit `suid` or `dev` takes precedence.

    This stops root in a container or on a file-share client from gaining root on the node through a setuid file.
    By default, ext4 would also go on writing after it has found corruption, unlike XFS and Btrfs.
    """
    given = options.split(",") if options else []
    if file_system == "ext4" and not any(one.startswith("errors=") for one in given):
        given.append("errors=remount-ro")
    return ",".join((*(f"no{right}" for right in ("suid", "dev") if right not in given), *given))


def _handle(path: str) -> FileSystemHandle | NetworkFileSystemHandle:
    if is_network_source(path):
        return NetworkFileSystemHandle(path)
    return FileSystemHandle(path, file_systems.device_number(path))


def _busy_message(path: str, number: int, mounts: list[Mount]) -> str:
    if found := hidden_holders.list_suspected_holders(path, number):
        more = f", and {len(found) - MAX_PROCESSES_IN_MESSAGE} more" if found[MAX_PROCESSES_IN_MESSAGE:] else ""
        return (
            f"{path} is still in use: {', '.join(found[:MAX_PROCESSES_IN_MESSAGE])}{more}; stop each such "
            "process on this node"
        )
    places = ", ".join(str(mount.point) for mount in with_submounts(mounts)) or "not by a mount of this node"
    return f"{path} is still in use: {places}; no process was found. If this lasts, restart the machine"


def _holders(mounts: list[Mount]) -> list[file_systems.MountHolder]:
    return [holder for mount in with_submounts(mounts) for holder in file_systems.find_holders(mount)]


@contextlib.contextmanager
def _closing(descriptor: int) -> Iterator[int]:
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _open_mount_point(point: str) -> tuple[int, Path, bool]:
    """Open a mount point, creating it if needed. Raise OSError on failure, or for an unsafe symlink.

    Return the file descriptor, the resolved path, and a flag that is True if only root can replace the directory.
    """
    with locate_file(point, create_parents=True) as location:
        with contextlib.suppress(FileExistsError):
            os.mkdir(location.name, 0o755, dir_fd=location.directory)
        path, flags = Path(location.path), os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
        return os.open(location.name, flags, dir_fd=location.directory), path, location.guarded


async def _mount_on(directory: int, *args: str) -> str:
    return await _run("mount", "--no-canonicalize", *args, f"/proc/self/fd/{directory}/.", descriptors=(directory,))


async def _mount_via_staging(directory: int, files: tuple[int, ...], *args: str) -> str:
    """Mount on a temporary root-owned directory, then bind-mount it to `directory`. Return the error text or ""."""
    staging = tempfile.mkdtemp(prefix="quorate-mount-", dir="/run")
    try:
        refusal = await _run("mount", *args, staging, descriptors=files)
        if not refusal:
            refusal = await _mount_on(directory, "--bind", staging)
            refusal = await _run("umount", "--no-canonicalize", "--internal-only", staging) or refusal
        return refusal
    finally:
        with contextlib.suppress(OSError):  # after an interruption, `cut` removes the mount
            Path(staging).rmdir()  # noqa: ASYNC240 - /run is in memory


async def _run(*argv: str, descriptors: tuple[int, ...] = ()) -> str:
    """Run a program, passing it the open file `descriptors`. Return "" on success, else its output."""
    result = await ChildProgram(
        argv,
        timeout_s=MOUNT_COMMAND_TIMEOUT_S,
        keep_tail=True,
        errors="in output",
        descriptors=descriptors,
        leaves_children=True,
        must_reap=True,  # otherwise the mount could appear after the resource has stopped
    ).run()
    if result.status is None:
        return f"{argv[0]} {result.summary}"
    return (
        " ".join(result.output.decode(errors="replace").split()) or f"status {result.status}" if result.status else ""
    )


# Resolve a path, `UUID=…` or `LABEL=…` to a block device. UUIDs and labels are read from the disks themselves, not from
# udev. Its symlinks in /dev/disk are missing if another node created the file system, and point to an arbitrary disk if
# several have the same name.
async def _find_device(name: str) -> str:
    """Return the kernel's path for a block device.

    Raises FileNotFoundError if this machine has no such device now, and OSError for other problems: a symlink that an
    unprivileged user controls, or several disks with this name.
    """
    found = await _devices_with(name) if name.startswith(SOURCE_TAG_PREFIXES) else [name]
    if not found:
        raise FileNotFoundError(errno.ENOENT, "no disk has this name")
    if len(found) > 1:
        raise OSError(errno.ENOTUNIQ, f"several disks have this name: {', '.join(found)}. Give the path of one of them")
    with locate_file(found[0]) as location:
        device_number(path := location.path)
    return path


async def _devices_with(tag: str) -> list[str]:
    """Return the block devices with this UUID or label. Members of multipath or RAID sets are skipped."""
    command = ("blkid", "--cache-file", os.devnull, "--output", "device", "--match-token", tag)
    result = await ChildProgram(command, timeout_s=BLKID_TIMEOUT_S).run()
    if result.status is None:
        message = "a disk of this node does not respond to the search. A name below /dev/disk/by-id needs no search"
        raise OSError(errno.EIO, message)
    if result.status not in {0, _NOT_FOUND}:
        raise OSError(errno.EIO, f"blkid {result.summary}")
    return sorted(device for device in os.fsdecode(result.output).splitlines() if not _has_holders(device))


def _has_holders(device: str) -> bool:
    number = device_number(device)
    return any(file_status.glob(Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}"), "holders/*"))
