"""Send SCSI commands to a block device of this machine, with the kernel's SG_IO call."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
from pathlib import Path
from typing import Final

from quorate.adapters.scsi.commands import ScsiResponse, ScsiStatus, decode_sense

SG_IO: Final = 0x2285
_TO_DEVICE, _FROM_DEVICE, _NO_DATA = -2, -3, -1
_SENSE_BYTES: Final = 64
_DRIVER_SENSE: Final = 0x08
"""Driver status that only indicates sense data. Any other nonzero status is a failure."""


class _Header(ctypes.Structure):
    """The struct sg_io_hdr of the kernel's header scsi/sg.h."""

    _fields_ = [  # type: ignore[mutable-override]
        ("interface_id", ctypes.c_int),
        ("dxfer_direction", ctypes.c_int),
        ("cmd_len", ctypes.c_ubyte),
        ("mx_sb_len", ctypes.c_ubyte),
        ("iovec_count", ctypes.c_ushort),
        ("dxfer_len", ctypes.c_uint),
        ("dxferp", ctypes.c_void_p),
        ("cmdp", ctypes.c_void_p),
        ("sbp", ctypes.c_void_p),
        ("timeout", ctypes.c_uint),
        ("flags", ctypes.c_uint),
        ("pack_id", ctypes.c_int),
        ("usr_ptr", ctypes.c_void_p),
        ("status", ctypes.c_ubyte),
        ("masked_status", ctypes.c_ubyte),
        ("msg_status", ctypes.c_ubyte),
        ("sb_len_wr", ctypes.c_ubyte),
        ("host_status", ctypes.c_ushort),
        ("driver_status", ctypes.c_ushort),
        ("resid", ctypes.c_int),
        ("duration", ctypes.c_uint),
        ("info", ctypes.c_uint),
    ]


class SgDevice:
    """Sends SCSI commands to a block device with the SG_IO ioctl.

    Raises OSError if the device cannot be opened or reached. `exclusive` opens the device with O_EXCL, which fails if
    the device is in use and prevents mounts while the device is open.
    """

    def __init__(self, device: Path, *, timeout_s: float, exclusive: bool = False) -> None:
        self._device = device
        self._timeout_ms = round(timeout_s * 1000)
        # Read-only is enough for root to send any command. A writable open would make udev probe the device after each
        # close.
        flags = os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC | (os.O_EXCL if exclusive else 0)
        self._descriptor = os.open(device, flags)

    def close(self) -> None:
        """Close the device."""
        os.close(self._descriptor)

    def send(self, command: bytes, data: bytes) -> ScsiResponse:
        """Send a command with data-out, and return the response."""
        return self._call(command, ctypes.create_string_buffer(data, len(data)), _TO_DEVICE)

    def receive(self, command: bytes, count_bytes: int) -> ScsiResponse:
        """Send a command, and return the response with at most `count_bytes` of data-in."""
        return self._call(command, ctypes.create_string_buffer(count_bytes), _FROM_DEVICE)

    def _call(self, command: bytes, data: ctypes.Array[ctypes.c_char], direction: int) -> ScsiResponse:
        block = ctypes.create_string_buffer(command, len(command))
        sense = ctypes.create_string_buffer(_SENSE_BYTES)
        header = _Header(
            interface_id=ord("S"),
            dxfer_direction=direction if len(data) else _NO_DATA,
            cmd_len=len(command),
            mx_sb_len=_SENSE_BYTES,
            dxfer_len=len(data),
            dxferp=ctypes.addressof(data),
            cmdp=ctypes.addressof(block),
            sbp=ctypes.addressof(sense),
            timeout=self._timeout_ms,
        )
        fcntl.ioctl(self._descriptor, SG_IO, header)
        driver = header.driver_status & 0x0F
        if header.host_status or driver not in (0, _DRIVER_SENSE):
            what = f"{self._device}: host status {header.host_status:#x}, driver status {header.driver_status:#x}"
            raise OSError(errno.EIO, what)
        received = data.raw[: max(0, len(data) - header.resid)] if direction == _FROM_DEVICE else b""
        key, code = (
            decode_sense(sense.raw[: header.sb_len_wr]) if header.status == ScsiStatus.CHECK_CONDITION else (0, 0)
        )
        return ScsiResponse(header.status, received, key, code)
