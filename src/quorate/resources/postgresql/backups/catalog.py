"""Parses pgBackRest's list of backups, and finds the backups and WAL segments on a timeline's history."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from quorate.model.base import LocalValue
from quorate.model.resources.database_jobs import DatabaseBackup
from quorate.resources.postgresql.server.positions import parse_lsn
from quorate.sdk.resource_type import ResourceFailed


class StanzaDatabase(LocalValue, kw_only=True):
    """One PostgreSQL database cluster in a pgBackRest stanza. A major upgrade adds another one."""

    system_id: str
    version: str
    archive: str
    """The name of its directory in the archive."""
    newest_segment: str = ""
    """The name of the highest archived WAL segment."""


class Backup(LocalValue, kw_only=True):
    """One backup. `begin` and `end` are its start and stop LSNs."""

    info: DatabaseBackup
    database: StanzaDatabase
    began_s: float
    begin: int
    end: int
    has_corrupt_pages: bool = False
    tablespaces: Mapping[int, str] = {}
    """The directory of each tablespace, by OID. pgBackRest lists them only when queried for a single backup."""


class BackupCatalog(LocalValue):
    """The databases and backups in a pgBackRest stanza, oldest first. Empty if the stanza does not exist."""

    databases: tuple[StanzaDatabase, ...] = ()
    backups: tuple[Backup, ...] = ()


class TimelineHistory(LocalValue):
    """A timeline, and the LSN at which each of its ancestors ends."""

    timeline: int
    ancestors: Mapping[int, int]

    def contains(self, backup: Backup) -> bool:
        """Return True if the backup lies on this timeline's history."""
        timeline = backup.info.timeline
        end = backup.end if timeline == self.timeline else self.ancestors.get(timeline, -1)
        return self.start_lsn(timeline) <= backup.end <= end

    def start_lsn(self, timeline: int) -> int:
        """Return the LSN at which `timeline` starts. It must be this timeline or an ancestor."""
        return max((end for ancestors, end in self.ancestors.items() if ancestors < timeline), default=0)

    def segments(self, start_lsn: int, end: int, segment_bytes: int) -> Iterator[str]:
        """Yield the names of the WAL segments from `start_lsn` up to, but excluding, the one that contains `end`."""
        for number in range(start_lsn // segment_bytes, end // segment_bytes):
            ancestors = (
                timeline for timeline, last in sorted(self.ancestors.items()) if number < last // segment_bytes
            )
            yield segment_name(next(ancestors, self.timeline), number * segment_bytes, segment_bytes)


def segment_name(timeline: int, lsn: int, segment_bytes: int) -> str:
    """Return the name of the WAL segment that contains an LSN."""
    return f"{timeline:08X}{lsn >> 32:08X}{(lsn & 0xFFFFFFFF) // segment_bytes:08X}"


def segment_start_lsn(file: str, segment_bytes: int) -> int:
    """Return the first LSN of a WAL segment."""
    return (int(file[8:16], 16) << 32) + int(file[16:24], 16) * segment_bytes


def parse_history(timeline: int, text: str) -> TimelineHistory:
    """Parse a timeline history file."""
    lines = (line.split() for line in text.splitlines())
    return TimelineHistory(
        timeline, {int(one[0]): parse_lsn(one[1]) for one in lines if len(one) > 1 and one[0].isdigit()}
    )


def parse_catalog(text: str) -> BackupCatalog:
    """Parse the output of `pgbackrest info` for one stanza. May raise ResourceFailed."""
    try:
        (stanza,) = msgspec.json.decode(text)
        if stanza["status"]["code"] == 99:
            raise ResourceFailed(" ".join(stanza["repo"][0]["status"]["message"].split()))
        newest = {one["database"]["id"]: one["max"] or "" for one in stanza.get("archive", ())}
        databases = {
            one["id"]: StanzaDatabase(
                system_id=str(one["system-id"]),
                version=one["version"],
                archive=f"{one['version']}-{one['id']}",
                newest_segment=newest.get(one["id"], ""),
            )
            for one in sorted(stanza["db"], key=lambda one: one["id"])
        }
        backups = tuple(
            Backup(
                info=DatabaseBackup(
                    name=one["label"],
                    kind={"incr": "incremental", "diff": "differential"}.get(one["type"], one["type"]),
                    ended_s=one["timestamp"]["stop"] + 1.0,  # pgBackRest truncates to whole seconds
                    version=databases[one["database"]["id"]].version,
                    timeline=int(one["archive"]["stop"][:8], 16),
                    size_bytes=one["info"]["size"],
                ),
                database=databases[one["database"]["id"]],
                began_s=one["timestamp"]["start"],
                begin=parse_lsn(one["lsn"]["start"]),
                end=parse_lsn(one["lsn"]["stop"]),
                has_corrupt_pages=bool(one.get("error")),
                tablespaces={int(space["oid"]): space["destination"] for space in one.get("tablespace") or ()},
            )
            for one in stanza["backup"]
            if one["archive"]["stop"] and "lsn" in one  # skip offline backups
        )
    except (ValueError, KeyError, TypeError, IndexError) as problem:
        raise ResourceFailed(f"pgBackRest has not listed its backups: {' '.join(text.split())}") from problem
    return BackupCatalog(tuple(databases.values()), backups)
