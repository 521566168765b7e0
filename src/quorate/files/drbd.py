"""Read the state of a DRBD 8.4 device, and name the files through which its handler and Quorate talk (decision 0267).

The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Final

MAJOR: Final = 147
"""The major number of all DRBD devices."""
SETUP: Final = "/sbin/drbdsetup"
STATES: Final = Path("/proc/drbd")
MARKS: Final = Path("/run/quorate/drbd")
"""The folder with one folder for each device of a resource. `resources/replicated_disk/handler` reads them."""
ALONE: Final = "alone"
"""While this mark exists, the primary goes on if it loses its peer. Otherwise its writes wait."""
ENDED: Final = "ended"
"""This mark says that Quorate itself has taken the disk from the device, so that the disk has not failed."""
ADDRESSES: Final = "addresses"
"""This file has the two addresses by which drbdsetup knows the last connection."""

_WITHOUT_PEER: Final = frozenset(
    {
        *("StandAlone", "Disconnecting", "Unconnected", "Timeout", "BrokenPipe", "NetworkFailure", "ProtocolError"),
        *("TearDown", "WFConnection", "WFReportParams"),
    }
)
FAILED: Final = "failed"
"""The mark of a disk that has failed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Status:
    """The state of a device that is up, in the words of drbdsetup(8)."""

    connection: str
    is_primary: bool
    disk: str
    peer_disk: str
    is_frozen: bool = False
    """True if writes wait, because the primary has lost its peer."""
    local_requests: int = 0
    """How many reads and writes are under way at the disk of this node."""
    differing_bytes: int = 0
    """How much the two disks are known to differ."""

    @property
    def is_connected(self) -> bool:
        """Return True if the peer has connected, and both sides have agreed who has the newer data."""
        return self.connection not in _WITHOUT_PEER

    @property
    def is_silent(self) -> bool:
        """Return True if the device neither has a peer nor waits for one."""
        return self.connection == "StandAlone"

    @property
    def has_disk(self) -> bool:
        """Return False if the disk of this node has failed, or was taken from the device."""
        return self.disk not in {"Failed", "Diskless"}

    @property
    def is_in_sync(self) -> bool:
        """Return True if both disks have the same data, and get every write."""
        return self.connection == "Connected" and self.disk == self.peer_disk == "UpToDate" and not self.differing_bytes


def status_in(text: str, minor: int) -> Status | None:
    """Return the state of a device from the text of /proc/drbd. Return None if the device is down."""
    found = re.search(
        rf"^ *{minor}: cs:(\w+) ro:(\w+)/\w+ ds:(\w+)/(\w+) . ([rs]).*\n.* lo:(-?\d+) .* oos:(\d+)", text, re.MULTILINE
    )
    if found is None:
        return None
    return Status(
        connection=found[1],
        is_primary=found[2] == "Primary",
        disk=found[3],
        peer_disk=found[4],
        is_frozen=found[5] == "s",
        local_requests=int(found[6]),
        differing_bytes=int(found[7]) << 10,
    )


def read_status(minor: int) -> Status | None:
    """Return the state of a device of this node, or None if it is down. This does not wait for the disk."""
    try:
        return status_in(STATES.read_text(), minor)
    except FileNotFoundError:
        return None


def is_ended(minor: int) -> bool:
    """Return True if a device can neither write nor make a write wait, because it is down or has no disk or peer."""
    status = read_status(minor)
    if status is None:
        return True
    return status.is_silent and not status.is_frozen and (status.disk == "Diskless" or is_given_up(minor, status))


def is_given_up(minor: int, status: Status) -> bool:
    """Return True if DRBD keeps a disk only because requests hang there, and the disk is noted as failed.

    Those requests can change only this disk, and its data are never used again.
    """
    return status.disk == "Failed" and (marks_of(minor) / FAILED).exists()


def is_ended_device(number: int) -> bool:
    """Return True if the block device with this number is one of DRBD that `is_ended`."""
    return os.major(number) == MAJOR and is_ended(os.minor(number))


def marks_of(minor: int) -> Path:
    """Return the folder with the marks of a device. The kernel calls the device by the name of this folder."""
    return MARKS / f"minor-{minor}"


def resource_name(minor: int) -> str:
    """Return the name under which DRBD knows the device of a resource."""
    return f"quorate-{minor}"


def disconnect_words(minor: int) -> tuple[str, ...]:
    """Return the arguments of drbdsetup that close the connection of a device. Raises OSError.

    Without `--force`, both sides would agree that the standby is outdated, and the primary would go on alone.
    """
    return ("disconnect", *(marks_of(minor) / ADDRESSES).read_text().split(), "--force")
