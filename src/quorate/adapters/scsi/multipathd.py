"""Disable and enable multipath paths with multipathd's `fail path` and `reinstate path`.

multipathd does not check a path that was failed on request, so it stays unused when its link returns. Marker files
under /run record the paths that Quorate disabled. They survive the process, and tell these paths from those that an
administrator failed.
"""

from __future__ import annotations

import errno
import socket
import struct
import sys
from pathlib import Path
from typing import Final

MULTIPATHD_SOCKET: Final = "\0/org/kernel/linux/storage/multipathd"
DISABLED_PATHS_DIRECTORY: Final = Path("/run/quorate/disabled-paths")
"""Directory with a marker file for each path that Quorate has disabled."""

_LENGTH: Final = struct.Struct("N")
_MAX_BYTES: Final = 200


class MultipathdClient:
    """Fails and reinstates multipath paths, named like `sdb`, through multipathd. All methods raise OSError."""

    def __init__(
        self, timeout_s: float, address: str = MULTIPATHD_SOCKET, markers: Path = DISABLED_PATHS_DIRECTORY
    ) -> None:
        self._timeout_s = timeout_s
        self._address = address
        self._markers = markers

    def disable(self, path: str) -> None:
        """Stop the kernel from sending further I/O over this path."""
        self._markers.mkdir(mode=0o700, parents=True, exist_ok=True)
        (self._markers / path).touch()
        self._send_command(f"fail path {path}")

    def enable(self, path: str) -> None:
        """Let multipathd use and check this path again. Do nothing unless `disable` was called for it."""
        if (self._markers / path).exists():
            self._send_command(f"reinstate path {path}")
            (self._markers / path).unlink(missing_ok=True)

    def _send_command(self, command: str) -> None:
        """Send a command. Messages in both directions are a length and a NUL-terminated string."""
        with socket.socket(socket.AF_UNIX) as link:
            link.settimeout(self._timeout_s)
            link.connect(self._address)
            # While multipathd is down, any user can bind its abstract socket. So verify the peer.
            _, user, _ = struct.unpack("3i", link.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
            if user != 0:
                raise OSError(errno.EPERM, f"a program of the user {user} has the socket of multipathd")
            link.sendall(_LENGTH.pack(len(command) + 1) + command.encode() + b"\0")
            with link.makefile("rb") as stream:
                length = int.from_bytes(stream.read(_LENGTH.size), sys.byteorder)
                reply = stream.read(min(length, _MAX_BYTES)).rstrip(b"\0\n")
        if reply != b"ok":
            raise OSError(errno.EIO, f"multipathd has refused to {command}: {reply.decode(errors='replace')!r}")
