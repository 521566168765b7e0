"""List the start notes of a node. Resource hosts write them (`resource_host.facilities.start_markers`)."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Final

SUFFIX: Final = ".json"


def marker_path(marks: Path, resource_id: str) -> Path:
    """Return the path of a start note's volatile copy, which needs no disk space and which a reboot deletes."""
    return marks / f"{resource_id}.started"


def noted_resources(directory: Path) -> list[str]:
    """Return the IDs of the resources with a start note, the most recently started first."""
    found: dict[str, int] = {}
    for path in directory.glob(f"*{SUFFIX}"):
        with contextlib.suppress(OSError):
            found[path.name.removesuffix(SUFFIX)] = path.stat().st_mtime_ns
    return sorted(found, key=found.__getitem__, reverse=True)
