"""Stops a process that the cluster did not start, such as a program that was started by hand.

Built-in resource types signal such processes only through this module. A PID read from a PID file cannot be trusted. So
callers open a pidfd, verify that it refers to the expected program, and only then stop the process. The pidfd protects
against PID reuse.
"""

from __future__ import annotations

import asyncio
import os
import select
import signal
from typing import Final

from quorate import _compat
from quorate.sdk.resource_type import ResourceFailed

CHECK_INTERVAL_S: Final = 0.05
KILL_TIMEOUT_S: Final = 5.0


class OutsideProcess:
    """A pidfd for a process that the cluster did not start. It is valid until `close` or `end` is called."""

    def __init__(self, pid: int, program: str) -> None:
        """Open a pidfd. `program` is the name for messages. Raise OSError or OverflowError for an unknown PID."""
        self.pid, self.program = pid, program
        self._pidfd = _compat.pidfd_open(pid)

    def close(self) -> None:
        """Close the pidfd."""
        os.close(self._pidfd)

    async def end(self, stop_signal: signal.Signals, grace_s: float) -> None:
        """Send `stop_signal` to the process, and kill it if it still runs after `grace_s` seconds.

        Raise ResourceFailed if the process cannot be killed.
        """
        try:
            for number, timeout_s in ((stop_signal, grace_s), (signal.SIGKILL, KILL_TIMEOUT_S)):
                _compat.pidfd_send_signal(self._pidfd, number)  # noqa: TID251 - see above
                if await self._wait_for_exit(timeout_s):
                    return
        except ProcessLookupError:
            return
        except PermissionError as problem:
            raise ResourceFailed(f"process {self.pid} ({self.program}) cannot be stopped: {problem}") from problem
        finally:
            self.close()
        raise ResourceFailed(f"process {self.pid} ({self.program}) does not end")

    async def _wait_for_exit(self, limit_s: float) -> bool:
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + limit_s
        while not select.select([self._pidfd], [], [], 0)[0]:
            if loop.time() >= deadline_s:
                return False
            await asyncio.sleep(CHECK_INTERVAL_S)
        return True
