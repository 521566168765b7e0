"""Write a program's output to a rotated log file, in a thread, so that a disk that hangs does not block the program.

The file is rotated to `<name>.1` at half its size limit. In a directory that non-root users can write to, the file is
opened as the program's user, to prevent symlink attacks on root.

A program that writes faster than its disk waits, and loses nothing. Output is dropped only while the disk hangs.
"""

from __future__ import annotations

import contextlib
import os
import threading
from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Final

from quorate.adapters.process.account import Account
from quorate.files.paths import FileLocation, UnsafePath, locate_file, open_regular_file

MAX_BACKLOG_BYTES: Final = 1 << 20
"""How much output may wait for the disk."""
DISK_HANG_S: Final = 2.0
"""A disk hangs if the backlog is full, and the disk completes no operation in this time."""
_OPERATION_BYTES: Final = 512
"""The approximate memory that a waiting operation needs besides its data."""


class DiskQueue:
    """Runs the operations on all log files of a process in one thread, in order. The first operation starts the thread.

    There is only one thread, because `Account.impersonate` changes the user of the whole process. That also clears
    the parent-death signal, so the process must exit when its parent closes the socket.
    """

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._operations = deque[tuple[Callable[[], None], int]]()
        self._backlog_bytes = 0
        self._has_thread = self._hangs = False

    def wait_for_room(self) -> bool:
        """Wait until the backlog is below its limit. Return False if the disk hangs."""
        with self._changed:
            while self._backlog_bytes >= MAX_BACKLOG_BYTES:
                if self._hangs:
                    return False
                self._hangs = not self._changed.wait(DISK_HANG_S)
        return True

    def add(self, operation: Callable[[], None], size_bytes: int = 0) -> None:
        """Queue an operation that holds `size_bytes` of output. It never waits."""
        with self._changed:
            self._operations.append((operation, size_bytes + _OPERATION_BYTES))
            self._backlog_bytes += size_bytes + _OPERATION_BYTES
            self._changed.notify_all()
        if not self._has_thread:
            self._has_thread = True
            threading.Thread(target=self._run, name="log files", daemon=True).start()  # noqa: TID251 - no event loop

    def _run(self) -> None:
        try:
            while True:
                with self._changed:
                    self._changed.wait_for(lambda: self._operations)
                    operation, size_bytes = self._operations.popleft()
                operation()
                with self._changed:
                    self._backlog_bytes -= size_bytes
                    self._hangs = False
                    self._changed.notify_all()
        finally:
            os._exit(1)  # without this thread, all output would be lost; the resource host starts a new process


class LogFile:
    """A log file of at most `limit_bytes`, including its rotated half.

    `account` is the program's user, or None for this process's user. `report` gets one line if the file cannot be
    opened, and one each time its disk begins to hang. It must be thread-safe.
    """

    def __init__(
        self, path: str, limit_bytes: int, account: Account | None, disk: DiskQueue, report: Callable[[str], None]
    ) -> None:
        self._path = path
        self._half_bytes = max(limit_bytes // 2, 1)
        self._account = account if account is not None and account.uid != 0 and os.geteuid() == 0 else None
        """The user to open files as. None means root, which follows symlinks only in root-controlled directories."""
        self._disk = disk
        self._report = report
        self._file = -1
        self._size_bytes = self._dropped_bytes = 0
        disk.add(self._open)

    def write(self, data: bytes) -> None:
        """Append `data`, or drop it if the disk hangs. Waits at most `DISK_HANG_S` for each operation of the disk."""
        if self._disk.wait_for_room():
            data = self._take_gap_line() + data
            self._disk.add(partial(self._append, data), len(data))
            return
        if not self._dropped_bytes:
            self._report(f"the disk of {self._path} hangs; the output of the program is dropped until it responds")
        self._dropped_bytes += len(data)

    def close(self, then: Callable[[], None]) -> None:
        """Close the file after its backlog is written, and call `then` in the disk's thread."""
        for operation in (partial(self._append, self._take_gap_line()), self._close, then):
            self._disk.add(operation)

    def _take_gap_line(self) -> bytes:
        dropped, self._dropped_bytes = self._dropped_bytes, 0
        return f"\n[{dropped} bytes of output were lost: the disk did not respond]\n".encode() if dropped else b""

    def _append(self, data: bytes) -> None:
        while data and self._file >= 0:
            room_bytes = self._half_bytes - self._size_bytes
            if room_bytes <= 0:
                self._close()
                self._open(rotate=True)
                continue
            piece, data = data[:room_bytes], data[room_bytes:]
            self._size_bytes += len(piece)
            with contextlib.suppress(OSError):  # a full disk must not stop the program
                os.write(self._file, piece)

    def _close(self) -> None:
        if self._file >= 0:
            with contextlib.suppress(OSError):  # NFS reports failed writes here
                os.close(self._file)
            self._file = -1

    def _open(self, *, rotate: bool = False) -> None:
        try:
            with self._open_location() as location:
                if rotate:
                    with contextlib.suppress(OSError):
                        os.rename(
                            location.name,
                            f"{location.name}.1",
                            src_dir_fd=location.directory,
                            dst_dir_fd=location.directory,
                        )
                self._file = open_regular_file(
                    location.directory, location.name, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o640
                )
                status = os.fstat(self._file)
                if status.st_nlink > 1 and not location.guarded:
                    raise UnsafePath(
                        f"{location.name} has a second hard link, and other users can write to its directory"
                    )
            self._size_bytes = status.st_size
            if rotate and self._size_bytes >= self._half_bytes:  # renaming failed: empty the file, to keep the limit
                os.ftruncate(self._file, 0)
                self._size_bytes = 0
        except OSError as problem:
            self._close()
            self._report(f"the output of the program is lost, because {self._path} cannot be written: {problem}")

    @contextlib.contextmanager
    def _open_location(self) -> Iterator[FileLocation]:
        """Open the log file's directory for a `with` block, as the program's user unless only root controls it."""
        if self._account is None or self._is_guarded():
            with locate_file(self._path) as location:
                yield location
            return
        path = Path(self._path)
        try:
            with self._account.impersonate():
                directory = os.open(path.parent, os.O_PATH | os.O_DIRECTORY)  # links lead only where the user may go
                try:
                    yield FileLocation(directory, path.name, guarded=True)
                finally:
                    os.close(directory)
        except PermissionError as problem:
            user = self._account.name
            why = f"user {user} cannot write to it, and root does not write to a directory that other users can change"
            raise UnsafePath(f"{why}; make that user the owner of the file and its directory") from problem

    def _is_guarded(self) -> bool:
        """Return True if only root can redirect the log file's path, for example with a symlink."""
        try:
            with locate_file(self._path) as location:
                return location.guarded
        except UnsafePath:
            return False
