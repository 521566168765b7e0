"""Safely reads a small file, such as a PID file, whose path is set in a resource property.

An unprivileged user may be able to replace the file with a FIFO, a symlink, or a mount that hangs. So FIFOs and
symlinks are rejected (`files.paths`), and the file is read in a separate thread.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.files.paths import read_head
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.sdk.resource_type import CannotComeOnlineHere

READ_TIMEOUT_S: Final = 2.0


class SmallFile:
    """Reads the file whose path is the value of one property of a resource."""

    def __init__(self, name: str) -> None:
        """`name` is the name of the property that contains the path."""
        self._name = name
        self._disk = DiskExecutor("its disk", READ_TIMEOUT_S)

    async def read[T](self, path: str, limit_bytes: int, parse: Callable[[bytes], T]) -> T:
        """Read up to `limit_bytes` of the file, and return `parse(content)`.

        A missing file counts as empty. `parse` runs in the I/O thread, so it may read other files. Raise
        CannotComeOnlineHere.
        """

        def work() -> T:
            try:
                content = read_head(path, limit_bytes)
            except FileNotFoundError, NotADirectoryError:
                content = b""
            return parse(content)

        try:
            return await self._disk.run(work)
        except (OSError, DiskNotResponding) as problem:
            raise CannotComeOnlineHere(f"{self._name} {path} cannot be read: {problem}") from problem
