"""Find a resource's database server, container or VM, even if started outside the cluster.

Both the resource types and the Quorate daemon use this module. All functions do blocking I/O.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import re
import signal
import sys
import time
import uuid
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import Final

from quorate.files.listening import process_ids
from quorate.files.paths import read_head
from quorate.files.processes import Process, processes_of_users, read_process
from quorate.model.base import LocalValue, Value
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.unmanaged import VIRTUAL_MACHINE_TYPE
from quorate.runtime.clock import boot_time_s

REDIS_DATASET_ID_FILE: Final = "appendonlydir/quorate.identity"
"""The file that identifies a Redis dataset if the Redis function with that id was deleted. It is kept with the data."""
LIBVIRT_RUN_DIRECTORY: Final = Path("/run/libvirt/qemu")
"""The directory with the PID file and status XML of each virtual machine. Only root can write there."""
MAX_DOMAIN_STATUS_BYTES: Final = 1 << 22
MIGRATION_MARKER_URI: Final = "https://quorate.invalid/moved"
QEMU_USERS: Final = ("root", "libvirt-qemu", "qemu")
_REDIS: Final = re.compile(r"(redis|valkey)-(server|check-rdb)")
"""On Debian, redis-server is a symlink to redis-check-rdb."""


class ServerSearchKey(Value, frozen=True):
    """Identifies the server process to find, by data directory, libvirt domain or container name."""

    type: str
    place: str
    user: str = ""

    @property
    def users(self) -> tuple[str, ...]:
        """The users that the server may run as: the configured user, and for Redis also root."""
        return (self.user, "root") if self.type == "redis" else (self.user,)

    @staticmethod
    def of(kind: str, resource_id: str, properties: Mapping[str, PropertyValue]) -> ServerSearchKey:
        """Build the search criteria for the server of a PostgreSQL, Redis, container or VM resource."""
        if kind == VIRTUAL_MACHINE_TYPE:
            return ServerSearchKey(kind, str(properties["domain"]))
        if kind == "container":
            return ServerSearchKey(kind, container_name(resource_id), "root")
        return ServerSearchKey(kind, str(properties["data_directory"]), str(properties["user"]))


class RunningServer(LocalValue, kw_only=True):
    """A running server. Sending `stop_signal` to its main process requests a clean shutdown."""

    processes: tuple[Process, ...]
    title: str
    stop_signal: signal.Signals = signal.SIGTERM
    data: str | None = None
    """The dataset id of a database, or "" if it has none. None for containers and virtual machines."""
    is_standby: bool = False
    custom_stop_command: str = ""

    @property
    def description(self) -> str:
        """A description of the server for messages."""
        return f"{self.title} (process {self.processes[0].pid})"

    @property
    def stop_command(self) -> str:
        """The command that stops the server."""
        return self.custom_stop_command or f"kill -{self.stop_signal.name.removeprefix('SIG')} {self.processes[0].pid}"


def container_name(resource_id: str) -> str:
    """Return the Podman container name for a resource. An @ in the id is replaced, because Podman rejects it."""
    return f"quorate-{resource_id.replace('@', '-')}"


def user_ids(names: Collection[str]) -> set[int]:
    """Return the UIDs for these user names, skipping users that do not exist on this node."""
    found = set()
    for name in filter(None, names):
        with contextlib.suppress(KeyError):
            found.add(pwd.getpwnam(name).pw_uid)
    return found


def find_server(key: ServerSearchKey) -> RunningServer | None:
    """Find the running database server, container or VM that matches `key`. Return None if there is none."""
    users = user_ids(key.users)
    candidates = [found for pid, *_ in processes_of_users(users) if (found := read_process(pid)) is not None]
    return SERVER_FINDERS[key.type](key, [one for one in candidates if one.user in users])


def _working_in(
    directory: str, is_server: Callable[[str], object], candidates: Sequence[Process]
) -> tuple[Process, ...]:
    found = {}
    for process in candidates:
        with contextlib.suppress(OSError):  # the process has exited, or there are no data
            if is_server(process.executable()) and os.path.samestat(process.directory(), Path(directory).stat()):
                found[process.pid] = process
    return tuple(sorted(found.values(), key=lambda one: (one.parent in found, one.start_ticks)))


def _read_head(directory: str | Path, name: str, size: int) -> bytes:
    try:
        return read_head(f"{os.path.realpath(directory)}/{name}", size)
    except OSError:
        return b""


def _postgresql(key: ServerSearchKey, candidates: Sequence[Process]) -> RunningServer | None:
    if not (found := _working_in(key.place, lambda name: name == "postgres", candidates)):
        return None
    identity = _read_head(key.place, "global/pg_control", 8)
    return RunningServer(
        processes=found,
        title="PostgreSQL",
        stop_signal=signal.SIGINT,
        data=str(int.from_bytes(identity, sys.byteorder) or ""),
        is_standby=os.path.lexists(f"{key.place}/standby.signal"),
    )


def _redis(key: ServerSearchKey, candidates: Sequence[Process]) -> RunningServer | None:
    servers = [one for one in candidates if "-check-" not in one.name]  # the repair tools are the same executable
    if not (found := _working_in(key.place, _REDIS.fullmatch, servers)):
        return None
    identity = _read_head(key.place, REDIS_DATASET_ID_FILE, 32).decode(errors="replace")
    return RunningServer(processes=found, title="Redis", data=identity)


def _container(key: ServerSearchKey, candidates: Sequence[Process]) -> RunningServer | None:
    """Find a container's init process, which is the child of a `conmon` process that root runs."""
    monitors = dict[int, str]()
    for process in (one for one in candidates if one.name == "conmon"):
        with contextlib.suppress(OSError, ValueError):
            argv = process.arguments()
            name = argv[argv.index("-n") + 1]  # that of a clone instance ends with a number
            if re.fullmatch(f"{re.escape(key.place)}(-[0-9]+)?", name) and "--exec-process-spec" not in argv:
                monitors[process.pid] = name
    children = (one for one in map(read_process, process_ids() if monitors else ()) if one and one.parent in monitors)
    found = tuple(one for one in children if one.name != "podman" and not one.is_dying)  # podman only cleans up
    if not found:
        return None
    return RunningServer(
        processes=found, title="the container", custom_stop_command=f"podman stop {monitors[found[0].parent]}"
    )


def qemu_process(domain: str, directory: Path = LIBVIRT_RUN_DIRECTORY) -> Process | None:
    """Return the QEMU process of a libvirt domain, or None. Verify libvirt's PID file, which may be stale."""
    file = directory / f"{domain}.pid"
    try:
        process, written_s = read_process(int(file.read_text())), file.stat().st_mtime
        if process is None:
            return None
        booted_s = time.time() - boot_time_s()  # noqa: TID251 - files have wall times
        is_older = booted_s + process.start_ticks / os.sysconf("SC_CLK_TCK") < written_s + 1
        if not is_older and process.user not in user_ids(QEMU_USERS):
            return None
        return process if any(word.partition(",")[0] == f"guest={domain}" for word in process.arguments()) else None
    except OSError, ValueError:
        return None


def virsh_argument(domain: str, directory: Path = LIBVIRT_RUN_DIRECTORY) -> str:
    """Return the argument that identifies this domain to virsh: its name, or its UUID if the name is numeric.

    virsh interprets a number as a domain ID, which may belong to another domain. A domain with a numeric name that does
    not run gets the nil UUID, which matches no domain.
    """
    if not domain.isdecimal():
        return domain
    status = _read_head(directory, f"{domain}.xml", MAX_DOMAIN_STATUS_BYTES).decode(errors="replace")
    return found[1] if (found := re.search("<uuid>([-0-9a-f]+)</uuid>", status)) else str(uuid.UUID(int=0))


def find_vm(domain: str, directory: Path = LIBVIRT_RUN_DIRECTORY) -> RunningServer | None:
    """Return a libvirt domain's running VM, or None. Ignore a VM that is still paused after a live migration."""
    if (process := qemu_process(domain, directory)) is None or process.is_dying:
        return None
    status = _read_head(directory, f"{domain}.xml", MAX_DOMAIN_STATUS_BYTES).decode(errors="replace")
    with contextlib.suppress(OSError):
        waits = not status or (MIGRATION_MARKER_URI in status and "<domstatus state='running'" not in status)
        if not (waits and "-incoming" in process.arguments()):
            command = f"virsh shutdown {virsh_argument(domain, directory)}"
            return RunningServer(processes=(process,), title=f"virtual machine {domain}", custom_stop_command=command)
    return None


SERVER_FINDERS: Final[Mapping[str, Callable[[ServerSearchKey, Sequence[Process]], RunningServer | None]]] = {
    "container": _container,
    "postgresql": _postgresql,
    "redis": _redis,
    VIRTUAL_MACHINE_TYPE: lambda key, _: find_vm(key.place),
}
"""The finder for each type whose server can also be started outside the cluster."""
