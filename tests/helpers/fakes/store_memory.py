"""The fake of the port `Store` in memory: callers and faults around a `MemoryEngine`.

`MemoryStore` is the store, and `store.client(name)` returns a `Store` for one user. Faults come from a queue of each
client (`client.inject(...)`, one per call), or from a script, which is a function from a call to a fault.

No method of this module sleeps. A late request or response waits until `flush_late()` or `release_answers()` is called.
Therefore a test decides the order of events, and can produce the worst cases of a real store (design §4 rule 8).
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Callable, Sequence
from enum import Enum

from fakes.store_engine import MemoryEngine
from quorate.model.base import LocalValue
from quorate.model.records import CommitResult, Guard, Put, StorePage, StorePosition, StoreSnapshot, WatchBatch, Write
from quorate.ports.store import CommitOutcomeUnknown, StoreAlarm, StoreError, StoreUnavailable

__all__ = ["Call", "Fault", "MemoryClient", "MemoryEngine", "MemoryStore", "Script"]


class Fault(Enum):
    """A fault that one call of the store can have.

    For a read, every fault except LATE_ANSWER raises StoreUnavailable.
    """

    UNAVAILABLE = "not executed, and the caller knows it"
    LOST_ANSWER = "executed at once, the caller gets OutcomeUnknown"
    LATE_ANSWER = "executed at once, the answer waits for release_answers() or the time-out"
    LATE_EXECUTION = "the caller gets OutcomeUnknown, flush_late() executes it"
    NEVER_EXECUTED = "the caller gets OutcomeUnknown, and nothing ever happens"
    ALARM_AFTER_EXECUTION = "executed, yet answered NOSPACE, as etcd does with the write that fills its quota"


class Call(LocalValue):
    """One call of the store, which a script gets before the call is executed.

    A read has neither guards nor writes.
    """

    client: str
    is_commit: bool
    guards: tuple[Guard, ...] = ()
    writes: tuple[Write, ...] = ()


Script = Callable[[Call], Fault | None]


class MemoryStore:
    """A cluster database in memory, with its users. All users must run in one event loop."""

    def __init__(self, *, script: Script | None = None) -> None:
        self.engine = MemoryEngine()
        self.script = script
        self.alarm: str | None = None
        """The alarm of the store: with NOSPACE it refuses every put, and with CORRUPT every call, as in etcd."""
        self._available = True
        self._late: deque[Call] = deque()
        self._answers: deque[asyncio.Event] = deque()
        self._clients: list[MemoryClient] = []

    def client(self, name: str = "client") -> MemoryClient:
        """Return a new user of this store. `name` tells scripts who makes a call."""
        client = MemoryClient(self, name)
        self._clients.append(client)
        return client

    @property
    def available(self) -> bool:
        """True if the store responds. If it is False, every call raises StoreUnavailable, and watches are blocked."""
        return self._available

    @available.setter
    def available(self, available: bool) -> None:
        self._available = available
        self.wake()

    @property
    def late_count(self) -> int:
        """Number of commits that wait for `flush_late`."""
        return len(self._late)

    def flush_late(self) -> tuple[CommitResult | StoreError, ...]:
        """Execute the late commits now, in the order of the calls.

        Only the caller of `flush_late` gets the responses to these commits.
        """
        answers: list[CommitResult | StoreError] = []
        while self._late:
            call = self._late.popleft()
            try:
                answers.append(self.execute(call))
            except StoreError as error:
                answers.append(error)
        return tuple(answers)

    def release_answers(self) -> None:
        """Send every response that is waiting now to its caller."""
        while self._answers:
            self._answers.popleft().set()

    def compact(self, revision: int) -> None:
        """Compact the history. Watches that have not reached `revision` end with RevisionCompacted."""
        self.engine.compact(revision)
        self.wake()

    def wake(self) -> None:
        """Let all watches look for changes. Call `wake` only after a direct use of `engine`."""
        for client in self._clients:
            client.wake()

    def execute(self, call: Call) -> CommitResult:
        """Execute one commit now. Raise StoreAlarm if the present alarm forbids the commit."""
        if self.alarm == "CORRUPT" or (self.alarm is not None and any(isinstance(w, Put) for w in call.writes)):
            raise StoreAlarm(self.alarm)
        answer = self.engine.commit(call.guards, call.writes)
        self.wake()
        return answer

    def fault_for(self, call: Call) -> Fault | None:
        """Return the fault that the script chooses for this call."""
        return self.script(call) if self.script is not None else None

    def delay(self, call: Call) -> None:
        """Keep a commit until `flush_late` executes it."""
        self._late.append(call)

    async def answer_released(self, timeout_s: float) -> bool:
        """Wait for `release_answers`. Return False if the time-out comes first."""
        released = asyncio.Event()
        self._answers.append(released)
        try:
            async with asyncio.timeout(timeout_s):
                await released.wait()
        except TimeoutError:
            return False
        return True


class MemoryClient:
    """The port `Store` for one user of a `MemoryStore`."""

    def __init__(self, store: MemoryStore, name: str) -> None:
        self.name = name
        self._store = store
        self._faults: deque[Fault | None] = deque()
        self._watching = True
        self._wakers: set[asyncio.Event] = set()

    def inject(self, *faults: Fault | None) -> None:
        """Let the next calls of this client have these faults, one fault for each call. None means no fault."""
        self._faults.extend(faults)

    def drop_watches(self) -> None:
        """Disconnect the watches of this client until `restore_watches` is called. The watches miss no changes."""
        self._watching = False

    def restore_watches(self) -> None:
        """Connect the watches of this client again. Each watch continues at its previous position."""
        self._watching = True
        self.wake()

    def wake(self) -> None:
        """Let this client's watches look for changes."""
        for waker in self._wakers:
            waker.set()

    async def read(
        self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
    ) -> StoreSnapshot:
        """See `Store.read`."""
        fault = await self._next_fault(Call(self.name, is_commit=False))
        if fault not in {None, Fault.LATE_ANSWER}:
            raise StoreUnavailable("the twin was told so")
        if self._store.alarm == "CORRUPT":
            raise StoreAlarm(self._store.alarm)
        snapshot = self._store.engine.read(keys, prefixes)
        if fault is Fault.LATE_ANSWER and not await self._store.answer_released(timeout_s):
            raise StoreUnavailable("no response in time")
        await asyncio.sleep(0)  # other tasks may run between execution and response, as with a real store
        return snapshot

    async def read_page(self, prefix: str, limit: int, *, newest: bool, timeout_s: float = 1.0) -> StorePage:
        """See `Store.read_page`."""
        snapshot = await self.read(prefixes=(prefix,), timeout_s=timeout_s)
        items = sorted(snapshot.items, key=lambda item: item.mod_revision, reverse=newest)
        return StorePage(tuple(sorted(items[:limit], key=lambda item: item.key)), len(items))

    async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float = 1.0) -> StoreSnapshot:
        """See `Store.read_after`."""
        snapshot = await self.read(prefixes=(prefix,), timeout_s=timeout_s)
        return StoreSnapshot(
            snapshot.position, tuple(one for one in snapshot.items if one.key > prefix + after)[:limit]
        )

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> CommitResult:
        """See `Store.commit`."""
        call = Call(self.name, is_commit=True, guards=tuple(guards), writes=tuple(writes))
        fault = await self._next_fault(call)
        match fault:
            case Fault.UNAVAILABLE:
                raise StoreUnavailable("the twin was told so")
            case Fault.NEVER_EXECUTED:
                raise CommitOutcomeUnknown("the request was lost")
            case Fault.LATE_EXECUTION:
                self._store.delay(call)
                raise CommitOutcomeUnknown("the request is on its way")
            case _:
                committed = self._store.execute(call)
        if fault is Fault.LOST_ANSWER:
            raise CommitOutcomeUnknown("the response was lost")
        if fault is Fault.ALARM_AFTER_EXECUTION:
            raise StoreAlarm("NOSPACE")
        if fault is Fault.LATE_ANSWER and not await self._store.answer_released(timeout_s):
            raise CommitOutcomeUnknown("no response in time")
        await asyncio.sleep(0)  # other tasks may run between execution and response
        return committed

    async def watch(self, prefix: str, *, after_revision: int) -> AsyncGenerator[WatchBatch]:
        """See `Store.watch`. An empty batch follows every change of other keys."""
        engine = self._store.engine
        waker = asyncio.Event()
        self._wakers.add(waker)
        position = StorePosition(engine.generation, after_revision)
        try:
            while True:
                waker.clear()
                if self._watching and self._store.available:
                    for batch in engine.changes_after(position.revision, prefix):
                        position = batch.position
                        yield batch
                    if engine.revision > position.revision and not waker.is_set():
                        position = engine.position
                        yield WatchBatch(position, ())
                await waker.wait()
        finally:
            self._wakers.discard(waker)

    async def _next_fault(self, call: Call) -> Fault | None:
        await asyncio.sleep(0)  # a request needs time to arrive, so other tasks may run first
        if not self._store.available:
            return Fault.UNAVAILABLE
        return self._faults.popleft() if self._faults else self._store.fault_for(call)
