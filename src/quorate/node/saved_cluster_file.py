"""Persist the node list and settings that the daemon needs at startup, before it can read etcd."""

from __future__ import annotations

import asyncio

from quorate.node.config.identity import SavedCluster, save_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.log import log
from quorate.runtime.threads import in_thread


class SavedClusterFile:
    """Writes the cluster's node list, users and settings to the local disk in the background.

    The write runs in a thread: all nodes receive a change at the same time, and slow disks must not stall them all.
    """

    def __init__(self, file_paths: FilePaths, saved: SavedCluster) -> None:
        self._file_paths = file_paths
        self.saved = saved
        """The content that is on disk."""
        self._newest = saved
        self._changed = asyncio.Event()
        self._settled = asyncio.Event()
        self._settled.set()

    def update(self, content: SavedCluster) -> None:
        """Queue new content for `run` to write."""
        self._newest = content
        self._settled.clear()
        self._changed.set()

    async def flush(self) -> None:
        """Wait until the latest content is on disk, or its write has failed."""
        await self._settled.wait()

    async def run(self) -> None:
        """Write the file whenever `update` has queued new content. Never returns."""
        while True:
            self._changed.clear()
            content = self._newest
            try:
                if content != self.saved:
                    await in_thread(save_cluster, self._file_paths, content)
                    self.saved = content
            except OSError as problem:  # the next start reads the last saved content
                log.warning("node list", detail=f"the copy of the node list cannot be written: {problem}")
            finally:
                if not self._changed.is_set():
                    self._settled.set()
            await self._changed.wait()
