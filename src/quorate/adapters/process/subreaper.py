"""A subreaper that supervises one program on machines that do not allow PID namespaces.

The subreaper adopts the program's orphans, writes their exit statuses to stdout, and exits when no child is left.

The subreaper's stdin is a pidfd of the sandbox's init process. When init exits, the subreaper kills all its children.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import sys
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process.proc import list_child_pids

STARTED_MESSAGE_PREFIX: Final = "subreaper"
"""Prefix of the line that reports a subreaper's PID and start time to the resource host."""
_KILL_AGAIN_S: Final = 0.1
_CODE: Final = f"import sys; sys.path.insert(0, sys.argv[1]); from {__name__} import main; main()"


def has_sandbox_exited() -> bool:
    """Return True if the sandbox's init process has exited."""
    return bool(select.select([0], [], [], 0)[0])


def exec_subreaper() -> NoReturn:
    """Replace this process with a Python interpreter that runs the subreaper's `main` in a minimal environment."""
    sources = str(Path(__file__).resolve().parents[3])
    libraries = {name: os.environ[name] for name in ("LD_LIBRARY_PATH",) if name in os.environ}
    os.execve(sys.executable, [sys.executable, "-I", "-S", "-c", _CODE, sources], libraries)  # noqa: S606 - no shell


def main() -> None:
    """Reap children until none is left."""
    woken, wake = os.pipe2(os.O_NONBLOCK)
    signal.set_wakeup_fd(wake, warn_on_full_buffer=False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    with contextlib.suppress(ChildProcessError):
        while True:
            pid, status = os.waitpid(-1, os.WNOHANG)
            if not pid:
                _wait_or_kill(woken)
            elif not has_sandbox_exited():
                with contextlib.suppress(BrokenPipeError):  # the resource host has died
                    os.write(1, f"{pid} {status}\n".encode())


def _wait_or_kill(woken: int) -> None:
    if 0 in select.select([0, woken], [], [])[0]:
        for child in list_child_pids({os.getpid()}):
            with contextlib.suppress(PermissionError):  # a setuid program; the sandbox ends only after it
                os.kill(child, signal.SIGKILL)  # noqa: TID251 - its own child, which it has not reaped
        select.select([woken], [], [], _KILL_AGAIN_S)
    with contextlib.suppress(BlockingIOError):
        os.read(woken, 4096)
