"""Real processes for tests of the sentinel's parts. They are small programs that end with the test."""

from __future__ import annotations

import os
import selectors
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from quorate.adapters.process.proc import process_state

TIMEOUT_S = 60.0
"""Only a failing test waits that long."""

SLEEPS = (sys.executable, "-c", "import signal; signal.pause()")
"""A program that does nothing until it is killed."""


def turn_until(selector: selectors.BaseSelector, condition: Callable[[], bool]) -> None:
    """Run callbacks of the selector until the condition is true."""
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        left = deadline - time.monotonic()
        assert left > 0, "nothing of the kind happened"
        for key, _ in selector.select(min(left, 0.05)):
            key.data()


def close_sockets(selector: selectors.BaseSelector) -> None:
    """Close the selector, and all sockets that are registered with it."""
    for key in list(selector.get_map().values()):
        if isinstance(key.fileobj, socket.socket):
            key.fileobj.close()
    selector.close()


def wait_until(condition: Callable[[], bool]) -> None:
    """Wait until the condition is true. Use it if no descriptor reports the change."""
    with selectors.DefaultSelector() as nothing:
        turn_until(nothing, condition)


def has_ended(pid: int) -> bool:
    """Return True if no process with that number runs. A zombie does not count."""
    return process_state(pid) in {"", "Z", "X"}


def priority_of(pid: int) -> tuple[int, int]:
    """Return the nice values of a process and of its session, if the kernel shares CPU time by session."""
    own = os.getpriority(os.PRIO_PROCESS, pid)
    session = Path(f"/proc/{pid}/autogroup")
    return own, int(session.read_text().split()[-1]) if session.exists() else own


@contextmanager
def forked(*argv: str) -> Iterator[int]:
    """Run a program in its own session. Kill and reap it at the end."""
    with subprocess.Popen(argv, start_new_session=True) as child:
        try:
            yield child.pid
        finally:
            child.kill()
