"""Locate the marker files that record which resources were started on this node."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Final

from quorate.runtime import file_status

START_MARKER_SUFFIX: Final = ".json"


def volatile_marker_path(marks: Path, resource_id: str) -> Path:
    """Return the path of a resource's non-persistent start marker, which is writable even on a full disk."""
    return marks / f"{resource_id}.started"


def resources_with_start_marker(directory: Path) -> list[str]:
    """Return the IDs of the resources whose start on this node is recorded in `directory`, newest first."""
    found: dict[str, int] = {}
    for path in file_status.glob(directory, f"*{START_MARKER_SUFFIX}"):
        with contextlib.suppress(OSError):
            found[path.name.removesuffix(START_MARKER_SUFFIX)] = path.stat().st_mtime_ns
    return sorted(found, key=found.__getitem__, reverse=True)
