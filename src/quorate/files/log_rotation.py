"""Rotate a log file that other processes keep open, without losing what they append meanwhile.

The log is copied to `<name>.log.1`. Then the kernel removes the copied blocks from its start (`man 2 fallocate`). Only
ext4 and XFS can do that. Elsewhere the log is truncated, as with logrotate's `copytruncate`.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from quorate import _compat

MAX_LOG_BYTES: Final = 16 << 20
"""Size above which a log is rotated. Of a much larger log, only a tail of twice this size is kept."""

_PIECE_BYTES: Final = 1 << 20


def rotated_log_path(path: Path) -> Path:
    """Return the path of a log's rotated copy."""
    return path.with_suffix(".log.1")


def limit_log_size(path: Path, max_bytes: int = MAX_LOG_BYTES) -> None:
    """Copy a log to `rotated_log_path` and truncate it, if it exceeds `max_bytes`. May raise OSError."""
    with path.open("r+b") as log:
        size = os.fstat(log.fileno()).st_size
        if size <= max_bytes:
            return
        left_out = max(0, size - 2 * max_bytes)
        new = path.with_suffix(".log.new")
        with new.open("wb") as kept:
            if left_out:
                kept.write(f"[{left_out} bytes are missing here: they were written too fast]\n".encode())
            log.seek(left_out)
            room = 3 * max_bytes
            while room > 0 and (piece := log.read(min(room, _PIECE_BYTES))):
                room -= kept.write(piece)
            # A reader can see the first page of a write before the second one.
            tail_at = max(left_out, log.tell() - _PIECE_BYTES)
            tail = os.pread(log.fileno(), log.tell() - tail_at, tail_at)
            half_line = len(tail.rpartition(b"\n")[2]) if b"\n" in tail else 0
            kept.flush()
            if _remove_start(log.fileno(), log.tell() - half_line):
                kept.truncate(kept.tell() - half_line)
    new.replace(rotated_log_path(path))


def _remove_start(log: int, length: int) -> bool:
    """Remove `length` bytes from the start of a file. Bytes that do not fill a block are overwritten with spaces.

    If the file system cannot collapse a range, truncate the file to zero bytes, and return False.
    """
    blocks, rest = divmod(length - 1, block_bytes := os.fstatvfs(log).f_bsize)  # the kernel keeps at least one byte
    try:
        _compat.collapse_range(log, 0, blocks * block_bytes)
    except OSError:
        os.ftruncate(log, 0)
        return False
    os.pwrite(log, b" " * rest + b"\n", 0)
    return True
