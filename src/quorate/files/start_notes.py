"""List the start notes of a node. Resource hosts write them (`resource_host.facilities.start_notes`)."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Final

SUFFIX: Final = ".json"


def mark_path(marks: Path, resource_id: str) -> Path:
    """Return the path of the copy of a start note that a reboot deletes, and that needs no room on a disk."""
    return marks / f"{resource_id}.started"


def noted_resources(folder: Path) -> list[str]:
    """Return the ids of the resources with a start note, the last one that was started first."""
    found: dict[str, int] = {}
    for path in folder.glob(f"*{SUFFIX}"):
        with contextlib.suppress(OSError):
            found[path.name.removesuffix(SUFFIX)] = path.stat().st_mtime_ns
    return sorted(found, key=found.__getitem__, reverse=True)
