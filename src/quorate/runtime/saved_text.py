"""Read the text files that people save. Every such file goes through `read_saved_text`."""

from __future__ import annotations

import io
from typing import IO, Final

MAX_FILE_BYTES: Final = 1 << 20
"""The limit of every file that has no limit of its own."""


class NotUtf8(ValueError):
    """Raised for a file in another encoding. The message shows none of its content, which can be secret."""

    def __init__(self, line: int) -> None:
        super().__init__(f"line {line} is not UTF-8")
        self.line = line


class TooLarge(ValueError):
    """Raised for a file that exceeds its limit."""


def read_saved_text(file: IO[bytes], max_bytes: int = MAX_FILE_BYTES) -> str:
    """Return the text of a UTF-8 file, without a byte order mark, and with the line ends of Unix.

    Raise NotUtf8, TooLarge or OSError.
    """
    data = file.read(max_bytes + 1)
    if len(data) > max_bytes:
        raise TooLarge(f"it is larger than {max_bytes >> 10} KiB")
    try:
        return io.TextIOWrapper(io.BytesIO(data), encoding="utf-8-sig").read()
    except UnicodeDecodeError as problem:
        raise NotUtf8(len(problem.object[: problem.start + 1].splitlines())) from None
