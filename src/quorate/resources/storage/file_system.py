"""The resource type File System: a mount that moves with its group.

Two writers would corrupt the disk. So when a node's lease expires, the node's supervisor process blocks all writes to
the disk. A network file system (NFS, SMB, SFTP) is force-unmounted instead.

Other nodes cannot verify that an unreachable owner has stopped writing. So the group fails over only after that owner
is confirmed to be powered off.

A disk with SCSI-3 reservations also rejects writes from other machines.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import ClassVar, Final, override

import msgspec

from quorate.files.mounts import is_in_fstab, is_network_source
from quorate.files.paths import UnsafePath, locate_file
from quorate.model.base import replace
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.replicated_disks import is_replicated_device
from quorate.model.resources.resource_type import Manifest, ResourceClass
from quorate.resources.program_checks import check_tool
from quorate.resources.readiness import unknown_before_dependencies
from quorate.resources.shared_properties import DISK_TIMEOUT_PROPERTY, duration_property
from quorate.resources.storage.disk_reservation import RESERVATION_PROPERTY, ReservationMode, reserve_disk
from quorate.sdk.mounts import DeviceMissing, DiskTaken, MountedElsewhere, MountFailed
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, MissingForNow, ResourceFailed, ResourceType

MANIFEST: Final = Manifest(
    name="file_system",
    display_name="File System",
    description="A file system on a shared disk or on a server, which moves with its group.",
    resource_class=ResourceClass.STORAGE,
    handle_kinds=("file_system",),
    can_have_copies=True,
    copies_require=(("file_system", ("nfs", "cifs", "sshfs")),),
    separate_monitor=False,
    stop_failure_endangers_data=True,
    properties=(
        PropertyDefinition(
            name="device",
            kind=PropertyKind.STRING,
            form=PropertyForm.FILE_SYSTEM_SOURCE,
            path_use=PathUse.ROOT_OPENS,
            required=True,
            exclusive=True,
            example="device=/dev/disk/by-id/wwn-0x5000c500a1b2c3d4",
            words="block device, by a name that is the same on every node: below /dev/disk/by-id, UUID=… or LABEL=…; "
            "or the source of a network file system: SERVER:/DIRECTORY or //SERVER/SHARE",
        ),
        PropertyDefinition(
            name="mount_point",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.ROOT_MOUNTS_ON,
            required=True,
            holds_data=True,
            example="mount_point=/srv/data",
            words="directory where the file system is mounted; it is created if it is missing",
        ),
        PropertyDefinition(
            name="file_system",
            kind=PropertyKind.STRING,
            choices=("ext4", "xfs", "btrfs", "nfs", "cifs", "sshfs"),
            default="ext4",
            words="kind of the file system; nfs, cifs (SMB) and sshfs (SFTP) are network file systems",
        ),
        PropertyDefinition(
            name="options",
            kind=PropertyKind.STRING,
            default="",
            words="mount options, separated by commas; nosuid and nodev are added, unless you give suid or dev",
        ),
        PropertyDefinition(
            name="password",
            kind=PropertyKind.STRING,
            secret=True,
            words="password for cifs; the user and the domain are options: username=NAME,domain=NAME",
        ),
        duration_property(
            "grace_ms",
            "time for foreign programs that use the file system when the resource stops; then they are killed",
            default=5_000,
            maximum=600_000,
        ),
        RESERVATION_PROPERTY,
        DISK_TIMEOUT_PROPERTY,
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a File System, as typed values."""

    device: str
    mount_point: str
    file_system: str
    options: str
    grace_ms: int
    reservation: ReservationMode
    disk_timeout_ms: int


NETWORK_FILE_SYSTEM_TYPES: Final = ("nfs", "cifs", "sshfs")
MOUNT_HELPERS: Final = {
    "nfs": ("mount.nfs", "nfs-common"),
    "cifs": ("mount.cifs", "cifs-utils"),
    "sshfs": ("sshfs",) * 2,
}
"""The program that mounts each kind of network file system, and its Debian package."""


class FileSystem(ResourceType):
    """A resource that consists of one mounted file system."""

    manifest: ClassVar[Manifest] = MANIFEST
    _device = ""
    """The device that this instance has mounted, or has started to mount."""

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that this node has the disk, and that the directory can be its mount point."""
        settings = self.read_settings(Settings)
        fault = _mount_point_fault(Path(settings.mount_point))
        words = f"{settings.mount_point} can be the mount point"
        directory = NodeCheck(
            code="mount_point_usable", words=words, passed=not fault, reason=fault, property="mount_point"
        )
        if is_network_source(settings.device) or is_replicated_device(settings.device):
            return (directory,)
        try:
            await self.context.mounts.find(settings.device)
            fault = ""
        except DeviceMissing as problem:
            fault = str(problem)
        words = f"the disk {settings.device} exists"
        return NodeCheck(code="disk_exists", words=words, passed=not fault, reason=fault, property="device"), directory

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that this node has the disk or the mount helper, and that only the cluster mounts it."""
        settings = self.read_settings(Settings)
        point = settings.mount_point
        checks = [
            NodeCheck(
                code="not_in_fstab",
                words=f"the mount point of {request.name} is left to the cluster",
                passed=not is_in_fstab(point),
                reason="it is in /etc/fstab, so two nodes could mount it at once; remove that line",
            )
        ]
        if helper := MOUNT_HELPERS.get(settings.file_system):
            checks.append(replace(check_tool(*helper), file=""))
        if not request.is_running:
            disks = (one for one in await self.check_node() if one.code == "disk_exists")
            checks += (unknown_before_dependencies(one, request) for one in disks)
        return tuple(checks)

    @override
    async def online(self) -> None:
        """Reserve the disk, and mount the file system."""
        await self.terminate()
        settings = self.read_settings(Settings)
        on_server = is_network_source(settings.device)
        if on_server != (settings.file_system in NETWORK_FILE_SYSTEM_TYPES):
            kinds = ", ".join(NETWORK_FILE_SYSTEM_TYPES) if on_server else "ext4, xfs or btrfs"
            raise CannotComeOnlineAnywhere(
                f"{settings.device} cannot have a file system of the kind {settings.file_system}; set file_system to "
                f"one of these: {kinds}"
            )
        password = str(await self.context.secret("password") or "")
        if password and settings.file_system != "cifs":
            raise CannotComeOnlineAnywhere("only cifs has a password; remove it with --set password=")
        if "\n" in password:
            raise CannotComeOnlineAnywhere("password must have one line; set it again")
        try:
            self._device = await self.context.mounts.find(settings.device)
            await self.context.mounts.claim(() if on_server else (self._device,))
            if not on_server:
                await reserve_disk(self.context, self._device, settings.reservation)
            await self.context.mounts.mount(
                self._device, settings.mount_point, settings.file_system, settings.options, password
            )
            if not on_server and not is_replicated_device(settings.device):  # a Replicated Disk monitors its own disk
                fail = partial(self.context.report_failure, "general")
                await self.context.mounts.watch_disk(self._device, settings.disk_timeout_ms, fail)
        except DeviceMissing as problem:
            raise MissingForNow(str(problem)) from problem
        except (MountedElsewhere, DiskTaken) as problem:  # on another node, it would be mounted a second time
            raise CannotComeOnlineAnywhere(str(problem)) from problem
        except MountFailed as problem:
            raise ResourceFailed(str(problem)) from problem

    @override
    async def offline(self) -> None:
        """Flush and unmount the file system. Return when no program uses the disk anymore."""
        if self._device:
            try:
                await self.context.mounts.release(self._device, self.read_settings(Settings).grace_ms)
            except MountFailed as problem:
                raise ResourceFailed(str(problem)) from problem
            await self._release_reservation()

    @override
    async def terminate(self) -> None:
        """Block all further writes immediately, and unmount the file system."""
        if self._device:
            try:
                await self.context.mounts.cut(self._device)
            except MountFailed as problem:
                raise ResourceFailed(str(problem)) from problem
            await self._release_reservation()

    async def _release_reservation(self) -> None:
        device, self._device = self._device, ""
        await self.context.reservations.release(device)

    @override
    async def looks_alive(self) -> bool:
        """Return True if the file system is mounted and writable, and the disk is still reserved."""
        return not await self._problem()

    @override
    async def is_alive(self) -> bool:
        """Return True if the file system is healthy. Otherwise raise ResourceFailed.

        It must be mounted and writable. A file server must respond, and a reserved disk must still be reserved.
        """
        settings = self.read_settings(Settings)
        if problem := await self._problem():
            raise ResourceFailed(problem)
        if not await self.context.mounts.answers(self._device, settings.mount_point):
            raise ResourceFailed(f"the server of {settings.device} does not respond")
        return True

    async def _problem(self) -> str:
        point, mounts = self.read_settings(Settings).mount_point, self.context.mounts
        problem = mounts.disk_hang() or mounts.fault(self._device, point)
        return problem or await self.context.reservations.fault(self._device)


def _mount_point_fault(directory: Path) -> str:
    if directory == Path("/"):
        return "it is the root directory of the node; choose a directory such as /srv/data"
    if is_in_fstab(str(directory)):
        return "it is in /etc/fstab, so two nodes could mount it at once and destroy the data; remove that line"
    try:
        with locate_file(str(directory)) as location:
            directory = Path(location.path)
        if directory.is_mount() or not any(directory.iterdir()):
            return ""
    except UnsafePath, FileNotFoundError:  # the general path check reports a symlink
        return ""
    except OSError as problem:
        return f"{problem.strerror}".lower()
    return "it contains files, which the file system would hide"
