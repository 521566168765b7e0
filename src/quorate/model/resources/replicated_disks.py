"""Device paths and ports of replicated disks, which use DRBD."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

REPLICATED_DISK_TYPE: Final = "replicated_disk"
"""The name of the resource type."""
DRBD_BASE_PORT: Final = 7788


def drbd_device_path(minor: object) -> str:
    """Return the path of the DRBD device with this minor number. None means minor 0."""
    return f"/dev/drbd{minor or 0}"


def drbd_port(properties: Mapping[str, object]) -> int:
    """Return the TCP port of a DRBD resource: its `port` property, or by default 7788 plus its minor number."""
    return int(str(properties.get("port") or 0)) or DRBD_BASE_PORT + int(str(properties.get("minor") or 0))


def is_replicated_device(path: str) -> bool:
    """Return True if the path is a DRBD device, which exists only while its resource runs."""
    return re.fullmatch(r"/dev/drbd[0-9]+", path) is not None
