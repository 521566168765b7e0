"""Tracks how recent a Redis server's data is, so that the newest replica can be promoted.

The replication offset resets on each restart, so Quorate stores a dataset id and two counters. The *generation*
increases at each promotion. The *mark* increases about once a second while the data changes. The values are embedded in
a Lua function, because Redis persists and replicates functions, and `FLUSHALL` does not delete them.

If a client deletes or replaces the function, the primary writes it again. Until then, the server reports a lower bound
of its replication position, so that it is never preferred to a newer replica.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue, field, replace
from quorate.sdk.replicated_type import ReplicaPosition

READ_STATE_COMMAND: Final = ("FCALL_RO", "quorate_state", "0")
"""The command whose output `parse_state` parses."""
INFO_COMMAND: Final = ("INFO", "replication", "persistence", "keyspace")
"""The command whose output `estimate_redis_state` parses."""
MAX_REPLICA_LAG_S: Final = 3
"""Replicas acknowledge every second. One whose lag exceeds this no longer counts as a follower."""

LUA_LIBRARY_TEMPLATE: Final = """#!lua name=quorate
redis.register_function{{
  function_name = 'quorate_state',
  flags = {{'no-writes', 'allow-stale'}},
  callback = function()
    return '{data} {generation} {mark}\\nsecured:1\\n'
      .. redis.call('INFO', 'replication') .. redis.call('INFO', 'persistence')
  end
}}"""
"""Without `secured:1`, a replica of 1.x would also follow a primary that has no TLS."""
_FIRST_LINE: Final = re.compile(r"([0-9a-f]{32}) ([0-9]{1,18}) ([0-9]{1,18})")


class RedisState(LocalValue, kw_only=True):
    """A Redis server's dataset id, replication position and link status."""

    data: str
    generation: int = 0
    mark: int = 0
    is_lost: bool = False
    """True if the function is missing or was replaced. The real generation and mark may then be higher."""
    offset: int = 0
    """The replication offset: the bytes sent to replicas, or received from the primary, since the start."""
    replid: str = ""
    """The replication ID. It changes whenever a primary starts."""
    changes: int = 0
    """A counter that changes with every write (`rdb_changes_since_last_save`)."""
    is_replica: bool = False
    aof_enabled: bool = True
    """False if the append-only file has been turned off."""
    is_synchronized: bool = False
    """True if the server's link to its primary is up, and the initial sync is complete."""
    is_resyncing: bool = False
    """True during a full resync from the primary."""
    followers: Mapping[str, int] = field(default_factory=dict)
    """The offset that each replica has acknowledged."""

    @property
    def position(self) -> ReplicaPosition:
        """Return the position of the newest change."""
        return ReplicaPosition(self.data, (self.generation, self.mark, self.offset))

    @property
    def stamp(self) -> tuple[str, int, int]:
        """Return the dataset id and the two version counters that Quorate has stored in Redis."""
        return self.data, self.generation, self.mark

    def is_valid_successor_of(self, previous: RedisState) -> bool:
        """Return False if the dataset id changed or the version fell, although the replication ID is unchanged."""
        return self.replid != previous.replid or (self.data == previous.data and self.stamp >= previous.stamp)

    def store_command(self) -> tuple[str, ...]:
        """Return the `FUNCTION LOAD` command that stores the dataset id and version counters in Redis."""
        code = LUA_LIBRARY_TEMPLATE.format(data=self.data, generation=self.generation, mark=self.mark)
        return ("FUNCTION", "LOAD", "REPLACE", code)


def parse_state(text: str) -> RedisState | None:
    """Parse the output of the Redis function `quorate_state`. Return None if a client has replaced the function."""
    try:
        return _parse_state(text)
    except ValueError, KeyError:
        return None


def estimate_redis_state(details: str, known: RedisState | None, stored_identity: str) -> RedisState | None:
    """Estimate a Redis server's replication state after a client has deleted Quorate's Lua function.

    The estimated position is a lower bound. Return None if the server may also have lost its data. `details` is the
    output of INFO, `known` is the last valid state, and `stored_identity` is the dataset id saved on disk.
    """
    state = parse_state(f"{known.data if known else stored_identity} 0 0\n{details}")
    if state is None or (state.is_replica and not state.aof_enabled):
        return None  # after a failed full resync, a replica is in this state and has no data
    if known is not None and known.replid == state.replid:
        return replace(state, is_lost=True, generation=known.generation, mark=known.mark)
    return replace(state, is_lost=True) if known is not None or "keys=" in details else None


def _parse_state(text: str) -> RedisState:
    first, *lines = text.splitlines()
    found = _FIRST_LINE.fullmatch(first)
    if found is None:
        raise ValueError(first)
    data, generation, mark = found.groups()
    values = dict(line.split(":", 1) for line in lines if ":" in line)
    replicas = (
        dict(part.split("=", 1) for part in value.split(","))
        for name, value in values.items()
        if _is_replica_field(name)
    )
    # After a restart, Redis 7 reports offset 0. Redis 8 reports another one, which no primary has confirmed.
    has_only_restarted = values["role"] == "slave" and values.get("repl_backlog_active") == "0"
    return RedisState(
        data=data,
        generation=int(generation),
        mark=int(mark),
        offset=0 if has_only_restarted else _parse_offset(values["master_repl_offset"]),
        replid=values["master_replid"],
        changes=int(values["rdb_changes_since_last_save"]),
        is_replica=values["role"] == "slave",
        aof_enabled=values["aof_enabled"] == "1",
        is_synchronized=values.get("master_link_status") == "up",
        is_resyncing=values.get("master_sync_in_progress") == "1",
        followers={
            one["ip"]: _parse_offset(one["offset"])
            for one in replicas
            if one["state"] == "online" and int(one["lag"]) <= MAX_REPLICA_LAG_S
        },
    )


def _parse_offset(text: str) -> int:
    """Parse a non-negative 63-bit integer, which fits into the cluster's records. May raise ValueError."""
    if not 0 <= int(text) < 1 << 63:
        raise ValueError(text)
    return int(text)


def _is_replica_field(name: str) -> bool:
    return name.startswith("slave") and name.removeprefix("slave").isdecimal()
