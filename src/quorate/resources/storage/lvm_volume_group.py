"""The resource type LVM Volume Group: logical volumes on shared disks, active on one node at a time.

`online` writes this node's LVM *system ID* into the volume group, so LVM on other machines ignores the volume group,
even at boot. That is not fencing: a failover still waits until the previous owner is confirmed to be off.

The first start checks that the volume group is not in use, for example by a machine outside the cluster or as this
node's root file system. An LVM tag then marks the volume group as belonging to the resource.
"""

from __future__ import annotations

import os
from typing import ClassVar, Final, Literal, override

import msgspec

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import Manifest, ResourceClass
from quorate.model.text.error_lines import error_lines
from quorate.resources.one_shot import run_one_shot
from quorate.resources.packages import install_hint
from quorate.resources.program_checks import check_tool
from quorate.resources.readiness import unknown_before_dependencies
from quorate.resources.storage.disk_reservation import RESERVATION_PROPERTY, ReservationMode, reserve_disk
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.facilities import CallEnd, HoldRefused, Program
from quorate.sdk.mounts import DeviceMissing, DiskTaken, MountFailed
from quorate.sdk.resource_type import (
    CannotComeOnlineAnywhere,
    CannotComeOnlineHere,
    MissingForNow,
    ResourceFailed,
    ResourceType,
)

LVM_COMMAND_TIMEOUT_MS: Final = 60_000
EXIT_COMMAND_NOT_FOUND: Final = 127

SUPPORTED_LV_LAYOUTS: Final = frozenset({"linear", "striped"})
"""The LV layouts that write only when a program does. Others also write on their own, for example to sync mirrors.

Logical volumes stay active when a lease expires, so only these layouts may be activated."""

LVM_FULLREPORT_ARGUMENTS: Final = (
    *("fullreport", "--foreign", "--reportformat", "json"),
    *("--configreport", "vg", "-o", "vg_systemid,vg_tags,vg_autoactivation"),
    *("--configreport", "pv", "-o", "pv_name"),
    *("--configreport", "lv", "-o", "lv_name,lv_layout,lv_active"),
    *("--configreport", "pvseg", "-o", "pvseg_start"),
    *("--configreport", "seg", "-o", "seg_start"),
)

MANIFEST: Final = Manifest(
    name="lvm_volume_group",
    display_name="LVM Volume Group",
    description="Logical volumes on shared disks, which move with their group. Needs LVM 2.03.12 or later.",
    resource_class=ResourceClass.STORAGE,
    handle_kinds=("file_system",),
    separate_monitor=False,
    stop_failure_endangers_data=True,
    properties=(
        PropertyDefinition(
            name="volume_group",
            kind=PropertyKind.STRING,
            form=PropertyForm.WORD,
            required=True,
            example="volume_group=shared",
            exclusive=True,
            words="name of the volume group",
        ),
        PropertyDefinition(
            name="previous_system_id",
            kind=PropertyKind.STRING,
            default="",
            words="system ID of a machine outside of the cluster, if the cluster may take the volume group from it",
        ),
        RESERVATION_PROPERTY,
    ),
)
LVM_SCRIPT: Final = read_script(__file__, "lvm")
QUIET_LVM_SCRIPT: Final = read_script(__file__, "quiet-lvm")


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of an LVM Volume Group, as typed values."""

    volume_group: str
    previous_system_id: str
    reservation: ReservationMode


class _Group(msgspec.Struct, frozen=True):
    vg_systemid: str
    vg_tags: str
    vg_autoactivation: str


class _Disk(msgspec.Struct, frozen=True):
    pv_name: str


class _Volume(msgspec.Struct, frozen=True):
    lv_name: str
    lv_layout: str
    lv_active: str


class _Report(msgspec.Struct, frozen=True):
    vg: tuple[_Group]
    pv: tuple[_Disk, ...] = ()
    lv: tuple[_Volume, ...] = ()

    @property
    def system_id(self) -> str:
        return self.vg[0].vg_systemid

    @property
    def tags(self) -> list[str]:
        return self.vg[0].vg_tags.split(",")

    @property
    def active(self) -> list[str]:
        """The names of the logical volumes that are active on this node."""
        return [volume.lv_name for volume in self.lv if volume.lv_active == "active"]

    @property
    def supported(self) -> list[str]:
        """The names of the linear and striped logical volumes. Other layouts are never activated."""
        return [volume.lv_name for volume in self.lv if volume.lv_layout in SUPPORTED_LV_LAYOUTS]


class _FullReport(msgspec.Struct, frozen=True):
    report: tuple[_Report, ...]


class LvmVolumeGroup(ResourceType):
    """A resource that consists of the active logical volumes of one volume group."""

    manifest: ClassVar[Manifest] = MANIFEST
    _group = ""
    """The volume group that this instance has activated, or has started to activate."""
    _disks: tuple[str, ...] = ()
    _own_id = ""
    """The system ID of this node."""

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that LVM is installed, and finds the volume group."""
        name, installed = self.read_settings(Settings).volume_group, check_tool("lvm", "lvm2")
        if request.is_running or not installed.passed:
            return (installed,)
        result = await self._call("vgs", "--foreign", "--readonly", "--options", "vg_name", name, with_errors=True)
        words, output = f"the volume group {name} exists", error_lines(result.output)
        found = NodeCheck(code="disk_exists", words=words, passed=result.exit_code == 0, output=output)
        return installed, unknown_before_dependencies(found, request)

    @override
    async def online(self) -> None:
        """Reserve the disks, make this node the owner of the volume group, and activate its logical volumes."""
        await self.terminate()
        settings = self.read_settings(Settings)
        name, report = settings.volume_group, await self._read(settings.volume_group)
        # This needs no LVM configuration. If the machine has a system ID, administrators can also use LVM on the owner.
        configured = (await self._call("systemid")).output.partition("system ID:")[2].strip()
        self._own_id = configured or f"quorate-{os.uname().nodename}"
        tag = f"quorate-{self.context.resource_id}"
        is_new = tag not in report.tags
        if is_new:
            self._check_first_use(settings, report)
        await self._claim(report)
        self._group, self._disks = name, tuple(disk.pv_name for disk in report.pv)
        for disk in self._disks:
            await reserve_disk(self.context, disk, settings.reservation)
        if report.system_id != self._own_id:
            # If another node has replaced the system ID in the meantime, LVM rejects this command.
            await self._change("vgchange", "--yes", "--systemid", self._own_id, name, previous_id=report.system_id)
        if is_new:
            if report.vg[0].vg_autoactivation:
                await self._change("vgchange", "--setautoactivation", "n", name)
            await self._change("vgchange", "--addtag", tag, name)
        if report.active:  # another node may have changed the volumes since they were activated here
            await self._change("vgchange", "--activate", "n", name)
        if report.supported:
            await self._change("lvchange", "--activate", "y", *(f"{name}/{volume}" for volume in report.supported))
        if others := {volume.lv_name for volume in report.lv} - set(report.supported):
            words = ", ".join(sorted(others))
            self.context.log(f"only linear and striped logical volumes are activated, but not {words}", level="warning")

    async def _claim(self, report: _Report) -> None:
        """Register the volume group's available disks as used by this resource. May raise ResourceProblem."""
        try:
            await self.context.mounts.claim([disk.pv_name for disk in report.pv if disk.pv_name.startswith("/")])
        except DeviceMissing as problem:
            raise MissingForNow(str(problem)) from problem
        except DiskTaken as problem:
            raise CannotComeOnlineAnywhere(str(problem)) from problem
        except MountFailed as problem:
            raise ResourceFailed(str(problem)) from problem

    def _check_first_use(self, settings: Settings, report: _Report) -> None:
        name = settings.volume_group
        if report.system_id not in ("", self._own_id, settings.previous_system_id):
            raise CannotComeOnlineHere(  # the machine may be another node, where the group can start
                f"volume group {name} belongs to the machine with the system ID {report.system_id}. If this machine "
                f"does not use it any more, set previous_system_id={report.system_id}"
            )
        if report.active:
            raise CannotComeOnlineHere(
                f"volume group {name} is in use on this node: {', '.join(report.active)}. If it is the right one, stop "
                f"its users, and deactivate it: vgchange --activate n {name}"
            )

    @override
    async def offline(self) -> None:
        """Deactivate the logical volumes. This fails as long as a program or file system uses one of them."""
        if self._group:
            await self._change("vgchange", "--activate", "n", self._group)
            for disk in self._disks:
                await self.context.reservations.release(disk)
            self._group = ""

    @override
    async def terminate(self) -> None:
        """Deactivate the logical volumes. If the node has lost its lease, they stay active but unused."""
        try:
            await self.offline()
        except HoldRefused:
            self._group = ""

    @override
    async def looks_alive(self) -> bool:
        """Return True if the volume group is active and this node still holds the SCSI reservations."""
        for disk in self._disks:
            if problem := await self.context.reservations.fault(disk):
                self.context.log(problem, level="warning")
                return False
        return bool(self._group)

    @override
    async def is_alive(self) -> bool:
        """Return True if the volume group belongs to this node, and its logical volumes are active."""
        if not await self.looks_alive():
            return False
        report = await self._read(self._group)
        if report.system_id != self._own_id:
            raise ResourceFailed(f"volume group {self._group} now belongs to {report.system_id or 'no machine'}")
        if inactive := set(report.supported) - set(report.active):
            raise ResourceFailed(f"these logical volumes are not active: {', '.join(sorted(inactive))}")
        return True

    async def _read(self, group: str) -> _Report:
        result = await self._call(*LVM_FULLREPORT_ARGUMENTS, group)
        if result.exit_code == EXIT_COMMAND_NOT_FOUND:
            raise CannotComeOnlineHere(f"the program lvm is missing on this node: {install_hint('lvm2')}")
        if result.exit_code:
            raise MissingForNow(
                f"this node cannot read the volume group {group}. To see the reason, run: vgs --foreign {group}"
            )
        return msgspec.json.decode(result.output, type=_FullReport).report[0]

    async def _change(self, command: Literal["vgchange", "lvchange"], *arguments: str, previous_id: str = "") -> None:
        settings = f'global/system_id_source="lvmlocal" local/system_id="{self._own_id}" activation/monitoring=0'
        if previous_id:
            settings += f' local/extra_system_ids=["{previous_id}"]'
        result = await self._call(command, "--config", settings, *arguments, with_errors=True)
        if result.exit_code != 0:
            raise ResourceFailed(f"{command} {' '.join(arguments)} {result.words}: {' '.join(result.output.split())}")

    async def _call(self, *arguments: str, with_errors: bool = False) -> CallEnd:
        """Run an LVM command. The command is killed if the node's lease expires."""
        program = Program(
            arguments=shell_command(LVM_SCRIPT if with_errors else QUIET_LVM_SCRIPT, *arguments),
            user="",
            uses_cluster=False,
        )
        return await run_one_shot(self.context, program, LVM_COMMAND_TIMEOUT_MS)
