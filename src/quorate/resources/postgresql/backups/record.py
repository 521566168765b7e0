"""Stores a PostgreSQL resource's backup state in the cluster database. Only the primary writes the state."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from typing import TypedDict, Unpack

from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.model.resources.database_jobs import BACKUP_WRITE_PERMISSION_KEY
from quorate.sdk.resource_type import Context, ResourceFailed
from quorate.sdk.stored_values import NotStored


class BackupRecord(Value, frozen=True, kw_only=True):
    """The backup state of one PostgreSQL resource, for the repository that `location` identifies.

    Times are Unix timestamps; 0 means never.
    """

    writer: str = ""
    """The random id that identifies this resource to the backup repository. It is stored only here, so a copy of the
    data or of the configuration cannot impersonate the resource."""
    location: str = ""
    only_reads: bool = False
    timeline: int = 0
    """The last timeline on which this resource wrote to the backup repository."""
    backup: str = ""
    backup_s: float = 0.0
    verified_s: float = 0.0
    verify_began_s: float = 0.0
    verify_failed_s: float = 0.0
    loss: str = ""
    """A description of the backups or WAL that the repository has lost since the last scheduled or manual backup."""

    def for_location(self, location: str) -> BackupRecord:
        """Return this record if it describes the repository at `location`, else a blank one with the same `writer`."""
        return self if location == self.location else BackupRecord(writer=self.writer, location=location)


class BackupRecordChanges(TypedDict, total=False):
    """New values for fields of `BackupRecord`."""

    only_reads: bool
    timeline: int
    backup: str
    backup_s: float
    verified_s: float
    verify_began_s: float
    verify_failed_s: float
    loss: str


class BackupRecordStore:
    """Stores a resource's backup state in the cluster database. A cache keeps backups running if etcd is down."""

    def __init__(self, context: Context) -> None:
        self.value: BackupRecord | None = None
        self._context = context
        self._stored: BackupRecord | None = None
        self._token: int | None = None
        """The resource's fencing token at the time when this node, as primary, loaded the record."""
        self._lock = asyncio.Lock()

    async def read(self) -> BackupRecord:
        """Read the resource's backup state from the cluster database. May raise ResourceFailed."""
        try:
            stored = await self._context.stored_values.read(BACKUP_WRITE_PERMISSION_KEY)
            return decode(stored, BackupRecord) if stored else BackupRecord()
        except CorruptData:
            return BackupRecord()
        except NotStored as problem:
            raise ResourceFailed(f"the record of the backups cannot be read: {problem}") from problem

    async def refresh(self) -> BackupRecord:
        """Reload and cache the backup state that the primary has stored. May raise ResourceFailed."""
        self.value, self._token = await self.read(), None
        return self.value

    async def acquire(self) -> BackupRecord:
        """Return the backup state for use by the primary. May raise ResourceFailed.

        The first call generates and stores a random id that identifies this resource as the backup repository's writer.
        """
        if self.value is None or self._token != self._context.token:
            record = await self.read()
            if not record.writer:
                record = replace(record, writer=secrets.token_hex(8))
                try:
                    await self._context.stored_values.write(BACKUP_WRITE_PERMISSION_KEY, encode(record))
                except NotStored as problem:
                    raise ResourceFailed(f"the record of the backups cannot be written: {problem}") from problem
            self.value, self._stored, self._token = record, record, self._context.token
        return self.value

    async def update(self, location: str, **fields: Unpack[BackupRecordChanges]) -> None:
        """Update fields of the backup state in the cluster database. If the write fails, the next call retries it."""
        async with self._lock:
            self.value = record = replace((await self.acquire()).for_location(location), **fields)
            if record != self._stored:
                self._stored = None  # a failed write may still be applied
                with contextlib.suppress(NotStored):
                    await self._context.stored_values.write(BACKUP_WRITE_PERMISSION_KEY, encode(record))
                    self._stored = record
