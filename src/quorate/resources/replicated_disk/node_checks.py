"""Preflight checks that a node can host a replica of a new Replicated Disk. Nothing is written."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from quorate.files import drbd
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.replicated_disks import drbd_device_path
from quorate.model.text.amounts import format_size
from quorate.resources.packages import install_hint
from quorate.resources.replicated_disk.content import DiskContent, disk_not_empty_error
from quorate.resources.replicated_disk.encryption import encryption_support_error
from quorate.resources.replicated_disk.kernel_device import (
    MINOR_IN_USE_MESSAGE,
    drbd_version_error,
    read_content,
    run_program,
)
from quorate.resources.replicated_disk.manifest import Settings
from quorate.runtime import file_status
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import FacilityError
from quorate.sdk.resource_type import Context, ResourceProblem

CONFLICTING_SYSTEMD_UNITS: Final = ("drbd.service", "drbd-reactor.service")
MIN_DISK_BYTES: Final = 4 << 20


async def check_node(context: Context, settings: Settings) -> tuple[NodeCheck, ...]:
    """Check that DRBD, the minor number and the backing disk are usable."""
    is_taken = drbd.read_status(settings.minor) is not None
    checks = [
        await check_drbd(settings),
        _check(
            "minor_free",
            "minor",
            f"{drbd_device_path(settings.minor)} is free",
            f"it {MINOR_IN_USE_MESSAGE}" if is_taken else "",
        ),
    ]
    try:
        content = await read_content(await context.mounts.find(settings.device))
    except (ResourceProblem, FacilityError) as problem:
        return (*checks, _check("disk_usable", "device", f"the disk {settings.device} can be used", str(problem)))
    return (*checks, *check_disk_content(content, settings, context.node))


async def check_drbd(settings: Settings) -> NodeCheck:
    """Check that DRBD 8.4, its tools and IPsec are usable, and that no other manager would start DRBD's devices."""
    fault = await _drbd_fault(settings) or await in_thread(encryption_support_error)
    return _check("drbd_usable", "type", "DRBD 8.4 can be used", fault)


def check_disk_content(content: DiskContent, settings: Settings, node: str) -> tuple[NodeCheck, ...]:
    """Check the backing disk's size and contents, and return the results."""
    words = f"the disk {settings.device} can be used"
    if content.size_bytes < MIN_DISK_BYTES:
        return (_check("disk_usable", "device", words, f"it is smaller than {format_size(MIN_DISK_BYTES)}"),)
    if settings.takes_over_from(node):
        return (_check("disk_usable", "device", words, data_takeover_error(content)),)
    if settings.take_over_from:
        return (_check("disk_usable", "device", words, "" if content.metadata else disk_not_empty_error(content)),)
    size = NodeCheck(
        code="disk_size",
        property="device",
        words=f"the size of the disk is {format_size(content.size_bytes)} ({content.size_bytes:,} bytes)",
        passed=True,
        if_different="both must have the same size; create a partition or a logical volume on the larger one",
    )
    return _check("disk_usable", "device", words, disk_not_empty_error(content)), size


def data_takeover_error(content: DiskContent) -> str:
    """Return why the cluster cannot take over the existing DRBD data on a disk, or "" if it can."""
    if content.metadata is None:
        return "take_over_from names this node, but the disk has no internal metadata of DRBD 8.4"
    if not content.metadata.is_up_to_date:
        return "DRBD calls its data inconsistent or outdated; set take_over_from to the other node"
    return ""


async def _drbd_fault(settings: Settings) -> str:
    programs = {"drbdsetup": "drbd-utils", **({"mkfs.xfs": "xfsprogs"} if settings.file_system == "xfs" else {})}
    if missing := _missing_packages(programs):
        return install_hint(*missing)
    if unit := _enabled_manager():
        return f"{unit} would start devices beside the cluster; run: systemctl disable {unit}"
    try:
        return drbd_version_error(
            drbd.PROC_DRBD.read_text() if file_status.exists(drbd.PROC_DRBD) else await run_program("modinfo", "drbd")
        )
    except ResourceProblem:
        return "the kernel has no module drbd; on Debian, linux-image-amd64 has it"


def _missing_packages(programs: dict[str, str]) -> list[str]:
    return [package for program, package in programs.items() if not file_status.exists(Path("/sbin", program))]


def _enabled_manager() -> str:
    units = Path("/etc/systemd/system")
    return next((unit for unit in CONFLICTING_SYSTEMD_UNITS if any(file_status.glob(units, f"*.wants/{unit}"))), "")


def _check(code: str, name: str, words: str, fault: str) -> NodeCheck:
    return NodeCheck(code=code, property=name, words=words, passed=not fault, reason=fault)
