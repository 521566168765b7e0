"""Keeps a restore from filling a disk, which would force a primary on that disk to fail over."""

from __future__ import annotations

import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from quorate.model.text.amounts import format_size
from quorate.sdk.resource_type import ResourceFailed

MAX_RESERVE_BYTES: Final = 1 << 30
"""The upper bound of the free space that a restore leaves on each disk. Below it, the reserve is 5% of the disk."""


def _spare_bytes(directories: Iterable[str]) -> dict[Path, int]:
    places = (
        next(one for one in (path, *path.parents) if one.exists()) for path in map(Path, filter(None, directories))
    )
    disks = {place: shutil.disk_usage(place) for place in {one.stat().st_dev: one for one in places}.values()}
    return {place: disk.free - min(disk.total // 20, MAX_RESERVE_BYTES) for place, disk in disks.items()}


def require_space(directories: Iterable[str], size_bytes: int) -> None:
    """Raise ResourceFailed unless a database of this size fits into these directories."""
    spare = _spare_bytes(directories)
    if (free := max(0, sum(spare.values()))) < (needed := size_bytes * 11 // 10):
        raise ResourceFailed(
            f"a second copy of the database needs {format_size(needed)}, but only {format_size(free)} can be used in "
            f"{', '.join(map(str, spare))}; free some space there"
        )


def require_free_space_reserve(directories: Iterable[str]) -> None:
    """Raise ResourceFailed if a disk is nearly full. Restores poll this, as WAL replay needs unpredictable space."""
    for place, spare in _spare_bytes(directories).items():
        if spare < 0:
            raise ResourceFailed(f"the disk of {place} is nearly full, so the copy was given up; free some space there")
