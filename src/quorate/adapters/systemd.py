"""Query, start and stop systemd units with `systemctl`.

Root reaches systemd through its private socket, so this also works without D-Bus.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from pathlib import Path
from typing import Final

from quorate.files.cgroups import cgroup_directory, kill_cgroup_processes
from quorate.model.base import LocalValue
from quorate.model.resources import unit_analysis
from quorate.model.resources.unit_analysis import UnitAnalysis
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.process_setup import tool_environment

SYSTEMD_RUNTIME_DIRECTORY: Final = Path("/run/systemd/system")
"""This directory exists only if the machine was booted with systemd (sd_booted(3))."""
UNIT_KILL_RETRY_INTERVAL_S: Final = 0.02
SYSTEMCTL_TIMEOUT_S: Final = 30.0
"""Timeout in seconds for a response from systemd, which is unresponsive while it reloads or re-executes."""
RELOAD_TIMEOUT_S: Final = 180.0
JOB_TIMEOUT_S: Final = 86_400.0
"""Last-resort timeout for a start or stop job. The unit's or resource's timeout normally comes first."""
SYSTEMCTL_RETRY_INTERVAL_S: Final = 0.05

_STOP_COMMANDS: Final = ("ExecStop", "ExecStopPost")
_STATE: Final = (
    "Id",
    "LoadState",
    "ActiveState",
    "SubState",
    "Result",
    "MainPID",
    "Slice",
    "ControlGroup",
    "RestartSteps",
    "StatusText",
    "Job",
    "WatchdogUSec",
    "User",
)
_FAILED_COMMAND: Final = re.compile(r"ignore_errors=no ;.* status=[1-9]")
_NOT_REACHED: Final = re.compile(
    "Failed to (connect|get D-Bus)|Connection (reset|refused|timed out)|not connected|connection terminated"
    "|disconnected|Broken pipe|Transport endpoint|Remote peer"
)
"""What systemctl prints while systemd re-executes, as it does after each package upgrade."""
_CONTROLLER: Final = re.compile(
    "cpu|cpuacct|cpuset|io|blkio|memory|devices|pids|bpf-(firewall|devices|foreign|socket-bind|restrict-network-interfaces)"
)


class SystemdFailed(Exception):
    """Raised if a systemctl command fails. The message is its error output."""


class UnitStatus(LocalValue):
    """The state of a unit, as systemd reports it."""

    load: str
    active: str
    sub_state: str
    result: str
    main_pid: int
    cgroup: str
    """The unit's cgroup, relative to the cgroup root. While the unit does not run, the one that it would get."""
    stop_has_failed: bool
    """True if the unit has failed, and a stop command failed or timed out."""
    has_job: bool
    """True if systemd is going to start, stop or restart the unit."""
    text: str
    """The unit's `StatusText`, as last sent with sd_notify(3)."""
    has_watchdog: bool = False
    """True if the unit has a watchdog (`WatchdogSec=`)."""
    user: str = ""
    """The name or number in `User=`. Empty for root."""

    @property
    def exists(self) -> bool:
        """Return True if this machine has the unit."""
        return self.load != "not-found"

    @property
    def runs(self) -> bool:
        """Return True if the unit is active, starting, stopping or restarting."""
        return self.active not in {"inactive", "failed"} or self.has_job


def is_booted_with_systemd() -> bool:
    """Return True if the machine was booted with systemd."""
    return file_status.is_dir(SYSTEMD_RUNTIME_DIRECTORY)


async def show_unit_properties(unit: str, *properties: str) -> dict[str, str]:
    """Return unit properties from `systemctl show`. Multiple values are joined by newlines.

    May raise SystemdFailed.
    """
    try:
        async with asyncio.timeout(SYSTEMCTL_TIMEOUT_S):
            output = await _systemctl("show", f"--property={','.join(properties)}", "--", unit)
    except TimeoutError:
        raise SystemdFailed(f"systemd did not respond within {SYSTEMCTL_TIMEOUT_S:g} s") from None
    found = dict.fromkeys(properties, "")
    for name, _, value in (line.partition("=") for line in output.splitlines()):
        found[name] = f"{found.get(name, '')}\n{value}".strip()
    return found


async def unit_status(unit: str) -> UnitStatus:
    """Return the state of a unit. May raise SystemdFailed."""
    return _status(unit, await show_unit_properties(unit, *_STATE, *_STOP_COMMANDS))


async def inspect_unit(unit: str) -> tuple[UnitStatus, UnitAnalysis]:
    """Return a unit's state and its configuration, including related units. May raise SystemdFailed."""
    known = {unit: await show_unit_properties(unit, *_STATE, *unit_analysis.ANALYZED_UNIT_PROPERTIES)}
    while missing := set().union(*map(unit_analysis.related_units, known.values())) - known.keys():
        known |= {
            other: await show_unit_properties(other, *unit_analysis.ANALYZED_UNIT_PROPERTIES) for other in missing
        }
    return _status(unit, known[unit]), unit_analysis.analyze_unit(unit, known)


def _status(unit: str, found: dict[str, str]) -> UnitStatus:
    command_failed = any(_FAILED_COMMAND.search(found[one]) for one in _STOP_COMMANDS)
    return UnitStatus(
        load=found["LoadState"],
        active=found["ActiveState"],
        sub_state=found["SubState"],
        result=found["Result"],
        main_pid=int(found["MainPID"] or 0),
        cgroup=found["ControlGroup"] or _future_cgroup(unit, found),
        stop_has_failed=found["ActiveState"] == "failed" and (command_failed or found["Result"] == "timeout"),
        has_job=found["Job"] not in {"", "0"},
        text=found["StatusText"],
        has_watchdog=found["WatchdogUSec"] not in {"", "0", "infinity"},
        user=found["User"],
    )


def _future_cgroup(unit: str, found: dict[str, str]) -> str:
    """Return the cgroup that a unit gets at its start. systemd escapes names that could be files of the kernel."""
    parts = [part for part in (found["Slice"] or "system.slice").removesuffix(".slice").split("-") if part]
    is_since_254 = bool(found["RestartSteps"])  # that release added this property, and escapes more names

    def escaped(name: str) -> str:
        stem = name.partition(".")[0] if is_since_254 else name.rpartition(".")[0]
        return f"_{name}" if name.startswith(("_", ".", "cgroup.")) or _CONTROLLER.fullmatch(stem) else name

    slices = (f"{'-'.join(parts[: count + 1])}.slice" for count in range(len(parts)))
    return "".join(f"/{escaped(name)}" for name in (*slices, unit))


async def start_units(*units: str) -> None:
    """Start systemd units together, and wait for their start jobs. May raise SystemdFailed."""
    await _systemctl("start", "--", *units, timeout_s=JOB_TIMEOUT_S)


async def stop_units(*units: str, timeout_s: float = JOB_TIMEOUT_S) -> None:
    """Stop units one by one, ignoring their dependencies, and wait for each. May raise SystemdFailed.

    Ignoring dependencies lets a unit stop immediately, even during a system shutdown. If a stop takes longer than
    `timeout_s`, the error is raised and the remaining units are not stopped.
    """
    for unit in units:
        await _systemctl("stop", "--job-mode=ignore-dependencies", "--", unit, timeout_s=timeout_s)


async def reload_unit(unit: str, timeout_s: float) -> None:
    """Reload a running unit, and wait for the job. May raise SystemdFailed. After a timeout, the job continues."""
    await _systemctl("reload", "--", unit, timeout_s=timeout_s)


async def reset_failed(*units: str) -> None:
    """Reset the units' failed state, so that the start rate limit does not delay the next start."""
    with contextlib.suppress(SystemdFailed):  # systemd has already unloaded a unit
        await _systemctl("reset-failed", "--", *units)


async def daemon_reload() -> None:
    """Run `systemctl daemon-reload`, which can take seconds. May raise SystemdFailed."""
    await _systemctl("daemon-reload", timeout_s=RELOAD_TIMEOUT_S)


async def _systemctl(*arguments: str, timeout_s: float = SYSTEMCTL_TIMEOUT_S) -> str:
    for _ in range(round(SYSTEMCTL_TIMEOUT_S / SYSTEMCTL_RETRY_INTERVAL_S)):
        try:
            return await _run(arguments, timeout_s)
        except SystemdFailed as problem:
            if not _NOT_REACHED.search(str(problem)):
                raise
        await asyncio.sleep(SYSTEMCTL_RETRY_INTERVAL_S)
    return await _run(arguments, timeout_s)


async def _run(arguments: tuple[str, ...], timeout_s: float) -> str:
    command = ("systemctl", "--no-pager", "--no-ask-password", *arguments)
    try:
        ended = await ChildProgram(
            command, timeout_s=timeout_s, environment=tool_environment() | {"LC_ALL": "C"}, is_urgent=True
        ).run()
    except OSError as problem:
        raise SystemdFailed(f"systemctl cannot be started: {problem}") from problem
    if ended.status is None:  # the job continues in systemd
        raise SystemdFailed(f"systemctl {arguments[0]} {ended.summary}")
    if ended.status:
        raise SystemdFailed(" ".join(ended.errors.decode(errors="replace").split()) or f"exit status {ended.status}")
    return ended.output.decode(errors="replace")


async def kill_unit(cgroup: str) -> None:
    """Kill a unit's processes until systemd has removed its cgroup. May raise OSError.

    One kill is not enough, because systemd can run more commands afterwards (ExecStopPost=).
    """
    while kill_cgroup_processes(cgroup_directory(cgroup)):  # noqa: ASYNC110 - each check kills again
        await asyncio.sleep(UNIT_KILL_RETRY_INTERVAL_S)
