"""The Unix socket between the daemon and the helper process that manages the quorum disk or directory."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from pathlib import Path
from typing import Unpack

from quorate.model.base import decode, replace
from quorate.wire import quorum_channel as channel
from quorate.wire.quorum_channel import StorageDesiredState, StorageProcessStatus


class QuorumStorageServer:
    """The socket server of the quorum disk's helper process. Calls `on_order` for each new desired state."""

    def __init__(self, path: Path, on_order: Callable[[], None]) -> None:
        self.order: StorageDesiredState | None = None
        self.storage_status = StorageProcessStatus()
        self._path = path
        self._on_order = on_order
        self._writers: set[asyncio.StreamWriter] = set()
        self._server: asyncio.Server | None = None

    async def start(self) -> None:
        """Listen on the Unix socket, which only root can open.

        Any existing socket file is removed first. That is safe, because a node runs only one such server.
        """
        self._path.unlink(missing_ok=True)
        before = os.umask(0o177)
        try:
            self._server = await asyncio.start_unix_server(self._serve, self._path, limit=channel.MAX_LINE_BYTES)
        finally:
            os.umask(before)

    async def stop(self) -> None:
        """Close the socket and all its connections."""
        if self._server is not None:
            self._server.close()
        for writer in list(self._writers):
            writer.close()
        self._path.unlink(missing_ok=True)

    def update_status(self, **changes: Unpack[channel.StorageStatusUpdate]) -> None:
        """Update the storage process's status, and send it to the daemon if it has changed."""
        storage_status = replace(self.storage_status, **changes)
        if storage_status == self.storage_status:
            return
        self.storage_status = storage_status
        for writer in self._writers:
            writer.write(channel.encode(storage_status))

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.add(writer)
        writer.write(channel.encode(self.storage_status))
        try:
            while line := await reader.readline():
                self.order = decode(line, StorageDesiredState)
                self._on_order()
        except OSError, ValueError:
            pass  # the daemon reconnects
        finally:
            self._writers.discard(writer)
            writer.close()
