"""Observe the processes of online resources: their listening ports, and whether they hang.

The observer reads /proc and sends nothing, so it works for programs whose protocol is unknown. It only reports.
`core.group_run.ports` compares the ports with those on the previous owner.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Final

from quorate.adapters.process.proc import stat_fields
from quorate.files.listening import Listener, ephemeral_ports, open_files, tcp_listeners, waiting_clients
from quorate.model.resources.workload import ListeningPort, ProcessObservation
from quorate.model.text.formatting import printable_text
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.tasks import start_supervised
from quorate.runtime.threads import in_thread

TICK_S: Final = 2.5
START_SCANS: Final = 8
"""A new resource is scanned at each tick, this many times. By then it has had 20 s to open its ports."""
TICKS_PER_SCAN: Final = 4
SCANS_PER_PROCESS_LIST: Final = 6
"""Listing the processes is the costly part of a scan, so most scans reuse the last list."""
START_SCANS_PER_PROCESS_LIST: Final = 3
"""The same for a new resource. Its last list comes one scan before `START_SCANS`, because a port needs two scans."""
HANG_S: Final = 8.0
"""How long a process must be stopped, or a client must wait. Less than the time between two scans."""
MAX_PORTS: Final = 32
"""Limits the size of a status record."""


class ProcessWatch:
    """The observation of one run of a resource. `list_pids` returns its processes, and is called in a thread."""

    def __init__(self, list_pids: Callable[[], set[int]], changed: Callable[[], None]) -> None:
        self.result: ProcessObservation | None = None
        """None while there is nothing to report."""
        self.changed = changed
        self.scans = 0
        self._list_pids = list_pids
        self._pids = set[int]()
        self._is_own: dict[str, bool] = {}
        """For each listening socket of the node: True if a process of the resource has it."""
        self._ports, self._last_ports = set[ListeningPort](), set[ListeningPort]()
        self._suspected_at: dict[tuple[str, str], float] = {}

    def scan(self, listeners: Mapping[str, Listener], ephemeral: range, now_s: float) -> ProcessObservation | None:
        """Look at the processes once, and return what is known now. This blocks."""
        self.scans += 1
        own = self._own_listeners(listeners, ephemeral)
        ports = {ListeningPort(address=str(one.address), port=one.port) for one in own if one.port not in ephemeral}
        # A port that is open or closed in only one scan does not count: a transfer or a reload can cause that.
        self._ports = (self._ports | (ports & self._last_ports)) & (ports | self._last_ports)
        self._last_ports = ports
        self._suspected_at = {sign: self._suspected_at.get(sign, now_s) for sign in self._signs_of_a_hang(own)}
        hang = next((text for (text, _), at_s in self._suspected_at.items() if now_s - at_s >= HANG_S), "")
        is_complete = self.scans >= START_SCANS
        if not (self._ports or (is_complete and self._pids)):
            return None
        kept = tuple(sorted(self._ports)[:MAX_PORTS])
        return ProcessObservation(ports=kept, is_complete=is_complete, hang=hang if is_complete else "")

    def _own_listeners(self, listeners: Mapping[str, Listener], ephemeral: range) -> list[Listener]:
        is_starting, new = self.scans <= START_SCANS, listeners.keys() - self._is_own.keys()
        has_new_port = any(listeners[name].port not in ephemeral for name in new)
        scans_per_list = START_SCANS_PER_PROCESS_LIST if is_starting else SCANS_PER_PROCESS_LIST
        if has_new_port or self.scans % scans_per_list == 1:
            previous, self._pids = self._pids, self._list_pids()
            if new or (is_starting and self._pids != previous):
                files = {name for pid in self._pids for name in open_files(pid)}
                self._is_own = {name: name in files for name in listeners}
        # No entry is dropped here, because the kernel's list can miss a socket while other programs open theirs.
        return [one for name, one in listeners.items() if self._is_own.get(name)]

    def _signs_of_a_hang(self, own: list[Listener]) -> Iterator[tuple[str, str]]:
        """Yield pairs of a sentence and the client that it is about. A pair that lasts is a hang."""
        for pid in sorted(self._pids):
            with contextlib.suppress(OSError):  # the process has exited
                state, _, _, _, terminal, *_ = stat_fields(pid)
                if state == "T" and terminal == "0":  # with a terminal, it is a job in somebody's shell
                    name = Path(f"/proc/{pid}/comm").read_bytes().decode(errors="replace").strip()
                    yield printable_text(f"{name} (process {pid}) is stopped by a signal"), ""
        # The kernel accepts connections for a server that hangs. A busy server has a queue, too, but its queue moves.
        for port in sorted({one.port for one in own if one.backlog}):
            for client in waiting_clients(port):
                yield f"clients wait at port {port}, but no process accepts their connections", client


class ProcessObserver:
    """Scans the processes of all online resources of a resource host together, which saves CPU time."""

    def __init__(self) -> None:
        self._watches = set[ProcessWatch]()
        self._task: asyncio.Task[None] | None = None

    def add(self, watch: ProcessWatch) -> None:
        """Keep `watch.result` current, and call `watch.changed` when it changes."""
        self._watches.add(watch)
        self._task = self._task or start_supervised("process observer", self._run)

    def remove(self, watch: ProcessWatch) -> None:
        """Stop scanning for `watch`."""
        self._watches.remove(watch)
        if not self._watches and self._task is not None:
            self._task.cancel()
            self._task = None

    async def _run(self) -> None:
        for tick in itertools.count(1):
            await asyncio.sleep(TICK_S)
            due = [one for one in self._watches if one.scans < START_SCANS or tick % TICKS_PER_SCAN == 0]
            for watch, result in await in_thread(_scan, due) if due else ():
                if watch in self._watches and result != watch.result:
                    watch.result = result
                    watch.changed()


def _scan(watches: list[ProcessWatch]) -> list[tuple[ProcessWatch, ProcessObservation | None]]:
    listeners, ephemeral, now_s = tcp_listeners(), ephemeral_ports(), unfrozen_time_s()
    return [(watch, watch.scan(listeners, ephemeral, now_s)) for watch in watches]
