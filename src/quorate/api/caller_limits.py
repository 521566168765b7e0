"""Bound what one caller can make the service do, and end a request when its caller has left.

Work whose cost the caller can choose runs in a worker process (decision 0301). These limits are for the rest: many
short requests, and threads that wait for programs or write the status.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, Final, TypeVar

from starlette.requests import ClientDisconnect

from quorate.control.execution.access import Caller, Role
from quorate.model.problems import Refused, error
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import first_of
from quorate.runtime.threads import Pool, belonging_to, charged, cpu_account

T = TypeVar("T")

THREADS_OF_ROLE: Final = {Role.NOBODY: 2, Role.VIEWER: 3, Role.OPERATOR: 3, Role.ADMINISTRATOR: 8}
"""For all callers of a role together. Callers without a role are machines that join, and people who sign in."""
THREADS_PER_CALLER: Final = 2
"""For a viewer or an operator. One thread remains for the others of that role."""
MAX_OPEN_REQUESTS: Final = 48
"""How many requests a viewer or an operator can have open on one node, including streams of events."""
MAX_RUNNING_REQUESTS: Final = 4
"""On how many requests of a viewer, or queries of an operator, a node works at a time.

Each of them can need many megabytes. Also, the share delays only requests that have not begun.
"""
LOOP_SHARE: Final = 0.2
"""The part of the interpreter's time that a viewer or an operator can use for long, in the event loop or in threads."""
BURST_S: Final = 1.5
"""How far a caller can be ahead of this share before a request waits, in seconds."""
_LIMITED: Final = {Role.VIEWER, Role.OPERATOR}
"""Unidentified callers are limited by their connections. A limit for all of them together would keep new nodes out."""


class _Share:
    """What one caller uses now."""

    def __init__(self, role: Role, threads: Pool) -> None:
        self.open_requests = 0
        self._role = role
        self._threads = Pool(THREADS_PER_CALLER, within=threads) if role in _LIMITED else threads
        self._running = asyncio.Semaphore(MAX_RUNNING_REQUESTS)
        self._turn = asyncio.Lock()
        self._used_until_s = 0.0
        """Until when the caller has used up the share, in seconds since boot."""

    async def run(self, work: Callable[[], Coroutine[Any, Any, T]], *, only_reads: bool = True) -> T:
        """Wait for the caller's turn, and then do the work of one request."""
        # A change can wait for its effect, which must not keep an operator from making the next one.
        is_counted = self._role is Role.VIEWER or (self._role is Role.OPERATOR and only_reads)
        async with self._running if is_counted else contextlib.nullcontext():
            await self.wait_for_turn()
            cpu_account.set(self.charge)  # each request has its own task
            with belonging_to(self._threads):
                return await charged(work(), self.charge)

    async def wait_for_turn(self) -> None:
        """Wait until the caller is within the share. The event loop does its other work between two turns."""
        async with self._turn:
            await asyncio.sleep(self._used_until_s - BURST_S - boot_time_s() if self._role in _LIMITED else 0)

    async def paced(self, stream: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """Yield the parts of a response, each in a turn of the caller."""

        async def next_part() -> bytes:
            await self.wait_for_turn()
            return await anext(stream, b"")

        while part := await charged(next_part(), self.charge):
            yield part

    def charge(self, used_s: float) -> None:
        self._used_until_s = max(self._used_until_s, boot_time_s()) + used_s / LOOP_SHARE


class CallerLimits:
    """Counts the requests of each caller of one node, and gives them their threads."""

    def __init__(self) -> None:
        self._threads_of = {role: Pool(most) for role, most in THREADS_OF_ROLE.items()}
        self._shares: dict[tuple[str, Role, bool], _Share] = {}
        """A share is never deleted, because it remembers the time that was used. Only administrators create names."""

    @contextlib.contextmanager
    def admitted(self, caller: Caller) -> Iterator[_Share]:
        """Count this block as one open request of the caller. Raises Refused if the caller has too many."""
        key = caller.name, caller.role, caller.is_console
        if (share := self._shares.get(key)) is None:
            share = self._shares[key] = _Share(caller.role, self._threads_of[caller.role])
        if caller.role in _LIMITED and share.open_requests >= MAX_OPEN_REQUESTS:
            raise Refused([error("too_many_requests", caller=caller.name, most=MAX_OPEN_REQUESTS)])
        share.open_requests += 1
        try:
            yield share
        finally:
            share.open_requests -= 1


class Departure:
    """Ends the work for a request when its connection is closed, as soon as that leaves nothing half-done."""

    def __init__(self, closed: asyncio.Event) -> None:
        self._closed = closed
        self._allowed = asyncio.Event()

    def allow(self) -> None:
        """Say that the rest of the work only reads or waits."""
        self._allowed.set()

    async def or_result_of(self, work: Coroutine[Any, Any, T]) -> T:
        """Return the result of the work. Raise ClientDisconnect if it was ended because the caller has left."""
        return await first_of(work, self._wait())

    async def _wait(self) -> Any:  # noqa: ANN401 - it never returns
        await self._closed.wait()
        await self._allowed.wait()
        raise ClientDisconnect
