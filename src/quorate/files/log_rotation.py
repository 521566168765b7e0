"""Rotate a log file that other processes keep open, like logrotate's `copytruncate`.

The log is copied to `<name>.log.1` and then truncated. Lines written in between are lost.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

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
        log.truncate(0)
    new.replace(rotated_log_path(path))
