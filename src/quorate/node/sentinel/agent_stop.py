"""Run the `stop` action of the OCF agents on a node that has lost its lease.

Only an agent can undo the addresses, routes or links that it has set up. A helper process calls each agent's `stop`.
The resources count as stopped only when the helper exits with status 0. Until then, the node does not feed its
watchdog.
"""

from __future__ import annotations

import select
import signal
from collections.abc import Iterable
from typing import Final

from quorate.files.start_markers import resources_with_start_marker, volatile_marker_path
from quorate.node.config.paths import FilePaths
from quorate.node.hardening import log
from quorate.node.sentinel.processes import ChildProcess, ChildProcessTable
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv

PROCESS_NAME: Final = "agent-stop"
MIN_BACKOFF_S: Final = 1.0
MAX_BACKOFF_S: Final = 30.0
"""The maximum of the exponential backoff after a failed attempt."""
LEFTOVERS_TIMEOUT_S: Final = 60.0
"""How long an evicted machine waits for its agents. It is shorter than `TimeoutStopSec` of the unit."""


class AgentStopper:
    """Runs the `stop` action of OCF agents in a helper process, and tracks which resources have stopped."""

    def __init__(self, file_paths: FilePaths) -> None:
        self.children = ChildProcessTable(file_paths.log, lambda _: None, self._on_exit)
        self._paths = file_paths
        self._stopping = self._stopped = frozenset[str]()
        self._next_at, self._pause_s = 0.0, MIN_BACKOFF_S

    def has_stopped(self, resource: str) -> bool:
        """Return True if the OCF agent's `stop` has succeeded for this resource since the last `forget`."""
        if (child := self.children.table.get(PROCESS_NAME)) is not None and child.pidfd >= 0:
            poll = select.poll()
            poll.register(child.pidfd, select.POLLIN)
            if poll.poll(0):
                self.children.reap(PROCESS_NAME, boot_time_s())
        return resource in self._stopped

    @property
    def is_due(self) -> bool:
        """True if a new attempt to stop OCF agents may begin: none is running, and the backoff has elapsed."""
        return not self.children.running() and boot_time_s() >= self._next_at

    def begin(self, resources: Iterable[str]) -> None:
        """Spawn a helper that runs OCF `stop` for each resource. Kill the resources' processes first."""
        left = [resource for resource in resources if resource not in self._stopped]
        self._stopping, self._next_at = frozenset(left), boot_time_s() + MIN_BACKOFF_S
        self.children.table.clear()
        self.children.keep_running(PROCESS_NAME, _helper_argv(self._paths, "--stop", *left), boot_time_s())

    def _on_exit(self, _: ChildProcess, status: int) -> None:
        if status == 0:
            self._stopped |= self._stopping
            log(f"OCF agents that have stopped: {len(self._stopping)}")
        elif self._stopping:
            log(
                f"a resource does not stop; see {self._paths.log / PROCESS_NAME}.log. This node tries again in "
                f"{self._pause_s:g} s. It joins the cluster only after a successful stop, or after a reboot"
            )
            self._next_at, self._pause_s = boot_time_s() + self._pause_s, min(2 * self._pause_s, MAX_BACKOFF_S)

    def forget(self, *, has_hosts: bool) -> None:
        """Forget which OCF resources were stopped, because they may now be started again.

        Pass `has_hosts=False` if the resource host processes have exited. Their successors then skip a second `stop`.
        """
        self.children.stop(PROCESS_NAME, signal.SIGKILL)
        for resource in () if has_hosts else self._stopped:
            volatile_marker_path(self._paths.hosts, resource).unlink(
                missing_ok=True
            )  # the next host need not stop it again
        self._stopping = self._stopped = frozenset()
        self._next_at, self._pause_s = 0.0, MIN_BACKOFF_S


def stop_leftovers(file_paths: FilePaths) -> None:
    """Stop the orphaned OCF resources from a crash or power loss, and log a failure. Blocks for up to a minute.

    A node does this after it has joined. An evicted machine never joins again.
    """
    if not resources_with_start_marker(file_paths.start_markers):
        return
    log("this machine stops its orphaned OCF resources")
    exits = select.poll()
    children = ChildProcessTable(file_paths.log, lambda child: exits.register(child.pidfd), lambda _, __: None)
    children.keep_running(PROCESS_NAME, _helper_argv(file_paths, "--stop-leftovers"), boot_time_s())
    if children.running() and exits.poll(1000 * LEFTOVERS_TIMEOUT_S):
        children.reap(PROCESS_NAME, boot_time_s())
    children.stop(PROCESS_NAME, signal.SIGKILL)
    if left := resources_with_start_marker(file_paths.start_markers):
        log(f"OCF resources that did not stop: {len(left)}. Stop them by hand; see {file_paths.log / PROCESS_NAME}.log")


def _helper_argv(paths: FilePaths, *task: str) -> tuple[str, ...]:
    return (
        *python_module_argv(
            "quorate.resource_host", "--name", PROCESS_NAME, "--socket", str(paths.hosts / f"{PROCESS_NAME}.sock")
        ),
        *("--lease", "-", "--holdings", "-", "--secret-keys", str(paths.secret_keys)),
        *("--start-notes", str(paths.start_markers), *task),
    )
