"""Runs `quorate` commands on lab machines without starting a new Python interpreter for each.

A server process (`cli.forked_commands`) imports the CLI once, and then forks for each command.
"""

from __future__ import annotations

import atexit
import functools
import os
import signal
import socket
import subprocess
from collections.abc import Mapping, Sequence
from typing import BinaryIO, Final

from quorate import _compat
from quorate.model.base import Value, encode
from quorate.runtime.command_lines import python_module_argv

QUORATE_ARGV: Final = python_module_argv("quorate")
"""The argv prefix of the commands that this module can run."""


class ExecutionTarget(Value, frozen=True, kw_only=True):
    """The cgroup and namespaces that a process must join to run on a lab machine.

    The fields are empty if the lab has no namespaces.
    """

    control_group: str = ""
    first_process: int = 0


class CommandRequest(Value, frozen=True, kw_only=True):
    """A request to the fork server to run a `quorate` command on a lab machine."""

    execution_target: ExecutionTarget
    words: tuple[str, ...]
    environment: dict[str, str]


def run(
    execution_target: ExecutionTarget, argv: Sequence[str], environment: Mapping[str, str], timeout_s: float | None
) -> subprocess.CompletedProcess[str]:
    """Run `quorate` with the given arguments on a machine, and wait for it to exit.

    Raise subprocess.TimeoutExpired if it takes longer than `timeout_s`.
    """
    request = CommandRequest(execution_target=execution_target, words=tuple(argv), environment=dict(environment))
    here, there = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with here, _file("output") as output, _file("errors") as errors:
        with there:
            socket.send_fds(_fork_server(), [encode(request)], [there.fileno(), output.fileno(), errors.fileno()])
        here.settimeout(timeout_s)
        try:
            status = int(here.recv(16) or -signal.SIGKILL)  # no response: the machine has lost power
        except TimeoutError:
            assert timeout_s is not None
            raise subprocess.TimeoutExpired(list(argv), timeout_s, _written(output), _written(errors)) from None
        return subprocess.CompletedProcess(argv, status, _written(output).decode(), _written(errors).decode())


def _file(name: str) -> BinaryIO:
    return os.fdopen(_compat.memfd_create(name), "r+b")


def _written(file: BinaryIO) -> bytes:
    return os.pread(file.fileno(), os.fstat(file.fileno()).st_size, 0)


@functools.cache
def _fork_server() -> socket.socket:
    here, there = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with there:
        argv = python_module_argv("quorate.cli.forked_commands", str(there.fileno()))
        process = subprocess.Popen(argv, pass_fds=[there.fileno()], stdin=subprocess.DEVNULL, start_new_session=True)

    def stop() -> None:
        here.close()
        process.wait()

    atexit.register(stop)
    return here
