"""Rename the state folder of a machine that belongs to no cluster any more (design §3 and §8).

No state is deleted. If the state folder is a mount point, it cannot be renamed. The content of a mount point moves into
a new folder inside the state folder. The identity file moves first. Without this file, the machine is not a node any
more, even if the other files are not moved. The sentinel calls this module as its last action, so this module uses only
Python's standard library.
"""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final

from quorate.files.paths import flush_folder
from quorate.files.unit_permissions import block_units
from quorate.node.config.paths import FilePaths

ARCHIVE_PREFIX: Final = "retired-"


def archive_state(file_paths: FilePaths, suffix: str) -> Path:
    """Rename the state folder, and return its new path. Raises OSError.

    The systemd units of the cluster's resources stay blocked, because the cluster may still run them. The keys of
    replicas are removed here, because their resource hosts may have been killed.
    """
    if file_paths.is_machine:
        block_units()
    for folder in file_paths.replica_keys:
        shutil.rmtree(folder, ignore_errors=True)
    state = file_paths.state
    target = _free_path(state.parent, f"{state.name}.{ARCHIVE_PREFIX}{suffix}")
    try:
        state.rename(target)
    except OSError:
        if not state.is_mount():
            raise
    else:
        flush_folder(state.parent)  # otherwise, the machine would be a node again after a power loss
        return target
    inside = _free_path(state, ARCHIVE_PREFIX + suffix)
    inside.mkdir(mode=0o700)
    entries = [entry for entry in state.iterdir() if not entry.name.startswith(ARCHIVE_PREFIX)]
    for entry in sorted(entries, key=lambda entry: entry != file_paths.identity):
        entry.rename(inside / entry.name)
    flush_folder(inside)
    flush_folder(state)
    return inside


def _free_path(folder: Path, name: str) -> Path:
    """Return an unused path in `folder` with this name. If the name is used already, add a number to it."""
    path, number = folder / name, 1
    while path.exists():
        number += 1
        path = folder / f"{name}.{number}"
    return path


def archived_states(file_paths: FilePaths) -> tuple[Path, ...]:
    """Return the renamed state folders from the time when this machine was a node before."""
    beside = file_paths.state.parent.glob(f"{file_paths.state.name}.{ARCHIVE_PREFIX}*")
    return tuple(sorted((*beside, *file_paths.state.glob(f"{ARCHIVE_PREFIX}*"))))
