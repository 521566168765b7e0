"""Record which OCF agents were started on this node and have not been stopped (decision 0208).

An agent's files, such as a symlink in /etc/cron.d, outlive its processes and even a reboot. So the resource host writes
a *start marker* to disk before an agent starts, and deletes it once the agent has stopped. A marker for a resource that
is not running here means that the cluster started it and never stopped it.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from quorate.adapters.process.proc import start_time_ticks
from quorate.files.paths import create_directory, write_file
from quorate.files.start_notes import SUFFIX, marker_path, noted_resources
from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.wire.host_channel import Open

AgentAction = Literal["probe", "stop if found", "undo"]
"""What an agent does about a resource that is not running in this host. *undo* calls `stop` regardless of `monitor`."""


class StartNote(Value, frozen=True):
    """What a resource host needs to stop a resource that another host, or an earlier boot, has started."""

    spec: Open
    """The resource's spec at its start. The resource may have been changed or deleted since."""
    token: int
    changes_more: bool
    """True if the agent changes the node beyond starting processes, which die with their resource host."""
    host: str
    """The name of the resource host that has started the resource."""
    process: tuple[int, int]
    """The PID and start time of that host."""


class StartNotes:
    """The start markers of one node. `directory` is persistent, and `marks` is a directory that a reboot clears."""

    def __init__(self, directory: Path, marks: Path, host: str) -> None:
        self._directory = directory
        self._marks = marks
        self._host = host

    def write(self, spec: Open, token: int, *, changes_more: bool) -> None:
        """Record that this host is starting a resource. Blocks on fsync. Raises OSError."""
        note = StartNote(spec, token, changes_more, self._host, (os.getpid(), start_time_ticks(os.getpid())))
        _write(self._mark(spec.resource_id), note)
        create_directory(self._directory, 0o700)
        _write(self._directory / f"{spec.resource_id}{SUFFIX}", note, lasting=True)

    def update(self, spec: Open, at_once: set[str]) -> None:
        """Update what `stop` needs: the properties in `at_once`, re-encrypted secrets, new disks. Raises OSError."""
        if (note := self.read(spec.resource_id)) is None:
            return
        old = note.spec.secrets
        same = {name: one for name, one in spec.secrets.items() if name in old and old[name].set_by == one.set_by}
        properties = {name: value for name, value in note.spec.properties.items() if name not in at_once}
        properties |= {name: value for name, value in spec.properties.items() if name in at_once}
        may_use_disk = note.spec.may_use_disk or spec.may_use_disk
        started = replace(note.spec, properties=properties, secrets={**old, **same}, may_use_disk=may_use_disk)
        _write(self._mark(spec.resource_id), replace(note, spec=started))

    def delete(self, resource_id: str) -> None:
        """Delete the marker of a stopped resource. If that fails, the agent is merely called once more."""
        for path in (self._directory / f"{resource_id}{SUFFIX}", self._mark(resource_id)):
            with contextlib.suppress(OSError):
                path.unlink()

    def read(self, resource_id: str) -> StartNote | None:
        """Return the marker of a resource, or None if there is no readable one."""
        for path in (self._mark(resource_id), self._directory / f"{resource_id}{SUFFIX}"):
            with contextlib.suppress(OSError, CorruptData):
                return decode(path.read_bytes(), StartNote)
        return None

    def of_dead_host(self) -> Iterator[StartNote]:
        """Yield the markers that a dead host of this name has left since the last boot."""
        renamed = 0
        with contextlib.suppress(OSError, ValueError):
            renamed = int((self._marks / f"{self._host}.pid").read_text())
        for resource_id in noted_resources(self._directory):
            note = self.read(resource_id) if self._mark(resource_id).exists() else None
            if (
                note is not None
                and (note.host == self._host or note.process[0] == renamed)
                and not _runs(*note.process)
            ):
                yield note  # after an upgrade, the earlier host keeps running under another name

    def _mark(self, resource_id: str) -> Path:
        return marker_path(self._marks, resource_id)


def _write(path: Path, note: StartNote, *, lasting: bool = False) -> None:
    directory = os.open(path.parent, os.O_RDONLY | os.O_CLOEXEC)
    try:
        write_file(directory, path.name, encode(note), durable=lasting)
    finally:
        os.close(directory)


def _runs(pid: int, start_time: int) -> bool:
    try:
        return start_time_ticks(pid) == start_time
    except OSError:
        return False
