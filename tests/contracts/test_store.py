"""The contract of the port for the cluster database. The fake and etcd must both fulfill it."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import AsyncExitStack, aclosing
from pathlib import Path
from typing import cast

import pytest
from in_memory.store_worlds import EtcdWorld, FakeWorld, World
from servers.etcd_members import EtcdMembers, running_members
from servers.tcp_proxy import TcpProxy

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.member_config import EtcdBinaryNotFound, find_binary
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.records import (
    Delete,
    Guard,
    KeyAbsent,
    KeyUnchanged,
    Put,
    StorePage,
    ValueEquals,
    WatchBatch,
    WatchEvent,
    Write,
)
from quorate.ports.store import CommitOutcomeUnknown, RevisionCompacted, Store, StoreRefused, StoreUnavailable

RETRY_FOR_S = 20.0


@pytest.fixture(scope="module")
def member(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdMembers]:
    try:
        find_binary(os.environ)
    except EtcdBinaryNotFound as missing:
        pytest.fail(str(missing), pytrace=False)
    with running_members(Path(tmp_path_factory.mktemp("etcd")), ["a"]) as members:
        yield members


@pytest.fixture(params=["twin", pytest.param("etcd", marks=pytest.mark.etcd)])
async def world(request: pytest.FixtureRequest) -> AsyncIterator[World]:
    if request.param == "twin":
        yield FakeWorld()
        return
    members = cast("EtcdMembers", request.getfixturevalue("member"))
    port = int(members.settings["a"].client.rpartition(":")[2])
    async with AsyncExitStack() as stack:
        proxy = await stack.enter_async_context(TcpProxy(port))
        through = await stack.enter_async_context(EtcdClient([proxy.url]))
        direct = await stack.enter_async_context(EtcdClient([members.client_url("a")]))
        yield EtcdWorld(proxy, EtcdStore(through), EtcdStore(direct))


@pytest.fixture
def prefix(request: pytest.FixtureRequest) -> str:
    """Return a prefix for the keys of this test, because all tests share one member of etcd."""
    return f"/{request.node.name}/"


async def put(store: Store, key: str, value: bytes = b"") -> int:
    return (await store.commit([], [Put(key, value)])).position.revision


async def value_of(store: Store, key: str) -> bytes | None:
    item = (await store.read(keys=[key])).get(key)
    return item.value if item is not None else None


async def changes_until(store: Store, prefix: str, after_revision: int, until: int) -> list[WatchEvent]:
    """Return what a watch sees up to the revision `until`."""
    seen: list[WatchEvent] = []
    async with asyncio.timeout(RETRY_FOR_S), aclosing(watching(store, prefix, after_revision)) as batches:
        async for batch in batches:
            seen.extend(batch.changes)
            if batch.position.revision >= until:
                break
    return seen


async def watching(store: Store, prefix: str, after_revision: int) -> AsyncGenerator[WatchBatch]:
    """Watch with a generator that can be closed, and check the guarantees of every batch."""
    revision = after_revision
    async for batch in store.watch(prefix, after_revision=after_revision):
        assert batch.position.revision >= revision
        assert all(revision < change.mod_revision <= batch.position.revision for change in batch.changes)
        assert [c.mod_revision for c in batch.changes] == sorted(c.mod_revision for c in batch.changes)
        revision = batch.position.revision
        yield batch


async def drain(batches: AsyncIterator[WatchBatch]) -> None:
    async for _ in batches:
        pass


# Reads and commits


async def test_read_returns_each_requested_key_once_and_in_order(world: World, prefix: str) -> None:
    for name in ("b", "a", "c/1", "c/2", "cc"):
        await put(world.store, prefix + name, name.encode())
    snapshot = await world.store.read(keys=[prefix + "b", prefix + "c/1", prefix + "none"], prefixes=[prefix + "c/"])
    assert [item.key for item in snapshot.items] == [prefix + "b", prefix + "c/1", prefix + "c/2"]
    assert snapshot.get(prefix + "b") is not None
    assert snapshot.get(prefix + "none") is None
    everything = await world.store.read(prefixes=[""])
    assert {prefix + "a", prefix + "cc"} <= {item.key for item in everything.items}


@pytest.mark.parametrize(("newest", "expected"), [(False, ("h/c", "h/d")), (True, ("h/a", "h/b"))])
async def test_page_has_the_keys_that_were_written_first_or_last(
    world: World, prefix: str, newest: bool, expected: tuple[str, ...]
) -> None:
    for name in ("x", "h/b", "h/d", "h/c", "h/a", "h/b", "y"):
        await put(world.store, prefix + name)
    items = (await world.store.read(keys=[prefix + name for name in expected])).items
    assert await world.store.read_page(prefix + "h/", 2, newest=newest) == StorePage(items, total=4)
    assert await world.store.read_page(prefix + "none/", 2, newest=newest) == StorePage((), total=0)


async def test_read_after_continues_by_name_and_stays_under_the_prefix(world: World, prefix: str) -> None:
    for name in ("h/c", "h/ab", "i", "h/a", "g", "h/b"):
        await put(world.store, prefix + name)
    whole = await world.store.read(prefixes=[prefix + "h/"])
    for after, expected in {"": whole.items[:2], "a": whole.items[1:3], "b": whole.items[3:], "c": ()}.items():
        found = await world.store.read_after(prefix + "h/", after, 2)
        assert (found.items, found.position) == (expected, whole.position)


async def test_read_without_keys_returns_the_current_revision(world: World, prefix: str) -> None:
    revision = await put(world.store, prefix + "a")
    snapshot = await world.store.read()
    assert snapshot.items == ()
    assert snapshot.position.revision == revision
    assert snapshot.position.generation == 1


async def test_each_commit_raises_the_revision_by_one(world: World, prefix: str) -> None:
    first = await world.store.commit([], [Put(prefix + "a", b"1"), Put(prefix + "b", b"1")])
    second = await world.store.commit([], [Put(prefix + "a", b"1")])
    assert second.position.revision == first.position.revision + 1
    snapshot = await world.store.read(prefixes=[prefix])
    a, b = snapshot.items
    assert (a.create_revision, a.mod_revision) == (first.position.revision, second.position.revision)
    assert (b.create_revision, b.mod_revision) == (first.position.revision, first.position.revision)
    assert snapshot.position == second.position


async def test_commit_that_changes_nothing_keeps_the_revision(world: World, prefix: str) -> None:
    revision = await put(world.store, prefix + "a")
    nothing: list[tuple[list[Guard], list[Write]]] = [
        ([], [Delete(prefix + "none")]),
        ([], []),
        ([KeyAbsent(prefix + "a")], [Put(prefix + "b", b"")]),
    ]
    for guards, writes in nothing:
        answer = await world.store.commit(guards, writes)
        assert answer.position.revision == revision
    assert (await world.store.read()).position.revision == revision


async def test_deleted_key_that_is_written_again_gets_a_new_creation_revision(world: World, prefix: str) -> None:
    await put(world.store, prefix + "a", b"1")
    deleted = await world.store.commit([], [Delete(prefix + "a"), Delete(prefix + "none")])
    assert await value_of(world.store, prefix + "a") is None
    revision = await put(world.store, prefix + "a", b"")
    assert revision == deleted.position.revision + 1
    item = (await world.store.read(keys=[prefix + "a"])).items[0]
    assert (item.create_revision, item.mod_revision, item.value) == (revision, revision, b"")


async def test_commit_writes_nothing_unless_all_its_guards_are_met(world: World, prefix: str) -> None:
    revision = await put(world.store, prefix + "a", b"1")
    held: list[Guard] = [KeyAbsent(prefix + "b"), KeyUnchanged(prefix + "a", revision), ValueEquals(prefix + "a", b"1")]
    broken_ones: list[Guard] = [
        KeyAbsent(prefix + "a"),
        KeyUnchanged(prefix + "a", revision - 1),
        ValueEquals(prefix + "a", b"2"),
    ]
    for broken in broken_ones:
        answer = await world.store.commit([*held, broken], [Put(prefix + "b", b"")])
        assert not answer.succeeded
        assert [(item.key, item.value) for item in answer.current] == [(prefix + "a", b"1")]
    absent: list[Guard] = [KeyUnchanged(prefix + "none", revision), ValueEquals(prefix + "none", b"")]
    for guard in absent:
        assert not (await world.store.commit([guard], [Put(prefix + "b", b"")])).succeeded
    answer = await world.store.commit(held, [Put(prefix + "b", b"2"), Delete(prefix + "a")])
    assert answer.succeeded
    assert answer.current == ()
    assert [item.key for item in (await world.store.read(prefixes=[prefix])).items] == [prefix + "b"]


async def test_invalid_and_too_large_commits_are_refused(world: World, prefix: str) -> None:
    key = prefix + "a"
    impossible: list[list[Write]] = [
        [Put(key, b"1"), Put(key, b"2")],
        [Put(key, b"1"), Delete(key)],
        [Put("", b"1")],
        [Put(key, b"x" * 1_600_000)],
        [Put(key, b"x" * 3_000_000)],
        [Put(f"{prefix}{number}", b"") for number in range(2049)],
    ]
    for writes in impossible:
        with pytest.raises(StoreRefused):
            await world.store.commit([], writes)
    assert (await world.store.read(prefixes=[prefix])).items == ()
    await world.store.commit([], [Put(f"{prefix}{number}", b"") for number in range(2048)])


async def test_no_increment_is_lost_when_clients_write_at_the_same_time(world: World, prefix: str) -> None:
    key = prefix + "counter"
    await put(world.store, key, b"0")

    async def increment(store: Store, times: int) -> None:
        while times:
            item = (await store.read(keys=[key])).items[0]
            new = Put(key, str(int(item.value) + 1).encode())
            times -= (await store.commit([KeyUnchanged(key, item.mod_revision)], [new])).succeeded

    await asyncio.gather(*(increment(store, 8) for store in (world.store, world.other) for _ in range(3)))
    assert await value_of(world.store, key) == b"48"


# Watches


async def test_a_watch_sees_every_change_after_its_revision(world: World, prefix: str) -> None:
    start = await put(world.store, prefix + "before")
    await put(world.store, prefix + "a", b"1")
    await put(world.store, "/elsewhere", b"")
    both = await world.store.commit([], [Put(prefix + "b", b"2"), Delete(prefix + "a")])
    last = await put(world.store, prefix + "b", b"3")
    seen = await changes_until(world.store, prefix, start, last)
    assert [(change.key, change.value, change.mod_revision) for change in seen] == [
        (prefix + "a", b"1", start + 1),
        (prefix + "b", b"2", start + 3),
        (prefix + "a", None, start + 3),
        (prefix + "b", b"3", last),
    ]
    assert [change.create_revision for change in seen] == [start + 1, start + 3, 0, both.position.revision]


async def test_watch_reports_each_change_that_happens_while_it_runs(world: World, prefix: str) -> None:
    revision = (await world.store.read()).position.revision
    async with asyncio.timeout(RETRY_FOR_S), aclosing(watching(world.store, prefix, revision)) as batches:
        for number in range(5):
            writing = asyncio.create_task(put(world.other, f"{prefix}{number}"))
            async for batch in batches:
                if batch.changes:
                    break
            assert [change.key for change in batch.changes] == [f"{prefix}{number}"]
            assert batch.position.revision == await writing


async def test_watch_without_changes_still_reports_newer_revisions(world: World, prefix: str) -> None:
    revision = await put(world.store, prefix + "a")
    async with asyncio.timeout(RETRY_FOR_S), aclosing(watching(world.store, prefix, revision)) as batches:
        elsewhere = await put(world.other, "/elsewhere")
        async for batch in batches:
            assert batch.changes == ()
            if batch.position.revision >= elsewhere:
                break


async def test_watch_reports_even_a_large_transaction_in_one_batch(world: World, prefix: str) -> None:
    start = (await world.store.read()).position.revision
    writes = [Put(f"{prefix}{number}", b"x" * 10_000) for number in range(120)]
    last = max([(await world.store.commit([], writes)).position for _ in range(4)])  # 5 MB, too much for one message
    sizes: dict[int, int] = {}
    async with asyncio.timeout(RETRY_FOR_S), aclosing(watching(world.store, prefix, start)) as batches:
        async for batch in batches:
            for revision in {change.mod_revision for change in batch.changes}:
                assert revision not in sizes
                sizes[revision] = sum(change.mod_revision == revision for change in batch.changes)
            if batch.position >= last:
                break
    assert list(sizes.values()) == [120] * 4


async def test_watch_misses_no_change_after_a_lost_connection(world: World, prefix: str) -> None:
    revision = (await world.store.read()).position.revision
    seen: list[str] = []
    async with asyncio.timeout(RETRY_FOR_S), aclosing(watching(world.store, prefix, revision)) as batches:
        for number in range(4):
            last = await put(world.other, f"{prefix}{number}")
            async for batch in batches:
                seen.extend(change.key for change in batch.changes)
                if batch.position.revision >= last:
                    break
            world.cut()
            await put(world.other, f"{prefix}{number}/meanwhile")
            await world.other.commit([], [Delete(f"{prefix}{number}")])
            await world.restore()
        last = await put(world.other, f"{prefix}end")
        async for batch in batches:
            seen.extend(change.key for change in batch.changes)
            if batch.position.revision >= last:
                break
    expected = [f"{prefix}{n}{what}" for n in range(4) for what in ("", "/meanwhile", "")]
    assert seen == [*expected, f"{prefix}end"]


async def test_watch_that_starts_in_deleted_history_gets_an_error(world: World, prefix: str) -> None:
    start = await put(world.store, prefix + "a", b"1")
    middle = (await world.store.commit([], [Delete(prefix + "a")])).position.revision
    last = await put(world.store, prefix + "b", b"2")
    await world.compact(middle)
    with pytest.raises(RevisionCompacted) as caught:
        await changes_until(world.store, prefix, start, last)
    assert caught.value.oldest == middle
    assert [change.key for change in await changes_until(world.store, prefix, middle, last)] == [prefix + "b"]
    with pytest.raises(RevisionCompacted):
        await world.compact(middle)
    with pytest.raises(StoreRefused):
        await world.compact(last + 100)


async def test_watch_gets_an_error_if_history_is_deleted_while_it_is_disconnected(world: World, prefix: str) -> None:
    revision = (await world.store.read()).position.revision
    async with asyncio.timeout(RETRY_FOR_S), aclosing(watching(world.store, prefix, revision)) as batches:
        first = await put(world.other, prefix + "a")
        async for batch in batches:
            if batch.position.revision >= first:
                break
        world.cut()
        await put(world.other, prefix + "b")
        last = await put(world.other, prefix + "b")
        await world.compact(last)
        await world.restore()
        with pytest.raises(RevisionCompacted):
            await drain(batches)


# Unknown outcomes


async def test_commit_whose_response_is_lost_has_an_unknown_outcome(world: World, prefix: str) -> None:
    await world.store.read()
    world.lose_next_answer()
    with pytest.raises(CommitOutcomeUnknown):
        await world.store.commit([], [Put(prefix + "a", b"1")], timeout_s=RETRY_FOR_S)
    assert await value_of(world.store, prefix + "a") == b"1"


async def test_request_can_be_executed_after_its_caller_has_given_up(world: World, prefix: str) -> None:
    await world.store.read()
    world.delay_next_execution()
    with pytest.raises(CommitOutcomeUnknown):
        await world.store.commit([KeyAbsent(prefix + "a")], [Put(prefix + "a", b"late")], timeout_s=0.2)
    assert await value_of(world.other, prefix + "a") is None
    await world.execute_delayed()
    assert await value_of(world.other, prefix + "a") == b"late"


async def test_deleting_the_guarded_key_prevents_the_late_execution_of_a_request(world: World, prefix: str) -> None:
    mark = await put(world.store, prefix + "mark")
    world.delay_next_execution()
    with pytest.raises(CommitOutcomeUnknown):
        await world.store.commit(
            [KeyUnchanged(prefix + "mark", mark)], [Put(prefix + "declaration", b"")], timeout_s=0.2
        )
    settled = await world.other.commit([KeyUnchanged(prefix + "mark", mark)], [Delete(prefix + "mark")])
    assert settled.succeeded
    await world.execute_delayed()
    assert await value_of(world.other, prefix + "declaration") is None


async def test_late_response_has_the_revision_at_which_the_data_were_read(world: World, prefix: str) -> None:
    old = await put(world.other, prefix + "a", b"old")
    world.hold_next_answer()
    reading = asyncio.create_task(world.store.read(keys=[prefix + "a"], timeout_s=RETRY_FOR_S))
    await world.answer_is_held()
    new = await put(world.other, prefix + "a", b"new")
    world.release_answer()
    snapshot = await reading
    assert snapshot.items[0].value == b"old"
    assert old == snapshot.position.revision < new


async def test_unreachable_store_is_reported_as_unavailable(world: World, prefix: str) -> None:
    await world.store.read()
    world.cut()
    with pytest.raises(StoreUnavailable):
        await world.store.read(timeout_s=0.2)
    world.cut()
    with pytest.raises(StoreUnavailable):
        await world.store.commit([], [Put(prefix + "a", b"1")])
    await world.restore()
    assert await value_of(world.store, prefix + "a") is None
