"""A member never gets its vote while the record of its node can still lose the mark *pending* (design §3).

Otherwise the store would have a voter that the rules of authority do not count.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import override

import pytest
from in_memory.data_files import write_log
from in_memory.task_context import GivenContext
from servers.etcd_members import running_members

from quorate.adapters.etcd.client import ADMIN_CALL_TIMEOUT_S, EtcdClient
from quorate.adapters.etcd.messages import Member
from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.membership import CoordinatorRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.records import KeyUnchanged, Put, StorePosition, WatchEvent
from quorate.node.config.settings import Settings
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.voters import VoterTask
from quorate.wire.sentinel_channel import RunProcess, StopProcess

pytestmark = pytest.mark.etcd

KEY = f"{keys.SPEC_NODE}2"
PENDING = NodeSpec(node=2, name="n2", fabric_address="127.0.0.1", peer_port=1, votes=0, vote_pending=True)
CLEARED = replace(PENDING, vote_pending=False)


class SlowAnswers(EtcdClient):
    """A client whose first list of members is outdated when it arrives."""

    meanwhile: Callable[[], Awaitable[object]] | None = None

    @override
    async def members(self, *, timeout_s: float = ADMIN_CALL_TIMEOUT_S) -> tuple[Member, ...]:
        listed = await super().members()
        meanwhile, self.meanwhile = self.meanwhile, None
        if meanwhile is not None:
            await meanwhile()
        return listed


class Cluster(GivenContext):
    """Node 2 with a real list of members. Its tasks end after three steps."""

    steps_left = 3

    async def put(self, key: str, value: bytes) -> int:
        revision = (await self.store.commit([], [Put(key, value)])).position.revision
        self.view.apply(StorePosition(1, revision), [WatchEvent(key, value, revision)])
        return revision

    async def record(self) -> NodeSpec:
        (entry,) = (await self.store.read(keys=[KEY])).items
        return decode(entry.value, NodeSpec, KEY)

    @override
    async def wait_for_next_check(self, interval_s: float) -> None:
        self.steps_left -= 1
        if self.steps_left < 0:
            raise asyncio.CancelledError


@pytest.fixture
async def etcd_client(tmp_path: Path) -> AsyncIterator[SlowAnswers]:
    with running_members(tmp_path, ["other"]) as members:
        client = SlowAnswers(members.client_urls("other"))
        async with client:
            yield client


async def test_mark_of_a_previous_member_is_written_again_before_a_promotion(
    tmp_path: Path, etcd_client: SlowAnswers
) -> None:
    """The coordinator has sent the transaction that clears the old mark, and the store executes it late."""
    cluster = Cluster(node=2, root=tmp_path, etcd_client=etcd_client, settings=Settings(etcd="/opt/etcd"))
    cluster.file_paths.store.mkdir(parents=True)
    old_mark = await cluster.put(KEY, encode(PENDING))
    await etcd_client.add_member([PENDING.peer_url], learner=True)
    has_checked = asyncio.Event()
    checks = 0

    def may_vote(_: object) -> bool:
        nonlocal checks
        checks += 1
        if checks == 2:
            has_checked.set()
        return True

    async def may_start() -> bool:
        return True

    async with asyncio.timeout(60), asyncio.TaskGroup() as tasks:
        running = tasks.create_task(LocalMember(cluster, may_vote, may_start, lambda: None).run())
        await has_checked.wait()
        running.cancel()
    late = await cluster.store.commit([KeyUnchanged(KEY, old_mark)], [Put(KEY, encode(CLEARED))])
    assert not late.succeeded
    assert await cluster.record() == PENDING


async def test_coordinator_does_not_judge_a_new_mark_by_an_older_list_of_members(etcd_client: SlowAnswers) -> None:
    cluster = Cluster(etcd_client=etcd_client)
    await cluster.put(keys.COORDINATOR, encode(CoordinatorRecord(node=1, epoch=1)))
    await cluster.put(KEY, encode(CLEARED))

    async def join() -> None:
        await etcd_client.add_member([PENDING.peer_url], learner=True)
        await cluster.put(KEY, encode(PENDING))

    etcd_client.meanwhile = join
    with pytest.raises(asyncio.CancelledError):
        await VoterTask(cluster, lambda: "").run()
    assert await cluster.record() == PENDING


async def test_learner_that_has_taken_the_id_of_a_removed_member_starts_anew(
    tmp_path: Path, etcd_client: SlowAnswers
) -> None:
    cluster = Cluster(
        node=2, nodes=[PENDING], root=tmp_path, etcd_client=etcd_client, settings=Settings(etcd="/opt/etcd")
    )
    await cluster.put(KEY, encode(PENDING))
    await etcd_client.add_member([PENDING.peer_url], learner=True)
    member = LocalMember(cluster, lambda _: True, lambda: asyncio.sleep(0, True), lambda: None)
    write_log(member.data_dir, 0xA101, 0)
    await member._advance(cluster.view.nodes[2])
    assert [type(order) for order in cluster.sent] == [StopProcess, RunProcess]
    assert not any(path.is_dir() for path in cluster.file_paths.store.iterdir()), "nobody may force quorum with it"
