"""Two stores for the contract tests: the in-memory fake, and a real etcd behind a faulty network.

`store` is the client with the faults, `other` a client without them. The faults have the same names for both databases.
The fake simulates them; for etcd, a TCP proxy causes them.
"""

from __future__ import annotations

import asyncio
from typing import Protocol

from fakes.store_memory import Fault, MemoryStore
from servers.tcp_proxy import TcpProxy

from quorate.adapters.etcd.store import EtcdStore
from quorate.ports.store import Store


class World(Protocol):
    """One store with two clients."""

    @property
    def store(self) -> Store:
        """Return the client with the faults."""
        ...

    @property
    def other(self) -> Store:
        """Return the client without faults."""
        ...

    def lose_next_answer(self) -> None:
        """The next request is executed, but its response is lost."""
        ...

    def hold_next_answer(self) -> None:
        """The next request is executed, but its response is delayed."""
        ...

    async def answer_is_held(self) -> None:
        """Wait until the request was executed and its response is delayed."""
        ...

    def release_answer(self) -> None:
        """Deliver the delayed response."""
        ...

    def delay_next_execution(self) -> None:
        """The next request is sent, but arrives only with `execute_delayed`."""
        ...

    async def execute_delayed(self) -> None:
        """Let the delayed request arrive and be executed."""
        ...

    def cut(self) -> None:
        """Break all connections and refuse new ones."""
        ...

    async def restore(self) -> None:
        """Accept connections again."""
        ...

    async def compact(self, revision: int) -> None:
        """Delete the history up to `revision`."""
        ...


class FakeWorld:
    """The in-memory fake."""

    def __init__(self) -> None:
        self._memory = MemoryStore()
        self.store = self._memory.client("store")
        self.other = self._memory.client("other")

    def lose_next_answer(self) -> None:
        self.store.inject(Fault.LOST_ANSWER)

    def hold_next_answer(self) -> None:
        self.store.inject(Fault.LATE_ANSWER)

    async def answer_is_held(self) -> None:
        await asyncio.sleep(0)
        await asyncio.sleep(0)

    def release_answer(self) -> None:
        self._memory.release_answers()

    def delay_next_execution(self) -> None:
        self.store.inject(Fault.LATE_EXECUTION)

    async def execute_delayed(self) -> None:
        self._memory.flush_late()

    def cut(self) -> None:
        self.store.inject(Fault.UNAVAILABLE)
        self.store.drop_watches()

    async def restore(self) -> None:
        self.store.restore_watches()

    async def compact(self, revision: int) -> None:
        self._memory.compact(revision)


class EtcdWorld:
    """A real etcd. `store` reaches it through the proxy."""

    def __init__(self, proxy: TcpProxy, store: EtcdStore, other: EtcdStore) -> None:
        self._proxy = proxy
        self._other = other
        self.store = store
        self.other = other

    def lose_next_answer(self) -> None:
        self._proxy.drop_next_answer()

    def hold_next_answer(self) -> None:
        self._proxy.hold_answers()

    async def answer_is_held(self) -> None:
        await self._proxy.answer_held.wait()

    def release_answer(self) -> None:
        self._proxy.release_answers()

    def delay_next_execution(self) -> None:
        self._proxy.hold_requests()

    async def execute_delayed(self) -> None:
        self._proxy.release_requests()
        await self._proxy.answered.wait()

    def cut(self) -> None:
        self._proxy.cut()

    async def restore(self) -> None:
        await self._proxy.restore()

    async def compact(self, revision: int) -> None:
        await self._other.compact(revision)
