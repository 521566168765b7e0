"""Manage systemd drop-ins that let only the cluster start the units of its resources.

With the drop-in, systemd starts a unit only while the unit's *permission file* exists. That file names the unit's
cgroup, so that Quorate can kill the unit without systemd. Drop-in names start with `~`, so that they are read last.

Some units cannot be stopped by killing their processes. For these, a *stop list* file names the units that systemd must
stop.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import subprocess  # noqa: TID251 - the sentinel loads this module, and must not reach asyncio
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.files.cgroups import cgroup_directory, kill_cgroup_processes
from quorate.files.paths import create_directory, locate_file, write_file
from quorate.runtime import file_status
from quorate.runtime.process_setup import tool_environment
from quorate.runtime.shell_scripts import read_script, shell_command

START_PERMISSION_DIRECTORY: Final = Path("/run/quorate/may-run")
STOP_LIST_DIRECTORY: Final = Path("/run/quorate/must-stop")
ENVIRONMENT_DIRECTORY: Final = Path("/run/quorate/unit-environment")
UNIT_DIRECTORY: Final = Path("/etc/systemd/system")
BLOCKING_DROP_IN_NAME: Final = "~former-cluster.conf"

_CONDITION_TEXT: Final = """\
# Written by Quorate: {unit} is a resource of the cluster, so only the cluster starts this unit.
[Unit]
ConditionPathExists={permission}
"""
_UNIT_TEXT: Final = """\
Before=quorate.service

[Service]
Restart=no
EnvironmentFile=-{environment}
# su must not open a login session, because systemd would move the program out of this unit.
Environment=XDG_SESSION_CLASS=none
"""
_BLOCK_TEXT: Final = """\
# Written by Quorate: this unit was a resource of a cluster that this machine has left, and may still run there.
# To let this machine start the unit again, delete this file, and run: systemctl daemon-reload
[Unit]
ConditionPathExists=!{path}
"""
_KILL_UNTIL_REMOVED: Final = read_script(__file__, "kill-until-removed")


def install_drop_ins(members: Mapping[str, Iterable[str]]) -> bool:
    """Install systemd drop-ins that let only the cluster start these units, and remove obsolete drop-ins.

    `members` maps each unit to its related units, such as its sockets. Return True if any drop-in changed, so that a
    daemon-reload is needed. May raise OSError.
    """
    wanted: dict[Path, str] = {}
    for unit, names in members.items():
        text = _CONDITION_TEXT.format(unit=unit, permission=start_permission_path(unit))
        wanted |= {UNIT_DIRECTORY / f"{name}.d" / f"~quorate.{unit}.conf": text for name in names if name != unit}
        wanted[UNIT_DIRECTORY / f"{unit}.d" / "~quorate.conf"] = text + _UNIT_TEXT.format(
            environment=_environment_path(unit)
        )
    written = [path for path, text in wanted.items() if _write(path, text)]
    unused = {*_drop_ins(), *(path.with_name(BLOCKING_DROP_IN_NAME) for path in wanted)} - wanted.keys()
    return bool([path for path in unused if _delete(path)] or written)


def block_units() -> None:
    """Keep the cluster's units from starting on this machine, which is leaving the cluster. May raise OSError.

    Otherwise the next boot would start the enabled units, although their services still run in the cluster.
    """
    files = _drop_ins()
    for path in files:
        _write(block := path.with_name(BLOCKING_DROP_IN_NAME), _BLOCK_TEXT.format(path=block))
        path.unlink()
    if files:
        with contextlib.suppress(subprocess.TimeoutExpired):  # the next boot reads the files in any case
            subprocess.run(
                ("systemctl", "daemon-reload"),
                stdin=subprocess.DEVNULL,
                timeout=180,
                env=tool_environment(),
                check=False,
            )


def blocked_units() -> dict[str, Path]:
    """Return the systemd units that were blocked when this machine left a cluster, each with its drop-in."""
    return {
        path.parent.name.removesuffix(".d"): path
        for path in sorted(file_status.glob(UNIT_DIRECTORY, f"*.d/{BLOCKING_DROP_IN_NAME}"))
    }


def _drop_ins() -> list[Path]:
    return [
        *file_status.glob(UNIT_DIRECTORY, "*.service.d/~quorate.conf"),
        *file_status.glob(UNIT_DIRECTORY, "*.d/~quorate.*.service.conf"),
    ]


def _write(path: Path, text: str) -> bool:
    if file_status.exists(path) and path.read_text() == text:
        return False
    create_directory(path.parent)
    directory = os.open(path.parent, os.O_RDONLY | os.O_CLOEXEC)
    try:
        write_file(directory, path.name, text.encode(), 0o644)  # fsync: an empty file would not block the unit
    finally:
        os.close(directory)
    return True


def _delete(path: Path) -> bool:
    if not file_status.exists(path):
        return False
    path.unlink()
    with contextlib.suppress(OSError):
        path.parent.rmdir()  # the directory may hold other drop-ins
    return True


def stop_list_path(unit: str) -> Path:
    """Return the path of the file that lists the systemd units that must be stopped together with `unit`."""
    return STOP_LIST_DIRECTORY / unit


def write_stop_list(unit: str, members: Iterable[str]) -> None:
    """Record the units that must be stopped, in this order, to stop the unit completely. May raise OSError."""
    STOP_LIST_DIRECTORY.mkdir(mode=0o755, parents=True, exist_ok=True)
    # The sentinel locks this file while it stops the unit. A user who could read it could take that lock first.
    with locate_file(str(stop_list_path(unit))) as location:
        write_file(location.directory, location.name, " ".join(members).encode(), 0o600, durable=False)


def _environment_path(unit: str) -> Path:
    return ENVIRONMENT_DIRECTORY / unit.replace("\\", "+")  # systemd reads this path as a glob pattern


def write_environment(unit: str, variables: Mapping[str, str]) -> None:
    """Set the environment variables that the unit gets from the cluster at its next start. May raise OSError."""
    ENVIRONMENT_DIRECTORY.mkdir(mode=0o755, parents=True, exist_ok=True)
    _environment_path(unit).write_text("".join(f"{name}={shlex.quote(text)}\n" for name, text in variables.items()))


def start_permission_path(unit: str) -> Path:
    """Return the path of the file without which systemd refuses to start the unit (ConditionPathExists)."""
    return START_PERMISSION_DIRECTORY / unit


def allow_start(unit: str, cgroup: str) -> None:
    """Allow systemd to start the unit. May raise OSError."""
    START_PERMISSION_DIRECTORY.mkdir(mode=0o755, parents=True, exist_ok=True)
    start_permission_path(unit).write_text(cgroup)


def forbid_start(unit: str) -> None:
    """Forbid the next start of the unit. A running unit keeps running."""
    start_permission_path(unit).unlink(missing_ok=True)


def kill_unit_and_forbid_start(unit: str, cgroup: str) -> int:
    """Prevent a systemd unit from starting, and kill its processes. May raise OSError.

    A helper process repeats the kill until the cgroup is gone, because systemd can run more commands (ExecStopPost=).
    Return the helper's pidfd, or -1 if the cgroup is already gone.
    """
    forbid_start(unit)
    directory = cgroup_directory(cgroup)
    if not kill_cgroup_processes(directory):
        return -1
    arguments = shell_command(_KILL_UNTIL_REMOVED, str(directory))
    return _compat.pidfd_open(os.posix_spawn("/bin/sh", arguments, {"PATH": os.defpath}))  # noqa: TID251 - for the sentinel
