"""The data of a real etcd member are compared with the others: damaged data are found and not trusted."""

from __future__ import annotations

import dataclasses
import os
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import REPORT, GivenContext, logged
from servers.etcd_members import running_members

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.control.execution.executor import wait_for_cache
from quorate.control.queries.status import cluster_status
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.records import Put
from quorate.node.etcd.member_health import DATA_COMPARISON_RETRY_S, IDLE_POLL_INTERVAL_S, MemberHealthTask
from quorate.node.etcd.port_check import PortConflictDetector
from quorate.node.etcd.rollback_guard import RollbackGuard
from quorate.runtime.clock import boot_time_s
from quorate.wire.sentinel_channel import StopProcess

pytestmark = pytest.mark.etcd


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path / "faces") as made:
        yield made


async def fill(url: str, value: bytes, writes: int = 12) -> None:
    async with EtcdClient([url]) as etcd_client:
        for number in range(writes):
            await EtcdStore(etcd_client).commit([], [Put(f"/q/{number}", b"same" if number else value)])


async def no_copy() -> bool:
    """Return False: there is no snapshot of the store."""
    return False


async def listed(_: str) -> bool:
    """Return True: etcd has this member."""
    return True


async def remedy(world: NodeInMemory, code: str) -> str:
    """Return the remedy of a problem that the status names; empty if it does not."""
    while world.view.position.revision < world.engine.engine.revision:
        await world.events.wait_for_change()
    return next((problem.remedy for problem in cluster_status(world).problems if problem.code == code), "")


async def test_member_whose_data_differ_from_the_majority_is_reported_and_not_trusted(
    world: NodeInMemory, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """One cluster of one member represents the member with a damaged value, another one the members that agree."""
    with running_members(tmp_path, ["rotten"]) as rotten, running_members(tmp_path, ["sound"]) as sound:
        (own,), (other,) = rotten.client_urls("rotten"), sound.client_urls("sound")
        await fill(own, b"Zebra")
        await fill(other, b"zebra")
        async with EtcdClient([own]) as etcd_client:
            clock = [0.0]
            context = GivenContext(world.view, world.store, etcd_client=etcd_client, root=tmp_path)
            context.key_prefix, context.urls, context.is_listed_as_up = "/q/", {1: own, 2: other}, False
            context.processes = {"etcd": os.getpid()}
            context.file_paths.store.mkdir(parents=True)
            age = RollbackGuard(context, no_copy, listed)
            watch = MemberHealthTask(
                context, age, PortConflictDetector(context), lambda: None, lambda: None, lambda: clock[0]
            )
            assert watch.trusted
            watch.set_pid(os.getpid())
            assert not watch.trusted, "it was started with this service, or after it"
            await watch.check()
            assert not watch.trusted
            assert not await remedy(world, "store_members_disagree"), "a copy of the machine does not speak for node 1"
            assert "differ from the data of node2" in str(watch.problem()), "so its own status names the cause"
            context.is_listed_as_up = True
            await watch.check()
            assert "start the other voters" in await remedy(world, "store_members_disagree")
            assert watch.problem() is None, "the status names it once"
            context.urls = {1: own, 2: other, 3: other}  # as the remedy says
            clock[0] += DATA_COMPARISON_RETRY_S
            await watch.check()
            assert not await remedy(world, "store_members_disagree")
            assert "rebuild-member node1" in await remedy(world, "store_member_fails")
            assert "its data differ from the data of the majority (node2, node3)" in " ".join(logged(capsys))
            assert "the majority" in age.problem(), "the member is stopped"
            age.on_member_removed()
            context.urls = dict.fromkeys((1, 2, 3), own)
            clock[0] += 1000.0
            await watch.check()
            assert watch.trusted
            context.urls = {1: own}
            watch.set_pid(os.getppid())
            await watch.check()
            assert watch.trusted, "there is nobody to compare with"
    assert not await remedy(world, "store_member_fails")
    status = world.view.store_member_status(1)
    assert status is not None
    assert not status.fails, "as it was told last"


async def test_member_that_never_reaches_the_revision_of_the_majority_is_stopped(
    world: NodeInMemory, tmp_path: Path
) -> None:
    """After a fork of the history, the guards of most writes fail on one member. It voted, and was never compared."""
    with running_members(tmp_path, ["forked"]) as forked, running_members(tmp_path, ["sound"]) as sound:
        (own,), (other,) = forked.client_urls("forked"), sound.client_urls("sound")
        async with EtcdClient([own]) as etcd_client:
            context = GivenContext(world.view, world.store, etcd_client=etcd_client, root=tmp_path)
            context.key_prefix, context.urls = "/q/", {1: own, 2: other, 3: other}
            context.processes = {"etcd": os.getpid()}
            context.file_paths.store.mkdir(parents=True)
            age = RollbackGuard(context, no_copy, listed)
            watch = MemberHealthTask(
                context, age, PortConflictDetector(context), lambda: None, lambda: None, lambda: 0.0
            )
            watch.set_pid(os.getpid())
            await watch.check()
            assert (watch.trusted, age.problem()) == (False, ""), "the cache may be from before a forced quorum"
            await fill(other, b"", world.view.position.revision)
            await watch.check()
            assert "its data differ from the data of the majority" in age.problem()
            assert StopProcess("etcd") in context.sent


@pytest.mark.parametrize("has_leader", [True, False])
async def test_older_member_is_stopped_only_if_it_has_no_leader_at_that_moment(
    tmp_path: Path, *, has_leader: bool
) -> None:
    """A member was stopped just after it had elected a leader. The node with newer data did not start its member
    either, because the store lacked its changes. So no majority was left.
    """
    with running_members(tmp_path, ["one"]) as members:
        (own,) = members.client_urls("one")
        async with EtcdClient([own]) as etcd_client:
            nodes = [NodeSpec(node=node, name=f"n{node}", votes=1) for node in (1, 2, 3)]
            context = GivenContext(nodes=nodes, etcd_client=etcd_client, root=tmp_path)
            context.urls = {1: own if has_leader else own.rpartition(":")[0] + ":1"}
            await fill(own, b"")
            age = RollbackGuard(context, no_copy, listed)
            for _ in range(2):
                age.record_progress(0xB1, 7, led=False)
            newer = PeerObservation(
                Peer(2, "2.a"), epoch=0, up=False, acting=False, silent=False, seen_log=RaftLogPosition("b1", 70)
            )
            context.report = dataclasses.replace(REPORT, heard=(newer,))
            await age.check()
            assert (StopProcess("etcd") in context.sent) != has_leader


async def test_working_member_is_asked_less_often_while_nothing_changes(world: NodeInMemory, tmp_path: Path) -> None:
    with running_members(tmp_path, ["one"]) as members:
        (own,) = members.client_urls("one")
        async with EtcdClient([own]) as etcd_client:
            clock = [0.0]
            context = GivenContext(world.view, world.store, etcd_client=etcd_client, root=tmp_path)
            context.urls, context.processes, context.report = {1: own}, {"etcd": os.getpid()}, REPORT
            context.file_paths.store.mkdir(parents=True)
            age = RollbackGuard(context, no_copy, listed)
            watch = MemberHealthTask(
                context, age, PortConflictDetector(context), lambda: None, lambda: None, lambda: clock[0]
            )

            async def is_asked() -> bool:
                """Check once. Each response of the member, except the first one, causes a message to the sentinel."""
                context.sent.clear()
                context.cache_updated_at = boot_time_s() + 3600.0  # the watch works, however slow this test is
                await watch.check()
                return bool(context.sent)

            await fill(own, b"")
            assert [await is_asked() for _ in range(3)] == [False, True, False]
            clock[0] += IDLE_POLL_INTERVAL_S
            assert [await is_asked() for _ in range(2)] == [True, False]
            revision = (await world.store.commit([], [Put("unused", b"")])).position.revision
            await wait_for_cache(world, revision)
            assert [await is_asked() for _ in range(3)] == [True, True, False], "the others learn the new position"
            context.report = dataclasses.replace(REPORT, silent=(Peer(3, "3.a"),))
            assert await is_asked()


@pytest.mark.parametrize("new_line", ["", "no space left on device"])
async def test_log_from_before_the_start_of_the_node_explains_no_failure(
    world: NodeInMemory, tmp_path: Path, new_line: str
) -> None:
    nobody, clock = "http://127.0.0.1:1", [0.0]
    async with EtcdClient([nobody]) as etcd_client:
        context = GivenContext(world.view, world.store, etcd_client=etcd_client, root=tmp_path)
        context.urls, context.processes = {1: nobody}, {"etcd": os.getpid()}
        context.file_paths.log.mkdir(parents=True)
        (context.file_paths.log / "etcd.log").write_text("failed to read: unexpected EOF\n")
        age = RollbackGuard(context, no_copy, listed)
        watch = MemberHealthTask(
            context, age, PortConflictDetector(context), lambda: None, lambda: None, lambda: clock[0]
        )
        await watch.check()
        (context.file_paths.log / "etcd.log").write_text(f"failed to read: unexpected EOF\n{new_line}")
        clock[0] += 60.0
        await watch.check()
    assert await remedy(world, "store_member_fails")
    assert world.view.store_members[1].record.detail == new_line
