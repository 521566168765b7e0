"""Run a node's processes: the daemon, the resource hosts (which run resources), and others such as etcd.

The web console starts only on the first browser request, to save CPU time. After an upgrade, the old daemon and
resource hosts keep working until their successors have taken over.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import selectors
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Final

from quorate.adapters.process.cpu_wait import CpuWaitMeter
from quorate.core.authority.timings import Timings
from quorate.files.cgroups import is_thawed
from quorate.node.config.paths import FilePaths
from quorate.node.hardening import log
from quorate.node.sentinel.handles_server import HandlesServer
from quorate.node.sentinel.hang_detector import HangDetector
from quorate.node.sentinel.node_cgroups import CgroupsUnavailable, create_node_cgroups
from quorate.node.sentinel.privileges import PrivilegeDropper
from quorate.node.sentinel.processes import (
    CHILD_HANG_TIMEOUT_S,
    DAEMON_PROCESS_NAME,
    HOST_PROCESS_PREFIX,
    ChildProcess,
    ChildProcessTable,
    SavedChildProcess,
)
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.proxy import Proxy
from quorate.wire import sentinel_channel as channel
from quorate.wire.host_names import PREVIOUS_RELEASE_HOST_PREFIX

DAEMON_ARGV: Final = python_module_argv("quorate.node.daemon.main")
OLD_DAEMON_PROCESS_NAME: Final = "former-service"
CONSOLE_PROCESS_NAME: Final = "console"
HANG_LOG_PREFIX: Final = "the daemon has not responded"
"""The prefix of the log line about a hung daemon. The lab counts these lines."""


class ProcessSupervisor:
    """Starts, monitors, replaces and stops the processes of a node.

    `options` holds the settings of node.toml. The callback `send` sends a message to the daemon. `guard` names the
    nftables tables that block virtual IPs when the lease expires, or is "" if there are none.
    """

    def __init__(
        self,
        file_paths: FilePaths,
        options: Mapping[str, object],
        timings: Timings,
        selector: selectors.BaseSelector,
        handles_server: HandlesServer,
        guard: str,
        send: Callable[[channel.ProcessListReport], None],
    ) -> None:
        self.children = ChildProcessTable(
            file_paths.log, self._on_start, self._on_exit, self._may_start, PrivilegeDropper(file_paths)
        )
        self.children.proxy = Proxy(str(options.get("proxy", "")), str(options.get("no_proxy", "")))
        self._file_paths = file_paths
        self._has_console = bool(options.get("console_port", 7404))
        self._selector = selector
        self._handles_server = handles_server
        self._guard = guard
        self._send = send
        self.hang_detector = HangDetector(timings.hang_limit_s)
        self._daemon_wait = CpuWaitMeter(0)
        self.is_stand_in = False
        self.cannot_suspend = ""
        """Why this node kills all its groups when its lease expires; empty if it can suspend them."""
        self._upgrade = ""
        """The ID of the upgrade whose daemon has not started yet, or ""."""
        self._request = ""
        """The ID of the last upgrade whose daemon has started."""

    # ---------------------------------------------------------------- start and stop

    def create_cgroups(self) -> Path | None:
        """Create this node's cgroups. Return the cgroup for resources, or None if freezing it is not supported."""
        try:
            groups = self.children.groups = create_node_cgroups()
        except CgroupsUnavailable as why:
            self.cannot_suspend = str(why)
            log(f"no group can be suspended, and the daemon and etcd have no CPU weight: {why}")
            return None
        if not groups.has_weights:
            log(f"the daemon and etcd have no CPU weight: {groups.top} does not have the controller for it")
        if not file_status.exists(groups.resources / "cgroup.kill"):
            self.cannot_suspend = "the kernel is older than Linux 5.14"
        return None if self.cannot_suspend else groups.resources

    def start(self, now: float) -> None:
        """Start the daemon and the shared resource host (which runs resources). Create the console's directory."""
        self.run_host("shared", now)
        self.children.keep_running(DAEMON_PROCESS_NAME, DAEMON_ARGV, now, essential=True)
        if self._has_console:
            self._file_paths.console.mkdir(mode=0o700, exist_ok=True)

    def run_console(self, now: float) -> None:
        """Keep the web console running, if this node has one."""
        if self._has_console:
            # The console starts in the directory of these sockets.
            sockets = self._file_paths.console_daemon_socket.name, self._file_paths.console_socket.name
            self.children.keep_running(CONSOLE_PROCESS_NAME, python_module_argv("quorate.web.server", *sockets), now)

    def run_host(self, name: str, now: float) -> None:
        """Keep the resource host (a process that runs resources) with this name running."""
        self.children.keep_running(f"{HOST_PROCESS_PREFIX}{name}", self._host_argv(name), now)

    def _host_argv(self, name: str) -> tuple[str, ...]:
        paths = self._file_paths
        return (
            *python_module_argv("quorate.resource_host", "--name", name),
            *("--socket", str(paths.hosts / f"{name}.sock"), "--lease", str(paths.lease_page)),
            *("--holdings", str(paths.handles_socket), "--guard", self._guard or "-"),
            *("--secret-keys", str(paths.secret_keys)),
            *("--heartbeat-keys", str(paths.heartbeat_key)),
            *("--replicas", str(paths.replicas), "--start-notes", str(paths.start_markers)),
        )

    def deadline(self) -> float | None:
        """Return when `check` must be called next, at the latest."""
        due = (self.children.deadline(), self.hang_detector.deadline())
        return min((when for when in due if when is not None), default=None)

    def check(self, now: float) -> None:
        """Kill the daemon if it hangs, and start the processes that are due."""
        if self.hang_detector.needs_cpu_wait(now):
            self.hang_detector.record_cpu_wait(self._daemon_wait.total_s(now), now)
        silent_s = self.hang_detector.detect_hang(now)
        if silent_s is not None:
            log(f"{HANG_LOG_PREFIX} for {silent_s:.1f} s; it is killed and started again")
            self.children.kill(DAEMON_PROCESS_NAME)
        self.children.start_due(now)

    def kill_hanging(self, now: float) -> None:
        """Kill the processes that are stopped by SIGSTOP, or that ignore a request to exit."""
        for name in self.children.find_hung(now):
            log(
                f"process {name} was suspended, or did not exit on request, for {CHILD_HANG_TIMEOUT_S:.0f} s; "
                "it is killed"
            )
            self.children.kill(name)

    def report(self) -> None:
        """Report the running processes to the daemon."""
        self._send(channel.ProcessListReport(self.children.running(), self._request, self.cannot_suspend))

    # ---------------------------------------------------------------- upgrades

    def become_stand_in(self) -> None:
        """Stop reaping and restarting child processes. For the fork that supervises the node during an upgrade."""
        self.is_stand_in = True
        for child in self.children.table.values():
            if child.pidfd >= 0:
                self._selector.unregister(child.pidfd)

    def take_over(self, previous: Iterable[SavedChildProcess], upgrade: str, now: float) -> None:
        """Adopt the child processes from before the sentinel's re-exec. `upgrade` is the ID of the upgrade."""
        self.children.take_over(previous, now)
        self.children.stop(CONSOLE_PROCESS_NAME)  # the next browser starts the one of this release
        self._upgrade = upgrade

    def replace_daemon(self, now: float) -> None:
        """Start the daemon of the new release. The previous daemon keeps working until the new one has connected.

        The new daemon starts without raised priority, so that its startup does not take CPU time from resources.
        """
        if DAEMON_PROCESS_NAME in self.children.running():
            self.children.rename(DAEMON_PROCESS_NAME, OLD_DAEMON_PROCESS_NAME, DAEMON_ARGV).replaced = True
            self.children.keep_running(DAEMON_PROCESS_NAME, DAEMON_ARGV, now)

    def on_daemon_connected(self, now: float) -> None:
        """Kill any previous daemon and complete a pending upgrade, now that the new daemon has connected."""
        self.children.kill(OLD_DAEMON_PROCESS_NAME)  # two daemons must never act for one node
        if self._upgrade:
            self._request, self._upgrade = self._upgrade, ""
            self.children.make_essential(DAEMON_PROCESS_NAME)
            self._replace_hosts(now)
        self.report()

    def _replace_hosts(self, now: float) -> None:
        """After an upgrade, start a new resource host, the process that runs resources. Rename the old ones.

        The old hosts keep running their resources. The daemon stops an old host once its last resource has stopped.
        """
        directory = self._file_paths.hosts
        for child, pid in self.children.running().items():
            host = child.removeprefix(HOST_PROCESS_PREFIX)
            if host == child or host.startswith(PREVIOUS_RELEASE_HOST_PREFIX):
                continue
            names = (f"{PREVIOUS_RELEASE_HOST_PREFIX}{number}" for number in itertools.count(1))
            previous = next(name for name in names if f"{HOST_PROCESS_PREFIX}{name}" not in self.children.table)
            with contextlib.suppress(OSError):  # its start markers have its previous name
                (directory / f"{previous}.pid").write_text(str(pid))
            with contextlib.suppress(FileNotFoundError):  # the host is just starting, so it has no resource yet
                (directory / f"{host}.sock").rename(directory / f"{previous}.sock")
                self.children.rename(child, f"{HOST_PROCESS_PREFIX}{previous}", self._host_argv(previous))
                self._handles_server.handles.rename_host(host, previous)
                # Otherwise the next host of this name would kill the cgroup named in this file, with the previous host.
                (directory / f"{host}.group").rename(directory / f"{previous}.group")
        self.run_host("shared", now)

    def host_of(self, process: int) -> str:
        """Return the name of the resource host (a process that runs resources) with this PID, or ""."""
        names = (name for name, pid in self.children.running().items() if pid == process)
        return next(
            (name.removeprefix(HOST_PROCESS_PREFIX) for name in names if name.startswith(HOST_PROCESS_PREFIX)), ""
        )

    # ---------------------------------------------------------------- single processes

    def _on_start(self, child: ChildProcess) -> None:
        if child.name == DAEMON_PROCESS_NAME:
            self.hang_detector.on_start(boot_time_s())
            self._daemon_wait = CpuWaitMeter(child.pid)
        self._selector.register(child.pidfd, selectors.EVENT_READ, lambda: self._reap(child))
        self.report()

    def _may_start(self, name: str) -> bool:
        """Return True if the child process `name` may start now.

        A process that runs resources may restart only after its predecessor's programs and IP addresses are gone. The
        daemon relies on this to treat the predecessor's resources as stopped.
        """
        if self.is_stand_in:
            return False
        if not name.startswith(HOST_PROCESS_PREFIX):
            return True
        groups = self.children.groups
        is_frozen = groups is not None and not is_thawed(groups.resources)
        return self._handles_server.is_clear_of(name.removeprefix(HOST_PROCESS_PREFIX)) and not is_frozen

    def _reap(self, child: ChildProcess) -> None:
        self._selector.unregister(child.pidfd)
        self.children.reap(child.name, boot_time_s())

    def _on_exit(self, child: ChildProcess, status: int) -> None:
        if not child.stopping and not child.replaced:
            how = f"signal {os.WTERMSIG(status)}" if os.WIFSIGNALED(status) else f"status {os.WEXITSTATUS(status)}"
            log(f"process {child.name} ended ({how})")
        if child.name == DAEMON_PROCESS_NAME:
            self.hang_detector.stop_watching()
        if child.name.startswith(HOST_PROCESS_PREFIX):
            self._handles_server.on_host_exit(child.name.removeprefix(HOST_PROCESS_PREFIX))
        self.report()
