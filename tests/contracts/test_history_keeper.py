"""Old history of a real etcd is deleted when nobody can need it. Wasted space and a full store are reported."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing
from pathlib import Path

import httpx2
import pytest
from in_memory.task_context import GivenContext
from servers.etcd_members import EtcdMembers, running_members

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.messages import StatusResponse
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.records import Put, StorePosition
from quorate.node.tasks.database.compaction import (
    HISTORY_RETENTION_S,
    CompactionTask,
    RevisionHistory,
    corruption_problem,
    needs_defragmentation,
)
from quorate.ports.store import RevisionCompacted, StoreAlarm

MIB = 1024**2
RETRY_FOR_S = 60.0


def test_history_is_due_for_deletion_once_when_its_time_has_passed() -> None:
    history = RevisionHistory(keep_s=100.0)
    history.record(10, 0.0)
    history.record(20, 60.0)
    assert history.compactable_revision(99.0) is None
    assert history.compactable_revision(100.0) == 10
    assert history.compactable_revision(101.0) is None
    history.record(20, 150.0)
    assert history.compactable_revision(160.0) == 20
    assert history.compactable_revision(1000.0) is None


def test_quorum_resource_with_damaged_data_is_set_again_and_not_rebuilt_as_a_node() -> None:
    remedy = corruption_problem("quorum").remedy
    assert "quorate quorum set node_majority --wait" in remedy
    assert "rebuild-member" not in remedy


def test_store_file_is_wasteful_only_if_it_is_large_and_mostly_empty() -> None:
    assert not needs_defragmentation(StatusResponse(version="3.5.30", dbSize=60 * MIB, dbSizeInUse=1 * MIB))
    assert not needs_defragmentation(StatusResponse(version="3.5.30", dbSize=300 * MIB, dbSizeInUse=200 * MIB))
    assert needs_defragmentation(StatusResponse(version="3.5.30", dbSize=300 * MIB, dbSizeInUse=20 * MIB))


@pytest.mark.parametrize(("risky", "safe"), [("3.4.37", "3.4.38"), ("3.5.22", "3.5.23"), ("3.6.4", "3.7.0")])
def test_release_whose_defragmentation_can_corrupt_data_is_defragmented_only_when_it_is_full(risky, safe) -> None:
    old, new = (StatusResponse(version=one, dbSize=300 * MIB, dbSizeInUse=20 * MIB) for one in (risky, safe))
    assert not needs_defragmentation(old)
    assert needs_defragmentation(old, full=True)
    assert needs_defragmentation(new)


@pytest.fixture
def members(tmp_path: Path) -> Iterator[EtcdMembers]:
    with running_members(tmp_path, ["one"]) as made:
        yield made


@pytest.fixture
async def etcd_client(members: EtcdMembers) -> AsyncIterator[EtcdClient]:
    async with EtcdClient(members.client_urls(members.names[0])) as made:
        yield made


def keeper(etcd_client: EtcdClient, revision: int, *, leads: bool = True) -> CompactionTask:
    context = GivenContext(etcd_client=etcd_client)
    context.is_coordinator, context.urls = leads, {}
    context.view.apply(StorePosition(1, revision), ())
    return CompactionTask(context)


@pytest.mark.etcd
async def test_only_the_coordinator_deletes_history_and_the_newest_values_stay(etcd_client: EtcdClient) -> None:
    store = EtcdStore(etcd_client)
    done = [await store.commit([], [Put("/k", str(number).encode())]) for number in range(5)]
    revision = done[-1].position.revision
    idle, leading = keeper(etcd_client, revision, leads=False), keeper(etcd_client, revision)
    for one in (idle, leading):
        await one.check(0.0)
    await idle.check(HISTORY_RETENTION_S)
    async with aclosing(store.watch("/k", after_revision=1)) as batches:
        assert (await anext(batches)).changes, "history is there"
    await leading.check(HISTORY_RETENTION_S)
    with pytest.raises(RevisionCompacted):
        async with aclosing(store.watch("/k", after_revision=1)) as batches:
            await anext(batches)
    item = (await store.read(keys=["/k"])).get("/k")
    assert item is not None
    assert item.value == b"4"
    assert leading.problems == ()


@pytest.mark.etcd
async def test_full_store_accepts_changes_again_although_its_member_is_the_leader(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorate.node.tasks.database.compaction.DEFRAG_THRESHOLD_BYTES", MIB)
    quota_bytes = 8 * MIB
    with running_members(tmp_path, ["one"], quota_bytes=quota_bytes) as members:
        endpoint = members.client_url("one")
        async with asyncio.timeout(RETRY_FOR_S), EtcdClient([endpoint]) as etcd_client:
            store, context, written = EtcdStore(etcd_client), GivenContext(node=9, etcd_client=etcd_client), 0
            context.urls = {9: endpoint}
            full = CompactionTask(context, quota_bytes)
            with contextlib.suppress(StoreAlarm):
                while written < 100:
                    done = await store.commit([], [Put("/k", b"x" * MIB)], timeout_s=RETRY_FOR_S)
                    context.view.apply(done.position, ())
                    written += 1
            assert written < 100
            await full.check(0.0)
            assert [problem.code for problem in full.problems] == ["store_no_space"]
            while full.problems:  # etcd deletes history in the background
                await full.check(HISTORY_RETENTION_S)
            await store.commit([], [Put("/k", b"again")])


@pytest.mark.etcd
async def test_alarm_of_a_full_store_lasts_while_the_refused_change_would_not_fit(tmp_path: Path) -> None:
    with running_members(tmp_path, ["one"], quota_bytes=MIB) as members:
        async with EtcdClient([members.client_url("one")]) as etcd_client:
            with pytest.raises(StoreAlarm):
                await EtcdStore(etcd_client).commit([], [Put("/k", b"x" * MIB)], timeout_s=RETRY_FOR_S)
            context = GivenContext(etcd_client=etcd_client)
            context.urls = {}
            full = CompactionTask(context, MIB)

            await full.check(0.0)

            assert [problem.code for problem in full.problems] == ["store_no_space"]


@pytest.mark.etcd
async def test_alarm_of_a_damaged_member_lasts_until_this_member_is_stopped(tmp_path: Path) -> None:
    with running_members(tmp_path, ["node-1", "node-2", "node-3"]) as members:
        leader = members.leader()
        async with EtcdClient([members.client_url(leader)]) as etcd_client:
            damaged = next(member for member in await etcd_client.members() if member.name != leader)
            alarm = {"action": "ACTIVATE", "memberID": str(damaged.id), "alarm": "CORRUPT"}
            url = f"{members.client_url(leader)}/v3/maintenance/alarm"
            httpx2.post(url, json=alarm, trust_env=False).raise_for_status()
            store = EtcdStore(etcd_client)
            watching = keeper(etcd_client, 1)
            await watching.check(0.0)
            (problem,) = watching.problems
            assert problem.remedy.endswith(f"quorate node rebuild-member {damaged.name[-1]} --force")
            with pytest.raises(StoreAlarm):
                await store.commit([], [Put("/k", b"1")])
            members.kill(damaged.name)
            await watching.check(1.0)
            assert watching.problems == ()
            await store.commit([], [Put("/k", b"1")])
