"""Keep one silent path of a multipath disk from delaying the commands on the others.

The kernel needs about 15 s to notice a pulled iSCSI cable, and a command on that path cannot be cancelled meanwhile. So
each command runs in a thread. If it is slow while another path responds, its path counts as failed until it ends.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Hashable, Mapping
from concurrent.futures import Future, as_completed, wait
from functools import partial
from typing import Final

from quorate.adapters.scsi import commands
from quorate.adapters.scsi.commands import ScsiResponse, ScsiTransport
from quorate.runtime.threads import start_blocking_call

_unanswered: Final[dict[Hashable, Future[ScsiResponse]]] = {}
"""The last command of each path that nobody waited for. It outlives the open disk, like the thread that runs it."""


class WatchedPath:
    """Implements `ScsiTransport` for the path `name` among the `paths` of one disk.

    If a command has no response after `probe_delay_s`, the other paths are probed. If one responds, the command raises
    OSError, although the device may still execute it. If none does, the command gets its whole timeout.
    """

    def __init__(self, name: Hashable, paths: Mapping[Hashable, ScsiTransport], probe_delay_s: float) -> None:
        self._name = name
        self._paths = paths
        self._probe_delay_s = probe_delay_s

    def send(self, command: bytes, data: bytes) -> ScsiResponse:
        """Send a command with data-out, and return the response."""
        return self._call(partial(self._paths[self._name].send, command, data))

    def receive(self, command: bytes, count_bytes: int) -> ScsiResponse:
        """Send a command, and return the response with at most `count_bytes` of data-in."""
        return self._call(partial(self._paths[self._name].receive, command, count_bytes))

    def _call(self, command: Callable[[], ScsiResponse]) -> ScsiResponse:
        # One command at a time, so that a late one cannot overtake the next.
        if not _is_silent(self._name):
            call = start_blocking_call(command, "SCSI command")
            if wait([call], self._probe_delay_s).done or self._ends_before_others_respond(call):
                return call.result()
            _unanswered[self._name] = call
        raise OSError(errno.ETIMEDOUT, f"the path {self._name} does not respond")

    def _ends_before_others_respond(self, call: Future[ScsiResponse]) -> bool:
        probe = commands.build_read_reservation_command(), commands.PR_IN_ALLOCATION_BYTES
        probes = {
            name: start_blocking_call(partial(path.receive, *probe), "SCSI probe")
            for name, path in self._paths.items()
            if name != self._name and not _is_silent(name)
        }
        _unanswered.update(probes)
        # The kernel ends `call` after the command timeout.
        next(ended for ended in as_completed([call, *probes.values()]) if ended is call or not ended.exception())
        return call.done()


def _is_silent(name: Hashable) -> bool:
    return name in _unanswered and not _unanswered[name].done()
