"""Restores a backup: beside the data folder for a person, or into the data folder as the copy of a replica."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from quorate.files.paths import locate_file
from quorate.model.amounts import size_text
from quorate.model.base import encode
from quorate.model.resources.database_jobs import FoundData, RestoreTarget
from quorate.resources.postgresql.backups.catalog import Backup, Catalog, Database, History
from quorate.resources.postgresql.backups.other_data import WRITE_ORIGIN, Origin, OtherData
from quorate.resources.postgresql.backups.recovery import Recovery, time_text
from quorate.resources.postgresql.backups.repository import LONG_LIMIT_MS, Repository
from quorate.resources.postgresql.copies import EMPTY
from quorate.resources.postgresql.folders import INCOMPLETE, Folders
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.positions import PrimaryState
from quorate.resources.postgresql.programs import find_programs
from quorate.sdk.replicated_type import ReplicaPosition
from quorate.sdk.resource_type import ResourceFailed, ResourceProblem

RESTORED: Final = "restored-"
"""With the id of its job, this is the end of the name of each folder that a restore makes."""


class Restores:
    """Makes the restores of one node. All functions raise ResourceProblem."""

    def __init__(self, repository: Repository, folders: Folders, other: OtherData) -> None:
        self._repository, self._folders, self._other = repository, folders, other

    async def plan(self, catalog: Catalog, target: RestoreTarget) -> tuple[Backup, int]:
        """Return the backup and the timeline for a restore that cannot harm the present data. Change nothing."""
        backup, timeline = await self._choose(catalog, target)
        (backup,) = (await self._repository.catalog(backup.shown.name)).backups
        await self._other.on_disk(lambda: _require_tablespaces(self._repository.settings, backup))
        await self._other.on_disk(lambda: _require_room(self._repository.settings, backup))
        return backup, timeline

    async def beside_data(self, job: str, target: RestoreTarget, say: Callable[[str], None]) -> FoundData:
        """Restore into new folders. Only one such restore may run at a time."""
        settings, catalog = self._repository.settings, await self._repository.catalog()
        await self._drop_unfinished(settings)
        backup, timeline = await self.plan(catalog, target)
        there = _beside(settings, job)
        tablespaces = {
            number: f"{re.sub(f'/{RESTORED}[^/]*$', '', folder)}/{RESTORED}{job}"
            for number, folder in backup.tablespaces.items()
        }
        recovery = await self._recovery(there, backup)
        if await self._other.on_disk(Path(there.data_folder).exists):
            raise ResourceFailed(f"{there.data_folder} exists already")
        await self._folders.begin_copy(there, tablespaces.values())
        try:
            say(f"restoring backup {backup.shown.name}")
            await recovery.copy_files(tablespaces)
            say("applying the archive")
            done = await recovery.apply_log(replace(target, timeline=timeline))
            used = max([timeline, *[await self._newest_timeline(one) for one in catalog.databases]])
            end = await self._repository.shell(
                WRITE_ORIGIN, there.data_folder, encode(Origin(used_timeline=used)).decode()
            )
            if end.exit_code != 0:
                raise ResourceFailed(f"{there.data_folder} cannot be written: {end.text}")
        except ResourceProblem:
            with contextlib.suppress(ResourceProblem):
                await self._drop_unfinished(settings)
            raise
        await self._folders.end_copy(there)
        return FoundData(
            folder=there.data_folder,
            version=backup.shown.version,
            backup=backup.shown.name,
            last_commit_s=done.last_commit_s,
            next_commit_s=done.next_commit_s,
        )

    async def as_copy(self, primary: PrimaryState, *, only_present_timeline: bool) -> ReplicaPosition:
        """Restore the newest backup of a primary into the empty data folder. Return the position of this copy."""
        history = History(primary.generation, {} if only_present_timeline else primary.earlier)
        backups = (await self._repository.catalog()).backups
        fitting = [one for one in backups if one.database.data == primary.data and history.contains(one)]
        if not fitting:
            raise ResourceFailed("the repository has no backup of the primary's data yet")
        recovery = await self._recovery(self._repository.settings, fitting[-1])
        await recovery.copy_files({})
        done = await recovery.apply_log(RestoreTarget(timeline=primary.generation))
        return ReplicaPosition(primary.data, (done.timeline, done.end))

    async def _recovery(self, settings: Settings, backup: Backup) -> Recovery:
        named = replace(settings, data_folder=f"backup {backup.shown.name}")  # for the text of an error
        programs = await self._other.on_disk(lambda: find_programs(named, backup.shown.version))
        return Recovery(self._repository, settings, programs, backup)

    async def _choose(self, catalog: Catalog, target: RestoreTarget) -> tuple[Backup, int]:
        """Return the newest backup from which the target can be reached, and the timeline that leads there."""
        backups = [one for one in catalog.backups if target.backup in {"", one.shown.name}]
        if not backups:
            raise ResourceFailed(f"the repository has no backup {target.backup}".rstrip())
        if target.time_s:
            first_s = min(one.shown.ended_s for one in backups)
            if target.time_s < first_s:
                raise ResourceFailed(f"no backup has ended before this time; the earliest is {time_text(first_s)}")
            backups = [one for one in backups if one.shown.ended_s <= target.time_s]
        elif not target.backup:
            backups = [one for one in backups if one.database == catalog.databases[-1]]
        histories = dict[str, History]()
        for backup in reversed(backups):
            database = backup.database
            if database.archive not in histories:
                timeline = target.timeline or await self._newest_timeline(database)
                histories[database.archive] = await self._repository.history(database, timeline)
            if histories[database.archive].contains(backup):
                return backup, histories[database.archive].timeline
        raise ResourceFailed("no such backup leads to this timeline; list the backups, and name one with its timeline")

    async def _newest_timeline(self, database: Database) -> int:
        names = (database.newest_file, *await self._repository.archived(database))
        return max((int(name[:8], 16) for name in names if re.match("[0-9A-F]{8}", name)), default=1)

    async def _drop_unfinished(self, settings: Settings) -> None:
        """Delete what restores have left that have failed, or were interrupted."""
        data = Path(settings.data_folder)
        begin = f"{data.name}.{RESTORED}"
        for note in await self._other.on_disk(lambda: list(data.parent.glob(f"{begin}*{INCOMPLETE}"))):
            job = note.name.removeprefix(begin).removesuffix(INCOMPLETE)
            there = _beside(settings, job)
            # The log can have linked a tablespace that another folder uses.
            folders = [folder for folder in await self._folders.begin_copy(there) if folder.endswith(RESTORED + job)]
            await self._repository.shell(EMPTY, *folders, limit_ms=LONG_LIMIT_MS)
            await self._other.on_disk(partial(_remove_empty, folders))
            await self._folders.end_copy(there)


def _beside(settings: Settings, job: str) -> Settings:
    data, log = (folder and f"{folder}.{RESTORED}{job}" for folder in (settings.data_folder, settings.wal_folder))
    return replace(settings, data_folder=data, wal_folder=log)


def _remove_empty(folders: list[str]) -> None:
    for folder in folders:
        with contextlib.suppress(FileNotFoundError), locate_file(folder, follow=False) as place:
            os.rmdir(place.name, dir_fd=place.folder)


def _require_room(settings: Settings, backup: Backup) -> None:
    """Refuse a restore that would fill the disks of the replica. A primary would then have to leave this node."""
    places = (Path(folder) for folder in (settings.data_folder, *backup.tablespaces.values()))
    present = (next(one for one in (place, *place.parents) if one.exists()) for place in places)
    free = sum({one.stat().st_dev: shutil.disk_usage(one).free for one in present}.values())
    if free < (needed := backup.shown.size_bytes * 11 // 10):
        raise ResourceFailed(
            f"a second copy of the database needs {size_text(needed)}, but only {size_text(free)} are free; "
            "make room, or restore on another node"
        )


def _require_tablespaces(settings: Settings, backup: Backup) -> None:
    """Refuse a restore whose log could create a tablespace that exists. It would write into other data."""
    data = Path(settings.data_folder)
    for link in sorted(data.parent.glob(f"{data.name}*/pg_tblspc/*")):
        is_beside = link.parents[1] == data or link.parents[1].name.startswith(f"{data.name}.")
        if is_beside and link.is_symlink() and link.exists() and link.name not in map(str, backup.tablespaces):
            raise ResourceFailed(
                f"backup {backup.shown.name} lacks the tablespace in {link.readlink()}, and its archive would "
                "overwrite it; choose a later backup, or stop the group and rename this folder"
            )
