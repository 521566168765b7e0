"""Write a program's output to a rotated log file, or to a pipe that feeds Quorate's own log.

The pipe is non-blocking and rate-limited, so a program can neither flood the log nor be blocked by a slow reader.
Excess output is dropped and counted.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Sequence
from typing import Final

from quorate.adapters.process.account import Account
from quorate.adapters.process.log_file import DiskQueue, LogFile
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

    def __init__(self, pipe: int, now: Callable[[], float] = time.monotonic, secrets: Sequence[str] = ()) -> None:
        """`secrets` are masked in the output."""
        self._stream = MaskedStream(SecretMask(secrets))
        self._needs_lines = bool(secrets)
        self._line = b""
        self._pipe = pipe
        self._now = now
        self._file: LogFile | None = None
        self._period_began_s = now()
        self._lines = self._bytes = 0
        self._dropped_bytes = 0
        os.set_blocking(pipe, False)

    def use_file(self, path: str, limit_bytes: int, account: Account | None, disk: DiskQueue) -> None:
        """Write the output to a `LogFile` instead of the pipe. Call this before the first `write`."""
        self._file, self._needs_lines = LogFile(path, limit_bytes, account, disk, self._report), False

    def write(self, data: bytes) -> None:
        """Write program output to the log file or the log pipe. Drop the output if the pipe is full."""
        masked = self._stream.feed(data)
        if self._needs_lines:
            # The mask buffers a possible prefix of a secret. Line breaks must not reveal that to operators.
            *lines, self._line = (line[:MAX_LINE_BYTES] for line in (self._line + masked).split(b"\n"))
            masked = b"".join(line + b"\n" for line in lines)
        self._write(masked)

    def _write(self, data: bytes) -> None:
        if self._file is None:
            self._write_to_pipe(data)
        elif data:
            self._file.write(data)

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
        if self._file is None:
            os.close(self._pipe)
        else:  # the end of the pipe tells the resource host that the file is complete
            self._file.close(then=lambda: os.close(self._pipe))

    def _report(self, line: str) -> None:
        with contextlib.suppress(OSError):
            os.write(self._pipe, f"{line}\n".encode())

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
