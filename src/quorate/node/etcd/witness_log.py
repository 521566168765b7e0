"""Save the Raft log position of a witness host's etcd member on disk.

The nodes and the witness host each keep a copy, to detect that the witness host was restored from an old disk image.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.config.identity import write_file_atomically
from quorate.node.etcd.rollback_guard import load_log_positions
from quorate.runtime.threads import in_thread
from quorate.wire import seen_logs


class WitnessLogPositionFile:
    """Persists the newest known log position of a witness host's etcd member."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._newest = load_log_positions(path).get(QUORUM_RESOURCE_VOTER_ID)

    async def newest(self, log: RaftLogPosition, *, save: bool) -> RaftLogPosition:
        """Return the newer of `log` and the saved Raft log position. If `save` is True, persist the result."""
        if self._newest is not None and log.is_older_than(self._newest):
            return self._newest
        if save and log != self._newest:
            self._newest = log
            with contextlib.suppress(OSError):  # a full disk must not crash this process
                await in_thread(write_file_atomically, self._path, seen_logs.encode({QUORUM_RESOURCE_VOTER_ID: log}))
        return log
