"""A sandbox without namespaces or cgroups, for test clusters that run in a container.

Each program has a `subreaper` as its parent. The processes of the sandbox are the descendants of these subreapers.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from typing import override

from quorate import _compat
from quorate.adapters.process.helper_client import ForkServerClient, wait_for_exit
from quorate.adapters.process.proc import list_descendants, start_time_ticks
from quorate.adapters.process.sandbox import KILL_TARGET_ALL, Sandbox
from quorate.adapters.process.subreaper import STARTED_MESSAGE_PREFIX


class SubreaperSandbox(Sandbox):
    """A sandbox without namespaces or cgroups. Subreapers kill its programs when its init process exits."""

    def __init__(self, helper: ForkServerClient, pid: int, first_input: int, first_output: int) -> None:
        os.close(first_output)
        status, status_end = os.pipe()
        super().__init__(helper, pid, status_end, status)
        self._first_input = first_input
        self._is_ending = False
        self._subreapers: dict[int, int] = {}

    @property
    @override
    def is_empty(self) -> bool:
        return not self._starting and not self._programs and not self._subreapers

    @override
    def contains(self, pid: int) -> bool:
        return pid in self.pids()

    @override
    def send_signals(self, target: int, *signals: int) -> None:
        with contextlib.ExitStack() as opened:
            handles: dict[int, int] = {}
            for pid in self.pids():
                with contextlib.suppress(ProcessLookupError):
                    if target in {KILL_TARGET_ALL, pid, -os.getpgid(pid)}:
                        handles[pid] = _compat.pidfd_open(pid)
                        opened.callback(os.close, handles[pid])
            for pid in sorted(handles.keys() & self.pids()):  # check again, to guard against PID reuse
                with contextlib.suppress(ProcessLookupError, PermissionError):
                    for number in signals:
                        _compat.pidfd_send_signal(handles[pid], number)  # noqa: TID251 - in this sandbox

    @override
    def pids(self) -> set[int]:
        return list_descendants(set(self._subreapers))

    @override
    def _read_status(self, line: str) -> None:
        if not line.startswith(STARTED_MESSAGE_PREFIX):
            super()._read_status(line)
            self._report_if_empty()
            return
        pid, ticks = map(int, line.split()[1:])
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):  # a short program has finished already
            if start_time_ticks(pid) == ticks:
                self._subreapers[pid] = _compat.pidfd_open(pid)
                asyncio.get_running_loop().add_reader(self._subreapers[pid], self._subreaper_exited, pid)

    def _subreaper_exited(self, pid: int) -> None:
        self._status.drain()
        handle = self._subreapers.pop(pid)
        asyncio.get_running_loop().remove_reader(handle)
        os.close(handle)
        if self._is_ending:
            self._end()
        elif len(self._programs) > len(self._subreapers):  # it was killed, and the kernel has killed its program
            self.kill()
        self._report_if_empty()

    @override
    def _end(self) -> None:
        """Mark the sandbox as ended once all its subreapers have exited."""
        asyncio.get_running_loop().remove_reader(self._handle)
        self._is_ending = True
        self._status.drain()
        if not self._subreapers:
            os.close(self._first_input)
            super()._end()

    @override
    def close(self) -> None:
        super().close()
        while self._subreapers:
            pid, handle = next(iter(self._subreapers.items()))
            wait_for_exit(handle)
            self._subreaper_exited(pid)
