"""The parent of one program in a weak sandbox. It does the work of a PID namespace in user space (decision 0307).

As a subreaper (prctl(2)), it inherits every orphan of the program, even a daemon in a new session. It kills them all
when the first process of the sandbox has exited, and exits when it has no child left.

Standard input is the pidfd of the first process. Exit statuses go to standard output.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import sys
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process.proc import children_of

STARTED: Final = "subreaper"
"""The first word of the line that tells the resource host the pid and the start time of a subreaper."""
_KILL_AGAIN_S: Final = 0.1
_CODE: Final = f"import sys; sys.path.insert(0, sys.argv[1]); from {__name__} import main; main()"


def has_sandbox_ended() -> bool:
    """Return True if the first process of the sandbox has exited."""
    return bool(select.select([0], [], [], 0)[0])


def execute() -> NoReturn:
    """Run `main` with an empty environment. The lab then does not kill this process together with its node."""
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
            elif not has_sandbox_ended():
                with contextlib.suppress(BrokenPipeError):  # the resource host has died
                    os.write(1, f"{pid} {status}\n".encode())


def _wait_or_kill(woken: int) -> None:
    if 0 in select.select([0, woken], [], [])[0]:
        for child in children_of({os.getpid()}):
            with contextlib.suppress(PermissionError):  # a setuid program; the sandbox ends only after it
                os.kill(child, signal.SIGKILL)  # noqa: TID251 - its own child, which it has not reaped
        select.select([woken], [], [], _KILL_AGAIN_S)
    with contextlib.suppress(BlockingIOError):
        os.read(woken, 4096)
