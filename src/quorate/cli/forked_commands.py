"""A fork server that runs `quorate` commands on the simulated machines of a local test cluster.

Importing `quorate` is slow, so the server imports it once and forks a child for each command. The child joins the
simulated machine's cgroup and namespaces. It then forks again to run the command, because a new PID namespace applies
only to children.
"""

from __future__ import annotations

import gc
import importlib
import os
import pkgutil
import select
import signal
import socket
import sys
from pathlib import Path
from typing import Final, NoReturn

from quorate import _compat
from quorate.adapters.process import syscalls
from quorate.cli.main import main as quorate
from quorate.lab.commands import CommandRequest, ExecutionTarget
from quorate.model.base import decode

MAX_REQUEST_BYTES: Final = 200_000
NAMESPACES_TO_ENTER: Final = ("cgroup", "ipc", "uts", "net", "pid", "mnt")
"""The namespaces that a command joins, in order. `mnt` is last, because it changes /proc."""
PRELOADED_PACKAGES: Final = ("quorate.cli", "quorate.control", "quorate.client", "httpx2", "httpcore2")


def main(descriptor: int) -> None:
    """Import `quorate`, then fork for each request on the socket `descriptor` until the peer closes it."""
    _load()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # forks report to their callers; no process waits for them here
    with socket.socket(fileno=descriptor) as requests:
        while True:
            message, descriptors, _, _ = socket.recv_fds(requests, MAX_REQUEST_BYTES, 3)
            if not message:
                return
            for received in descriptors:
                os.set_inheritable(received, False)
            if os.fork() == 0:
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                _serve_request(decode(message, CommandRequest), *descriptors)
            for received in descriptors:
                os.close(received)


def _load() -> None:
    for name in PRELOADED_PACKAGES:
        package = importlib.import_module(name)
        if name.startswith("quorate."):
            for module in pkgutil.iter_modules(package.__path__, f"{name}."):
                importlib.import_module(module.name)
    gc.freeze()  # otherwise a garbage collection in a fork would copy all memory pages


def _serve_request(request: CommandRequest, link: int, output: int, errors: int) -> NoReturn:
    os.dup2(output, 1)
    os.dup2(errors, 2)
    _enter(request.execution_target)
    command = os.fork()
    if command == 0:
        syscalls.set_parent_death_signal(signal.SIGKILL)
        os.close(link)
        _command(request)
    ended = _compat.pidfd_open(command)
    poller = select.poll()
    poller.register(ended, select.POLLIN)
    poller.register(link, 0)  # `poll` always reports if the caller has closed the connection
    if ended not in dict(poller.poll()):
        os.kill(command, signal.SIGKILL)  # noqa: TID251 - our own child, whose number is ours until `waitpid`
    status = os.waitstatus_to_exitcode(os.waitpid(command, 0)[1])
    os.write(link, str(status).encode())
    os._exit(0)


def _enter(execution_target: ExecutionTarget) -> None:
    if execution_target.control_group:
        Path(execution_target.control_group, "cgroup.procs").write_text(str(os.getpid()))
    if execution_target.first_process:
        namespaces = [
            os.open(f"/proc/{execution_target.first_process}/ns/{name}", os.O_RDONLY) for name in NAMESPACES_TO_ENTER
        ]
        for namespace in namespaces:
            syscalls.enter_namespace(namespace, 0)
            os.close(namespace)


def _command(request: CommandRequest) -> NoReturn:
    os.environ.clear()
    os.environ.update(request.environment)
    status: object = None
    try:
        quorate(request.words, prog_name="quorate")
    except SystemExit as ended:
        status = ended.code
    if not isinstance(status, int):
        sys.exit(1)
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)  # a normal exit of Python would unload everything, which takes longer than most commands


if __name__ == "__main__":
    main(int(sys.argv[1]))
