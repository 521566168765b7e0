"""Write and read backup files, and prune old scheduled backups.

Writes are atomic: a temporary file is fsynced, read back, verified and then renamed (`files.paths`). So an interrupted
write never leaves an incomplete file under the backup's final name.
"""

from __future__ import annotations

import contextlib
import os
import re
from pathlib import Path
from typing import Final

from quorate.files.paths import locate_file, open_regular_file, write_file
from quorate.model.backup.archive import BackupManifest
from quorate.model.problems import Problem, Refused, error
from quorate.runtime import file_status

BACKUP_FILE_SUFFIX: Final = ".tar"
MAX_BACKUP_BYTES: Final = 512 << 20


def backup_name(manifest: BackupManifest) -> str:
    """Return a backup's file name, built from the cluster name, the time and the database revision."""
    cluster = re.sub(r"[^A-Za-z0-9-]+", "_", manifest.cluster_name) or "cluster"
    at = re.sub(r"[^0-9TZ]", "", manifest.at.partition(".")[0]) + "Z"
    return f"quorate-{cluster}-{at}-r{manifest.generation}.{manifest.revision}{BACKUP_FILE_SUFFIX}"


def check_backup_target(target: Path) -> list[Problem]:
    """Check that a backup can be written to `target`. Return the problems, or an empty list."""
    directory = target if file_status.is_dir(target) else target.parent
    if not file_status.is_dir(directory):
        return [error("backup_directory_missing", where=str(target), directory=directory)]
    if file_status.exists(target) and not file_status.is_dir(target) and not file_status.is_file(target):
        return [error("backup_target_unusable", where=str(target), target=target)]
    if not os.access(directory, os.W_OK | os.X_OK):
        return [error("backup_directory_read_only", where=str(target), directory=directory)]
    return []


def write_backup(target: Path, manifest: BackupManifest, data: bytes) -> Path:
    """Write a backup to a file or directory, and return its path. Raises Refused, leaving no partial file."""
    problems = check_backup_target(target)
    if problems:
        raise Refused(problems)
    path = target / backup_name(manifest) if file_status.is_dir(target) else target
    try:
        with locate_file(str(path.absolute()), follow=False) as location:
            write_file(location.directory, location.name, data)
    except OSError as problem:
        why = problem.strerror or problem
        raise Refused([error("backup_not_written", where=str(path), file=path, problem=why)]) from problem
    return path


def read_backup(path: Path) -> bytes:
    """Return the bytes of a backup file. May raise Refused."""
    try:
        with locate_file(str(path.absolute())) as location:
            descriptor = open_regular_file(location.directory, location.name, os.O_RDONLY)
        with os.fdopen(descriptor, "rb") as file:
            size_bytes = os.fstat(descriptor).st_size
            if size_bytes > MAX_BACKUP_BYTES:
                raise Refused([error("backup_file_too_large", where=str(path), file=path, maximum=MAX_BACKUP_BYTES)])
            return file.read(size_bytes)
    except OSError as problem:
        why = problem.strerror or problem
        raise Refused([error("backup_unreadable", where=str(path), file=path, problem=why)]) from problem


PARTIAL_FILE_MAX_AGE_S: Final = 3600.0
"""Age in seconds after which a partial file is removed, because its writer must have died."""


def scheduled_backup_name(manifest: BackupManifest) -> str:
    """Return the file name for a scheduled backup, built from cluster ID, time and database revision."""
    at = re.sub(r"[^0-9TZ]", "", manifest.at.partition(".")[0]) + "Z"
    return f"quorate-scheduled-{manifest.cluster_id}-{at}-r{manifest.generation}.{manifest.revision}.tar"


def remove_old_backups(directory: Path, cluster_id: str, keep: int, now_s: float) -> tuple[Path, ...]:
    """Delete stale partial files, and all scheduled backups except the newest `keep`. Return the deleted paths.

    Manual backups and those of other clusters are never deleted. Backups are ordered by database revision, because the
    nodes' clocks may differ. May raise OSError.
    """
    own = re.compile(rf"quorate-scheduled-{re.escape(cluster_id)}-[0-9T]+Z-r(\d+)\.(\d+)\.tar")
    partial = re.compile(rf"\.{own.pattern}\.[0-9a-f]+\.partial")
    whole, removed = list[tuple[int, int, str]](), list[Path]()
    for path in directory.iterdir():
        if file_status.is_symlink(path) or not file_status.is_file(path):
            continue
        found = own.fullmatch(path.name)
        if found is not None:
            whole.append((int(found[1]), int(found[2]), path.name))
        elif partial.fullmatch(path.name) and now_s - path.stat().st_mtime > PARTIAL_FILE_MAX_AGE_S:
            removed.append(path)
    surplus = sorted(whole)[: max(0, len(whole) - keep)]
    removed += [directory / name for _, _, name in surplus]
    for path in removed:
        # In a shared directory, another node may have removed the file.
        with contextlib.suppress(FileNotFoundError), locate_file(str(path), follow=False) as location:
            os.unlink(location.name, dir_fd=location.directory)
    return tuple(removed)
