"""Write a program's output to a rotated log file, or to a pipe that feeds Quorate's own log.

The file is rotated to `<name>.1` at half its size limit. In a directory that non-root users can write to, the file is
opened as the program's user, to prevent symlink attacks on root.

The pipe is non-blocking and rate-limited, so a program can neither flood the log nor be blocked by a slow reader.
Excess output is dropped and counted.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final

from quorate.adapters.process.account import Account
from quorate.files.paths import FileLocation, UnsafePath, locate_file, open_regular_file
from quorate.model.security.secret_mask import MaskedStream, SecretMask

RATE_LIMIT_PERIOD_S: Final = 10.0
MAX_LINES_PER_PERIOD: Final = 1000
"""Maximum number of lines through the pipe per period. It allows for a burst at startup."""
MAX_BYTES_PER_PERIOD: Final = 200_000
MAX_LINE_BYTES: Final = 2000


class OutputWriter:
    """Writes a program's output to its log file or, if it has none, to a pipe that feeds Quorate's own log.

    If the file cannot be opened, the error is reported once through the pipe, and all further output is dropped.
    """

    def __init__(
        self,
        log_path: str,
        limit_bytes: int,
        pipe: int,
        account: Account | None = None,
        now: Callable[[], float] = time.monotonic,
        secrets: Sequence[str] = (),
    ) -> None:
        """Open the log file, if `log_path` is set.

        `account` is the program's user, or None for this process's user. `secrets` are masked in the output.
        """
        self._stream = MaskedStream(SecretMask(secrets))
        self._path = log_path
        self._needs_lines = bool(secrets) and not log_path
        self._line = b""
        self._half_bytes = max(limit_bytes // 2, 1)
        self._pipe = pipe
        self._account = account if account is not None and account.uid != 0 and os.geteuid() == 0 else None
        """The user to open files as. None means root, which follows symlinks only in root-controlled directories."""
        self._now = now
        self._file = -1
        self._size_bytes = 0
        self._period_began_s = now()
        self._lines = self._bytes = 0
        self._dropped_bytes = 0
        os.set_blocking(pipe, False)
        if log_path:
            self._open()

    def write(self, data: bytes) -> None:
        """Write program output to the log file or the log pipe. Drop the output if the pipe is full."""
        masked = self._stream.feed(data)
        if self._needs_lines:
            # The mask buffers a possible prefix of a secret. Line breaks must not reveal that to operators.
            *lines, self._line = (line[:MAX_LINE_BYTES] for line in (self._line + masked).split(b"\n"))
            masked = b"".join(line + b"\n" for line in lines)
        self._write(masked)

    def _write(self, data: bytes) -> None:
        if not self._path:
            self._write_to_pipe(data)
            return
        while data and self._file >= 0:
            room_bytes = self._half_bytes - self._size_bytes
            if room_bytes <= 0:
                os.close(self._file)
                self._open(rotate=True)
                continue
            piece, data = data[:room_bytes], data[room_bytes:]
            self._size_bytes += len(piece)
            with contextlib.suppress(OSError):  # a full disk must not stop the program
                os.write(self._file, piece)

    def report_dropped(self) -> None:
        """Report in the cluster log how many bytes of output were dropped."""
        if not self._dropped_bytes:
            return
        message = (
            f"\n[{self._dropped_bytes} bytes of output were lost: too fast for the cluster log; set `log` to a file]\n"
        )
        with contextlib.suppress(OSError):  # the host is busy: report the loss later
            os.write(self._pipe, message.encode())
            self._dropped_bytes = 0

    def close(self) -> None:
        """Flush pending output, report any dropped bytes, and close the log file and the pipe."""
        rest = self._line + self._stream.feed(b"", is_last=True)
        self._write(rest[:MAX_LINE_BYTES] if self._needs_lines else rest)
        self.report_dropped()
        os.close(self._pipe)
        if self._file >= 0:
            os.close(self._file)
            self._file = -1

    def _open(self, *, rotate: bool = False) -> None:
        self._file = -1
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
            if self._file >= 0:
                os.close(self._file)
                self._file = -1
            self._write_to_pipe(
                f"the output of the program is lost, because {self._path} cannot be written: {problem}\n".encode()
            )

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

    def _write_to_pipe(self, data: bytes) -> None:
        if self._now() - self._period_began_s >= RATE_LIMIT_PERIOD_S:
            self._period_began_s, self._lines, self._bytes = self._now(), 0, 0
            self.report_dropped()
        allowed = data[: self._allowed_bytes(data)]
        try:
            written = os.write(self._pipe, allowed) if allowed else 0
        except OSError:
            written = 0
        self._bytes += written
        self._dropped_bytes += len(data) - written

    def _allowed_bytes(self, data: bytes) -> int:
        """Return how many bytes of `data` the log's rate limit allows now, and update the line count."""
        end = 0
        while self._lines < MAX_LINES_PER_PERIOD:
            line_end = data.find(b"\n", end)
            if line_end < 0:
                end = len(data)
                break
            end = line_end + 1
            self._lines += 1
        return min(end, MAX_BYTES_PER_PERIOD - self._bytes)
