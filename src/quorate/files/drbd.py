"""Read the state of a DRBD 8.4 device, and locate the marker files that Quorate's DRBD handler reads.

docs/internals/replication.md has the rules.
"""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate.runtime import file_status

DRBD_MAJOR: Final = 147
DRBDSETUP: Final = "/sbin/drbdsetup"
PROC_DRBD: Final = Path("/proc/drbd")
DRBD_MARKER_DIRECTORY: Final = Path("/run/quorate/drbd")
"""Directory with a subdirectory of marker files per device. `resources/replicated_disk/handler` reads them."""
STANDALONE_ALLOWED_MARKER: Final = "alone"
"""Marker that lets the primary continue if it loses its peer. Without it, writes are suspended."""
DETACHED_MARKER: Final = "ended"
"""Marker that Quorate itself detached the disk, which therefore has not failed."""
CONNECTION_ADDRESSES_FILE: Final = "addresses"
"""File with the two addresses that identify the last connection to drbdsetup."""

_WITHOUT_PEER: Final = frozenset(
    {
        *("StandAlone", "Disconnecting", "Unconnected", "Timeout", "BrokenPipe", "NetworkFailure", "ProtocolError"),
        *("TearDown", "WFConnection", "WFReportParams"),
    }
)
DISK_FAILED_MARKER: Final = "failed"


@dataclass(frozen=True, slots=True, kw_only=True)
class DrbdStatus:
    """The state of a device that is up, in the terms of drbdsetup(8)."""

    connection: str
    is_primary: bool
    disk: str
    peer_disk: str
    is_frozen: bool = False
    """True if I/O is suspended because the primary has lost its peer."""
    local_requests: int = 0
    """Number of requests in flight on the local disk."""
    out_of_sync_bytes: int = 0
    """Bytes that are known to be out of sync."""

    @property
    def is_connected(self) -> bool:
        """Return True if the peer has connected, and both sides have agreed who has the newer data."""
        return self.connection not in _WITHOUT_PEER

    @property
    def is_standalone(self) -> bool:
        """Return True if the device is StandAlone: not connected, and not waiting for its peer."""
        return self.connection == "StandAlone"

    @property
    def has_disk(self) -> bool:
        """Return False if the local disk has failed or was detached."""
        return self.disk not in {"Failed", "Diskless"}

    @property
    def is_in_sync(self) -> bool:
        """Return True if both disks have the same data, and get every write."""
        return (
            self.connection == "Connected" and self.disk == self.peer_disk == "UpToDate" and not self.out_of_sync_bytes
        )


def parse_status(text: str, minor: int) -> DrbdStatus | None:
    """Parse a device's state from the text of /proc/drbd. Return None if the device is down."""
    found = re.search(
        rf"^ *{minor}: cs:(\w+) ro:(\w+)/\w+ ds:(\w+)/(\w+) . ([rs]).*\n.* lo:(-?\d+) .* oos:(\d+)", text, re.MULTILINE
    )
    if found is None:
        return None
    return DrbdStatus(
        connection=found[1],
        is_primary=found[2] == "Primary",
        disk=found[3],
        peer_disk=found[4],
        is_frozen=found[5] == "s",
        local_requests=int(found[6]),
        out_of_sync_bytes=int(found[7]) << 10,
    )


def read_status(minor: int) -> DrbdStatus | None:
    """Return the state of a device of this node, or None if it is down. This does not wait for the disk."""
    try:
        return parse_status(PROC_DRBD.read_text(), minor)
    except FileNotFoundError:
        return None


def is_stopped(minor: int) -> bool:
    """Return True if a DRBD device is down, or is StandAlone and diskless with its I/O not suspended."""
    status = read_status(minor)
    if status is None:
        return True
    return (
        status.is_standalone
        and not status.is_frozen
        and (status.disk == "Diskless" or is_stuck_on_failed_disk(minor, status))
    )


def is_stuck_on_failed_disk(minor: int, status: DrbdStatus) -> bool:
    """Return True if a DRBD backing disk has failed, and stays attached only because I/O requests hang.

    The hanging requests are harmless: they can change only this disk, whose data is never used again.
    """
    return status.disk == "Failed" and file_status.exists(marker_directory(minor) / DISK_FAILED_MARKER)


def is_stopped_device(number: int) -> bool:
    """Return True if `number` (a dev_t) is a DRBD device that is stopped, as defined by `is_stopped`."""
    return os.major(number) == DRBD_MAJOR and is_stopped(os.minor(number))


def marker_directory(minor: int) -> Path:
    """Return the directory with a DRBD device's marker files, which Quorate's DRBD handler script reads."""
    return DRBD_MARKER_DIRECTORY / f"minor-{minor}"


def resource_name(minor: int) -> str:
    """Return the DRBD resource name for the device with this minor number."""
    return f"quorate-{minor}"


def disconnect_arguments(minor: int) -> tuple[str, ...]:
    """Return the drbdsetup arguments that forcibly disconnect a device. May raise OSError.

    A graceful disconnect would mark the standby as outdated, and let the primary continue writing alone.
    """
    return ("disconnect", *(marker_directory(minor) / CONNECTION_ADDRESSES_FILE).read_text().split(), "--force")
