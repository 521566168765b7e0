"""Track what a resource's programs report, such as readiness, and notify them before the resource stops."""

from __future__ import annotations

import asyncio
import contextlib

from quorate.sdk.resource_type import ResourceFailed


class ProgramStatusTracker:
    """Tracks what a resource's programs have reported: readiness, held cluster locks, and shutdown completion."""

    def __init__(self) -> None:
        self._ready: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._stopping = asyncio.Event()
        self._finished = asyncio.Event()
        self.uses_locks = False
        """True if a program has requested a lock."""
        self.locks: set[str] = set()
        """The locks that programs of the resource have taken."""
        self._has_subscriber = False

    @property
    def stopping(self) -> bool:
        """True if the resource is stopping, or about to stop."""
        return self._stopping.is_set()

    def record_lock(self, method: str, name: str) -> None:
        """Record that a cluster lock was acquired or released, given the HTTP method. An empty `name` releases all."""
        if method == "PUT":
            self.locks.add(name)
        elif name:
            self.locks.discard(name)
        else:
            self.locks.clear()

    def set_ready(self) -> None:
        """Record that one of the resource's programs has reported readiness, like systemd's `READY=1`."""
        if not self._ready.done():
            self._ready.set_result(None)

    def set_failed(self, reason: str) -> None:
        """Record that a program has reported a failed startup, which makes `wait_until_ready` raise."""
        if not self._ready.done():
            self._ready.set_exception(ResourceFailed(reason))
            self._ready.exception()  # mark it as retrieved: there may be no waiter

    async def wait_until_ready(self) -> None:
        """Wait until a program has reported that it is ready. Raises ResourceFailed if it reports a failure."""
        await asyncio.shield(self._ready)

    def set_finished(self) -> None:
        """Record that a program has finished its shutdown work, so the resource's stop can proceed."""
        self._finished.set()

    def announce_stop(self) -> None:
        """Wake all programs that are waiting for the stop notification."""
        self._stopping.set()

    async def wait_for_stop(self) -> None:
        """Wait until the resource is about to stop."""
        self._has_subscriber = True
        await self._stopping.wait()

    async def wait_until_finished(self, timeout_s: float) -> None:
        """Announce the resource's stop, and give subscribed programs up to `timeout_s` to finish their work."""
        self.announce_stop()
        if self._has_subscriber:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    await self._finished.wait()
