"""The Raft log position of a node's etcd member, used to detect a disk that was rolled back."""

from __future__ import annotations

from typing import NamedTuple


class RaftLogPosition(NamedTuple):
    """The position of the Raft log on an etcd member's disk.

    A position that is lower than before means that the disk was restored from a backup or snapshot.
    """

    member: str
    """The etcd member ID. A rebuilt member has a new one."""
    last_entry: int

    def is_older_than(self, other: RaftLogPosition) -> bool:
        """Return True if this log lacks entries that the same member had when `other` was read."""
        return self.member == other.member and self.last_entry < other.last_entry
