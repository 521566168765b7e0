"""Track the OS objects that resources use, so that the sentinel (the node's supervisor process) can remove them.

A *handle* identifies one such object: a process, an IP address, a mount or a systemd unit. Each handle is written to a
file before its object is created (design §2; design §4, rule 10). Processes are killed through pidfds, which is safe
against PID reuse.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import select
import signal
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.adapters.file_systems import clear_shutdown_markers, fork_device_release, fork_network_fs_release
from quorate.adapters.kernel.interfaces import delete_address
from quorate.adapters.process import syscalls as kernel
from quorate.adapters.process.proc import start_time_ticks
from quorate.adapters.replicated_disks import fork_drbd_takedown
from quorate.files.cgroups import destroy_cgroup
from quorate.files.unit_permissions import forbid_start, kill_unit_and_forbid_start, stop_list_path
from quorate.node.hardening import log
from quorate.node.sentinel.agent_stop import AgentStopper
from quorate.runtime import file_status
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.process_setup import quorate_environment
from quorate.wire.handles import (
    AddressHandle,
    BadHandleMessage,
    CgroupHandle,
    FileSystemHandle,
    Handle,
    NetworkFileSystemHandle,
    OtherHandle,
    ProcessHandle,
    ReplicatedDiskHandle,
    UnitHandle,
    handle_from_json,
    handle_to_json,
)


class HandleRegistry:
    """A file-backed registry of the processes, addresses, units and mounts ("handles") that resources use."""

    def __init__(self, path: Path, boot_id: str, agents: AgentStopper | None = None) -> None:
        """Load the registry file from this node's previous run. Ignore its entries if the machine has since rebooted.

        `agents` runs the `stop` action of OCF agents. Without it, OCF resources can be stopped only by a reboot.
        """
        self._path = path
        self._boot_id = boot_id
        self._agents = agents
        self._waiting_agents: set[Handle] = set()
        self.incarnation = ""
        self.same_boot = False
        self.held: dict[Handle, str] = {}
        self.resources: dict[Handle, str] = {}
        """The ID of the resource that uses each handle, as far as this sentinel knows."""
        self._entries: dict[tuple[Handle, str, str], str] = {}
        """The serialized entries of the last write, because the whole file is rewritten whenever a program starts."""
        self._batching = self._dirty = False
        self._read()

    def _read(self) -> None:
        try:
            raw = json.loads(self._path.read_text())
            self.incarnation = str(raw["incarnation"])
            self.same_boot = raw["boot_id"] == self._boot_id
            if self.same_boot:
                items = [(handle_from_json(item["holding"]), item) for item in raw["held"]]
                self.held = {own: str(item["host"]) for own, item in items}
                self.resources = {own: str(item["resource_id"]) for own, item in items}
        except FileNotFoundError:
            return
        except ValueError, KeyError, TypeError, RecursionError, BadHandleMessage:
            # A corrupt list may or may not predate the last reboot. So the sentinel must not confirm that everything on
            # it is gone.
            self.same_boot = False

    def begin_incarnation(self, incarnation: str) -> None:
        """Tag the registry with this node's new incarnation: the ID that the node gets each time it joins."""
        if incarnation != self.incarnation:
            self.incarnation = incarnation
            self._try_write()

    @contextlib.contextmanager
    def batch_writes(self) -> Iterator[None]:
        """Defer writing the registry file until the `with` block exits, so that many changes need only one write.

        Raises OSError if the file cannot be written.
        """
        self._batching = True
        try:
            yield
        finally:
            self._batching = False
        if self._dirty:
            self._write()

    def add(self, handle: Handle, host: str, resource: str = "") -> None:
        """Register a process, address or other handle before it is created. Raises OSError if saving fails."""
        if isinstance(handle, FileSystemHandle):
            clear_shutdown_markers(handle.number)
        self.held[handle] = host
        self.resources[handle] = resource
        self._write()

    def remove(self, handle: Handle) -> None:
        """Unregister a process, address or other handle that no longer exists."""
        self.resources.pop(handle, None)
        if self.held.pop(handle, None) is not None:
            self._try_write()

    def rename_host(self, host: str, new_name: str) -> None:
        """Update the registry after the process `host`, which runs resources, has been renamed to `new_name`."""
        self.held = {handle: new_name if owner == host else owner for handle, owner in self.held.items()}
        self._try_write()

    def clear(self) -> None:
        """Empty the registry, after all processes and addresses of resources are gone."""
        self.held.clear()
        self.resources.clear()
        self._try_write()
        self.forget_stops(has_hosts=False)

    def forget_stops(self, *, has_hosts: bool) -> None:
        """Discard the record of which OCF resources were stopped, because they may now be started again."""
        self._waiting_agents.clear()
        if self._agents is not None:
            self._agents.forget(has_hosts=has_hosts)

    def terminate(self, handle: Handle) -> int:
        """Start terminating a resource's OS object, as `terminate_handle` does. Stop OCF resources by their agent."""
        if not isinstance(handle, OtherHandle) or self._agents is None:
            return terminate_handle(handle)
        if self._agents.has_stopped(handle.resource):
            return -1
        # The first call starts no process: everything else must first be killed or frozen before the self-fencing
        # deadline.
        if handle in self._waiting_agents and self._agents.is_due:
            others = (held for held in (*reversed(self.held), handle) if isinstance(held, OtherHandle))
            resources = dict.fromkeys(held.resource for held in others)
            if not any(_still_runs(held) for held, own in self.resources.items() if own in resources):
                self._agents.begin(resources)
        self._waiting_agents.add(handle)
        return kernel.create_timerfd(AGENT_STOP_POLL_INTERVAL_S)

    def _try_write(self) -> None:
        """Save the registry file. If that fails, log the error instead of raising, which would stop the node."""
        try:
            self._write()
        except OSError as problem:
            log(f"the list of what resources use cannot be written: {problem}")

    def _write(self) -> None:
        self._dirty = self._batching
        if self._batching:
            return
        wanted = ((one, host, self.resources.get(one, "")) for one, host in self.held.items())
        self._entries = {one: self._entries.get(one) or _entry(*one) for one in wanted}
        items = ",".join(self._entries.values())
        head = json.dumps({"boot_id": self._boot_id, "incarnation": self.incarnation})
        temporary = self._path.with_name(self._path.name + ".new")
        temporary.write_text(f'{head[:-1]},"held":[{items}]}}')
        temporary.replace(self._path)  # no fsync: the file must survive processes, not the machine


def _still_runs(handle: Handle) -> bool:
    """Kill the process or cgroup that `handle` identifies. Return True if it is still running."""
    descriptor = terminate_handle(handle) if isinstance(handle, ProcessHandle | CgroupHandle) else -1
    if descriptor >= 0:
        os.close(descriptor)
    return descriptor >= 0


def _entry(handle: Handle, host: str, resource: str) -> str:
    return json.dumps({"holding": handle_to_json(handle), "host": host, "resource_id": resource})


def sort_for_termination(held: Iterable[Handle]) -> list[Handle]:
    """Sort the processes, addresses and mounts of resources for termination: file systems and disks come last.

    If ext4 is shut down during a write, the kernel can report success for data that was lost. So programs are killed
    first, before they can acknowledge such data to a client.
    """
    last = (FileSystemHandle, NetworkFileSystemHandle, ReplicatedDiskHandle)
    return sorted(held, key=lambda handle: isinstance(handle, last))


CGROUP_REMOVAL_POLL_INTERVAL_S: Final = 0.005
UNIT_STOP_POLL_INTERVAL_S: Final = 0.1
AGENT_STOP_POLL_INTERVAL_S: Final = 0.05


def terminate_handle(handle: Handle) -> int:
    """Start terminating one object of a resource: kill a process, delete an address, or shut down a file system.

    Return -1 if the object is gone. Otherwise return a file descriptor, and call this function again when the
    descriptor becomes readable. Raises OSError on failure; the node's resources must then not be reported as stopped.
    """
    match handle:
        case AddressHandle(interface_index=index, address=address, prefix_length=length):
            delete_address(index, address, length)  # an interface that was removed took the address with it
            return -1
        case ProcessHandle():
            return _kill_process(handle)
        case CgroupHandle():
            return -1 if destroy_cgroup(Path(handle.folder)) else kernel.create_timerfd(CGROUP_REMOVAL_POLL_INTERVAL_S)
        case UnitHandle():
            return _terminate_unit(handle)
        case FileSystemHandle():
            return fork_device_release(handle.device, handle.number)
        case NetworkFileSystemHandle():
            return fork_network_fs_release(handle.source)
        case ReplicatedDiskHandle():
            return fork_drbd_takedown(handle.minor)
        case OtherHandle():
            # Without the resource type, only a reboot undoes it. This pidfd never becomes readable.
            return _compat.pidfd_open(os.getpid())


def _terminate_unit(handle: UnitHandle) -> int:
    """Kill a systemd unit, or stop it in a helper process if it needs a clean stop. Return an fd to wait on, or -1."""
    try:
        stop_list = stop_list_path(handle.unit).open("rb")
    except FileNotFoundError:
        return kill_unit_and_forbid_start(handle.unit, handle.control_group)
    forbid_start(handle.unit)
    with stop_list:
        try:
            fcntl.flock(stop_list, fcntl.LOCK_EX | fcntl.LOCK_NB)  # the program inherits this lock
        except BlockingIOError:
            return kernel.create_timerfd(UNIT_STOP_POLL_INTERVAL_S)
        argv = python_module_argv("quorate.resource_host.facilities.unit_stop", handle.unit)
        lock = [(os.POSIX_SPAWN_DUP2, stop_list.fileno(), 0)]
        pid = os.posix_spawn(argv[0], argv, quorate_environment(), file_actions=lock, setsigmask=())  # noqa: TID251 - sentinel
        return _compat.pidfd_open(pid)


def _kill_process(handle: ProcessHandle) -> int:
    try:
        descriptor = _compat.pidfd_open(handle.pid)
    except ProcessLookupError:
        return -1
    try:
        poll = select.poll()
        poll.register(descriptor, select.POLLIN)
        # A readable pidfd means that the whole process has exited, but has not been reaped yet.
        if poll.poll(0) or start_time_ticks(handle.pid) != handle.start_time_ticks:
            os.close(descriptor)
            return -1
        _compat.pidfd_send_signal(descriptor, signal.SIGKILL)  # noqa: TID251 - a registered process
    except ProcessLookupError, FileNotFoundError:
        os.close(descriptor)
        return -1
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def close_and_reap(descriptor: int) -> None:
    """Close a file descriptor that `terminate_handle` returned. If it is a child's pidfd, reap that child."""
    with contextlib.suppress(OSError):  # most descriptors do not belong to children of the sentinel
        os.waitid(_compat.P_PIDFD, descriptor, os.WEXITED | os.WNOHANG)
    os.close(descriptor)


def boot_id(path: Path) -> str:
    """Return an ID for this machine's current boot: the kernel's boot ID plus a random part.

    The ID is kept in a file that a reboot removes. The random part distinguishes lab nodes that share a kernel.
    """
    if not file_status.exists(path):
        kernel = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        path.write_text(f"{kernel}.{os.urandom(4).hex()}")
    return path.read_text()
