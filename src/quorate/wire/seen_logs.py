"""The file that records the last known Raft log position of each node's etcd member.

The daemon writes the file.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from quorate.model.quorum.member_log import RaftLogPosition


def encode(seen: Mapping[int, RaftLogPosition]) -> bytes:
    """Serialize the last known Raft log position of each node's etcd member as JSON."""
    return json.dumps(seen, separators=(",", ":")).encode()


def decode(data: bytes) -> dict[int, RaftLogPosition]:
    """Parse the JSON file of etcd members' Raft log positions, by node. Raises ValueError if it is corrupt."""
    try:
        found = json.loads(data)
        return {
            int(node): RaftLogPosition(str(member), int(last_entry)) for node, (member, last_entry) in found.items()
        }
    except (TypeError, AttributeError, ArithmeticError, RecursionError) as problem:
        raise ValueError(str(problem)) from problem
