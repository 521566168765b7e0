"""Route a program's output through a helper to a log file or the cluster log.

The resource host also keeps the read end of the pipe open, so that a program does not get SIGPIPE while the helper
restarts.
"""

from __future__ import annotations

import asyncio
import os
import select
from collections.abc import Callable

from quorate.adapters.process.helper_client import ProcessHelper
from quorate.adapters.process.pipes import LineBuffer, PipeReader
from quorate.adapters.process.requests import ReadOutput, create_secrets_memfd


class ProgramOutput:
    """Passes a program's output pipe to the process helper, which returns the lines for the cluster log."""

    def __init__(
        self, pipe: int, request: ReadOutput, secrets: tuple[str, ...], on_line: Callable[[str], None]
    ) -> None:
        self._pipe = pipe
        self._request = request
        self._secrets = secrets
        self._lines = LineBuffer(on_line)
        self._log: PipeReader | None = None
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Done when the whole output has reached its log, or after `close`."""

    def send_to(self, helper: ProcessHelper) -> None:
        """Pass the program's output pipe to `helper`, which reads it from now on."""
        if self.ended.done():
            return
        if self._log is not None:
            self._log.close()
        log, log_end = os.pipe()
        secrets = (create_secrets_memfd(self._secrets),) if self._secrets else ()
        helper.send(self._request, (os.dup(self._pipe), log_end, *secrets))
        self._log = PipeReader(log, self._lines.feed)
        self._log.ended.add_done_callback(lambda _: self._check_end())

    def _check_end(self) -> None:
        """Close if the program's pipe is at EOF. Otherwise the helper has exited, and its successor reads on."""
        if self.ended.done():
            return
        poll = select.poll()
        poll.register(self._pipe, select.POLLIN)
        if poll.poll(0) == [(self._pipe, select.POLLHUP)]:
            self.close()

    def close(self) -> None:
        """Flush the pending lines, and close the pipes."""
        if not self.ended.done():
            self.ended.set_result(None)
            if self._log is not None:
                self._log.close()
            self._lines.finish()
            os.close(self._pipe)
