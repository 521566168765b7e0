"""A real host process and the daemon's end of its channel, for tests. Sockets block, with a timeout."""

from __future__ import annotations

import contextlib
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

from own_user import OWN_USER

from quorate import _compat
from quorate.adapters.program_cgroups import Controller, LimitsUnavailable, find_controllers
from quorate.model.resources.properties import PropertyValue
from quorate.runtime.command_lines import python_module_argv
from quorate.wire.handles import Answer, Handle, HandleMessageDecoder, Register, Release
from quorate.wire.handles import encode as encode_handle
from quorate.wire.host_channel import (
    ClusterResponse,
    CommandRefused,
    ControlRequest,
    ControlResponse,
    InventoryReport,
    Online,
    Open,
    ReportedState,
    RequestToCluster,
    ResourceHostCommand,
    ResourceHostReport,
    StateReport,
    encode,
    report_decoder,
)
from quorate.wire.program_requests import DISK_CLAIM_PATH, NO_CONTENT_RESPONSE, ProgramAnswer, ProgramRequest

WAIT_S = 60.0
_TIMER = 1_000_000
"""The number of a request that no test uses."""

_SENTINEL = """
import signal, sys
from pathlib import Path
from quorate.node.sentinel.processes import ChildProcessTable
from quorate.node.sentinel.privileges import PrivilegeDropper
from quorate.node.config.paths import FilePaths
paths = FilePaths(Path(sys.argv[1]))
children = ChildProcessTable(paths.log, lambda _: None, lambda *_: None, lambda _: True, PrivilegeDropper(paths))
children.keep_running("host-shared", tuple(sys.argv[2:]), 0.0)
signal.pause()
"""
BELOW_A_SENTINEL = (sys.executable, "-P", "-c", _SENTINEL)
"""Starts a host as the sentinel does. The next arguments are the node's directory, and the command of the host."""


def refusal(controller: Controller) -> str:
    """Return why this machine cannot limit programs, or an empty text if it can."""
    try:
        find_controllers().parent(controller)
    except LimitsUnavailable as problem:
        return str(problem)
    return ""


_RUN = f"/nowhere/tests-{os.getpid()}/"
_MARKED_PATH = f"{os.environ['PATH']}:{_RUN}"
"""Programs get their PATH from their host. With this PATH, all processes of this test run can be recognised."""


class ServiceEnd:
    """One connection of a daemon to the host."""

    def __init__(self, path: Path) -> None:
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        deadline_s = time.monotonic() + WAIT_S
        while True:
            try:
                self._socket.connect(str(path))
                break
            except OSError:
                if time.monotonic() > deadline_s:
                    self._socket.close()
                    raise
                time.sleep(0.01)
        self._decoder = report_decoder()
        self._pending: list[ResourceHostReport] = []
        self.seen: list[ResourceHostReport] = []
        self.stored_prefixes: tuple[str, ...] = ()
        """The paths of the stored values that this connection keeps in `stored`. Tests answer all others."""
        self.stored = dict[str, bytes]()
        first = self.until(lambda _: True)
        assert isinstance(first, InventoryReport), "the first message of a connection is the inventory"
        self.inventory = first

    def send(self, *commands: ResourceHostCommand) -> None:
        self._socket.sendall(b"".join(encode(command) for command in commands))

    def until(self, wanted: Callable[[ResourceHostReport], bool], wait_s: float = WAIT_S) -> ResourceHostReport:
        """Return the next report that `wanted` accepts."""
        deadline_s = time.monotonic() + wait_s
        while True:
            while self._pending:
                report = self._pending.pop(0)
                self.seen.append(report)
                if isinstance(report, RequestToCluster) and report.request.path == DISK_CLAIM_PATH:
                    self.send(ClusterResponse(report.request_id, NO_CONTENT_RESPONSE))  # no other resource has a disk
                elif isinstance(report, RequestToCluster) and report.request.path.startswith(self.stored_prefixes):
                    self.send(ClusterResponse(report.request_id, self._stored_value(report.request)))
                if wanted(report):
                    return report
            self._socket.settimeout(max(deadline_s - time.monotonic(), 0.001))
            try:
                data = self._socket.recv(65536)
            except TimeoutError:
                raise AssertionError(f"no such report; seen: {self.seen}") from None
            if not data:
                raise ConnectionResetError(f"the host has closed; seen: {self.seen}")
            self._pending += self._decoder.feed(data)

    def _stored_value(self, request: ProgramRequest) -> ProgramAnswer:
        if request.method == "PUT":
            self.stored[request.path] = request.body
        body = self.stored.get(request.path)
        return ProgramAnswer(status=404 if body is None else 200, body=body or b"")

    def state(self, state: ReportedState, resource_id: str = "r", wait_s: float = WAIT_S) -> StateReport:
        found = self.until(
            lambda report: (
                isinstance(report, StateReport) and report.resource_id == resource_id and report.state is state
            ),
            wait_s,
        )
        assert isinstance(found, StateReport)
        return found

    def refusal(self) -> CommandRefused:
        found = self.until(lambda report: isinstance(report, CommandRefused))
        assert isinstance(found, CommandRefused)
        return found

    def answer(self, request_id: int) -> ControlResponse:
        found = self.until(lambda report: isinstance(report, ControlResponse) and report.request_id == request_id)
        assert isinstance(found, ControlResponse)
        return found

    def pass_time(self, seconds: float) -> None:
        """Wait for a timer of the host. Then the host has run all its earlier timers, however slow the machine is."""
        self.send(open_misbehaving("WellBehaved", "timer"))
        self.until(lambda report: isinstance(report, StateReport) and report.resource_id == "timer")
        self.send(ControlRequest(_TIMER, "timer", "wait", seconds))
        assert not self.answer(_TIMER).problem
        self.seen[:] = [report for report in self.seen if getattr(report, "resource_id", "") != "timer"]

    def close(self) -> None:
        self._socket.close()


class HostUnderTest:
    """One host process. It is killed by its process id at the end."""

    def __init__(self, directory: Path, *arguments: str, prefix: tuple[str, ...] = (), name: str = "shared") -> None:
        self.path = directory / f"{name}.sock"
        given = {"--lease": "-", "--holdings": "-"}
        given.update(zip(arguments[::2], arguments[1::2], strict=True))
        words = [*prefix, *python_module_argv("quorate.resource_host", "--name", name, "--socket", str(self.path))]
        words += [word for pair in given.items() for word in pair]
        self.errors = directory / f"{name}.stderr"
        with self.errors.open("wb") as errors:
            self.process = subprocess.Popen(words, stderr=errors, env={**os.environ, "PATH": _MARKED_PATH})
        self._connections: list[ServiceEnd] = []

    def connect(self) -> ServiceEnd:
        connection = ServiceEnd(self.path)
        self._connections.append(connection)
        return connection

    def wait(self) -> int:
        return self.process.wait(WAIT_S)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for connection in self._connections:
            connection.close()
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()


class SentinelEnd:
    """The sentinel's end of the handle channel. It accepts or refuses requests, and keeps the list of handles."""

    def __init__(self, path: Path, *, grants: bool = True) -> None:
        self.grants = grants
        self.held: list[Handle] = []
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._listener.bind(str(path))
        self._listener.listen()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def _serve(self) -> None:
        with self._listener:
            connection, _ = self._listener.accept()
        splitter = HandleMessageDecoder()
        with connection, contextlib.suppress(ConnectionError):  # the host may end at any time
            while data := connection.recv(4096):
                for message in splitter.feed(data):
                    if isinstance(message, Register) and self.grants and message.holding not in self.held:
                        self.held.append(message.holding)
                    if isinstance(message, Release) and message.holding in self.held:
                        self.held.remove(message.holding)
                    connection.sendall(encode_handle(Answer(message.request_id, self.grants, "asked to refuse")))


def open_misbehaving(name: str, resource_id: str = "r", **fields: Any) -> Open:
    return Open(resource_id, f"misbehaving_types:{name}", name, {}, **fields)


def open_program(command_line: str, resource_id: str = "r", **times: int) -> Open:
    properties: dict[str, PropertyValue] = {"command_line": command_line, "user": OWN_USER, "log": ""}
    return Open(resource_id, "generic_application", "a program", properties, **times)


def bring_online(service: ServiceEnd, spec: Open, token: int = 1) -> StateReport:
    service.send(spec, Online(spec.resource_id, token))
    return service.state(ReportedState.ONLINE, spec.resource_id)


def wait_for(word: str) -> None:
    """Wait until a process has that text in its environment."""
    deadline_s = time.monotonic() + WAIT_S
    while not processes_with(word):
        assert time.monotonic() < deadline_s, f"no process carries {word}"
        time.sleep(0.01)


def wait_until_ended(pid: int, wait_s: float = WAIT_S) -> None:
    """Wait until that process has ended, with a pidfd instead of polling."""
    try:
        descriptor = _compat.pidfd_open(pid)
    except ProcessLookupError:
        return
    try:
        if not select.select([descriptor], [], [], wait_s)[0]:
            os.kill(pid, signal.SIGKILL)
            raise AssertionError(f"process {pid} was left behind")
    finally:
        os.close(descriptor)


def processes_with(word: str) -> list[int]:
    """Return all processes with that text in their environment: everything that a resource started.

    Only processes of this test run count, because another run can use the same names for its resources.
    """
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                environment = (entry / "environ").read_bytes()
                if word.encode() in environment and _RUN.encode() in environment:
                    found.append(int(entry.name))
            except OSError:
                continue
    return found
