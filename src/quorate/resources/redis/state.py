"""What a Redis server knows about its data, in a function that Redis stores and copies together with the data.

Redis counts the bytes that it sends to its replicas. This number begins again after each restart, so it says little
about the data. The primary therefore also writes a *mark* into its data, about once a second, if they have changed. The
marks of a generation rise. A function keeps them, because `FLUSHALL` deletes keys, but no functions.

If somebody removes or replaces the function, the state is *lost*, on the replicas too. The primary writes it again.
Until then, a server reports what it is sure to have, so it never wins against a newer replica that knows its state.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue, field, replace
from quorate.sdk.replicated_type import ReplicaPosition

READ: Final = ("FCALL_RO", "quorate_state", "0")
"""The command that returns the text for `read_state`."""
DETAILS: Final = ("INFO", "replication", "persistence", "keyspace")
"""The command that returns the text for `lost_state`."""
LATE_S: Final = 3
"""Replicas answer every second. If one has been silent for longer, it does not follow any more."""

LIBRARY: Final = """#!lua name=quorate
redis.register_function{{
  function_name = 'quorate_state',
  flags = {{'no-writes', 'allow-stale'}},
  callback = function()
    return '{data} {generation} {mark}\\nsecured:{secured:d}\\n'
      .. redis.call('INFO', 'replication') .. redis.call('INFO', 'persistence')
  end
}}"""
_FIRST_LINE: Final = re.compile(r"([0-9a-f]{32}) ([0-9]{1,18}) ([0-9]{1,18})")


class RedisState(LocalValue, kw_only=True):
    """The data of a server, and how it replicates them."""

    data: str
    generation: int = 0
    mark: int = 0
    is_lost: bool = False
    """True if the function is missing or foreign. The true generation and mark can then be higher."""
    is_secured: bool = False
    """True if the primary has said that all replicas use TLS (`redis.changeover`)."""
    offset: int = 0
    """How many bytes the server has sent to replicas, or got from the primary, since it started."""
    stream: str = ""
    """The identity of the replication stream. It changes whenever a primary starts."""
    changes: int = 0
    """A number that differs if the data have changed."""
    is_replica: bool = False
    is_on_disk: bool = True
    """False if somebody has turned off the file to which Redis writes each change."""
    is_synchronized: bool = False
    """True if the server follows a primary, and has got all its data."""
    is_copying: bool = False
    """True if the server gets a full copy from the primary."""
    followers: Mapping[str, int] = field(default_factory=dict)
    """How many bytes each replica has confirmed."""

    @property
    def position(self) -> ReplicaPosition:
        """Return the position of the newest change."""
        return ReplicaPosition(self.data, (self.generation, self.mark, self.offset))

    @property
    def stamp(self) -> tuple[str, int, int]:
        """Return what only the primary's resource may change: the identity, the generation and the mark."""
        return self.data, self.generation, self.mark

    def can_follow(self, former: RedisState) -> bool:
        """Return False if no primary can have written this state after `former`."""
        return self.stream != former.stream or (self.data == former.data and self.stamp >= former.stamp)

    def library(self) -> tuple[str, ...]:
        """Return the command that stores the identity, the generation and the mark."""
        code = LIBRARY.format(data=self.data, generation=self.generation, mark=self.mark, secured=self.is_secured)
        return ("FUNCTION", "LOAD", "REPLACE", code)


def read_state(text: str) -> RedisState | None:
    """Return the state that a server has reported. Return None if a client has replaced the function by another one."""
    try:
        return _read_state(text)
    except (ValueError, KeyError):
        return None


def lost_state(details: str, known: RedisState | None, noted: str) -> RedisState | None:
    """Return what a server without its function is sure to have. Return None if it may have lost its data, too.

    `known` is the last state since the start of the server. `noted` is the identity that is noted beside the data.
    """
    state = read_state(f"{known.data if known else noted} 0 0\n{details}")
    if state is None or (state.is_replica and not state.is_on_disk):
        return None  # after a failed copy, a replica is in this state and has no data
    if known is not None and known.stream == state.stream:
        return replace(state, is_lost=True, generation=known.generation, mark=known.mark)
    return replace(state, is_lost=True) if known is not None or "keys=" in details else None


def _read_state(text: str) -> RedisState:
    first, *lines = text.splitlines()
    found = _FIRST_LINE.fullmatch(first)
    if found is None:
        raise ValueError(first)
    data, generation, mark = found.groups()
    values = dict(line.split(":", 1) for line in lines if ":" in line)
    replicas = (
        dict(part.split("=", 1) for part in value.split(",")) for name, value in values.items() if _is_one(name)
    )
    # After a restart, Redis 7 reports the offset 0. Redis 8 reports another one, which no primary has confirmed.
    has_only_restarted = values["role"] == "slave" and values.get("repl_backlog_active") == "0"
    return RedisState(
        data=data,
        generation=int(generation),
        mark=int(mark),
        is_secured=values.get("secured") == "1",
        offset=0 if has_only_restarted else _count(values["master_repl_offset"]),
        stream=values["master_replid"],
        changes=int(values["rdb_changes_since_last_save"]),
        is_replica=values["role"] == "slave",
        is_on_disk=values["aof_enabled"] == "1",
        is_synchronized=values.get("master_link_status") == "up",
        is_copying=values.get("master_sync_in_progress") == "1",
        followers={
            one["ip"]: _count(one["offset"])
            for one in replicas
            if one["state"] == "online" and int(one["lag"]) <= LATE_S
        },
    )


def _count(text: str) -> int:
    """Return a number that fits into the records of the cluster. Raise ValueError."""
    if not 0 <= int(text) < 1 << 63:
        raise ValueError(text)
    return int(text)


def _is_one(name: str) -> bool:
    return name.startswith("slave") and name.removeprefix("slave").isdecimal()
