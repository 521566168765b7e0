"""A real SCSI target in user space on loopback, and connections to it without a kernel module.

The test has its own `tgtd` with one disk, and sessions to it through libiscsi. Each session acts as another machine,
because reservations belong to the name of the initiator.
"""

from __future__ import annotations

import ctypes
import ctypes.util
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from free_ports import free_port

from quorate.adapters.scsi.commands import ScsiResponse, ScsiStatus, ScsiTransport
from quorate.adapters.scsi.reservations import KeyPattern

TARGET = "iqn.2026-11.test.quorate:disk"
DISK_BYTES = 16 << 20
BLOCK_BYTES = 512
TIMEOUT_S = 60.0
_NORMAL_SESSION = 2
_UNDERFLOW = 1
_NONE, _READ, _WRITE = 0, 1, 2


class _Sense(ctypes.Structure):
    _fields_ = [
        ("error_type", ctypes.c_ubyte),
        ("key", ctypes.c_int),
        ("ascq", ctypes.c_int),
    ]


class _Task(ctypes.Structure):
    """The struct scsi_task of libiscsi, up to the last field that is read here. Later ones differ between releases."""

    _fields_ = [
        ("status", ctypes.c_int),
        ("cdb_size", ctypes.c_int),
        ("xfer_dir", ctypes.c_int),
        ("expxferlen", ctypes.c_int),
        ("cdb", ctypes.c_ubyte * 16),
        ("residual_status", ctypes.c_int),
        ("residual", ctypes.c_size_t),
        ("sense", _Sense),
    ]


class _OutData(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("data", ctypes.c_char_p)]


def _library() -> ctypes.CDLL:
    library = ctypes.CDLL(ctypes.util.find_library("iscsi"))
    library.iscsi_create_context.restype = ctypes.c_void_p
    library.iscsi_create_context.argtypes = [ctypes.c_char_p]
    for name in ("iscsi_set_targetname", "iscsi_set_session_type", "iscsi_full_connect_sync", "iscsi_disconnect"):
        getattr(library, name).restype = ctypes.c_int
    library.iscsi_get_error.restype = ctypes.c_char_p
    library.scsi_create_task.restype = ctypes.POINTER(_Task)
    library.iscsi_scsi_command_sync.restype = ctypes.POINTER(_Task)
    return library


class Session:
    """Implements `ScsiTransport`."""

    def __init__(self, portal: str, initiator: str) -> None:
        self._library = _library()
        self._context = ctypes.c_void_p(self._library.iscsi_create_context(initiator.encode()))
        self._library.iscsi_set_targetname(self._context, TARGET.encode())
        self._library.iscsi_set_session_type(self._context, ctypes.c_int(_NORMAL_SESSION))
        if self._library.iscsi_full_connect_sync(self._context, portal.encode(), ctypes.c_int(1)) != 0:
            raise OSError(self._error())

    def _error(self) -> str:
        words = self._library.iscsi_get_error(self._context)
        return words.decode() if words else "libiscsi says nothing"

    def close(self) -> None:
        """Log out."""
        self._library.iscsi_disconnect(self._context)
        self._library.iscsi_destroy_context(self._context)

    def send(self, command: bytes, data: bytes) -> ScsiResponse:
        out = _OutData(len(data), data)
        return self._call(command, _WRITE if data else _NONE, len(data), ctypes.byref(out) if data else None)

    def receive(self, command: bytes, count_bytes: int) -> ScsiResponse:
        return self._call(command, _READ, count_bytes, None)

    def _call(self, command: bytes, direction: int, count_bytes: int, out: object) -> ScsiResponse:
        block = (ctypes.c_ubyte * len(command)).from_buffer_copy(command)
        task = self._library.scsi_create_task(
            ctypes.c_int(len(command)), block, ctypes.c_int(direction), ctypes.c_int(count_bytes)
        )
        buffer = ctypes.create_string_buffer(count_bytes if direction == _READ else 0)
        if direction == _READ:
            self._library.scsi_task_add_data_in_buffer(task, ctypes.c_int(count_bytes), buffer)
        done = self._library.iscsi_scsi_command_sync(self._context, ctypes.c_int(1), task, out)
        if not done:
            raise OSError(self._error())
        try:
            answer = done.contents
            received = buffer.raw[: count_bytes - (answer.residual if answer.residual_status == _UNDERFLOW else 0)]
            sensed = answer.status == ScsiStatus.CHECK_CONDITION
            return ScsiResponse(
                answer.status & 0xFF,
                received if answer.status == ScsiStatus.GOOD else b"",
                answer.sense.key if sensed else 0,
                answer.sense.ascq if sensed else 0,
            )
        finally:
            self._library.scsi_free_scsi_task(done)


class Cable:
    """Implements `DiskPath` with a session. `before` is called before each command."""

    def __init__(self, session: ScsiTransport) -> None:
        self.session = session
        self.is_plugged = self.is_enabled = True
        self.before: Callable[[], None] = lambda: None

    def send(self, command: bytes, data: bytes) -> ScsiResponse:
        return self._reached().send(command, data)

    def receive(self, command: bytes, count_bytes: int) -> ScsiResponse:
        return self._reached().receive(command, count_bytes)

    def disable(self) -> None:
        self.before()
        self.is_enabled = False

    def keep_disabled(self) -> None:
        """Do nothing, because this cable forgets nothing."""

    def enable(self) -> None:
        self.before()
        self.is_enabled = True

    def _reached(self) -> ScsiTransport:
        self.before()
        if not self.is_plugged:
            raise OSError("the cable is pulled")
        return self.session


class OpenDisk:
    """The disk as one machine sees it. Like a real disk, it keeps its connections when the machine closes it."""

    def __init__(self, *sessions: ScsiTransport) -> None:
        self.paths = [Cable(session) for session in sessions]
        self.is_multipath = len(sessions) > 1
        self.keys_of_new_paths: KeyPattern | None = None

    def writes(self) -> set[bool]:
        """Write over each path that the kernel would use if all cables were plugged. Return if the disk accepts it."""
        return {write(path.session) == ScsiStatus.GOOD for path in self.paths if path.is_enabled}

    def register_future_paths(self, keys: KeyPattern | None) -> None:
        self.keys_of_new_paths = keys

    def wait_for_writes(self) -> None:
        """Do nothing."""

    def close(self) -> None:
        """Do nothing."""


def write(session: ScsiTransport) -> int:
    """Write the first block with WRITE(10); return the SCSI status."""
    command = bytes([0x2A, 0, 0, 0, 0, 0, 0, 0, 1, 0])
    while (answer := session.send(command, b"\0" * BLOCK_BYTES)).sense_key == 0x6:
        pass  # a unit attention: the device reports each event once
    return answer.status


class Target:
    """The disk, and its sessions."""

    def __init__(self, portal: str) -> None:
        self.portal = portal
        self._sessions: list[Session] = []

    def path(self, initiator: str) -> Session:
        """Open a session as that machine."""
        session = Session(self.portal, f"iqn.2026-11.test.quorate:{initiator}")
        self._sessions.append(session)
        return session

    def close(self) -> None:
        for session in self._sessions:
            session.close()


@contextmanager
def running_target(directory: Path) -> Iterator[Target]:
    """Run a target with one disk until the end of the block.

    This needs root, and tgt and libiscsi.
    """
    disk, port = directory / "disk", free_port()
    with disk.open("wb") as file:
        file.truncate(DISK_BYTES)
    control = str(port)  # the number of its control socket, which no other process on this machine uses
    with (directory / "tgtd.log").open("wb") as log:
        daemon = subprocess.Popen(
            [
                *("setpriv", "--pdeathsig", "KILL"),  # the daemon dies with the test
                *("/usr/sbin/tgtd", "-f", "-C", control, "--iscsi", f"portal=127.0.0.1:{port}"),
            ],
            stdout=log,
            stderr=log,
        )

    def admin(*words: str) -> int:
        done = subprocess.run(
            ["/usr/sbin/tgtadm", "-C", control, "--lld", "iscsi", *words], capture_output=True, check=False
        )
        return done.returncode

    tick = threading.Event()
    try:
        for _ in range(round(TIMEOUT_S / 0.02)):
            if admin("--op", "new", "--mode", "target", "--tid", "1", "-T", TARGET) == 0:
                break
            assert daemon.poll() is None, (directory / "tgtd.log").read_text()
            tick.wait(0.02)
        else:
            raise AssertionError("tgtd takes no commands")
        assert admin("--op", "new", "--mode", "logicalunit", "--tid", "1", "--lun", "1", "-b", str(disk)) == 0
        assert admin("--op", "bind", "--mode", "target", "--tid", "1", "-I", "ALL") == 0
        target = Target(f"127.0.0.1:{port}")
        try:
            yield target
        finally:
            target.close()
    finally:
        daemon.kill()
        daemon.wait()
