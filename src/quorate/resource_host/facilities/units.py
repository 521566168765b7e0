"""Run the systemd units of resources. A resource type uses this module as `context.units`.

Before starting a unit, the resource host checks the node's lease and registers the unit with the sentinel. The sentinel
is the node's supervisor process, which stops the unit if the lease expires. The resource host then writes a permission
file, without which systemd refuses to start the unit.

The resource host detects a unit's exit immediately through a pidfd, without polling systemd.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import pwd
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, override

from quorate import _compat
from quorate.adapters import systemd
from quorate.adapters.systemd import SystemdFailed, UnitStatus
from quorate.files.cgroups import cgroup_directory, cgroup_pids, set_frozen
from quorate.files.unit_permissions import allow_start, forbid_start, stop_list_path, write_environment, write_stop_list
from quorate.model.base import replace
from quorate.model.resources.unit_analysis import UnitAnalysis
from quorate.model.security.secret_mask import decode_complete_lines
from quorate.model.text.error_lines import FAILED_START_WINDOW_S, error_lines
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.program_socket import ProgramSocket
from quorate.resource_host.facilities.unit_stop import stop_and_verify_unit
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import HoldRefused
from quorate.sdk.units import UnitFailed, UnitMissing, Units
from quorate.wire.handles import UnitHandle

MIN_UNIT_POLL_INTERVAL_S: Final = 0.005
"""The initial delay before systemd is queried after a process of a unit has exited. It grows up to
`MAX_UNIT_POLL_INTERVAL_S`, because a unit may run stop commands."""
MAX_UNIT_POLL_INTERVAL_S: Final = 0.5
UNIT_CLEANUP_TIMEOUT_S: Final = 5.0
"""How long systemd may clean up after a unit's main process has crashed. After that, the unit counts as failed."""
UNIT_RELOAD_TIMEOUT_S: Final = 7.0
"""A reload is a control verb, which must return within 8 seconds."""
USER_LOOKUP_TIMEOUT_S: Final = 2.0
"""A directory server that does not respond delays the start of a unit by as much."""
JOURNAL_TIMEOUT_S: Final = 1.0
"""The timeout for reading the journal after a failed start. A restart or failover is delayed by as much."""
MAX_JOURNAL_BYTES: Final = 20_000
SPAWN_FAILED_MESSAGE_ID: Final = "641257651c1b4ec9a8624d7a40a9e1e7"
"""Identifies systemd's message that a unit's program could not be executed, for example for lack of its user."""


class SystemdUnitManager(Units):
    """Runs the systemd units of one resource."""

    def __init__(
        self,
        resource_id: str,
        handles: HandlesClient,
        lease_is_valid: Callable[[], bool],
        environment: Callable[[], Mapping[str, str]] = dict,
        cluster_socket: ProgramSocket | None = None,
    ) -> None:
        self._environment = environment
        self._cluster_socket = cluster_socket
        self._resource_id = resource_id
        self._handles = handles
        self._lease_is_valid = lease_is_valid
        self._held: dict[str, UnitHandle] = {}
        self._members: dict[str, tuple[str, ...]] = {}
        """For each started unit, the units that must stop with it, in order."""
        self._watches: dict[str, asyncio.Task[None]] = {}

    @override
    async def missing(self, unit: str) -> str:
        if not systemd.is_booted_with_systemd():
            return "systemd does not run on this node"
        status = await self._status(unit)
        return "" if status.exists else f"this node has no systemd unit {unit}"

    @override
    async def unusable(self, unit: str) -> str:
        _, form = await self._examine(unit)
        return form.fault or form.refusal

    @override
    async def running(self, unit: str) -> bool:
        return systemd.is_booted_with_systemd() and (await self._status(unit)).runs

    @override
    async def start(self, unit: str, on_end: Callable[[str], None]) -> None:
        if not systemd.is_booted_with_systemd():
            raise UnitMissing("systemd does not run on this node")
        status, form = await self._examine(unit)
        if not status.exists:
            raise UnitMissing(f"this node has no systemd unit {unit}")
        if form.fault or form.refusal:
            raise UnitMissing(f"{unit} {form.fault or form.refusal}")
        await self._offer_socket(unit, status.user)
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired")
        handle = UnitHandle(unit, status.cgroup)
        await self._handles.register(self._resource_id, handle)
        self._held[unit], self._members[unit] = handle, form.members
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired in the meantime")
        began_s = time.time()  # noqa: TID251 - the journal has wall times
        try:
            if form.needs_stop:
                write_stop_list(unit, form.members)
            _thaw_if_empty(status.cgroup)
            allow_start(unit, status.cgroup)
            await systemd.reset_failed(*form.members)
            await systemd.start_units(*form.triggers, unit)
        except (OSError, SystemdFailed) as problem:
            status = await self._status(unit)
            await self.kill(unit)
            why = _exit_reason(status) if status.result != "success" else str(problem)
            raise UnitFailed(f"systemd cannot start {unit}: {why}{await _printed_error(unit, began_s)}") from problem
        status = await self._status(unit)
        if status.runs and status.cgroup != handle.control_group:
            await self.stop(unit)
            raise UnitMissing(
                f"{unit} runs in the cgroup {status.cgroup}, and not in {handle.control_group}, so the cluster could "
                "not kill it; give the unit another name or slice"
            )
        if not status.runs:
            await self.kill(unit)
            raise UnitFailed(
                _why_not_active(unit, status) + (await _printed_error(unit, began_s) or f"; see journalctl -u {unit}")
            )
        if not form.needs_stop and _has_escaped_cgroup(status):
            await self.stop(unit)  # systemd knows the main process, and kills it
            raise UnitMissing(
                f"the program of {unit} has left the cgroup of the unit, probably through su; "
                "set User= in the unit instead"
            )
        if not form.needs_stop and not status.has_watchdog:
            await self._allow_freezing(handle)
        self._watches[unit] = start_task(self._watch(unit, status, began_s, on_end), f"watch {unit}")

    async def _offer_socket(self, unit: str, user: str) -> None:
        """Let the unit's programs reach the cluster. Most units never do, so no problem here prevents the start."""
        if self._cluster_socket is None:
            return
        with contextlib.suppress(OSError, KeyError):  # with DynamicUser=, the user does not exist yet
            path = self._cluster_socket.open()
            write_environment(unit, {**self._environment(), "QUORATE_SOCKET": path})
            if user:
                async with asyncio.timeout(USER_LOOKUP_TIMEOUT_S):
                    number = int(user) if user.isdecimal() else (await in_thread(pwd.getpwnam, user)).pw_uid
                os.chown(path, number, -1)

    async def _allow_freezing(self, handle: UnitHandle) -> None:
        """Allow a started systemd unit to be frozen on lease expiry. Freezing it earlier could time out its start."""
        started = replace(handle, may_freeze=True)
        await self._handles.register(self._resource_id, started)
        if self._held.get(handle.unit) is handle:
            self._held[handle.unit], started = started, handle
        await self._handles.release(self._resource_id, started)

    @override
    async def reload(self, unit: str) -> None:
        began_s = time.time()  # noqa: TID251 - the journal has wall times
        try:
            if (await systemd.show_unit_properties(unit, "CanReload"))["CanReload"] != "yes":
                raise UnitFailed(f"{unit} has no ExecReload=, so only a restart applies its configuration")
            await systemd.reload_unit(unit, UNIT_RELOAD_TIMEOUT_S)
        except SystemdFailed as problem:
            why = await _printed_error(unit, began_s) or f": {problem}"
            raise UnitFailed(f"systemd cannot reload {unit}{why}") from problem

    @override
    async def stop(self, unit: str) -> None:
        self._stop_watching(unit)
        if not systemd.is_booted_with_systemd():
            return
        if not file_status.exists(stop_list_path(unit)):
            members = self._members.get(unit) or (await self._examine(unit))[1].members
            try:
                await systemd.stop_units(*members)
            except SystemdFailed as problem:
                raise UnitFailed(f"systemd cannot stop {unit}: {problem}") from problem
        await self.kill(unit)  # settings such as KillMode=process leave processes

    @override
    async def kill(self, unit: str) -> None:
        self._stop_watching(unit)
        if not systemd.is_booted_with_systemd():
            return
        try:
            await stop_and_verify_unit(unit)
        except SystemdFailed as problem:
            raise UnitFailed(str(problem)) from problem
        forbid_start(unit)
        handle = self._held.get(unit)
        cgroup = handle.control_group if handle is not None else (await self._status(unit)).cgroup
        await systemd.kill_unit(cgroup)
        if handle is not None and self._held.get(unit) is handle:  # another call may have stopped it meanwhile
            del self._held[unit], self._members[unit]
            await self._handles.release(self._resource_id, handle)

    def pids(self) -> set[int]:
        """Return the PIDs of all processes of the resource's units. Thread-safe."""
        return {pid for unit in list(self._held.values()) for pid in cgroup_pids(cgroup_directory(unit.control_group))}

    async def kill_all(self) -> None:
        """Kill every unit of the resource. May raise OSError."""
        for unit in list(self._held):
            try:
                await self.kill(unit)
            except UnitFailed as problem:
                raise OSError(str(problem)) from problem

    async def _examine(self, unit: str) -> tuple[UnitStatus, UnitAnalysis]:
        try:
            return await systemd.inspect_unit(unit)
        except SystemdFailed as problem:
            raise UnitFailed(f"systemd does not report the state of {unit}: {problem}") from problem

    async def _status(self, unit: str) -> UnitStatus:
        try:
            return await systemd.unit_status(unit)
        except SystemdFailed as problem:
            raise UnitFailed(f"systemd does not report the state of {unit}: {problem}") from problem

    def _stop_watching(self, unit: str) -> None:
        watch = self._watches.pop(unit, None)
        if watch is not None:
            watch.cancel()

    async def _watch(self, unit: str, status: UnitStatus, began_s: float, on_end: Callable[[str], None]) -> None:
        start_ends_s = boot_time_s() + FAILED_START_WINDOW_S  # later, reading the journal would only delay a failover
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(None) as clean_up:
                while status.runs:
                    if status.sub_state == "exited":
                        return  # a oneshot unit that remains active; only `is_alive` checks it
                    if status.active != "deactivating" or status.has_job:
                        clean_up.reschedule(None)
                    elif clean_up.when() is None:
                        clean_up.reschedule(asyncio.get_running_loop().time() + UNIT_CLEANUP_TIMEOUT_S)
                    await _wait_for_any_exit([status.main_pid] if status.main_pid else _processes_of(status))
                    status = await self._wait_for_status_change(unit, status)
        has_failed_to_start = status.result == "exit-code" and boot_time_s() < start_ends_s
        printed = await _printed_error(unit, began_s) if has_failed_to_start else ""
        on_end(f"{unit} has stopped: {_exit_reason(status)}{printed}")

    async def _wait_for_status_change(self, unit: str, before: UnitStatus) -> UnitStatus:
        checks = 0
        while True:
            checks += 1
            await asyncio.sleep(min(MIN_UNIT_POLL_INTERVAL_S * checks, MAX_UNIT_POLL_INTERVAL_S))
            with contextlib.suppress(UnitFailed):  # systemd is busy, or is re-executing itself
                status = await self._status(unit)
                others_run = not before.main_pid and _processes_of(status)
                if not status.runs or status.main_pid != before.main_pid or others_run:
                    return status


async def _printed_error(unit: str, since_s: float) -> str:
    """Return "; it printed: " and the error lines of a unit since the Unix time `since_s`, or "" if there are none."""
    matches = (f"_SYSTEMD_UNIT={unit}", "+", f"UNIT={unit}", f"MESSAGE_ID={SPAWN_FAILED_MESSAGE_ID}")
    # No --lines: together with --since, systemd 252 takes the first lines, and not the last.
    argv = ("journalctl", *matches, f"--since=@{since_s:.6f}", "--output=cat", "--quiet")
    with contextlib.suppress(OSError):
        ended = await ChildProgram(argv, timeout_s=JOURNAL_TIMEOUT_S, max_bytes=MAX_JOURNAL_BYTES, keep_tail=True).run()
        if lines := error_lines(decode_complete_lines(ended.output, MAX_JOURNAL_BYTES, keep_tail=True)):
            return f"; it printed: {lines}"
    return ""


def _thaw_if_empty(cgroup: str) -> None:
    """Thaw a cgroup that was left frozen after its unit was killed, so that new programs can run in it."""
    directory = cgroup_directory(cgroup)
    if cgroup and not cgroup_pids(directory):
        set_frozen(directory, frozen=False)


def _processes_of(status: UnitStatus) -> list[int]:
    return cgroup_pids(cgroup_directory(status.cgroup))


def _has_escaped_cgroup(status: UnitStatus) -> bool:
    """Return True if a systemd unit's main process has moved from the unit's cgroup into a login session's."""
    try:
        groups = Path(f"/proc/{status.main_pid}/cgroup").read_text()
    except OSError:
        return False
    return "0::/user.slice/" in groups and not status.cgroup.startswith("/user.slice/")


def _why_not_active(unit: str, status: UnitStatus) -> str:
    if status.result != "success":
        return f"{unit} has failed at its start: {_exit_reason(status)}"
    # systemd immediately unloads an inactive unit, and with it the result of its conditions.
    return (
        f"{unit} is not active after its start: a condition of the unit is not met, or its program has exited or has "
        "left the unit through su"
    )


def _exit_reason(status: UnitStatus) -> str:
    if status.result == "success":
        reason = "its program has finished, or somebody has stopped it outside of the cluster"
    else:
        reason = f"result {status.result}"
    return f"{reason} ({status.text})" if status.text else reason


async def _wait_for_any_exit(pids: list[int]) -> None:
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    pidfds: list[int] = []
    try:
        for pid in pids:
            try:
                pidfds.append(_compat.pidfd_open(pid))
            except ProcessLookupError:
                return
            loop.add_reader(pidfds[-1], ended.set)
        if pidfds:
            await ended.wait()
    finally:
        for pidfd in pidfds:
            with contextlib.suppress(OSError):
                loop.remove_reader(pidfd)
            os.close(pidfd)
