"""Read pipes in the event loop."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from typing import Final

from quorate.adapters.process.output import MAX_LINE_BYTES

_CHUNK_BYTES: Final = 65536
_DRAIN_CHUNKS: Final = 16
"""Maximum number of chunks drained before a pipe is closed, because a writer may never stop."""


class PipeReader:
    """Feeds the data of a pipe to a callback in the event loop, and closes the pipe on EOF."""

    def __init__(self, descriptor: int, on_data: Callable[[bytes], None]) -> None:
        self._loop = asyncio.get_running_loop()
        self._descriptor = descriptor
        self._on_data = on_data
        self.ended: asyncio.Future[None] = self._loop.create_future()
        """Done on EOF or after closing."""
        os.set_blocking(descriptor, False)
        self._loop.add_reader(descriptor, self._read)

    def close(self) -> None:
        """Drain and close the pipe."""
        self.drain()
        self._finish()

    def detach(self) -> int:
        """Drain the pipe and stop reading. Return its descriptor for another reader, or -1 on EOF."""
        self.drain()
        if self.ended.done():
            return -1
        self._loop.remove_reader(self._descriptor)
        self.ended.set_result(None)
        return self._descriptor

    def drain(self) -> None:
        """Pass the buffered data of the pipe to the callback."""
        for _ in range(_DRAIN_CHUNKS):
            if self.ended.done() or not self._read():
                return

    def _read(self) -> bool:
        try:
            data = os.read(self._descriptor, _CHUNK_BYTES)
        except BlockingIOError:
            return False
        if data:
            self._on_data(data)
        else:
            self._finish()
        return bool(data)

    def _finish(self) -> None:
        if not self.ended.done():
            self._loop.remove_reader(self._descriptor)
            os.close(self._descriptor)
            self.ended.set_result(None)


class LineBuffer:
    """Splits a byte stream into lines for a callback. Overlong lines are cut."""

    def __init__(self, on_line: Callable[[str], None]) -> None:
        self._on_line = on_line
        self._rest = b""

    def feed(self, data: bytes) -> None:
        """Add data, and emit the lines that are now complete."""
        *lines, self._rest = (self._rest + data).split(b"\n")
        if len(self._rest) > MAX_LINE_BYTES:
            lines.append(self._rest)
            self._rest = b""
        for line in lines:
            if line:
                self._on_line(line[:MAX_LINE_BYTES].decode(errors="replace"))

    def finish(self) -> None:
        """Emit the last line, which may lack a newline."""
        self.feed(b"\n")


async def read_until(descriptor: int, ending: bytes) -> bytes:
    """Read from a pipe up to the terminator `ending`, or until EOF. The pipe stays open."""
    loop = asyncio.get_running_loop()
    data, readable = b"", asyncio.Event()
    os.set_blocking(descriptor, False)
    loop.add_reader(descriptor, readable.set)
    try:
        while not ending or not data.endswith(ending):
            try:
                piece = os.read(descriptor, _CHUNK_BYTES)
            except BlockingIOError:
                readable.clear()
                await readable.wait()
                continue
            if not piece:
                break
            data += piece
    finally:
        loop.remove_reader(descriptor)
    return data
