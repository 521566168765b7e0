"""The properties of the resource type Replicated Disk."""

from __future__ import annotations

from typing import Final

import msgspec

from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.model.resources.resource_type import Manifest, ResourceClass
from quorate.resources.shared_properties import DISK_TIMEOUT_PROPERTY, number_property

MANIFEST: Final = Manifest(
    name=REPLICATED_DISK_TYPE,
    display_name="Replicated Disk",
    description="A block device on the disks of two nodes, which DRBD 8.4 keeps equal. It needs no shared storage.",
    resource_class=ResourceClass.STORAGE,
    handle_kinds=("replicated_disk",),
    separate_monitor=False,
    watches_itself=True,
    can_be_maintained=False,
    is_replicated=True,
    is_pair=True,
    properties=(
        PropertyDefinition(
            name="device",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.ROOT_OPENS,
            required=True,
            names_own_disk=True,
            example="device=/dev/vg0/files",
            words="disk, partition or logical volume without data, which each of the two nodes has for itself",
        ),
        number_property("minor", "number N of the device /dev/drbdN that the resource offers", default=0, maximum=999),
        number_property("port", "TCP port at which the two nodes connect; 0: 7788 + minor", default=0, maximum=65_535),
        PropertyDefinition(
            name="file_system",
            kind=PropertyKind.STRING,
            choices=("none", "ext4", "xfs"),
            default="none",
            words="file system that a new disk gets at its first start; existing data are never formatted",
        ),
        PropertyDefinition(
            name="take_over_from",
            kind=PropertyKind.STRING,
            form=PropertyForm.WORD,
            words="name of the node with the valid data, if the disks belong to an existing device of DRBD",
        ),
        number_property(
            "resync_rate_mib",
            "highest speed of a resync to a standby that is behind",
            unit="MiB/s",
            default=100,
            minimum=1,
            maximum=4096,
        ),
        DISK_TIMEOUT_PROPERTY,
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Replicated Disk, as typed values."""

    device: str
    minor: int
    port: int
    file_system: str
    take_over_from: str | None
    resync_rate_mib: int
    disk_timeout_ms: int

    def takes_over_from(self, node: str) -> bool:
        """Return True if the property `take_over_from` names `node` as the node with the existing DRBD data."""
        return (self.take_over_from or "").casefold() == node.casefold()
