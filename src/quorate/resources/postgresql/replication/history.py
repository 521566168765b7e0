"""Fills gaps in the sequence of timeline history files in the user's WAL archive.

PostgreSQL finds the newest timeline by counting up, and silently stops at the first missing history file. Quorate uses
a new timeline ID for each promotion attempt, so a failed promotion leaves a gap. A primary that is lost before it has
archived its history file also leaves a gap.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

from quorate.resources.postgresql.server import statements
from quorate.resources.postgresql.server.postmaster import Server
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.resource_type import Context, ResourceFailed

MAX_ARCHIVE_REJECTIONS: Final = 3
"""If the archive rejects a file this often while accepting others, it is assumed to have that file already."""
QUEUE_HISTORY_FILE_SCRIPT: Final = read_script(__file__, "offer-history")


def history_file_name(timeline: int) -> str:
    """Return the name of a timeline's history file."""
    return f"{timeline:08X}.history"


def derive_history_file(history: str, timeline: int) -> str:
    """Return a history file for an earlier `timeline`, by truncating the current timeline's `history`.

    If `timeline` is not an ancestor of the current timeline, the file only fills a gap in the timeline numbers.
    """
    lines = (line for line in history.splitlines() if (fields := line.split()) and fields[0].isdigit())
    return "\n".join(f"{line}\n" for line in lines if int(line.split()[0]) < timeline)


class HistoryArchiver:
    """Queues missing timeline history files for a newly promoted primary's archiver, until all are archived."""

    def __init__(self, context: Context, server: Server, generation: int) -> None:
        self._context, self._server, self._generation = context, server, generation
        self._missing: set[int] | None = None
        """The timelines whose files the archive may lack. None until the database has been queried."""
        self._offered_at: dict[int, int] = {}
        """For each file that is queued for the archiver: the archiver's `failed_count` when it was queued."""
        self._refused_at: dict[int, int] = {}
        """For each withdrawn file: the archiver's `archived_count` when it was withdrawn."""
        self._refusals = Counter[int]()
        self._is_done = False

    async def poll(self) -> None:
        """Queue missing history files, and check the queued ones. May raise QueryFailed or ResourceFailed."""
        if self._is_done:
            return
        rows = await self._server.query(statements.archiver_status_query(history_file_name(self._generation)))
        if not rows:  # only a restart turns archiving on
            self._is_done = True
            return
        complete_until, archived, failed, last_failed, listed, history = rows[0]
        marks = set(listed.split())
        if self._missing is None:
            self._missing = set(range(max(int(complete_until or self._generation), 1) + 1, self._generation + 1))
            if f"{history_file_name(self._generation)}.done" in marks:
                self._missing.discard(self._generation)
        for timeline in sorted(self._missing):
            if timeline not in self._offered_at:
                if self._refused_at.get(timeline) != int(archived):
                    await self._offer(timeline, history, is_marked=f"{history_file_name(timeline)}.ready" in marks)
                    self._offered_at[timeline] = int(failed)
            elif f"{history_file_name(timeline)}.ready" not in marks:
                self._missing.remove(timeline)
            elif timeline == self._generation:
                pass  # no other node can have archived this file
            elif last_failed == history_file_name(timeline) and int(failed) != self._offered_at[timeline]:
                await self._withdraw(timeline, int(archived))
        if self._missing:
            return
        await self._server.query(statements.record_archived_timeline_sql(self._generation))
        self._is_done = True

    async def _offer(self, timeline: int, history: str, *, is_marked: bool) -> None:
        if not is_marked:
            directory, text = self._server.settings.data_directory, derive_history_file(history, timeline)
            result = await self._server.run(
                *shell_command(QUEUE_HISTORY_FILE_SCRIPT, directory, history_file_name(timeline), text)
            )
            if result.exit_code != 0:
                raise ResourceFailed(
                    f"{history_file_name(timeline)} cannot be prepared for the archive: {result.error}"
                )
            await self._server.query(statements.RELOAD_SQL)  # otherwise the archiver sleeps for up to a minute

    async def _withdraw(self, timeline: int, archived: int) -> None:
        """Remove a history file from the archive queue, so that endless retries of that file do not block archiving."""
        assert self._missing is not None
        name, directory = history_file_name(timeline), self._server.settings.data_directory
        await self._server.run("/bin/rm", "-f", f"{directory}/pg_wal/archive_status/{name}.ready")
        await self._server.query(statements.RELOAD_SQL)
        del self._offered_at[timeline]
        self._refused_at[timeline] = archived
        self._refusals[timeline] += 1
        if self._refusals[timeline] >= MAX_ARCHIVE_REJECTIONS:
            self._missing.remove(timeline)
            self._context.log(
                f"the archive takes other files, but refuses {name}; check that it has this file already, because a "
                "restore needs it",
                level="warning",
            )
