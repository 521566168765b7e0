"""Simulate the nodes' requests to the store, which can get a late response or none, or execute late (design §4 rule 8).

The data of the store are in `fakes.store_engine`. `media` decides which nodes reach the store.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from itertools import accumulate
from typing import Protocol

from fakes.store_engine import MemoryEngine

from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.membership import MemberRecord
from quorate.model.records import CommitResult, Guard, Put, StoreSnapshot, Write
from quorate.model.resources.workload import GroupIntent
from quorate.node.store_client import MAX_READ_ATTEMPTS, RESEND_AT_TIMEOUT_FRACTIONS
from simulator.checkers import Checker
from simulator.connections import Media
from simulator.cpu import Cpu
from simulator.fault_effects import Troubles
from simulator.machine import Machine
from simulator.options import Chaos, Options
from simulator.timeline import Timeline

REFUSAL_PAUSE_S = 0.02
"""How long a node waits after the store refused a request, in seconds, as in `node.store_client.RETRY_DELAY_S`."""

MemberChange = tuple[MemberRecord | None, MemberRecord]
"""A member record before and after a transaction."""


class Made(Protocol):
    """A callback that gets the result of a store request.

    If the result is None and `sure` is True, the store has certainly not executed the request.
    """

    def __call__(self, result: StoreSnapshot | CommitResult | None, *, sure: bool) -> None:
        """Take the result of a store request; None if the request failed."""
        ...


class SimStore:
    """Simulates how all nodes reach one store."""

    def __init__(
        self,
        timeline: Timeline,
        *,
        options: Options,
        chaos: Callable[[], Chaos],
        checker: Checker,
        troubles: Troubles,
        media: Media,
        engine: MemoryEngine,
        machines: Mapping[int, Machine],
        on_commit: Callable[[Sequence[MemberChange]], None],
    ) -> None:
        self.answer_delay: dict[int, float] = {}
        """For each node: the additional delay of the store's responses to it, in seconds. Scenarios set these
        delays."""
        self.read_script: Callable[[int], None] | None = None
        """A function that is called when the store executes a read of a node. Scenarios set this function."""
        self.commit_script: Callable[[int, Sequence[Write]], str] | None = None
        """A function that decides what happens to a transaction. Scenarios set this function.

        With "never", the transaction is not executed. With "late", it is executed after its caller gave up. With
        "slow", it is executed immediately, but responds only at the caller's timeout. With an empty string, the
        transaction is executed as usual.
        """
        self.cpu = Cpu(timeline, 0.0)
        """Each request is a piece of work. Scenarios set its cost."""
        self._timeline = timeline
        self._options = options
        self._chaos = chaos
        self._checker = checker
        self._troubles = troubles
        self._media = media
        self._engine = engine
        self._machines = machines
        self._on_commit = on_commit

    def reached_by(self, node: int) -> bool:
        """Return True if the store would respond to `node` now."""
        return self._media.reaches_store(node, self._timeline.now)

    # ---------------------------------------------------------------- requests

    def read(self, node: int, wanted: Sequence[str] | None, made: Made) -> None:
        """Read the keys in `wanted` from the store, or all keys if `wanted` is None."""

        timeout_s = self._options.timings.store_read_timeout_s

        def execute() -> None:
            if not self.reached_by(node):
                self._fail(node, self._refusal_delay(timeout_s), made, sure=True)
                return
            snapshot = self._engine.read(prefixes=[""]) if wanted is None else self._engine.read(keys=wanted)
            self._answer(node, snapshot, made, timeout_s)
            if self.read_script is not None:
                self.read_script(node)

        wait_s = self._queue(node, [timeout_s] * (MAX_READ_ATTEMPTS - 1))
        if wait_s > MAX_READ_ATTEMPTS * timeout_s:
            self._fail(node, MAX_READ_ATTEMPTS * timeout_s, made, sure=True)
        else:
            self._later(node, wait_s + self._delay(), execute)

    def _queue(self, node: int, pauses_s: Sequence[float]) -> float:
        """Return how long a request waits for the CPU. After each pause, its sender sends a copy."""
        wait_s = self.cpu.add_work()

        def copy() -> None:
            self.cpu.add_work()

        for after_s in accumulate(pauses_s):
            if after_s < wait_s:
                self._later(node, after_s, copy)
        return wait_s

    def commit(
        self, node: int, guards: Sequence[Guard], writes: Sequence[Write], made: Made, patience: int = 1
    ) -> None:
        """Send a transaction to the store.

        The response may be lost, and the transaction may be executed after its caller gave up (rule 8).
        """
        timeout_s = patience * self._options.timings.store_commit_timeout_s
        late = self._timeline.chance.random() < self._chaos().executed_late
        fate = self.commit_script(node, writes) if self.commit_script is not None else ""
        if fate == "never":
            self._fail(node, timeout_s, made)
            return

        def execute() -> None:
            if not self.reached_by(node):
                sure = self._timeline.chance.random() < 0.5
                if not sure:
                    self._execute_late(guards, writes)
                self._fail(node, self._refusal_delay(timeout_s), made, sure=sure)
                return
            result = self.execute(guards, writes)
            if fate == "slow":
                self._troubles.interrupt(node, timeout_s)
                self._later(node, timeout_s, lambda: made(result, sure=True))
            else:
                self._answer(node, result, made, timeout_s)

        def execute_without_answer() -> None:
            if self.reached_by(node):
                self.execute(guards, writes)

        if late or fate == "late":
            self._timeline.counts[(8, "executed late")] += 1
            self._execute_late(guards, writes, surely=fate == "late")
            self._fail(node, timeout_s, made)
        elif (
            wait_s := self._queue(node, [part * timeout_s for part in RESEND_AT_TIMEOUT_FRACTIONS if writes])
        ) > timeout_s:
            self._timeline.at(self._timeline.now + wait_s, execute_without_answer)
            self._fail(node, timeout_s, made)
        else:
            self._later(node, wait_s + self._delay(), execute)

    def _refusal_delay(self, timeout_s: float) -> float:
        """Return the time in seconds until a request to the store fails.

        A request to a leader that died is lost, so its caller waits for the whole timeout. As soon as the members
        know that they have no leader, they refuse requests quickly.
        """
        if self._media.knows_no_leader(self._timeline.now):
            return self._timeline.chance.uniform(1.0, 2.0) * REFUSAL_PAUSE_S
        return timeout_s

    def _later(self, node: int, delay: float, action: Callable[[], None]) -> None:
        self._machines[node].after(delay, action)

    def _delay(self) -> float:
        return self._timeline.chance.uniform(0.3, 1.5) * self._options.store_delay_s

    def _fail(self, node: int, delay: float, made: Made, *, sure: bool = False) -> None:
        """Let a request fail after `delay` seconds, and record that the node does not reach the store until then."""
        self._troubles.interrupt(node, delay)
        self._later(node, delay, lambda: made(None, sure=sure))

    def _answer(self, node: int, result: StoreSnapshot | CommitResult, made: Made, timeout_s: float) -> None:
        if self._timeline.chance.random() < self._chaos().response_lost:
            self._timeline.counts[(8, "answer lost")] += 1
            self._fail(node, timeout_s, made)
        else:
            delay = self._delay() + self.answer_delay.get(node, 0.0)
            if node in self.answer_delay:
                self._troubles.interrupt(node, delay)
            self._later(node, delay, lambda: made(result, sure=True))

    def _execute_late(self, guards: Sequence[Guard], writes: Sequence[Write], *, surely: bool = False) -> None:
        """Execute a transaction after its caller gave up, if the store then has a leader, or never."""
        if not surely and self._timeline.chance.random() < 0.3:
            return
        delay = self._timeline.chance.uniform(0.1, 1.0) * self._chaos().late_s

        def execute() -> None:
            self._media.settle(self._timeline.now)
            if self._media.leader and self.execute(guards, writes).succeeded:
                self._timeline.disturb(0.0)

        self._timeline.at(self._timeline.now + delay, execute)

    # ---------------------------------------------------------------- execution

    def execute(self, guards: Sequence[Guard], writes: Sequence[Write]) -> CommitResult:
        """Execute a transaction now, check its effect on nodes and groups, and let the daemons' watches deliver it."""
        touched = [write.key for write in writes if write.key.startswith(keys.MEMBER)]
        before = {
            item.key: decode(item.value, MemberRecord, item.key)
            for item in (self._engine.read(keys=touched).items if touched else ())
        }
        desired = self._desired_states(writes)
        result = self._engine.commit(guards, writes)
        for group, after in self._desired_states(writes).items():
            self._checker.intent_changed(group, desired.get(group, after), after, self._timeline.now)
        if not result.succeeded:
            self._timeline.counts[(14, "refused by a guard")] += 1
        if result.succeeded and writes:
            members = (write for write in writes if isinstance(write, Put) and write.key.startswith(keys.MEMBER))
            self._on_commit([(before.get(put.key), decode(put.value, MemberRecord, put.key)) for put in members])
        return result

    def _desired_states(self, writes: Sequence[Write]) -> dict[str, tuple[bool, dict[str, bool]]]:
        """Return the desired states of all groups whose intents are in `writes`."""
        touched = [write.key for write in writes if write.key.startswith(keys.INTENT_GROUP)]
        items = self._engine.read(keys=touched).items if touched else ()
        found = ((item.key, decode(item.value, GroupIntent, item.key)) for item in items)
        return {key.removeprefix(keys.INTENT_GROUP): (one.persistent_state, one.own_states) for key, one in found}
