"""Save the last etcd revision that this node has read to a file, to detect a rollback of etcd after a power loss.

The file is written within half a second of a change. When an administrator forces quorum, the file's mtime shows how
old this node's data is.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from quorate.model import keys
from quorate.model.base import CorruptData, Value, decode, encode
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.runtime.threads import in_thread

REVISION_SAVE_INTERVAL_S: Final = 0.3
STORE_READ_TIMEOUT_S: Final = 1.0


class LastReadRevision(Value, frozen=True, kw_only=True):
    """The revision up to which a node has read the store."""

    generation: int
    revision: int
    formed: int
    """The store revision of the last cluster formation (cold start) that this node has read, or 0."""

    def is_contained_in(self, generation: int, revision: int, formed: int) -> bool:
        """Return True unless etcd has lost changes that this node has read.

        The arguments describe etcd now: `revision` is its newest revision, and `formed` is the revision of the
        cluster's last cold start. Changes were lost if `revision` went backwards, or if etcd's history contains a cold
        start that this node should have seen. Different generations cannot be compared, so they give True.
        """
        if generation != self.generation:
            return True
        return revision >= self.revision and (formed > self.revision or formed == self.formed)


class LastReadRevisionTask:
    """Saves the last store revision that this node has read, to detect a rollback of the store after a restart."""

    def __init__(self, context: NodeContext) -> None:
        self._path = path = context.file_paths.read_position
        self._context = context
        self._view = context.view
        self._store = context.store
        self._previous = _load(path)

    async def run(self) -> None:
        """Write the last store revision that this node has read to disk whenever it advances. Never returns."""
        written = self._previous
        while True:
            await self._context.wait_for_next_check(REVISION_SAVE_INTERVAL_S)
            position, formed = self._view.position, self._view.formed.revision if self._view.formed else 0
            if not position.revision:
                continue
            reached = LastReadRevision(generation=position.generation, revision=position.revision, formed=formed)
            if reached != written:
                written = reached
                try:
                    await in_thread(write_file_atomically, self._path, encode(reached))
                except OSError as problem:  # a full disk must not crash the daemon
                    log.warning("store", detail=f"{self._path} cannot be written: {problem}")

    async def is_ahead(self) -> bool:
        """Return True if etcd has lost changes that this node read before it restarted. May raise StoreError."""
        if self._previous is None:
            return False
        now = await self._store.read(keys=[keys.CLUSTER_FORMATION], timeout_s=STORE_READ_TIMEOUT_S)
        formed = now.get(keys.CLUSTER_FORMATION)
        at = now.position
        return formed is not None and not self._previous.is_contained_in(
            at.generation, at.revision, formed.mod_revision
        )


def _load(path: Path) -> LastReadRevision | None:
    try:
        return decode(path.read_bytes(), LastReadRevision, str(path))
    except OSError, CorruptData:
        return None
