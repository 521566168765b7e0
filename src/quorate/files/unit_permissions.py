"""The files with which only the cluster starts the systemd units of its resources (decision 0162).

Each unit gets an additional *settings file*. With it, systemd starts the unit only while the *permission file* of the
unit exists. A permission file contains the control group of its unit. So every process of Quorate, and also the stop
commands of `quorate.service`, can end the unit without the help of systemd. The names of settings files begin
with `~`, so that systemd reads them last, and no other file can undo them.

If it is not enough to kill its processes, a running unit also has a *stop list*, with the units that systemd must stop
(decision 0207).

The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import contextlib
import os
import subprocess  # noqa: TID251 - the sentinel loads this module, and must not reach asyncio
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from quorate.files.control_groups import control_group_folder, kill_processes_in
from quorate.files.paths import locate_file, make_folder, write_file
from quorate.runtime.process_setup import tool_environment
from quorate.runtime.shell_scripts import read_script, shell_command

PERMISSIONS: Final = Path("/run/quorate/may-run")
STOP_LISTS: Final = Path("/run/quorate/must-stop")
SETTINGS: Final = Path("/etc/systemd/system")
BLOCK_FILE: Final = "~former-cluster.conf"
"""The settings file that keeps a unit from starting after this machine has left its cluster."""

_CONDITION_TEXT: Final = """\
# Written by Quorate: {unit} is a resource of the cluster, so only the cluster starts this unit.
[Unit]
ConditionPathExists={permission}
"""
_UNIT_TEXT: Final = """\
Before=quorate.service

[Service]
Restart=no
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


def take_control(members: Mapping[str, Iterable[str]]) -> bool:
    """Let only the cluster start these units, each with its members. Let everybody start all other units again.

    Return True if a settings file was changed. It is in force after the next reload of systemd. Raises OSError.
    """
    wanted: dict[Path, str] = {}
    for unit, names in members.items():
        text = _CONDITION_TEXT.format(unit=unit, permission=permission_path(unit))
        wanted |= {SETTINGS / f"{name}.d" / f"~quorate.{unit}.conf": text for name in names if name != unit}
        wanted[SETTINGS / f"{unit}.d" / "~quorate.conf"] = text + _UNIT_TEXT
    written = [path for path, text in wanted.items() if _write(path, text)]
    unused = {*_settings_files(), *(path.with_name(BLOCK_FILE) for path in wanted)} - wanted.keys()
    return bool([path for path in unused if _delete(path)] or written)


def block_units() -> None:
    """Keep the units of the cluster from starting on this machine, which leaves the cluster. Raises OSError.

    Most units are enabled. So the next boot would start a second copy of a service that still runs in the cluster.
    """
    files = _settings_files()
    for path in files:
        _write(block := path.with_name(BLOCK_FILE), _BLOCK_TEXT.format(path=block))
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
    """Return the units of a former cluster that this machine does not start, each with the file that prevents it."""
    return {path.parent.name.removesuffix(".d"): path for path in sorted(SETTINGS.glob(f"*.d/{BLOCK_FILE}"))}


def _settings_files() -> list[Path]:
    return [*SETTINGS.glob("*.service.d/~quorate.conf"), *SETTINGS.glob("*.d/~quorate.*.service.conf")]


def _write(path: Path, text: str) -> bool:
    if path.exists() and path.read_text() == text:
        return False
    make_folder(path.parent)
    folder = os.open(path.parent, os.O_RDONLY | os.O_CLOEXEC)
    try:
        write_file(folder, path.name, text.encode(), 0o644)  # a file that a power loss empties would not stop the unit
    finally:
        os.close(folder)
    return True


def _delete(path: Path) -> bool:
    if not path.exists():
        return False
    path.unlink()
    with contextlib.suppress(OSError):
        path.parent.rmdir()  # other settings may be in this folder
    return True


def stop_list_path(unit: str) -> Path:
    """Return the path of the file that exists from the start of the unit until its stop commands have worked."""
    return STOP_LISTS / unit


def write_stop_list(unit: str, members: Iterable[str]) -> None:
    """Note that only the stop of these units, in this order, ends the unit. Raises OSError."""
    STOP_LISTS.mkdir(mode=0o755, parents=True, exist_ok=True)
    # The sentinel locks this file while it stops the unit. A user who could read it could take that lock first.
    with locate_file(str(stop_list_path(unit))) as location:
        write_file(location.folder, location.name, " ".join(members).encode(), 0o600, lasting=False)


def permission_path(unit: str) -> Path:
    """Return the path of the file that must exist while the unit may run."""
    return PERMISSIONS / unit


def allow_start(unit: str, control_group: str) -> None:
    """Allow systemd to start the unit. Raises OSError."""
    PERMISSIONS.mkdir(mode=0o755, parents=True, exist_ok=True)
    permission_path(unit).write_text(control_group)


def forbid_start(unit: str) -> None:
    """Forbid the next start of the unit. A running unit runs on."""
    permission_path(unit).unlink(missing_ok=True)


def end_unit(unit: str, control_group: str) -> int:
    """Forbid the unit, and kill all its processes until systemd has removed its control group.

    Return a pid handle that becomes readable when the control group is removed, or -1 if it does not exist. Raises
    OSError. One kill is not enough, because systemd can start more commands of the unit after it (ExecStopPost=).
    """
    forbid_start(unit)
    folder = control_group_folder(control_group)
    if not kill_processes_in(folder):
        return -1
    arguments = shell_command(_KILL_UNTIL_REMOVED, str(folder))
    return os.pidfd_open(os.posix_spawn("/bin/sh", arguments, {"PATH": os.defpath}))  # noqa: TID251 - for the sentinel
