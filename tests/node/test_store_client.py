"""How the daemon uses the store: the keys of one cluster, and a defined outcome for every failure."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing
from dataclasses import replace
from typing import cast, override

import pytest
from fakes.store_memory import Fault, MemoryStore

from quorate.core.authority import purposes
from quorate.core.authority.step_context import (
    CommitRequest,
    NotExecutedOutcome,
    ReadRequest,
    ResponseOutcome,
    UnknownOutcome,
)
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model.records import (
    CommitResult,
    Delete,
    Guard,
    KeyAbsent,
    KeyUnchanged,
    KeyValue,
    Put,
    StorePage,
    StorePosition,
    StoreSnapshot,
    ValueEquals,
    WatchBatch,
    WatchEvent,
    Write,
)
from quorate.node import store_client as store_link
from quorate.node.store_client import PrefixedStore, execute_request
from quorate.ports.store import CommitOutcomeUnknown, StoreAlarm, StoreError, StoreRefused, StoreUnavailable
from quorate.runtime.clock import boot_time_s
from quorate.telemetry import Measurements

READ = ReadRequest(purposes.RenewLease(), ("member/1",))
HASTY = replace(FAST_TIMINGS, store_election_s=0.001)
COMMIT = CommitRequest(purposes.SuspectNode(2), (KeyAbsent("a"),), (Put("a", b"1"),))


@pytest.fixture
def memory() -> MemoryStore:
    return MemoryStore()


@pytest.fixture
def store(memory: MemoryStore) -> PrefixedStore:
    return PrefixedStore(memory.client(), "/quorate/c1/")


# ---------------------------------------------------------------- one cluster's keys


async def test_keys_get_the_prefix_of_the_cluster_only_in_the_store(store: PrefixedStore, memory: MemoryStore) -> None:
    await store.commit([KeyAbsent("a")], [Put("a", b"1"), Put("dir/b", b"2")])
    assert [item.key for item in memory.engine.read(prefixes=[""]).items] == ["/quorate/c1/a", "/quorate/c1/dir/b"]
    assert [item.key for item in (await store.read(keys=["a"], prefixes=["dir/"])).items] == ["a", "dir/b"]
    assert [item.key for item in (await store.read(prefixes=[""])).items] == ["a", "dir/b"]


async def test_only_requests_with_a_response_are_measured(memory: MemoryStore) -> None:
    measured = Measurements().store_latency
    store = PrefixedStore(memory.client(), "/quorate/c1/", measured)
    await store.commit([], [Put("a", b"1")])
    await store.read(keys=["a"])
    memory.script = lambda _: Fault.UNAVAILABLE
    with pytest.raises(StoreError):
        await store.read(keys=["a"])
    assert {operation: sum(durations.counts) for operation, durations in measured.items()} == {"read": 1, "write": 1}


async def test_keys_of_another_cluster_are_neither_read_nor_changed(store: PrefixedStore, memory: MemoryStore) -> None:
    other = PrefixedStore(memory.client(), "/quorate/c10/")
    await other.commit([], [Put("a", b"theirs")])
    result = await store.commit([KeyAbsent("a")], [Put("a", b"ours")])
    assert result.succeeded
    await store.commit([], [Delete("a")])
    assert (await store.read(prefixes=[""])).items == ()
    (item,) = (await other.read(prefixes=[""])).items
    assert item.value == b"theirs"


@pytest.mark.parametrize("kind", ["absent", "unchanged", "equals"])
async def test_every_kind_of_guard_checks_the_key_with_the_prefix_of_the_cluster(
    store: PrefixedStore, kind: str
) -> None:
    written = await store.commit([], [Put("a", b"1")])
    good: dict[str, Guard] = {
        "absent": KeyAbsent("b"),
        "unchanged": KeyUnchanged("a", written.position.revision),
        "equals": ValueEquals("a", b"1"),
    }
    bad: dict[str, Guard] = {
        "absent": KeyAbsent("a"),
        "unchanged": KeyUnchanged("a", written.position.revision + 1),
        "equals": ValueEquals("a", b"2"),
    }
    refused = await store.commit([bad[kind]], [Put("c", b"")])
    assert not refused.succeeded
    assert [item.key for item in refused.current] == ["a"]
    assert (await store.commit([good[kind]], [Put("c", b"")])).succeeded


async def test_watch_reports_only_changes_of_its_cluster_and_ends_when_closed(
    store: PrefixedStore, memory: MemoryStore
) -> None:
    client = memory.client()
    watched = PrefixedStore(client, "/quorate/c1/")
    changes: list[WatchEvent] = []
    async with aclosing(watched.watch("", after_revision=memory.engine.revision)) as batches:
        await PrefixedStore(memory.client(), "/quorate/c2/").commit([], [Put("x", b"")])
        put = await store.commit([], [Put("a", b"1")])
        await store.commit([], [Delete("a")])
        async for batch in batches:
            changes += batch.changes
            if len(changes) == 2:
                break
    revision = put.position.revision
    assert changes == [WatchEvent("a", b"1", revision, revision), WatchEvent("a", None, revision + 1)]
    assert client._wakers == set()


# ---------------------------------------------------------------- outcomes


@pytest.mark.usefixtures("in_virtual_time")
async def test_request_with_a_response_returns_its_result_and_a_time_of_sending(store: PrefixedStore) -> None:
    before = boot_time_s()
    outcome = await execute_request(store, READ, HASTY)
    assert isinstance(outcome, ResponseOutcome)
    assert before <= outcome.sent_at <= boot_time_s()
    assert isinstance(outcome.result, StoreSnapshot)
    outcome = await execute_request(store, COMMIT, HASTY)
    assert isinstance(outcome, ResponseOutcome)
    assert isinstance(outcome.result, CommitResult)
    assert outcome.result.succeeded


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (Fault.UNAVAILABLE, NotExecutedOutcome()),
        (Fault.LOST_ANSWER, UnknownOutcome()),
        (Fault.LATE_EXECUTION, UnknownOutcome()),
        (Fault.NEVER_EXECUTED, UnknownOutcome()),
        (Fault.LATE_ANSWER, UnknownOutcome()),
        (Fault.ALARM_AFTER_EXECUTION, UnknownOutcome()),
    ],
)
async def test_commit_that_may_have_been_executed_has_an_unknown_outcome(
    memory: MemoryStore, fault: Fault, expected: object
) -> None:
    client = memory.client()
    client.inject(fault)
    assert await execute_request(PrefixedStore(client, "p/"), COMMIT, HASTY) == expected


@pytest.mark.parametrize("fault", [fault for fault in Fault if fault is not Fault.LATE_ANSWER])
async def test_failed_read_is_reported_as_not_executed(memory: MemoryStore, fault: Fault) -> None:
    client = memory.client()
    client.inject(fault)
    assert await execute_request(PrefixedStore(client, "p/"), READ, HASTY) == NotExecutedOutcome()


class Raising:
    """A store that always fails with one error. The fake can raise some of these errors only for all its clients."""

    def __init__(self, problem: StoreError) -> None:
        self._problem = problem

    async def read(
        self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
    ) -> StoreSnapshot:
        raise self._problem

    async def commit(self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0) -> CommitResult:
        raise self._problem

    async def read_page(self, prefix: str, limit: int, *, newest: bool, timeout_s: float = 1.0) -> StorePage:
        raise self._problem

    async def read_after(self, prefix: str, after: str, limit: int, *, timeout_s: float = 1.0) -> StoreSnapshot:
        raise self._problem

    def watch(self, prefix: str, *, after_revision: int) -> AsyncIterator[WatchBatch]:
        raise self._problem


@pytest.mark.parametrize(
    ("problem", "commit"),
    [
        (StoreUnavailable("no"), NotExecutedOutcome()),
        (CommitOutcomeUnknown("who knows"), UnknownOutcome()),
        (StoreRefused("too large"), NotExecutedOutcome()),
        (StoreAlarm("NOSPACE"), UnknownOutcome()),
        (StoreAlarm("CORRUPT"), UnknownOutcome()),
    ],
)
async def test_every_error_of_the_store_becomes_a_defined_outcome(problem: StoreError, commit: object) -> None:
    assert await execute_request(Raising(problem), COMMIT, HASTY) == commit
    assert await execute_request(Raising(problem), READ, HASTY) == NotExecutedOutcome()


@pytest.mark.parametrize("request_", [READ, COMMIT])
@pytest.mark.parametrize("problem", [StoreUnavailable("no"), StoreRefused("no"), StoreAlarm("CORRUPT")])
async def test_outcome_of_a_request_that_fails_immediately_is_returned_after_a_pause(
    monkeypatch: pytest.MonkeyPatch, problem: StoreError, request_: ReadRequest | CommitRequest
) -> None:
    """The run loop retries when it has an outcome. Without a pause it would overload a store with an alarm."""
    monkeypatch.setattr(store_link, "RETRY_DELAY_S", 3600.0)
    asking = asyncio.create_task(execute_request(Raising(problem), request_, HASTY))
    for _ in range(20):
        await asyncio.sleep(0)
    assert not asking.done()
    asking.cancel()
    await asyncio.gather(asking, return_exceptions=True)


def test_revisions_of_a_key_do_not_change_when_its_prefix_is_removed() -> None:
    item = KeyValue("p/a", b"", 2, 3)
    stripped = PrefixedStore(cast("Raising", None), "p/")._items([item])
    assert stripped == (KeyValue("a", b"", 2, 3),)
    assert StorePosition(1, 2) < StorePosition(2, 1)


@pytest.mark.usefixtures("in_virtual_time")
async def test_response_after_the_timeout_counts_from_when_its_request_was_sent(store: PrefixedStore) -> None:
    """A disk that was slow for a moment once ended the groups of healthy nodes whose heartbeats were blocked."""
    asked, again = list[float](), asyncio.Event()

    class Slow(PrefixedStore):
        @override
        async def read(
            self, *, keys: Sequence[str] = (), prefixes: Sequence[str] = (), timeout_s: float = 1.0
        ) -> StoreSnapshot:
            asked.append(boot_time_s())
            if len(asked) > 1:
                again.set()
                await asyncio.Event().wait()  # only the first request gets a response, and late
            await again.wait()
            return await store.read(keys=keys, prefixes=prefixes, timeout_s=timeout_s)

    outcome = await execute_request(Slow(MemoryStore().client(), "/q/"), READ, HASTY)
    assert isinstance(outcome, ResponseOutcome)
    assert outcome.sent_at <= asked[0], "the lease counts from when the answered question was sent"


@pytest.mark.parametrize(
    ("request_", "answered"),
    [
        (COMMIT, True),
        (
            CommitRequest(purposes.RequestJoin(), (KeyAbsent("b"),), (Put("a", b"1"),)),
            False,
        ),  # a second execution would do harm
    ],
)
@pytest.mark.usefixtures("in_virtual_time")
async def test_lost_transaction_is_sent_again_if_it_can_be_executed_only_once(
    request_: CommitRequest, *, answered: bool
) -> None:
    """A leader of etcd that has just died takes the transactions with it that a follower has passed on."""
    sent = 0

    class Losing(PrefixedStore):
        @override
        async def commit(
            self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0
        ) -> CommitResult:
            nonlocal sent
            sent += 1
            if sent == 1:
                await asyncio.sleep(timeout_s)
                raise CommitOutcomeUnknown("no answer")
            return await super().commit(guards, writes, timeout_s=timeout_s)

    outcome = await execute_request(Losing(MemoryStore().client(), "/q/"), request_, HASTY)
    assert isinstance(outcome, ResponseOutcome) == answered
    assert sent == 1 + answered


@pytest.mark.parametrize("request_", [COMMIT, CommitRequest(COMMIT.purpose, COMMIT.guards, ())], ids=["write", "check"])
@pytest.mark.parametrize(("first_s", "later_s", "within_s"), [(9.0, 9.0, 9.1), (99.0, 0.0, 0.2)], ids=["slow", "lost"])
@pytest.mark.usefixtures("in_virtual_time")
async def test_fourth_attempt_outlasts_a_slow_store_but_does_not_wait_for_a_lost_copy(
    request_: CommitRequest, first_s: float, later_s: float, within_s: float
) -> None:
    latencies_s = itertools.chain([first_s], itertools.repeat(later_s))

    class Slow(PrefixedStore):
        @override
        async def commit(
            self, guards: Sequence[Guard], writes: Sequence[Write], *, timeout_s: float = 1.0
        ) -> CommitResult:
            latency_s = next(latencies_s)
            await asyncio.sleep(min(latency_s, timeout_s))
            if latency_s > timeout_s:
                raise CommitOutcomeUnknown("no response")
            return await super().commit(guards, writes, timeout_s=timeout_s)

    async with asyncio.timeout(within_s):
        outcome = await execute_request(Slow(MemoryStore().client(), "/q/"), request_, FAST_TIMINGS, timeout_factor=4)
    assert isinstance(outcome, ResponseOutcome)
