"""Limits the load that one API caller can put on the daemon, and cancels requests on disconnect.

Each caller has limits on requests, threads and CPU time. Very expensive requests run in a separate worker process with
its own limits.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, Final

from starlette.requests import ClientDisconnect

from quorate.control.execution.access import Caller
from quorate.model.problems import Refused, error
from quorate.model.security.users import Role
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import first_completed
from quorate.runtime.threads import ThreadLimiter, cpu_time_callback, use_thread_limiter, with_cpu_accounting

MAX_THREADS_PER_ROLE: Final = {Role.NOBODY: 2, Role.VIEWER: 3, Role.OPERATOR: 3, Role.ADMINISTRATOR: 8}
"""Shared by all callers with that role. Callers without a role are joining machines and users who sign in."""
MAX_THREADS_PER_CALLER: Final = 2
"""Per viewer or operator. One thread remains for the other callers with that role."""
MAX_OPEN_REQUESTS_PER_CALLER: Final = 48
MAX_ACTIVE_REQUESTS_PER_CALLER: Final = 4
"""Maximum concurrent requests of a viewer, or concurrent queries of an operator, on one node.

Each can take many megabytes. Also, the CPU share only delays requests that have not started."""
MAX_CPU_FRACTION_PER_CALLER: Final = 0.2
CPU_BURST_ALLOWANCE_S: Final = 1.5
_LIMITED: Final = {Role.VIEWER, Role.OPERATOR}
"""Unauthenticated callers are limited per connection. A shared limit could lock out joining nodes."""


class _CallerUsage:
    def __init__(self, role: Role, threads: ThreadLimiter) -> None:
        self.open_requests = 0
        self._role = role
        self._threads = ThreadLimiter(MAX_THREADS_PER_CALLER, parent=threads) if role in _LIMITED else threads
        self._running = asyncio.Semaphore(MAX_ACTIVE_REQUESTS_PER_CALLER)
        self._turn = asyncio.Lock()
        self._used_until_s = 0.0
        """The time until which the caller's CPU share is used up, in seconds since boot."""

    async def run[T](self, work: Callable[[], Coroutine[Any, Any, T]], *, only_reads: bool = True) -> T:
        """Run one request, once the caller is within its concurrency and CPU limits."""
        # A change may wait for its effect. That must not block the operator's next change.
        is_counted = self._role is Role.VIEWER or (self._role is Role.OPERATOR and only_reads)
        async with self._running if is_counted else contextlib.nullcontext():
            await self.wait_for_turn()
            cpu_time_callback.set(self.charge)  # each request has its own task
            with use_thread_limiter(self._threads):
                return await with_cpu_accounting(work(), self.charge)

    async def wait_for_turn(self) -> None:
        """Sleep until the API caller is back within its CPU quota. Always yields to the event loop."""
        async with self._turn:
            await asyncio.sleep(
                self._used_until_s - CPU_BURST_ALLOWANCE_S - boot_time_s() if self._role in _LIMITED else 0
            )

    async def paced(self, stream: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """Yield the chunks of a response, pausing whenever the caller exceeds its CPU quota."""

        async def next_part() -> bytes:
            await self.wait_for_turn()
            return await anext(stream, b"")

        while part := await with_cpu_accounting(next_part(), self.charge):
            yield part

    def charge(self, used_s: float) -> None:
        self._used_until_s = max(self._used_until_s, boot_time_s()) + used_s / MAX_CPU_FRACTION_PER_CALLER


class CallerLimiter:
    """Tracks each caller's requests on one node, and assigns thread pools."""

    def __init__(self) -> None:
        self._threads_of = {role: ThreadLimiter(maximum) for role, maximum in MAX_THREADS_PER_ROLE.items()}
        self._shares: dict[tuple[str, Role, bool], _CallerUsage] = {}
        """Never deleted, because a share records the CPU time used. Only administrators can create names."""

    @contextlib.contextmanager
    def admit(self, caller: Caller) -> Iterator[_CallerUsage]:
        """Count a request as open during the `with` block. Raises Refused if the caller has too many open requests."""
        key = caller.name, caller.role, caller.is_console
        if (share := self._shares.get(key)) is None:
            share = self._shares[key] = _CallerUsage(caller.role, self._threads_of[caller.role])
        if caller.role in _LIMITED and share.open_requests >= MAX_OPEN_REQUESTS_PER_CALLER:
            raise Refused([error("too_many_requests", caller=caller.name, maximum=MAX_OPEN_REQUESTS_PER_CALLER)])
        share.open_requests += 1
        try:
            yield share
        finally:
            share.open_requests -= 1


class CancelOnDisconnect:
    """Cancels a request when its client disconnects, but not before the handler has called `allow`."""

    def __init__(self, closed: asyncio.Event) -> None:
        self._closed = closed
        self._allowed = asyncio.Event()

    def allow(self) -> None:
        """Allow the request to be cancelled if its client disconnects. Call this after the request's last write."""
        self._allowed.set()

    async def run[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Return the result of `work`. Raise ClientDisconnect if a disconnect cancelled it."""
        return await first_completed(work, self._wait())

    async def _wait(self) -> Any:  # noqa: ANN401 - it never returns
        await self._closed.wait()
        await self._allowed.wait()
        raise ClientDisconnect
