"""Find the parent cgroup for sandboxes that share the host's PID namespace, if they are safe here (decision 0206)."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path, PurePosixPath

from quorate.adapters import systemd
from quorate.files.cgroups import cgroup_directory, cgroup_of
from quorate.files.mounts import mounts_are_shared
from quorate.sdk.facilities import CannotStart

_lock = asyncio.Lock()
_cached: list[Path | None] = []
"""The cached result, once there is one. All sandboxes of a host must be alike, because they read the same PID files."""


async def sandbox_parent_cgroup() -> Path | None:
    """Return the parent cgroup for sandboxes without a PID namespace, or None if they would be unsafe here.

    They are safe only if systemd kills that whole cgroup when the sentinel, this process's parent, dies. Raises
    CannotStart if systemd cannot be queried.
    """
    async with _lock:
        if not _cached:
            _cached.append(await _find_parent())
    return _cached[0]


async def _find_parent() -> Path | None:
    own = PurePosixPath(cgroup_of())
    unit = next((group for group in (own, *own.parents) if group.suffix == ".service"), None)
    if unit is None or os.geteuid() != 0 or not systemd.is_booted_with_systemd() or not mounts_are_shared():
        return None
    if not (cgroup_directory(str(unit)) / "cgroup.kill").exists():  # cgroup v1, or a kernel before 5.14
        return None
    needed = {"KillMode": "mixed", "SendSIGKILL": "yes", "Delegate": "yes", "MainPID": str(os.getppid())}
    try:
        if await systemd.show_unit_properties(unit.name, *needed) != needed:
            return None
    except systemd.SystemdFailed as problem:
        raise CannotStart(f"systemd does not report the settings of {unit.name}: {problem}") from problem
    return cgroup_directory(str(unit if own == unit else own.parent))
