"""A whole node as real processes on loopback, with all its files in one directory."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from real_nodes.real_processes import has_ended, wait_until

from quorate.model.base import decode
from quorate.node.config.paths import ROOT_ENV_VAR, FilePaths
from quorate.node.setup.create import SetupOptions, create_cluster
from quorate.runtime.command_lines import python_module_argv
from quorate.schema.objects import ClusterStatus

SETTINGS = """
address_guard = false
manage_fabric = false
realtime_priority = 0
shutdown_limit_s = 4.0
"""
ADDRESS = "127.88.70.1"
PORTS = {"api": 27400, "heartbeat": 27401, "client": 27402, "peer": 27403}
"""These ports are below the range of the kernel, on our own address: no other program takes them in between."""


class Node:
    """One node in a directory. It can be started and killed several times. `prefix` is a command that executes it."""

    def __init__(self, root: Path, *, address: str = ADDRESS, prefix: tuple[str, ...] = (), **more: str) -> None:
        self.file_paths = FilePaths(root)
        self._prefix = prefix
        self.sentinel: subprocess.Popen[bytes] | None = None
        options = SetupOptions(
            name="alpha",
            node_name="n1",
            networks={"a": f"{address}/24", **more},
            fabric=False,
            profile="fast",
            ports=PORTS,
            check_addresses=not more,
        )
        create_cluster(self.file_paths, options)
        with self.file_paths.settings.open("a") as settings:
            settings.write(SETTINGS)

    @property
    def sentinel_log(self) -> Path:
        return self.file_paths.root / "sentinel.log"

    def start(self) -> subprocess.Popen[bytes]:
        with self.sentinel_log.open("ab") as log:
            self.sentinel = subprocess.Popen(
                (*self._prefix, *python_module_argv("quorate.node.sentinel.sentinel")),
                env={**os.environ, ROOT_ENV_VAR: str(self.file_paths.root)},
                stderr=log,
            )
        return self.sentinel

    def get(self, path: str, method: str = "GET") -> bytes | None:
        """Return the response to a request over the node's own socket, or None if nobody responds yet."""
        with closing(socket.socket(socket.AF_UNIX)) as connection, closing(HTTPConnection("node")) as http:
            connection.settimeout(5.0)
            try:
                connection.connect(str(self.file_paths.daemon_socket))
                http.sock = connection
                http.request(method, path)
                answer = http.getresponse()
                content = answer.read()
            except OSError, HTTPException:
                return None
        return content if answer.status < 300 else None

    def status(self) -> ClusterStatus | None:
        """Return the state of the cluster, or None if nobody responds yet."""
        content = self.get("/v1/cluster")
        return decode(content, ClusterStatus) if content is not None else None

    def leads(self, epoch: int = 1) -> bool:
        """Return True if the node is up and the coordinator in that epoch or a later one.

        The records of its previous incarnation say the same, but with an earlier epoch.
        """
        status = self.status()
        if status is None or status.coordinator != "n1" or status.epoch < epoch:
            return False
        return [node.state for node in status.nodes] == ["up"]

    def form(self, epoch: int = 1) -> ClusterStatus:
        """Start the node, and wait until the cluster is formed."""
        self.start()
        self.until(lambda: self.leads(epoch))
        status = self.status()
        assert status is not None
        return status

    def until(self, condition: Callable[[], bool]) -> None:
        """Wait as `wait_until` does. A failure shows the logs."""
        try:
            wait_until(condition)
        except AssertionError:
            logs = [self.sentinel_log, *sorted(self.file_paths.log.glob("*.log"))]
            logs_text = "\n".join(f"--- {log.name}\n{log.read_text()[-1500:]}" for log in logs if log.exists())
            raise AssertionError(logs_text) from None

    def processes(self) -> dict[int, str]:
        """Return every process that was started with this node's root, even if its parent has changed."""
        mark = f"{ROOT_ENV_VAR}={self.file_paths.root}".encode()
        found: dict[int, str] = {}
        for directory in Path("/proc").iterdir():
            with suppress(OSError):
                if directory.name.isdigit() and mark in (directory / "environ").read_bytes().split(b"\0"):
                    found[int(directory.name)] = (directory / "cmdline").read_bytes().replace(b"\0", b" ").decode()
        return {pid: command for pid, command in found.items() if not has_ended(pid)}

    def process(self, word: str) -> int:
        """Return the process that has that word in its command line. Wait for it if it is just starting."""
        found = list[int]()

        def is_found() -> bool:
            found[:] = [pid for pid, command in self.processes().items() if word in command]
            return len(found) == 1

        self.until(is_found)
        return found[0]

    def wait_ended(self) -> int:
        assert self.sentinel is not None
        return self.sentinel.wait(timeout=60)

    def close(self) -> None:
        if self.sentinel is not None and self.sentinel.poll() is None:
            self.sentinel.kill()
            self.sentinel.wait()
        for pid in self.processes():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
