"""Record which OCF resources were started on this node and have not been stopped.

An OCF agent's changes, such as a symlink in /etc/cron.d, can survive a crash or reboot. So the resource host writes a
*start marker* file before it starts an OCF resource, and deletes the file after the stop. A leftover marker means that
the agent's `stop` action must still be run.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from quorate.adapters.process.proc import start_time_ticks
from quorate.files.paths import create_directory, write_file
from quorate.files.start_markers import START_MARKER_SUFFIX, resources_with_start_marker, volatile_marker_path
from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.runtime import file_status
from quorate.wire.host_channel import Open

AgentAction = Literal["probe", "stop if found", "undo"]
"""What to do with an OCF resource that this process has not started. *undo* calls `stop` regardless of `monitor`."""


class StartMarker(Value, frozen=True):
    """A record on disk that an OCF resource was started, with the data needed to stop it after a crash or reboot."""

    spec: Open
    """The resource's spec at its start. The resource may have been changed or deleted since."""
    token: int
    changes_more: bool
    """True if the agent changes the node beyond starting processes, which die with their resource host."""
    host: str
    """The name of the resource host that has started the resource."""
    process: tuple[int, int]
    """The PID and start time of that host."""


class StartMarkerStore:
    """Reads and writes the marker files that record which OCF resources were started here and not yet stopped.

    Each marker is written both to `directory`, which survives a reboot, and to `volatile_directory`, which does not.
    """

    def __init__(self, directory: Path, volatile_directory: Path, host: str) -> None:
        self._directory = directory
        self._volatile_directory = volatile_directory
        self._host = host

    def write(self, spec: Open, token: int, *, changes_more: bool) -> None:
        """Write the marker file that records the start of an OCF resource. Blocks on fsync. May raise OSError."""
        marker = StartMarker(spec, token, changes_more, self._host, (os.getpid(), start_time_ticks(os.getpid())))
        _write(self._volatile_path(spec.resource_id), marker)
        create_directory(self._directory, 0o700)
        _write(self._directory / f"{spec.resource_id}{START_MARKER_SUFFIX}", marker, durable=True)

    def update(self, spec: Open, live_properties: set[str]) -> None:
        """Update the configuration that a started OCF resource's marker file saves for `stop`. May raise OSError.

        Only these values are copied from `spec`: the `live_properties`, re-encrypted secrets, and `may_use_disk`.
        """
        if (marker := self.read(spec.resource_id)) is None:
            return
        old = marker.spec.secrets
        same = {name: one for name, one in spec.secrets.items() if name in old and old[name].set_by == one.set_by}
        properties = {name: value for name, value in marker.spec.properties.items() if name not in live_properties}
        properties |= {name: value for name, value in spec.properties.items() if name in live_properties}
        may_use_disk = marker.spec.may_use_disk or spec.may_use_disk
        started = replace(marker.spec, stored_properties=properties, secrets={**old, **same}, may_use_disk=may_use_disk)
        _write(self._volatile_path(spec.resource_id), replace(marker, spec=started))

    def delete(self, resource_id: str) -> None:
        """Delete the file that marks a resource as started. Ignore errors: a stale file only causes an extra stop."""
        for path in (self._directory / f"{resource_id}{START_MARKER_SUFFIX}", self._volatile_path(resource_id)):
            with contextlib.suppress(OSError):
                path.unlink()

    def read(self, resource_id: str) -> StartMarker | None:
        """Return the marker of a resource, or None if there is no readable one."""
        for path in (self._volatile_path(resource_id), self._directory / f"{resource_id}{START_MARKER_SUFFIX}"):
            with contextlib.suppress(OSError, CorruptData):
                return decode(path.read_bytes(), StartMarker)
        return None

    def read_all(self) -> list[StartMarker]:
        """Return all readable markers, newest first."""
        return list(filter(None, map(self.read, resources_with_start_marker(self._directory))))

    def left_by_dead_host(self) -> Iterator[StartMarker]:
        """Yield the start markers of OCF resources that a crashed predecessor of this process left running."""
        renamed = 0
        with contextlib.suppress(OSError, ValueError):
            renamed = int((self._volatile_directory / f"{self._host}.pid").read_text())
        for resource_id in resources_with_start_marker(self._directory):
            marker = self.read(resource_id) if file_status.exists(self._volatile_path(resource_id)) else None
            if (
                marker is not None
                and (marker.host == self._host or marker.process[0] == renamed)
                and not _is_running(*marker.process)
            ):
                yield marker  # after an upgrade, the earlier host keeps running under another name

    def _volatile_path(self, resource_id: str) -> Path:
        return volatile_marker_path(self._volatile_directory, resource_id)


def _write(path: Path, marker: StartMarker, *, durable: bool = False) -> None:
    directory = os.open(path.parent, os.O_RDONLY | os.O_CLOEXEC)
    try:
        write_file(directory, path.name, encode(marker), durable=durable)
    finally:
        os.close(directory)


def _is_running(pid: int, start_time: int) -> bool:
    try:
        return start_time_ticks(pid) == start_time
    except OSError:
        return False
