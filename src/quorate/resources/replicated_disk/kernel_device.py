"""Drives the kernel's DRBD 8.4 through drbdsetup(8) and drbdmeta(8). No file in /etc is read or written."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import mmap
import os
import re
import secrets
import shutil
from collections.abc import Callable, Collection
from functools import cache, cached_property, partial
from pathlib import Path
from typing import Final, override

from quorate.files import drbd
from quorate.files.mounts import Mount, mounts_of_device
from quorate.files.paths import create_directory, write_file
from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.model.resources.replicated_disks import drbd_device_path
from quorate.resources.packages import install_hint
from quorate.resources.progress import wait_with_progress
from quorate.resources.replicated_disk import connection
from quorate.resources.replicated_disk.content import DRBD_BLOCK_BYTES, DiskContent, DrbdMetadata, parse_metadata
from quorate.resources.replicated_disk.device import DrbdDevice, PersistedReplicaState
from quorate.resources.replicated_disk.encryption import Encryption
from quorate.resources.replicated_disk.manifest import Settings
from quorate.resources.replicated_disk.pair import DiskPosition
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.sdk.replicated_type import Replica
from quorate.sdk.resource_type import CannotComeOnlineHere, Context, ResourceFailed, ResourceProblem

DRBD_COMMAND_TIMEOUT_S: Final = 60.0
DISK_SETUP_TIMEOUT_S: Final = 3600.0
GROWTH_RETRY_INTERVAL_S: Final = 300.0
USERMODE_HELPER: Final = Path("/sys/module/drbd/parameters/usermode_helper")
DISK_FAILED_MARKER, STATE_FILE_SYMLINK = drbd.DISK_FAILED_MARKER, "note"
"""After a disk error, the handler creates the marker `DISK_FAILED_MARKER`, and truncates the file to which
`STATE_FILE_SYMLINK` links."""
CLEAN_SHUTDOWN: Final = b"clean\n"
DRBD_ATTACH_OPTIONS: Final = (
    "--fencing=resource-and-stonith",
    "--on-io-error=call-local-io-error",
    "--c-fill-target=1M",
)

_PACKAGES: Final = {
    **dict.fromkeys(("mkfs.xfs", "xfs_growfs"), "xfsprogs"),
    **dict.fromkeys(("mkfs.ext4", "resize2fs"), "e2fsprogs"),
    "modprobe": "kmod",
}


class _StoredState(Value, frozen=True, kw_only=True):
    note: DiskPosition | int


class KernelDrbdDevice(DrbdDevice):
    """Controls one DRBD device in the kernel, and keeps the replica's state in a local file."""

    def __init__(self, context: Context, settings: Callable[[], Settings], note: Path) -> None:
        self._context, self._current_settings, self._state_file = context, settings, note
        self._shutdown_file = note.with_suffix(".shutdown")
        """Contains `CLEAN_SHUTDOWN` from `down` until `up`. The handler empties the state file, so this is another."""
        self._used: Settings | None = None
        self._endpoints: connection.Endpoints = ("", "", 0)
        self._backing_device = 0
        self._placed_bytes = 0
        """The size of the backing disk when its metadata were last known to be at its end."""
        self._searched_bytes = 0
        """The size of the backing disk when metadata were last looked for at an earlier end."""
        self._filled_bytes = 0
        """The size of the device that the file system was last told to fill."""
        self._tried_s = 0.0
        self._growing: asyncio.Task[str] | None = None

    @property
    def _settings(self) -> Settings:
        return self._used or self._current_settings()

    @cached_property
    def _encryption(self) -> Encryption:
        return Encryption(self._context.resource_id)

    @property
    def _markers(self) -> Path:
        return drbd.marker_directory(self._settings.minor)

    @property
    def _minor(self) -> str:
        return str(self._settings.minor)

    @override
    def status(self) -> drbd.DrbdStatus | None:
        if self._used is None or file_status.exists(self._markers / drbd.DETACHED_MARKER):
            return None
        # DRBD does not list a Secondary that has neither a disk nor a peer.
        empty = drbd.DrbdStatus(connection="StandAlone", is_primary=False, disk="Diskless", peer_disk="DUnknown")
        return drbd.read_status(self._used.minor) or empty

    @override
    def is_misconfigured(self) -> bool:
        used, wanted, status = self._settings, self._current_settings(), self.status()
        # If such a standby connected, DRBD would grow its device, but not the primary's.
        is_idle = status is not None and not status.is_primary and not status.is_connected
        if is_idle and _size_bytes(self._backing_device) > self._placed_bytes:
            return True
        return (used.device, used.minor) != (wanted.device, wanted.minor)

    # ---------------------------------------------------------------- the disk and the local state

    @override
    def disk_hang(self) -> str:
        return self._context.mounts.disk_hang()

    @override
    async def detach(self) -> None:
        await run_program(drbd.DRBDSETUP, "detach", self._minor, "--force")

    @override
    async def content(self) -> DiskContent:
        await self._remove_leftover()
        await self.metadata()
        return await read_content(await self._disk())

    @override
    async def metadata(self) -> DrbdMetadata | None:
        disk = await self._disk()
        found = await _on_disk(_read_size_and_metadata, disk)
        if found.metadata is None and self._used is not None:  # the disk has grown, and DRBD has not followed yet
            return (await _on_disk(partial(_read_size_and_metadata, end_bytes=self._placed_bytes), disk)).metadata
        if (
            found.metadata is None
            and found.size_bytes != self._searched_bytes
            and isinstance(await self.read_state(), tuple)
        ):
            # If the disk has grown while the device was down, this moves the metadata. drbdmeta remembers the previous
            # size and the id of the data. Without --force, it touches no disk that has another id.
            with contextlib.suppress(ResourceFailed):
                await self._run_long("drbdmeta", self._minor, "v08", disk, "internal", "check-resize")
            self._searched_bytes = found.size_bytes
            found = await _on_disk(_read_size_and_metadata, disk)
        return found.metadata

    @override
    async def follow_disk_size(self) -> None:
        status = self.status()
        if status is None or not status.has_disk or status.is_frozen or self.disk_hang():
            return
        if (size_bytes := _size_bytes(self._backing_device)) <= self._placed_bytes:
            return
        # DRBD refuses during a resync, and if neither node is primary.
        if status.connection == "Connected" or (status.is_primary and not status.is_connected):
            with contextlib.suppress(ResourceFailed):
                # The new blocks may differ, because a file system writes a block before it reads it. A resync of them
                # would leave the group without a standby meanwhile.
                await run_program(drbd.DRBDSETUP, "resize", self._minor, "--assume-clean")
                await run_program(drbd.DRBDSETUP, "check-resize", self._minor)  # records the size for drbdmeta
                self._placed_bytes = size_bytes

    @override
    def grow_file_system(self) -> str:
        status = self.status()
        is_settled = status is not None and (status.is_in_sync or not status.is_connected)  # the sizes may still differ
        if not is_settled or (self._growing is not None and not self._growing.done()):
            return ""
        device = os.makedev(drbd.DRBD_MAJOR, self._settings.minor)
        problem = self._growing.result() if self._growing is not None else ""
        size_bytes, now_s = _size_bytes(device), boot_time_s()
        if size_bytes > self._filled_bytes or (problem and now_s > self._tried_s + GROWTH_RETRY_INTERVAL_S):
            self._tried_s = now_s
            for mount in mounts_of_device("", device)[:1]:
                self._filled_bytes, self._growing = size_bytes, start_task(_fill_device(mount), "grow file system")
                return ""
        return problem

    @override
    async def prepare(self, identity: int, *, keeps_data: bool) -> None:
        if not keeps_data:
            await self._change_metadata("create-md")
        await self._change_metadata("write-dev-uuid", f"{identity:016X}")

    async def _change_metadata(self, *argv: str) -> None:
        await self._run_long("drbdmeta", "--force", self._minor, "v08", await self._disk(), "internal", *argv)

    async def _disk(self) -> str:
        return await self._context.mounts.find(self._settings.device)

    @override
    async def read_state(self) -> PersistedReplicaState:
        try:
            text = (
                b""
                if file_status.exists(self._markers / DISK_FAILED_MARKER) and self._is_own()
                else await in_thread(self._state_file.read_bytes)
            )
            return decode(text, _StoredState, str(self._state_file)).note
        except FileNotFoundError:
            return "new"
        except CorruptData:
            return "failed"

    @override
    async def write_state(self, state: PersistedReplicaState) -> None:
        if state == "failed" and self._is_own():  # the system disk may have failed, too
            (self._markers / DISK_FAILED_MARKER).touch()
        if (state == "new" or isinstance(state, int)) and self._is_own():
            (self._markers / DISK_FAILED_MARKER).unlink(missing_ok=True)
        if state == "new":
            await in_thread(self._state_file.unlink, missing_ok=True)
        else:
            text = b"" if isinstance(state, str) else encode(_StoredState(note=state))
            await in_thread(_write_durably, self._state_file, text)

    @override
    async def has_crashed(self) -> bool:
        if self._is_own():  # the markers know of each disk failure since `up`, and a restart of the node removes them
            return False
        try:
            return await in_thread(self._shutdown_file.read_bytes) != CLEAN_SHUTDOWN
        except FileNotFoundError:
            return True

    # ---------------------------------------------------------------- the device

    @override
    async def up(self) -> None:
        await self._remove_leftover()
        settings, disk = self._settings, await self._disk()
        if not file_status.exists(drbd.PROC_DRBD):
            await run_program("modprobe", "drbd")
        if fault := drbd_version_error(drbd.PROC_DRBD.read_text()):
            raise CannotComeOnlineHere(fault)
        if drbd.read_status(settings.minor) is not None:
            raise CannotComeOnlineHere(f"{drbd_device_path(settings.minor)} {MINOR_IN_USE_MESSAGE}")
        await self._context.mounts.hold_replicated_disk(settings.minor)
        self._used, name = settings, drbd.resource_name(settings.minor)
        try:
            self._create_markers()
            await in_thread(_write_durably, self._shutdown_file, b"")
            self._backing_device = (await in_thread(os.stat, disk)).st_rdev
            self._placed_bytes = _size_bytes(self._backing_device)
            await self._change_metadata("apply-al")  # after a crash, marks the blocks that may differ
            await run_program(drbd.DRBDSETUP, "new-resource", name, "--on-no-data-accessible=suspend-io")
            await run_program(drbd.DRBDSETUP, "new-minor", name, self._minor, "0")
            rates = (f"--c-max-rate={settings.resync_rate_mib}M", f"--c-min-rate={settings.resync_rate_mib * 100}K")
            await self._run_long(
                drbd.DRBDSETUP, "attach", self._minor, disk, disk, "internal", *DRBD_ATTACH_OPTIONS, *rates
            )
        except Exception:
            await self.down()
            raise
        (self._markers / drbd.DETACHED_MARKER).unlink()
        # A file system that we have not created may be smaller than the device on purpose.
        is_foreign = settings.file_system == "none" or bool(settings.take_over_from)
        self._filled_bytes = _size_bytes(os.makedev(drbd.DRBD_MAJOR, settings.minor)) if is_foreign else 0
        warn = partial(self._context.log, level="warning")
        await self._context.mounts.watch_disk(disk, settings.disk_timeout_ms, warn)

    def _create_markers(self) -> None:
        """Create the flag files for DRBD's usermode helper script, and register the script with the kernel.

        The script is symlinked, because the kernel accepts only a short path and /run is mounted noexec.
        """
        self._markers.mkdir(0o700, parents=True, exist_ok=True)
        (self._markers / drbd.DETACHED_MARKER).touch()
        if not self._is_own():  # a deleted resource had this minor number
            (self._markers / DISK_FAILED_MARKER).unlink(missing_ok=True)
        self.allow_standalone(False)
        handler = drbd.DRBD_MARKER_DIRECTORY / "handler"
        for link, target in (
            (self._markers / STATE_FILE_SYMLINK, self._state_file),
            (handler, Path(__file__).with_name("handler")),
        ):
            draft = self._markers / "link"
            draft.unlink(missing_ok=True)
            draft.symlink_to(target)
            draft.replace(link)
        USERMODE_HELPER.write_text(str(handler))

    async def _remove_leftover(self) -> None:
        if self._is_own():
            await self.down()
            if (left := drbd.read_status(self._settings.minor)) is not None:
                if drbd.is_stuck_on_failed_disk(self._settings.minor, left):
                    raise ResourceFailed(f"{self._settings.device} still hangs; drain this node, and reboot it")
                raise ResourceFailed(
                    f"{drbd_device_path(self._minor)} is still in use; unmount it, and stop the processes that use it"
                )

    def _is_own(self) -> bool:
        with contextlib.suppress(OSError):
            return (self._markers / STATE_FILE_SYMLINK).readlink() == self._state_file
        return False

    @override
    async def down(self) -> None:
        growing, self._growing = self._growing, None
        if growing is not None:
            growing.cancel()
        if self._is_own():
            await self._context.mounts.end_replicated_disk(self._settings.minor)
            if drbd.read_status(self._settings.minor) is None and not file_status.exists(
                self._markers / DISK_FAILED_MARKER
            ):
                with contextlib.suppress(OSError):  # the replica then counts as crashed
                    await in_thread(_write_durably, self._shutdown_file, CLEAN_SHUTDOWN)
                shutil.rmtree(self._markers, ignore_errors=True)  # other DRBD users may take this minor now
        self._used = None

    @override
    def public_key(self) -> str:
        return self._encryption.public_key

    @override
    async def encrypt(self, own: str, peer: Replica, ports: Collection[int]) -> str:
        return await in_thread(self._encryption.apply, own, peer, ports)

    @override
    async def renew_keys(self) -> None:
        await in_thread(self._encryption.renew)

    @override
    async def connect(self, own: str, peer: str, port: int, secret: str, *, discard_my_data: bool = False) -> None:
        addresses = [f"ipv6:[{one}]:{port}" if ":" in one else f"ipv4:{one}:{port}" for one in (own, peer)]
        (self._markers / drbd.CONNECTION_ADDRESSES_FILE).write_text(" ".join(addresses))
        name, self._endpoints = drbd.resource_name(self._settings.minor), (own, peer, port)
        await _in_kernel(partial(connection.connect, name, self._endpoints, secret, discard_my_data=discard_my_data))

    @override
    async def replace_secret(self) -> None:
        await _in_kernel(partial(connection.change_secret, self._endpoints, secrets.token_hex(16)))

    @override
    async def disconnect(self) -> None:
        try:
            if (status := self.status()) is not None and not status.is_standalone:
                await run_program(drbd.DRBDSETUP, *drbd.disconnect_arguments(self._settings.minor))
        except ResourceFailed:  # DRBD drops the connection itself if the peer has a different secret
            if (status := self.status()) is not None and not status.is_standalone:
                raise

    @override
    def allow_standalone(self, is_allowed: bool) -> None:
        if is_allowed:
            (self._markers / drbd.STANDALONE_ALLOWED_MARKER).touch()
        else:
            (self._markers / drbd.STANDALONE_ALLOWED_MARKER).unlink(missing_ok=True)

    @override
    async def promote(self, *, is_first: bool = False) -> None:
        await run_program(drbd.DRBDSETUP, "primary", self._minor, *(("--force",) if is_first else ()))

    @override
    async def demote(self) -> None:
        await run_program(drbd.DRBDSETUP, "secondary", self._minor)

    @override
    async def resume(self) -> None:
        await run_program(drbd.DRBDSETUP, "resume-io", self._minor)

    @override
    async def format(self, file_system: str) -> None:
        # The force option overwrites what an interrupted attempt has left.
        await self._run_long(
            f"mkfs.{file_system}", "-q", "-f" if file_system == "xfs" else "-F", drbd_device_path(self._minor)
        )

    @override
    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def _run_long(self, *argv: str) -> None:
        await wait_with_progress(
            self._context, f"waiting for {argv[0]}", run_program(*argv, timeout_s=DISK_SETUP_TIMEOUT_S)
        )


MINOR_IN_USE_MESSAGE: Final = "is in use; set another minor. To take over an existing device, stop it first"


def drbd_version_error(text: str) -> str:
    """Return an error message if `text` (/proc/drbd or modinfo) shows no supported DRBD version, else ""."""
    found = re.search(r"^version:\s*([0-9.]+)", text, re.MULTILINE)
    if found is not None and found[1].startswith("8.4."):
        return ""
    return (
        f"this node has DRBD {found[1] if found else 'of an unknown version'}, and only 8.4 was tried. DRBD 9 has "
        "other commands, and other rules for a lost peer. Boot a kernel that has DRBD 8.4, such as that of Debian 12 "
        "or 13, and uninstall any other DRBD module (drbd-dkms, kmod-drbd). `modinfo drbd` shows the version"
    )


async def read_content(disk: str) -> DiskContent:
    """Read the size, DRBD metadata and signatures of a disk that is not in use. May raise ResourceProblem."""
    content = await _on_disk(lambda path: _read_size_and_metadata(path, os.O_EXCL), disk)
    found = (await run_program("wipefs", "--noheadings", "--output", "TYPE", disk)).split()
    others = (one for one in found if one != "drbd" or content.metadata is None)  # DRBD 9's metadata differ
    return replace(content, signatures=tuple(dict.fromkeys(others)))


def _write_durably(file: Path, text: bytes) -> None:
    create_directory(file.parent)
    directory = os.open(file.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        write_file(directory, file.name, text)
    finally:
        os.close(directory)


async def _in_kernel(work: Callable[[], None]) -> None:
    try:
        await in_thread(work)
    except OSError as problem:
        raise ResourceFailed(f"the connection cannot be set up: {problem.strerror}") from problem


@cache
def _disk_executor(disk: str) -> DiskExecutor:
    """Return the executor that runs a disk's I/O with a timeout, so a hung disk cannot block the process."""
    return DiskExecutor(disk, DRBD_COMMAND_TIMEOUT_S)


async def _on_disk[T](work: Callable[[str], T], disk: str) -> T:
    try:
        return await _disk_executor(disk).run(partial(work, disk))
    except DiskNotResponding as problem:
        raise ResourceFailed(str(problem)) from problem
    except OSError as problem:
        if problem.errno == errno.EBUSY:
            raise CannotComeOnlineHere(f"{disk} is mounted, or another device uses it; see: lsblk {disk}") from problem
        raise ResourceFailed(f"{disk} cannot be read: {problem.strerror}") from problem


def _size_bytes(device: int) -> int:
    """Return the size of a block device without any I/O on it, or 0 if the device is gone."""
    try:
        return int(Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/size").read_text()) * 512
    except OSError:
        return 0


async def _fill_device(mount: Mount) -> str:
    """Grow a mounted ext4 or XFS to the size of its device. Return an error message, or ""."""
    argv = {"ext4": ("resize2fs", mount.source), "xfs": ("xfs_growfs", str(mount.point))}.get(mount.type)
    try:
        if argv is not None:
            await run_program(*argv, timeout_s=DISK_SETUP_TIMEOUT_S)
    except ResourceProblem as problem:
        return f"the file system at {mount.point} has not grown with the disk: {problem}"
    return ""


def _read_size_and_metadata(disk: str, flags: int = 0, *, end_bytes: int = 0) -> DiskContent:
    """Read a disk's size and DRBD metadata. Use O_DIRECT, because DRBD's writes bypass the page cache."""
    opened = os.open(disk, os.O_RDONLY | os.O_DIRECT | os.O_CLOEXEC | flags)
    try:
        os.posix_fadvise(opened, 0, 0, os.POSIX_FADV_DONTNEED)
        size = os.lseek(opened, 0, os.SEEK_END)
        with mmap.mmap(-1, DRBD_BLOCK_BYTES) as block:
            os.preadv(opened, [block], max((end_bytes or size) // DRBD_BLOCK_BYTES - 1, 0) * DRBD_BLOCK_BYTES)
            return DiskContent(size_bytes=size, metadata=parse_metadata(block[:]))
    finally:
        os.close(opened)


async def run_program(*argv: str, timeout_s: float = DRBD_COMMAND_TIMEOUT_S) -> str:
    """Run a system program, and return its output. May raise ResourceProblem."""
    program, path = Path(argv[0]).name, {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}
    try:
        result = await ChildProgram(argv, timeout_s=timeout_s, environment=path, must_reap=True).run()
    except FileNotFoundError:
        package = _PACKAGES.get(program, "drbd-utils")
        raise CannotComeOnlineHere(f"the program {program} is missing: {install_hint(package)}") from None
    if result.status != 0:
        message = " ".join(result.errors.decode(errors="replace").split()) or result.summary
        raise ResourceFailed(f"{program} {argv[1]} has failed: {message}")
    return result.output.decode(errors="replace")
