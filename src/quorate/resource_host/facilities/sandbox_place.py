"""Find out if machine sandboxes are safe on this node, and where their control groups belong (decision 0206)."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path, PurePosixPath

from quorate.adapters import systemd
from quorate.files.control_groups import control_group_folder, control_group_of
from quorate.files.mounts import mounts_are_shared
from quorate.sdk.facilities import CannotStart

_asking = asyncio.Lock()
_answer: list[Path | None] = []
"""The answer, as soon as there is one. All sandboxes of a host must be alike, because they read the same pid files."""


async def parent_of_sandboxes() -> Path | None:
    """Return the control group below which this resource host may make machine sandboxes. Raises CannotStart.

    Return None unless systemd kills this whole control group as soon as the parent of this process, the sentinel, dies.
    """
    async with _asking:
        if not _answer:
            _answer.append(await _find_parent())
    return _answer[0]


async def _find_parent() -> Path | None:
    own = PurePosixPath(control_group_of())
    unit = next((group for group in (own, *own.parents) if group.suffix == ".service"), None)
    if unit is None or os.geteuid() != 0 or not systemd.is_running() or not mounts_are_shared():
        return None
    if not (control_group_folder(str(unit)) / "cgroup.kill").exists():  # version 1, or a kernel before 5.14
        return None
    needed = {"KillMode": "mixed", "SendSIGKILL": "yes", "Delegate": "yes", "MainPID": str(os.getppid())}
    try:
        if await systemd.show(unit.name, *needed) != needed:
            return None
    except systemd.SystemdFailed as problem:
        raise CannotStart(f"systemd does not report the settings of {unit.name}: {problem}") from problem
    return control_group_folder(str(unit if own == unit else own.parent))
