"""Store the ticket and the survivor record of a node in a fenced pair."""

from __future__ import annotations

import asyncio
import contextlib

from quorate.files.paths import fsync_directory
from quorate.model.base import CorruptData, decode, encode
from quorate.model.cluster.fenced_pair import PairTicket, SurvivorRecord
from quorate.node.config.identity import write_file_atomically
from quorate.node.config.paths import FilePaths
from quorate.runtime import file_status
from quorate.runtime.threads import in_thread


class PairState:
    """This node's ticket in `/run`, and its survivor record on the disk. It never has both."""

    def __init__(self, file_paths: FilePaths, boot_id: str) -> None:
        """Load both. A damaged file counts as missing, which can only cost a right."""
        self._paths = file_paths
        self.ticket: PairTicket | None = None
        self.survivor: SurvivorRecord | None = None
        self._writing = asyncio.Lock()
        self._is_synced = False
        """False at first, because the previous daemon may have exited before its `fsync`."""
        with contextlib.suppress(FileNotFoundError, CorruptData):
            ticket = decode(file_paths.pair_ticket.read_bytes(), PairTicket)
            self.ticket = ticket if ticket.boot_id == boot_id else None
        if file_status.exists(file_paths.pair_survivor):
            self.save_ticket(None)
            with contextlib.suppress(CorruptData):
                self.survivor = decode(file_paths.pair_survivor.read_bytes(), SurvivorRecord)

    def save_ticket(self, ticket: PairTicket | None) -> None:
        """Replace or destroy the ticket. After an OSError it is destroyed, so that no daemon reads an outdated one."""
        path, self.ticket = self._paths.pair_ticket, None
        try:
            if ticket is not None:
                draft = path.with_suffix(".new")
                draft.touch(0o600)
                draft.write_bytes(encode(ticket))
                draft.replace(path)
                self.ticket = ticket
        finally:
            if self.ticket is None:
                path.unlink(missing_ok=True)

    def set_survivor(self, record: SurvivorRecord | None) -> None:
        """Replace the survivor record, and give the ticket up. Do not act on that before `sync` has returned."""
        self.ticket, self.survivor, self._is_synced = None, record, False

    async def sync(self) -> None:
        """Make the survivor record, or its absence, durable. May raise OSError.

        There is no timeout, because a late write could put a record beside a new ticket.
        """
        async with self._writing:
            while not self._is_synced:
                await in_thread(save_survivor_record, self._paths, record := self.survivor)
                self._is_synced = record == self.survivor

    async def discard(self) -> None:
        """Give up both rights, because this node's etcd member no longer has the cluster's data. May raise OSError."""
        if self.ticket is not None or self.survivor is not None:
            self.save_ticket(None)
            self.set_survivor(None)
        await self.sync()


def save_survivor_record(file_paths: FilePaths, record: SurvivorRecord | None) -> None:
    """Sync a survivor record and then destroy the ticket, or sync the record's removal. May raise OSError."""
    if record is None:
        file_paths.pair_survivor.unlink(missing_ok=True)
        fsync_directory(file_paths.state)
    else:
        write_file_atomically(file_paths.pair_survivor, encode(record))
        file_paths.pair_ticket.unlink(missing_ok=True)
