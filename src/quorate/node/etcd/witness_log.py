"""Remember how far the log of the database member on a witness host went (decision 0130).

The nodes and the witness host itself remember this position. So they find out if the disk of the witness host was
replaced by an older copy.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

from quorate.model.quorum.configuration import QUORUM_VOTER
from quorate.model.quorum.member_log import MemberLog
from quorate.node.config.identity import write_file
from quorate.node.etcd.member_age import load_seen
from quorate.runtime.threads import in_thread
from quorate.wire import seen_logs


class SeenWitnessLog:
    """Stores the newest known log position of the database member on a witness host in a file."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._newest = load_seen(path).get(QUORUM_VOTER)

    async def newest(self, log: MemberLog, *, note: bool) -> MemberLog:
        """Return the newest known log position of the same member. `log` counts as known.

        With `note`, `log` is stored, unless a newer position of the same member is stored already.
        """
        if self._newest is not None and log.is_older_than(self._newest):
            return self._newest
        if note and log != self._newest:
            self._newest = log
            with contextlib.suppress(OSError):  # a full disk must not end this process
                await in_thread(write_file, self._path, seen_logs.encode({QUORUM_VOTER: log}))
        return log
