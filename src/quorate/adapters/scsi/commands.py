"""Build SCSI persistent reservation commands and parse the responses (SPC-4 sections 5.9, 6.13, 6.14).

Reservation keys are 64-bit numbers, and 0 means no key. A key is registered separately for each I/O path from a machine
to the disk. The reservation type determines which of these paths may write.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from typing import Final, Protocol

from quorate.model.base import LocalValue

PR_IN_ALLOCATION_BYTES: Final = 8192
"""Allocation length for responses: enough for 1000 registrations. A cluster has at most 64 nodes with a few paths
each."""

_NO_SENSE, _RECOVERED_ERROR, _UNIT_ATTENTION, _ILLEGAL_REQUEST = 0x0, 0x1, 0x6, 0x5
_COMMUNICATION_FAILURE: Final = (0x2, 0x0800)
"""Sense key and code. The Linux iSCSI target also returns this if it cannot write its reservations file."""
_IN, _OUT = 0x5E, 0x5F
_KEYS, _RESERVATION = 0, 1


class ScsiStatus(IntEnum):
    """SCSI status codes."""

    GOOD = 0x00
    CHECK_CONDITION = 0x02
    BUSY = 0x08
    RESERVATION_CONFLICT = 0x18
    TASK_SET_FULL = 0x28


class ReservationType(IntEnum):
    """The types of reservation that Quorate uses."""

    HOLDER = 1
    """*Write exclusive*: only the path that holds the reservation may write."""
    REGISTRANTS = 5
    """*Write exclusive, registrants only*: every path with a registered key may write, whatever its key is."""


class ServiceAction(IntEnum):
    """Service actions of PERSISTENT RESERVE OUT."""

    REGISTER = 0
    RESERVE = 1
    RELEASE = 2
    PREEMPT = 4
    PREEMPT_AND_ABORT = 5
    REGISTER_AND_IGNORE = 6


class ScsiError(Exception):
    """Raised if the device did not execute a command, or its response is malformed."""


class ReservationConflict(ScsiError):
    """Raised if another node holds the SCSI reservation, or this node's key is no longer registered."""


class UnsupportedCommand(ScsiError):
    """Raised if the device does not support a command."""


class ScsiResponse(LocalValue):
    """The device's response to one command."""

    status: int
    data: bytes = b""
    sense_key: int = 0
    sense_code: int = 0
    """The additional sense code and its qualifier (ASC/ASCQ), as one number."""


class ScsiTransport(Protocol):
    """Sends SCSI commands synchronously. Raises OSError if the device is unreachable."""

    def send(self, command: bytes, data: bytes) -> ScsiResponse:
        """Send a command with data-out, and return the response."""
        ...

    def receive(self, command: bytes, count_bytes: int) -> ScsiResponse:
        """Send a command, and return the response with at most `count_bytes` of data-in."""
        ...


def build_read_reservation_command() -> bytes:
    """Return the command that reads the reservation (PERSISTENT RESERVE IN, READ RESERVATION)."""
    return struct.pack(">BB5xHB", _IN, _RESERVATION, PR_IN_ALLOCATION_BYTES, 0)


def build_read_keys_command() -> bytes:
    """Return the command that reads the registered keys (PERSISTENT RESERVE IN, READ KEYS)."""
    return struct.pack(">BB5xHB", _IN, _KEYS, PR_IN_ALLOCATION_BYTES, 0)


def build_reserve_out_command(
    action: ServiceAction, key: int, new_key: int, reservation_type: ReservationType
) -> tuple[bytes, bytes]:
    """Return the PERSISTENT RESERVE OUT command for `action`, and its parameter list.

    `key` is this node's reservation key. `new_key` is the key to register or, for a preemption, the key to remove.
    """
    parameters = struct.pack(">QQ8x", key, new_key)
    return struct.pack(">BBB2xIB", _OUT, action, reservation_type, len(parameters), 0), parameters


class Reservation(LocalValue):
    """The reservation of a device: the key that holds it, and its type. `key` is 0 if there is no reservation."""

    key: int
    type: int


def decode_reservation(data: bytes) -> Reservation:
    """Parse a READ RESERVATION response. Raises ScsiError if it is truncated."""
    length = _length(data)
    if length == 0:
        return Reservation(0, 0)
    if length < 16 or len(data) < 24:
        raise ScsiError(f"the device sent only {len(data)} bytes of a reservation with {length} bytes")
    key, kind = struct.unpack(">Q5xB", data[8:22])
    return Reservation(key, kind & 0x0F)


def decode_keys(data: bytes) -> tuple[int, ...]:
    """Parse a READ KEYS response. Raises ScsiError if it is truncated."""
    length = _length(data)
    if length % 8 or len(data) < 8 + length:
        raise ScsiError(f"the device sent only {len(data)} bytes of keys with {length} bytes")
    return struct.unpack(f">{length // 8}Q", data[8 : 8 + length])


def _length(data: bytes) -> int:
    if len(data) < 8:
        raise ScsiError(f"the device sent only {len(data)} bytes, which is too short for a response")
    return int.from_bytes(data[4:8])


def decode_sense(sense: bytes) -> tuple[int, int]:
    """Parse fixed or descriptor sense data into sense key and ASC/ASCQ. Return zeros if there are none."""
    if len(sense) < 4:
        return 0, 0
    kind = sense[0] & 0x7F
    if kind in (0x72, 0x73):
        return sense[1] & 0x0F, sense[2] << 8 | sense[3]
    if kind in (0x70, 0x71) and len(sense) >= 14:
        return sense[2] & 0x0F, sense[12] << 8 | sense[13]
    return 0, 0


def check_scsi_status(response: ScsiResponse, what: str) -> bool:
    """Return True if a SCSI command succeeded, or False on a transient error. Raise ScsiError on any other error."""
    match response.status:
        case ScsiStatus.GOOD:
            return True
        case ScsiStatus.CHECK_CONDITION if response.sense_key == _RECOVERED_ERROR:
            return True  # the command was executed; a disk reports a predicted failure in this way
        case ScsiStatus.RESERVATION_CONFLICT:
            raise ReservationConflict(f"{what}: reservation conflict")
        case ScsiStatus.BUSY | ScsiStatus.TASK_SET_FULL:
            return False
        case ScsiStatus.CHECK_CONDITION if response.sense_key == _UNIT_ATTENTION:
            return False
        case ScsiStatus.CHECK_CONDITION if response.sense_key == _NO_SENSE:
            return False
        case ScsiStatus.CHECK_CONDITION if response.sense_key == _ILLEGAL_REQUEST:
            raise UnsupportedCommand(f"{what}: illegal request (code {response.sense_code:04x})")
        case ScsiStatus.CHECK_CONDITION if (response.sense_key, response.sense_code) == _COMMUNICATION_FAILURE:
            raise ScsiError(
                f"{what}: the storage reports a communication failure (if it is Debian with targetcli, create the "
                "directory /etc/rtslib-fb-target/pr there)"
            )
        case _:
            raise ScsiError(
                f"{what}: status {response.status:02x}, sense {response.sense_key:x}, code {response.sense_code:04x}"
            )
