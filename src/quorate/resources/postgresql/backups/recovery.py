"""Point-in-time recovery: restores a backup, and replays archived WAL up to the recovery target.

The result is a stopped standby. The cluster promotes it later, on an unused timeline.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.resources.database_jobs import RestoreTarget
from quorate.resources.postgresql.backups.catalog import Backup, TimelineHistory, segment_name, segment_start_lsn
from quorate.resources.postgresql.backups.repository import BACKUP_RESTORE_TIMEOUT_MS, PGOPTIONS, Repository
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.server.positions import parse_lsn
from quorate.resources.postgresql.server.postmaster import STANDBY_MARKER
from quorate.runtime.shell_scripts import read_script
from quorate.sdk.resource_type import ResourceFailed

RECOVER_SCRIPT: Final = read_script(__file__, "recover")
TRUNCATE_WAL_SCRIPT: Final = read_script(__file__, "cut-wal", STANDBY_MARK=STANDBY_MARKER)
READ_ALL_TABLES_SCRIPT: Final = read_script(__file__, "read-all")
_ISOLATED: Final = {"autovacuum": "off", "fsync": "off", "max_worker_processes": "0", "restore_command": "false"}
"""Without background workers, no subscription or extension job can reach another server."""
_SETTINGS: Final = {
    "archive_cleanup_command": "",
    "archive_mode": "off",
    "datestyle": "ISO",
    "hot_standby": "off",  # so the primary's max_connections etc. do not matter
    "huge_pages": "off",
    "lc_messages": "C",
    "listen_addresses": "",
    "log_checkpoints": "off",
    "log_destination": "stderr",
    "log_line_prefix": "",
    "log_min_messages": "warning",
    "logging_collector": "off",
    "recovery_init_sync_method": "syncfs",
    "recovery_prefetch": "off",
    "recovery_target_action": "shutdown",
    "shared_buffers": "128MB",
    "ssl": "off",
    "timezone": "UTC",
}
"""These override the ALTER SYSTEM settings that the backup contains."""
_REACHED: Final = "shutdown at recovery target"
_NOT_REACHED: Final = "recovery ended before configured recovery target"
CONTROL_DATA_SCRIPT: Final = read_script(__file__, "control-data")


class RecoveryResult(LocalValue, kw_only=True):
    """The WAL position at which replay stopped, and the times of the commits before and after it."""

    timeline: int
    end_lsn: int
    last_commit_s: float
    next_commit_s: float


def format_time(time_s: float) -> str:
    """Format a wall-clock time as UTC."""
    return f"{datetime.fromtimestamp(time_s, UTC):%Y-%m-%d %H:%M:%S} UTC"


class PointInTimeRecovery:
    """Restores one backup into empty directories, and replays the archived WAL. Methods raise ResourceProblem."""

    def __init__(self, repository: Repository, settings: Settings, programs: Path, backup: Backup) -> None:
        self._repository, self._settings, self._programs, self._backup = repository, settings, programs, backup

    async def restore_files(self, tablespaces: Mapping[int, str]) -> None:
        """Restore the backup's files. `tablespaces` remaps its tablespaces to other directories."""
        settings = self._settings
        arguments = [
            f"--set={self._backup.info.name}",
            f"--pg1-path={settings.data_directory}",
            "--type=none",
            "--no-delta",
        ]
        arguments += [f"--tablespace-map={number}={directory}" for number, directory in tablespaces.items()]
        arguments += [f"--link-map=pg_wal={settings.wal_directory}"] if settings.wal_directory else []
        await self._repository.run("--repo=1", *arguments, "restore", limit_ms=BACKUP_RESTORE_TIMEOUT_MS)

    async def replay_wal(self, target: RestoreTarget, history: TimelineHistory, must_reach: int = 0) -> RecoveryResult:
        """Replay the archived WAL along the timelines of `history`, up to the recovery target.

        If `target` names neither a time nor a restore point, replay all WAL. Replay must then reach the LSN
        `must_reach`.
        """
        newest, _ = await self._repository.newest_segment(self._backup.database, history)
        stop = f"name={target.name}"
        if target.time_s:
            stop = f"time={datetime.fromtimestamp(target.time_s, UTC):%Y-%m-%d %H:%M:%S.%f}+00"
        to_end = not (target.time_s or target.name)
        output = await self._run(history.timeline, "lsn=FFFFFFFF/FFFFFFFF" if to_end else stop)
        last_s = _time_after("last completed transaction was at log time", output)
        if to_end and _NOT_REACHED in output and (last := re.search(r"redo done at (\S+)", output)):
            output = await self._run(history.timeline, stop := f"lsn={last[1]}")
        if _NOT_REACHED in output:
            ends = f"its last commit is from {format_time(last_s)}" if last_s else "it has no commit after the backup"
            raise ResourceFailed(f"the archive ends before the target; {ends}; without a target, all of it is restored")
        if _REACHED in output:  # only a stop without a new restartpoint writes the exact end LSN to the control file
            output = await self._run(history.timeline, stop)
        if _REACHED not in output:
            reasons = re.findall(r"(?:FATAL|PANIC|ERROR): +(.*)", output)
            raise ResourceFailed(f"the archive cannot be applied: {'; '.join(reasons) or output.strip()}")
        timeline, end, segment_bytes = await self._recovery_end()
        if newest:  # an ancestor timeline can continue past the branch point
            branch = history.ancestors.get(int(newest[:8], 16), 1 << 64)
            must_reach = max(must_reach, min(segment_start_lsn(newest, segment_bytes), branch - branch % segment_bytes))
        if to_end and end < must_reach:
            before = f"; restore to a time before {format_time(last_s)}" if last_s else ""
            raise ResourceFailed(f"the archive has a gap at {segment_name(timeline, end, segment_bytes)}{before}")
        arguments = (segment_name(timeline, end, segment_bytes), str(end % segment_bytes), str(segment_bytes))
        cut = await self._repository.shell(TRUNCATE_WAL_SCRIPT, self._settings.data_directory, *arguments)
        if cut.exit_code != 0:
            raise ResourceFailed(f"the WAL after the target cannot be cut off: {cut.text}")
        next_s = _time_after(r"stopping before \w+ of transaction \d+, time", output)
        return RecoveryResult(timeline=timeline, end_lsn=end, last_commit_s=last_s, next_commit_s=next_s)

    async def verify(self) -> None:
        """Test a restored copy: start it in isolation and read all tables. The copy is unusable afterwards."""
        arguments = (str(self._programs), self._settings.data_directory, PGOPTIONS, *self._options(_ISOLATED))
        end = await self._repository.shell(
            READ_ALL_TABLES_SCRIPT, *arguments, timeout_ms=BACKUP_RESTORE_TIMEOUT_MS, has_network=False
        )
        if end.exit_code != 0:
            raise ResourceFailed(f"the restored database cannot be read: {end.error}")

    def _options(self, more: Mapping[str, str]) -> list[str]:
        given = self._settings.parameters
        values = _SETTINGS | {
            "dynamic_library_path": given.get("dynamic_library_path", "$libdir"),
            "max_locks_per_transaction": given.get("max_locks_per_transaction", "128"),  # the highest default
            "max_prepared_transactions": given.get("max_prepared_transactions", "1000"),
            "shared_preload_libraries": ", ".join(self._settings.preload),
        }
        return [f"--{name}={value}" for name, value in {**values, **more}.items()]

    async def _run(self, timeline: int, stop: str) -> str:
        settings = self._settings
        fetch = ("/bin/sh", self._repository.wrapper, f"--pg1-path={settings.data_directory}", "--no-archive-async")
        values = {
            # PostgreSQL treats a failure as the end of the archive, unless the exit status is above 125.
            "restore_command": f"{shlex.join(fetch)} archive-get %f %p || exit $(($? == 1 ? 1 : 255))",
            # A numeric timeline needs a history file, which version 1.0.0 did not add to a new repository.
            "recovery_target_timeline": "current" if timeline == self._backup.info.timeline else str(timeline),
        }
        arguments = (*self._options(values), f"--recovery_target_{stop}")
        server = str(self._programs / "postgres")
        end = await self._repository.shell(
            RECOVER_SCRIPT, server, settings.data_directory, *arguments, timeout_ms=BACKUP_RESTORE_TIMEOUT_MS
        )
        return end.output

    async def _recovery_end(self) -> tuple[int, int, int]:
        end = await self._repository.shell(CONTROL_DATA_SCRIPT, str(self._programs), self._settings.data_directory)
        if end.exit_code != 0:
            raise ResourceFailed(f"the state of the restored database cannot be read: {end.error}")
        values = {name: value.strip() for name, _, value in (line.partition(":") for line in end.output.splitlines())}
        timeline, lsn = values["Min recovery ending loc's timeline"], values["Minimum recovery ending location"]
        return int(timeline), parse_lsn(lsn), int(values["Bytes per WAL segment"])


def _time_after(pattern: str, messages: str) -> float:
    found = re.search(rf"{pattern} (\d\S+ \S+)", messages)
    return datetime.fromisoformat(found[1]).timestamp() if found else 0.0
