"""Device paths and ports of Replicated Disks (decision 0267)."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

REPLICATED_DISK: Final = "replicated_disk"
"""The name of the resource type."""
FIRST_PORT: Final = 7788


def device_of(minor: object) -> str:
    """Return the path of the device that a Replicated Disk with this minor number offers. None is the default."""
    return f"/dev/drbd{minor or 0}"


def port_of(properties: Mapping[str, object]) -> int:
    """Return the TCP port of a Replicated Disk with these properties."""
    return int(str(properties.get("port") or 0)) or FIRST_PORT + int(str(properties.get("minor") or 0))


def is_replicated_device(path: str) -> bool:
    """Return True if a path is that of a device which exists only while its Replicated Disk runs."""
    return re.fullmatch(r"/dev/drbd[0-9]+", path) is not None
