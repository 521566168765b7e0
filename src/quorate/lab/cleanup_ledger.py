"""Records a lab's processes, cgroups and shared disks in a file, so that cleanup can find them all.

Each process or cgroup is recorded before its first use. Bridges, addresses, packet filters and mounts need no entry,
because they disappear with the namespaces of the recorded processes.
"""

from __future__ import annotations

import contextlib
import json
import os
import select
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.adapters.process.proc import stat_fields
from quorate.lab import cgroup

KILL_WAIT_TIMEOUT_S: Final = 10.0
"""Seconds to wait for a killed process to exit. One that takes longer is blocked in the kernel."""


@dataclass(frozen=True, slots=True)
class ProcessIdentity:
    """Identifies a process, even if its PID is reused later."""

    pid: int
    start_ticks: int
    boot_id: str

    @staticmethod
    def from_pid(pid: int) -> ProcessIdentity:
        """Return the process that currently has this PID. Raise ProcessLookupError if there is none."""
        state = _state_and_start_time(pid)
        if state is None:
            raise ProcessLookupError(pid)
        return ProcessIdentity(pid, state[1], _boot_id())

    @property
    def alive(self) -> bool:
        """Return True if the process is still running. A zombie is not."""
        state = _state_and_start_time(self.pid)
        return (
            state is not None and state[0] not in "ZX" and state[1] == self.start_ticks and self.boot_id == _boot_id()
        )

    def kill(self) -> None:
        """Kill the process and wait until it has exited."""
        with contextlib.suppress(ProcessLookupError):
            handle = _compat.pidfd_open(self.pid)
            try:
                if self.alive:  # checked after opening, so that the pidfd is certainly this process's
                    _compat.pidfd_send_signal(handle, signal.SIGKILL)
                    select.select([handle], [], [], KILL_WAIT_TIMEOUT_S)
            finally:
                os.close(handle)


class CleanupLedger:
    """An append-only file that lists a lab's processes, cgroups and disks, so that they can be cleaned up."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def record_cgroup(self, path: Path) -> None:
        """Record a cgroup. Call this before it is created."""
        self._append({"cgroup": str(path)})

    def record_process(self, machine: str, process: ProcessIdentity) -> None:
        """Record a machine's init process. Call this before the process does anything."""
        self._append(
            {"machine": machine, "pid": process.pid, "start_ticks": process.start_ticks, "boot_id": process.boot_id}
        )

    def record_disk(self, image: Path) -> None:
        """Record a disk image. Call this before any loop device uses it."""
        self._append({"disk": str(image)})

    def init_process(self, machine: str) -> ProcessIdentity | None:
        """Return a machine's init process if it is running, otherwise None."""
        for entry in reversed(self._entries()):
            if entry.get("machine") == machine:
                process = _process(entry)
                return process if process.alive else None
        return None

    def clean_up(self) -> list[str]:
        """Kill every recorded process, and remove every recorded cgroup and each disk's loop devices.

        Return a message for each process or cgroup that remains.
        """
        left: list[str] = []
        entries = self._entries()
        for entry in reversed(entries):
            if "cgroup" in entry:
                path = Path(str(entry["cgroup"]))
                if not cgroup.remove(path):
                    left.append(f"cgroup {path} still contains processes {cgroup.processes(path)}")
        for entry in entries:
            if "machine" in entry:
                process = _process(entry)
                process.kill()
                if process.alive:
                    left.append(f"process {process.pid} of {entry['machine']} cannot be killed")
        for entry in entries:
            if "disk" in entry:
                _detach(str(entry["disk"]))
        return left

    def _append(self, entry: dict[str, object]) -> None:
        with self._path.open("ab") as file:
            file.write(json.dumps(entry).encode() + b"\n")  # one write, so that concurrent writers do not interleave

    def _entries(self) -> list[dict[str, object]]:
        try:
            whole, _, _ = self._path.read_text().rpartition("\n")
        except FileNotFoundError:
            return []
        return [json.loads(line) for line in whole.splitlines()]


def _detach(image: str) -> None:
    """Detach all loop devices of a disk. The kernel defers this until a device is unmounted."""
    argv = ("losetup", "--noheadings", "--output", "NAME", "--associated", image)
    for device in subprocess.run(argv, capture_output=True, text=True, check=False).stdout.split():
        subprocess.run(("losetup", "--detach", device), capture_output=True, check=False)


def _process(entry: dict[str, object]) -> ProcessIdentity:
    return ProcessIdentity(int(str(entry["pid"])), int(str(entry["start_ticks"])), str(entry["boot_id"]))


def _state_and_start_time(pid: int) -> tuple[str, int] | None:
    try:
        fields = stat_fields(pid)
    except FileNotFoundError, ProcessLookupError:
        return None
    return fields[0], int(fields[19])


def _boot_id() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
