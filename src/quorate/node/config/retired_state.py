"""Archive the state directory of a machine that has left its cluster (design §3 and §8).

Archiving renames the directory. A mount point cannot be renamed, so its files move to a subdirectory instead.
"""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final

from quorate.files.paths import fsync_directory
from quorate.files.unit_permissions import block_units
from quorate.node.config.paths import FilePaths
from quorate.runtime import file_status

ARCHIVE_PREFIX: Final = "retired-"


def archive_state(file_paths: FilePaths, suffix: str) -> Path:
    """Archive the state directory by renaming it, and return its new path. May raise OSError.

    Also delete leftover replication keys, and block the resources' systemd units on this machine, because other nodes
    may still run those units.
    """
    if file_paths.owns_machine:
        block_units()
    for directory in file_paths.replica_keys:
        shutil.rmtree(directory, ignore_errors=True)
    state = file_paths.state
    target = _unused_path(state.parent, f"{state.name}.{ARCHIVE_PREFIX}{suffix}")
    try:
        state.rename(target)
    except OSError:
        if not state.is_mount():
            raise
    else:
        fsync_directory(state.parent)  # otherwise, the machine would be a node again after a power loss
        return target
    inside = _unused_path(state, ARCHIVE_PREFIX + suffix)
    inside.mkdir(mode=0o700)
    entries = [entry for entry in state.iterdir() if not entry.name.startswith(ARCHIVE_PREFIX)]
    for entry in sorted(entries, key=lambda entry: entry != file_paths.identity):
        entry.rename(inside / entry.name)
    fsync_directory(inside)
    fsync_directory(state)
    return inside


def _unused_path(directory: Path, name: str) -> Path:
    path, number = directory / name, 1
    while file_status.exists(path):
        number += 1
        path = directory / f"{name}.{number}"
    return path


def archived_states(file_paths: FilePaths) -> tuple[Path, ...]:
    """Return the state directories archived from this machine's earlier memberships."""
    beside = file_status.glob(file_paths.state.parent, f"{file_paths.state.name}.{ARCHIVE_PREFIX}*")
    return tuple(sorted((*beside, *file_status.glob(file_paths.state, f"{ARCHIVE_PREFIX}*"))))
