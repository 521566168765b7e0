"""Safely reads a small file whose path is a property, such as a PID file.

The file may be in an unprivileged user's directory. That user can replace it with a FIFO, a symlink, or a file system
that hangs. `files.paths` rejects FIFOs and symlinks, and a hung file system blocks only a separate thread.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, TypeVar

from quorate.files.paths import read_head
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.sdk.resource_type import CannotComeOnlineHere

T = TypeVar("T")

READ_TIMEOUT_S: Final = 2.0


class SmallFile:
    """Reads the file whose path is the value of one property of a resource."""

    def __init__(self, name: str) -> None:
        """`name` is the name of the property that contains the path."""
        self._name = name
        self._disk = DiskExecutor("its disk", READ_TIMEOUT_S)

    async def read(self, path: str, limit_bytes: int, parse: Callable[[bytes], T]) -> T:
        """Read the first bytes of the file, and return the result of `parse` for them.

        If the file is missing, `parse` gets b"". It runs in the reading thread, so it can read more files. Raise
        CannotComeOnlineHere.
        """

        def work() -> T:
            try:
                content = read_head(path, limit_bytes)
            except (FileNotFoundError, NotADirectoryError):
                content = b""
            return parse(content)

        try:
            return await self._disk.run(work)
        except (OSError, DiskNotResponding) as problem:
            raise CannotComeOnlineHere(f"{self._name} {path} cannot be read: {problem}") from problem
