"""Preserves logical replication slots across a failover, and keeps stale slots from filling a disk.

From PostgreSQL 17, standbys synchronize the logical slots that have the option `failover`. This requires a physical
slot on the primary for each standby. The primary sends a change to logical subscribers only after all synchronous
standbys have received it, so no subscriber is ever ahead of the next primary.
"""

from __future__ import annotations

import contextlib
from typing import Final

from quorate.model.text.amounts import format_size
from quorate.resources.postgresql.config.configuration import SLOT_PREFIX
from quorate.resources.postgresql.server.postmaster import Server
from quorate.resources.postgresql.server.session import QueryRejected
from quorate.runtime.clock import unfrozen_time_s
from quorate.sdk.resource_type import Context

INACTIVE_SLOT_TIMEOUT_S: Final = 30.0
"""The primary drops a standby's slot after it has been inactive for this long, because it would hold back VACUUM."""

_SLOTS: Final = "pg_replication_slots AS slot, to_jsonb(slot) AS newer"
"""`newer` also has the columns that older versions lack."""
PRIMARY_SLOTS_QUERY: Final = f"""SELECT slot_name, active,
slot_type, newer->>'failover' = 'true',
wal_status = 'lost', pg_current_wal_lsn() - restart_lsn, safe_wal_size FROM {_SLOTS}
WHERE NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_' ORDER BY 1"""  # noqa: S608 - all words are our own
"""Lists the primary's slots, except the pg_…_sync_… ones that a subscription uses while it copies a table."""
FAILOVER_SLOTS_QUERY: Final = f"""SELECT slot_name FROM {_SLOTS}
WHERE newer->>'failover' = 'true' AND NOT temporary AND newer->>'invalidation_reason' IS NULL"""  # noqa: S608 - our own
SLOTS_DROPPED_MARKER: Final = "quorate.own-slots"
"""A file in the data directory of a standby whose slots are all younger than its last time as primary."""
MARK_SLOTS_DROPPED_SQL: Final = f"""DO $$ BEGIN
EXECUTE format('COPY (SELECT) TO %L', current_setting('data_directory') || '/{SLOTS_DROPPED_MARKER}'); END $$"""
DROP_STALE_SLOTS_SQL: Final = f"""SELECT slot_name, pg_drop_replication_slot(slot_name) FROM {_SLOTS}
WHERE NOT active AND newer->>'synced' IS DISTINCT FROM 'true'
AND (newer->>'failover' = 'true' OR (pg_stat_file('{SLOTS_DROPPED_MARKER}', true)).size IS NULL)"""  # noqa: S608 - our own


def create_slot_sql(name: str) -> str:
    """Return the SQL that creates a standby's physical replication slot on the primary, if the slot is missing."""
    return f"""DO $$ BEGIN
IF NOT pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '{name}') THEN
    PERFORM pg_create_physical_replication_slot('{name}', true);
END IF; END $$"""


class SlotManager:
    """The replication slots of one server. All methods raise QueryFailed."""

    def __init__(self, context: Context, server: Server) -> None:
        self._context, self._server = context, server
        self._unused_since_s: dict[str, float] = {}
        self.local_slots: tuple[str, ...] = ()
        """The usable logical slots that no standby copies, as of the last check on the primary."""

    async def maintain_on_primary(self) -> str:
        """Drop the replication slots of absent standbys. Return warnings about user-created slots, or "" if none."""
        now_s, problems = unfrozen_time_s(), list[str]()
        previous, self._unused_since_s = self._unused_since_s, {}
        rows = await self._server.query(PRIMARY_SLOTS_QUERY)
        # From version 19, a server without `logical_replication` can have logical slots, too. No standby copies them.
        copied = {name for name, _, _, fails_over, *_ in rows if fails_over == "t" and self._server.syncs_slots}
        logical = (name for name, _, kind, _, is_lost, *_ in rows if kind == "logical" and is_lost != "t")
        self.local_slots = tuple(name for name in logical if name not in copied)
        for name, is_active, _, _, is_lost, held, room in rows:
            if name.startswith(SLOT_PREFIX):
                if is_active == "f":
                    since_s = self._unused_since_s[name] = previous.get(name, now_s)
                    if is_lost == "t" or now_s - since_s >= INACTIVE_SLOT_TIMEOUT_S:
                        await self._server.query(f"SELECT pg_drop_replication_slot('{name}')")
            elif is_lost == "t":
                problems.append(f"the slot {name} has lost its WAL; drop it, and set up its client again")
            elif is_active == "f" and held and room and int(held) > int(room):
                size = format_size(int(held))
                problems.append(
                    f"no client uses the slot {name}, which holds {size} of WAL; drop it if it is forgotten"
                )
        return "; ".join(problems)

    async def drop_stale_slots(self) -> None:
        """Drop the inactive slots that a standby has kept from its time as primary. They would retain WAL forever."""
        for name, _ in await self._server.query(DROP_STALE_SLOTS_SQL):
            if not name.startswith(SLOT_PREFIX):
                self._context.log(f"dropping the slot {name}, because another node has the primary", level="warning")
        with contextlib.suppress(QueryRejected):  # a full disk must not keep the standby from following
            await self._server.query(MARK_SLOTS_DROPPED_SQL)

    async def unsynced_slots(self, primary_slots: list[str]) -> str:
        """Return a warning that lists the `primary_slots` missing on this standby, or "" if none is missing."""
        names = sorted(set(primary_slots) - {name for (name,) in await self._server.query(FAILOVER_SLOTS_QUERY)})
        if not names:
            return ""
        return (
            f"it has no copy of the logical slots {', '.join(names)} yet, so a failover to it would lose them; "
            "PostgreSQL completes a copy when the subscriber has confirmed newer changes"
        )
