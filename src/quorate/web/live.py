"""Notifies open browser pages that something in the cluster has changed.

All pages share one event stream from the daemon, to limit the daemon's load. A notification carries no data. Each page
reloads its content, so that the viewer's own permissions apply.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import AsyncIterator, Callable
from typing import Final

from quorate.output.cluster_summary import LIVE_DATA_MAX_AGE_S
from quorate.runtime.tasks import start_supervised
from quorate.schema import api
from quorate.schema.events import StoreChange
from quorate.web.daemon_client import DaemonClient, RequestFailed

SSE_KEEPALIVE_INTERVAL_S: Final = 1.0
"""Keepalive interval for a page's event stream."""
SESSION_CHECK_INTERVAL_S: Final = 2.0
"""While pages are open, how often to check the age of the daemon's data and the validity of each session."""
RECONNECT_DELAY_S: Final = 1.0
"""Delay before reconnecting to the daemon's event stream."""

ChangeCallback = Callable[[StoreChange | None], float]
"""Called with each change in the cluster database, or with None if changes may have been missed. Returns the seconds
until pages can fetch the new state."""


class LiveUpdates:
    """Fans out change events to all open pages."""

    def __init__(self, daemon: DaemonClient) -> None:
        self._daemon = daemon
        self._sessions = Counter[str]()
        """The sessions of the open pages. One of them is used to read the events."""
        self._change = asyncio.Event()
        self._reader: asyncio.Task[None] | None = None
        self._watcher: asyncio.Task[None] | None = None
        self._is_connected = False
        self._timer: asyncio.TimerHandle | None = None

    async def follow(self, session: str, on_change: ChangeCallback) -> AsyncIterator[bytes]:
        """Yield server-sent events for one page. Call `on_change` for each change in the cluster database.

        The event is `changed` after a change, `silent` if the daemon is unreachable, and otherwise `alive`.
        """
        self._sessions[session] += 1
        if self._reader is None or self._reader.done():
            self._reader = start_supervised("changes", lambda: self._read(on_change))
        if self._watcher is None or self._watcher.done():
            self._watcher = start_supervised("sessions and age of the data", self._watch)
        try:
            yield b"retry: 1000\n\n"
            while self._sessions[session]:  # zero once the daemon has rejected the session
                change = self._change
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(SSE_KEEPALIVE_INTERVAL_S):
                        await change.wait()
                word = b"silent" if not self._is_connected else b"changed" if change.is_set() else b"alive"
                yield b"event: %s\ndata: \n\n" % word
        finally:
            self._sessions.subtract([session])
            self._sessions = +self._sessions  # drop sessions without open pages

    def changed(self) -> None:
        """Make all open pages reload their content."""
        self._change.set()
        self._change = asyncio.Event()

    def _notify_pages_after(self, pause_s: float) -> None:
        loop = asyncio.get_running_loop()
        if self._timer is not None and self._timer.when() > loop.time() + pause_s:
            self._timer.cancel()
            self._timer = None
        if self._timer is None:
            self._timer = loop.call_later(pause_s, self._notify_pages)

    def _notify_pages(self) -> None:
        self._timer = None
        self.changed()

    async def stop(self) -> None:
        """Stop reading the daemon's event stream."""
        if self._timer is not None:
            self._timer.cancel()
        tasks = set(filter(None, (self._reader, self._watcher)))
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    async def _watch(self) -> None:
        """Periodically close the event streams of expired sessions.

        While the daemon's cache is stale, no change events arrive, so this loop also makes the open pages reload.
        """
        was_late = is_late = False
        while self._sessions:
            await asyncio.sleep(SESSION_CHECK_INTERVAL_S)
            for session in tuple(self._sessions):
                try:
                    me = await self._daemon.read(session, api.WHO_AM_I())
                except RequestFailed as problem:
                    if problem.status == 403:
                        del self._sessions[session]
                else:
                    is_late = me.as_of is not None and me.as_of.age_s >= LIVE_DATA_MAX_AGE_S
            if is_late or was_late:
                self.changed()
            was_late = is_late

    async def _read(self, on_change: ChangeCallback) -> None:
        while self._sessions:
            session = next(iter(self._sessions))
            try:
                async for change in self._daemon.changes(session):
                    self._is_connected = True
                    self._notify_pages_after(on_change(change))
                    if session not in self._sessions:
                        break  # the user has closed all pages, so switch to another session
            except RequestFailed as problem:
                self._is_connected = False
                if problem.status == 403:  # the session has expired, so its pages get no more changes
                    del self._sessions[session]
                    continue
            except Exception:
                self._is_connected = False  # until this task has restarted
                raise
            await asyncio.sleep(RECONNECT_DELAY_S)
