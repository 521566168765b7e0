"""The cluster database on several real members: crashes, pauses, learners, alarms, certificates."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from contextlib import aclosing
from pathlib import Path

import pytest
from in_soak import variant
from servers.etcd_members import EtcdMembers, running_members
from servers.etcd_pki import certificates, client_context

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.errors import NoResponse, Refused
from quorate.adapters.etcd.member_config import EtcdBinaryNotFound, find_binary
from quorate.adapters.etcd.messages import Member, WatchCreateRequest
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.records import Delete, KeyAbsent, Put
from quorate.ports.store import CommitOutcomeUnknown, StoreAlarm, StoreUnavailable

pytestmark = pytest.mark.etcd

RETRY_FOR_S = 30.0


@pytest.fixture(autouse=True)
def binary() -> None:
    try:
        find_binary(os.environ)
    except EtcdBinaryNotFound as missing:
        pytest.fail(str(missing), pytrace=False)


@pytest.fixture
def three(tmp_path: Path) -> Iterator[EtcdMembers]:
    with running_members(tmp_path, ["a", "b", "c"]) as members:
        yield members


async def write_once(store: EtcdStore, key: str) -> None:
    """Write a key, and repeat this until it is certain that one attempt was successful."""
    while True:
        try:
            await store.commit([KeyAbsent(key)], [Put(key, b"")])
        except StoreUnavailable, CommitOutcomeUnknown:
            await asyncio.sleep(0.02)
        else:
            return  # written now, or by an attempt whose response was lost


async def fill(store: EtcdStore) -> None:
    while True:
        await store.commit([], [Put("/k", b"x" * 300_000)])


async def until_leaderless(etcd_client: EtcdClient, url: str) -> None:
    while (await etcd_client.status(url)).leader:  # noqa: ASYNC110 - a member does not tell when it loses its leader
        await asyncio.sleep(0.02)


async def promote_when_in_sync(etcd_client: EtcdClient, learner: int) -> tuple[Member, ...]:
    """A commit does not wait for a learner, and etcd promotes only one that has 90 % of the log."""
    while True:
        try:
            return await etcd_client.promote_member(learner)
        except Refused as refusal:
            if "in sync with leader" not in str(refusal):
                raise
        await asyncio.sleep(0.02)


async def watched_keys(store: EtcdStore, prefix: str, after_revision: int, last: str) -> list[str]:
    seen: list[str] = []
    async with aclosing(store.watch(prefix, after_revision=after_revision)) as batches:
        async for batch in batches:
            seen.extend(change.key for change in batch.changes)
            if last in seen:
                break
    return seen


async def test_acknowledged_writes_survive_crashes_and_watches_miss_nothing(three: EtcdMembers) -> None:
    keys = [f"/k/{number:02}" for number in range(60)]
    leader = three.leader()
    follower = next(name for name in three.names if name != leader)
    async with (
        asyncio.timeout(RETRY_FOR_S),
        EtcdClient(three.client_urls(follower)) as etcd_client,
        EtcdClient(three.client_urls(leader)) as other,
    ):
        store, observer = EtcdStore(etcd_client), EtcdStore(other)
        start = (await store.read()).position.revision
        watches = [asyncio.create_task(watched_keys(one, "/k/", start, keys[-1])) for one in (store, observer)]
        for number, key in enumerate(keys):
            if number in {10, 35}:
                three.kill(follower if number == 10 else leader)
            if number in {25, 50}:
                three.start(follower if number == 25 else leader)
                three.wait_ready()
            await write_once(store, key)
        for seen in await asyncio.gather(*watches):
            assert seen == keys
    for name in three.names:
        async with EtcdClient([three.client_url(name)]) as etcd_client:
            snapshot = await EtcdStore(etcd_client).read(prefixes=["/k/"], timeout_s=RETRY_FOR_S)
            assert [item.key for item in snapshot.items] == keys


@variant
async def test_reads_writes_and_watches_use_another_member_when_the_own_one_hangs(three: EtcdMembers) -> None:
    own = next(name for name in three.names if name != three.leader())
    async with asyncio.timeout(4 * RETRY_FOR_S), EtcdClient(three.client_urls(own)) as etcd_client:
        store = EtcdStore(etcd_client)
        start = (await store.read()).position.revision
        async with aclosing(store.watch("/k/", after_revision=start)) as batches:
            await anext(batches)
            three.pause(own)
            assert (await store.read(timeout_s=RETRY_FOR_S)).position.revision == start
            await write_once(store, "/k/1")
            async for batch in batches:
                if batch.changes:
                    break
            assert [change.key for change in batch.changes] == ["/k/1"]
        three.resume(own)


async def test_watch_leaves_a_member_as_soon_as_its_node_is_silent(three: EtcdMembers) -> None:
    urls = three.client_urls("a")
    create = WatchCreateRequest(key=b"/k/", range_end=b"/k0", start_revision=1, progress_notify=True)
    async with asyncio.timeout(RETRY_FOR_S), EtcdClient(urls) as etcd_client:
        etcd_client.set_endpoints(urls, suspect=urls)  # no other member is better
        async with aclosing(etcd_client.watch(urls[0], create, idle_timeout_s=2 * RETRY_FOR_S)) as messages:
            assert (await anext(messages)).created
            three.pause("a")
            asyncio.get_running_loop().call_soon(etcd_client.set_endpoints, urls, urls[:1])
            with pytest.raises(NoResponse, match="unreachable"):
                await anext(messages)
        three.resume("a")


async def test_writes_use_another_member_after_a_write_without_a_response(three: EtcdMembers) -> None:
    own = next(name for name in three.names if name != three.leader())
    async with asyncio.timeout(RETRY_FOR_S), EtcdClient(three.client_urls(own)) as etcd_client:
        store = EtcdStore(etcd_client)
        three.pause(own)
        with pytest.raises(CommitOutcomeUnknown):
            await store.commit([KeyAbsent("/k/1")], [Put("/k/1", b"")])
        await write_once(store, "/k/2")
        three.resume(own)


async def test_store_without_a_majority_refuses_reads_and_writes(three: EtcdMembers) -> None:
    survivor = three.leader()
    for name in [name for name in three.names if name != survivor]:
        three.kill(name)
    async with asyncio.timeout(RETRY_FOR_S), EtcdClient([three.client_url(survivor)]) as etcd_client:
        store = EtcdStore(etcd_client)
        with pytest.raises(StoreUnavailable):
            await store.read(timeout_s=0.5)
        await until_leaderless(etcd_client, three.client_url(survivor))
        with pytest.raises(StoreUnavailable):  # no leader: the request was certainly not executed
            await store.commit([], [Put("/k", b"")])


async def test_another_member_serves_requests_that_a_learner_refuses(tmp_path: Path) -> None:
    with running_members(tmp_path, ["a"]) as members:
        async with asyncio.timeout(RETRY_FOR_S), EtcdClient([members.client_url("a")]) as etcd_client:
            unborn = await etcd_client.add_member(["http://127.0.0.1:1"], learner=True)
            assert [member.name for member in await etcd_client.remove_member(unborn.member.id)] == ["a"]
            settings = members.join("b")
            added = await etcd_client.add_member([f"http://{settings.peer}"], learner=True)
            assert added.member.isLearner
            members.start("b")
            members.wait_ready("b")
            async with EtcdClient(members.client_urls("b")) as learner_first:
                store = EtcdStore(learner_first)
                await store.commit([], [Put("/k", b"1")])
                assert (await store.read(keys=["/k"])).items[0].value == b"1"
            promoted = await promote_when_in_sync(etcd_client, added.member.id)
            assert not any(member.isLearner for member in promoted)
            assert {member.name for member in await etcd_client.members()} == {"a", "b"}


async def test_full_store_raises_an_alarm_and_accepts_writes_after_a_cleanup(tmp_path: Path) -> None:
    with running_members(tmp_path, ["a"], quota_bytes=2 * 1024**2) as members:
        url = members.client_url("a")
        async with asyncio.timeout(RETRY_FOR_S), EtcdClient([url]) as etcd_client:
            store = EtcdStore(etcd_client)
            with pytest.raises(StoreAlarm) as caught:
                await fill(store)
            assert caught.value.name == "NOSPACE"
            alarms = await etcd_client.alarms()
            assert [alarm.alarm for alarm in alarms] == ["NOSPACE"]
            position = (await store.read(keys=["/k"])).position  # reads still work, even those that use the log
            await store.commit([], [Delete("/k")])  # deletions still work, too
            await store.compact(position.revision)
            # etcd compacts in the background, so a defragmentation can come too early to free the space.
            while (await etcd_client.status(url)).dbSize > 1024**2:
                await etcd_client.defragment(url)
            await etcd_client.disarm_alarm(alarms[0].memberID, "NOSPACE")
            await store.commit([], [Put("/k", b"again")])


async def test_store_accepts_only_clients_with_a_certificate(tmp_path: Path) -> None:
    tls = certificates(tmp_path)
    with running_members(tmp_path, ["a", "b", "c"], tls=tls) as members:
        async with (
            asyncio.timeout(RETRY_FOR_S),
            EtcdClient(members.client_urls(), tls=client_context(tls)) as etcd_client,
            EtcdClient(members.client_urls(), tls=client_context(tls, certificate=False)) as stranger,
        ):
            store = EtcdStore(etcd_client)
            committed = await store.commit([], [Put("/k", b"1")])
            assert (await store.read(keys=["/k"])).position == committed.position
            async with aclosing(store.watch("/", after_revision=1)) as batches:
                assert [change.key for change in (await anext(batches)).changes] == ["/k"]
            with pytest.raises((StoreUnavailable, CommitOutcomeUnknown)):
                await EtcdStore(stranger).commit([], [Put("/k", b"2")])
            assert (await store.read()).position == committed.position
    with pytest.raises(ValueError, match="TLS"):
        EtcdClient(["https://127.0.0.1:1"])
