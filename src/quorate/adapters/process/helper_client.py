"""Start the fork server that launches programs, send requests to the server, and restart it if it exits."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import os
import select
import signal
import socket
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate import _compat
from quorate.adapters.process.requests import Request, encode
from quorate.runtime.process_setup import quorate_environment

HELPER_RESTART_DELAY_S: Final = 1.0
PROCESS_EXIT_TIMEOUT_S: Final = 0.5
"""Seconds to wait for a killed process to exit."""
_SOURCE_ROOT: Final = str(Path(__file__).resolve().parents[3])
_HELPER_CODE: Final = (
    "import sys; sys.path.insert(0, sys.argv[1]); from quorate.adapters.process.helper import main; main()"
)


def wait_for_exit(handle: int) -> bool:
    """Wait briefly for the killed process with the pidfd `handle` to exit. Return False on timeout.

    The wait is limited, because a process in uninterruptible disk sleep may never exit.
    """
    poll = select.poll()  # `select` would refuse descriptors above 1023
    poll.register(handle, select.POLLIN)
    return bool(poll.poll(PROCESS_EXIT_TIMEOUT_S * 1000))


class ForkServerClient:
    """A client of the fork server that starts programs. The client restarts the server whenever the server exits.

    Create the client in the main thread: the kernel kills the server when the thread that spawned it exits.
    """

    def __init__(self, lease: Path | None, hand_over: Callable[[], None]) -> None:
        """Start the fork server. The callback `hand_over` restores the server's state after each restart."""
        self._loop = asyncio.get_running_loop()
        self._lease = str(lease) if lease is not None else "-"
        self._hand_over = hand_over
        self._waiting: collections.deque[tuple[bytes, tuple[int, ...]]] = collections.deque()
        self._restart_timer: asyncio.TimerHandle | None = None
        self._start()

    def _start(self) -> None:
        self._control, helper_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._control.setblocking(False)
        with helper_end:
            helper_end.set_inheritable(True)
            argv = [sys.executable, "-I", "-S", "-c", _HELPER_CODE, _SOURCE_ROOT]
            argv += [str(helper_end.fileno()), str(os.getpid()), self._lease]
            self.pid = os.posix_spawn(sys.executable, argv, quorate_environment(), setsigmask=())  # noqa: TID251 - the sandbox helper
        self._handle = _compat.pidfd_open(self.pid)
        self._started_s = self._loop.time()
        self._loop.add_reader(self._handle, self._on_exit)

    def send(self, request: Request, files: tuple[int, ...]) -> None:
        """Send a request to the fork server with the descriptors `files`. Close the descriptors once they are sent."""
        self._waiting.append((encode(request), files))
        if len(self._waiting) == 1 and self._restart_timer is None:
            self._send_waiting()

    def _send_waiting(self) -> None:
        while self._waiting:
            packet, files = self._waiting[0]
            try:
                socket.send_fds(self._control, [packet], files)
            except BlockingIOError:
                self._loop.add_writer(self._control.fileno(), self._send_waiting)
                return
            except OSError:
                return  # the helper has exited: the next one gets the request
            self._waiting.popleft()
            for descriptor in files:
                os.close(descriptor)
        self._loop.remove_writer(self._control.fileno())

    def _on_exit(self) -> None:
        self._release()
        young = self._loop.time() - self._started_s < HELPER_RESTART_DELAY_S
        self._restart_timer = self._loop.call_later(HELPER_RESTART_DELAY_S if young else 0, self._restart)

    def _restart(self) -> None:
        try:
            self._start()
        except OSError:  # out of memory or PIDs for now
            self._restart_timer = self._loop.call_later(HELPER_RESTART_DELAY_S, self._restart)
            return
        self._restart_timer = None
        waiting, self._waiting = self._waiting, collections.deque()
        self._hand_over()
        self._waiting.extend(waiting)
        self._send_waiting()

    def _release(self) -> None:
        self._loop.remove_reader(self._handle)
        self._loop.remove_writer(self._control.fileno())
        self._control.close()
        with contextlib.suppress(ProcessLookupError, ChildProcessError):
            _compat.pidfd_send_signal(self._handle, signal.SIGKILL)  # noqa: TID251 - its own child
        with contextlib.suppress(ChildProcessError):
            if wait_for_exit(self._handle):
                os.waitpid(self.pid, 0)
        os.close(self._handle)

    def close(self) -> None:
        """Kill the fork server, and drop the unsent requests."""
        if self._restart_timer is not None:
            self._restart_timer.cancel()
        else:
            self._release()
        for _, files in self._waiting:
            for descriptor in files:
                os.close(descriptor)
        self._waiting.clear()
