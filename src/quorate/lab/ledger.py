"""Keep a list of the processes, control groups and shared disks of a lab, so that the lab can always be removed.

Only these parts go on after the command that made them has ended. All other parts of a lab are in the
namespaces of these processes: bridges, cables, addresses, packet filters and mounts. These parts disappear together
with the processes, and the loop device of each machine disappears with its mount. Other programs of the computer do not
see these parts, so their names cannot conflict.

A process or control group is listed before it can do anything. The kernel later gives the same process id to other
processes. Therefore the entry of a process also has its start time and the id of the present boot. `undo` ends and
removes only processes and control groups that are listed and still exist.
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

from quorate.adapters.process.proc import stat_fields
from quorate.lab import cgroup

END_LIMIT_S: Final = 10.0
"""Seconds to wait for the end of a killed process. A process that has not ended by then is blocked in the kernel."""


@dataclass(frozen=True, slots=True)
class Process:
    """Identifies a process, also if another process gets the same process id later."""

    pid: int
    start_ticks: int
    boot_id: str

    @staticmethod
    def of(pid: int) -> Process:
        """Return the process that has this process id now. Raise ProcessLookupError if there is no such process."""
        state = _stat(pid)
        if state is None:
            raise ProcessLookupError(pid)
        return Process(pid, state[1], _boot_id())

    @property
    def alive(self) -> bool:
        """Return True if the process still runs. A zombie does not count as running."""
        state = _stat(self.pid)
        return (
            state is not None and state[0] not in "ZX" and state[1] == self.start_ticks and self.boot_id == _boot_id()
        )

    def kill(self) -> None:
        """Kill the process and wait until it has ended."""
        with contextlib.suppress(ProcessLookupError):
            handle = os.pidfd_open(self.pid)
            try:
                if self.alive:  # checked only now, so that the handle certainly belongs to this process
                    signal.pidfd_send_signal(handle, signal.SIGKILL)
                    select.select([handle], [], [], END_LIMIT_S)
            finally:
                os.close(handle)


class Ledger:
    """Reads and writes the list of the parts of a lab. Entries are only added to its file."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def record_cgroup(self, path: Path) -> None:
        """Add a control group to the list. Call this function before the group is made."""
        self._append({"cgroup": str(path)})

    def record_process(self, machine: str, process: Process) -> None:
        """Add the first process of a machine to the list. Call this function before the process does anything."""
        self._append(
            {"machine": machine, "pid": process.pid, "start_ticks": process.start_ticks, "boot_id": process.boot_id}
        )

    def record_disk(self, image: Path) -> None:
        """Add the file of a disk to the list. Call this function before any loop device uses the file."""
        self._append({"disk": str(image)})

    def first_process(self, machine: str) -> Process | None:
        """Return the first process of a machine if this process runs, otherwise None."""
        for entry in reversed(self._entries()):
            if entry.get("machine") == machine:
                process = _process(entry)
                return process if process.alive else None
        return None

    def undo(self) -> list[str]:
        """End every listed process, and remove every listed control group and all devices of every listed disk.

        Return a sentence for each process or control group that is left.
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
            file.write(json.dumps(entry).encode() + b"\n")  # one write, so that the lines of two writers do not mix

    def _entries(self) -> list[dict[str, object]]:
        try:
            whole, _, _ = self._path.read_text().rpartition("\n")
        except FileNotFoundError:
            return []
        return [json.loads(line) for line in whole.splitlines()]


def _detach(image: str) -> None:
    """Remove all loop devices of a disk. The kernel waits until a device is not mounted any more."""
    words = ("losetup", "--noheadings", "--output", "NAME", "--associated", image)
    for device in subprocess.run(words, capture_output=True, text=True, check=False).stdout.split():
        subprocess.run(("losetup", "--detach", device), capture_output=True, check=False)


def _process(entry: dict[str, object]) -> Process:
    return Process(int(str(entry["pid"])), int(str(entry["start_ticks"])), str(entry["boot_id"]))


def _stat(pid: int) -> tuple[str, int] | None:
    """Return the state letter and the start time of a process, or None if it does not exist."""
    try:
        fields = stat_fields(pid)
    except (FileNotFoundError, ProcessLookupError):
        return None
    return fields[0], int(fields[19])


def _boot_id() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
