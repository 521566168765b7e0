"""Remember how far this node has read the database, to detect after a loss of power that the database has older data.

The copy of the database on this node's disk may be some seconds old (`node.tasks.local_copy`). The read position
consists of only three numbers, and is written to the disk within half a second. So the time of its file
also tells a forced quorum how old the data of this node are.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from quorate.model import keys
from quorate.model.base import Damaged, Value, decode, encode
from quorate.node.config.identity import write_file
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.runtime.threads import in_thread

PAUSE_S: Final = 0.3
READ_LIMIT_S: Final = 1.0


class ReadPosition(Value, frozen=True, kw_only=True):
    """Tells up to which revision a node has read the database."""

    generation: int
    revision: int
    formed: int
    """The revision at which the newest forming of the cluster was written, as far as this node has read; or 0."""

    def goes_on(self, generation: int, revision: int, formed: int) -> bool:
        """Return True if a database contains everything that this node has read.

        `revision` is the newest revision of the database. `formed` is the revision at which the cluster was last
        formed. If this node has read beyond `formed`, but knows another forming, then nodes without some of this node's
        data formed the cluster. Until the cluster is formed again, a `revision` that is too low shows the loss of data.
        """
        if generation != self.generation:
            return True
        return revision >= self.revision and (formed > self.revision or formed == self.formed)


class ReadPositionTask:
    """Stores this node's read position, and compares it with the database after a restart."""

    def __init__(self, context: NodeContext) -> None:
        self._path = path = context.file_paths.read_position
        self._context = context
        self._view = context.view
        self._store = context.store
        self._former = _load(path)
        """The read position that the former service of this node had stored."""

    async def run(self) -> None:
        """Store the read position whenever this node has read more of the database. Never returns."""
        written = self._former
        while True:
            await self._context.rest(PAUSE_S)
            position, formed = self._view.position, self._view.formed.revision if self._view.formed else 0
            if not position.revision:
                continue
            reached = ReadPosition(generation=position.generation, revision=position.revision, formed=formed)
            if reached != written:
                written = reached
                try:
                    await in_thread(write_file, self._path, encode(reached))
                except OSError as problem:  # a full disk must not end the service
                    log.warning("store", detail=f"{self._path} cannot be written: {problem}")

    async def is_ahead(self) -> bool:
        """Return True if the database lacks changes that this node has read. Raises StoreError."""
        if self._former is None:
            return False
        now = await self._store.read(keys=[keys.FORMED], timeout_s=READ_LIMIT_S)
        formed = now.get(keys.FORMED)
        at = now.position
        return formed is not None and not self._former.goes_on(at.generation, at.revision, formed.mod_revision)


def _load(path: Path) -> ReadPosition | None:
    try:
        return decode(path.read_bytes(), ReadPosition, str(path))
    except (OSError, Damaged):
        return None
