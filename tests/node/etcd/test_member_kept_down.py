"""A node compares its data with a store that works without it, even if the store does not respond at first."""

from __future__ import annotations

from pathlib import Path

import pytest
from in_memory.data_files import write_data_file, write_log
from in_memory.task_context import REPORT, GivenContext

from quorate.core.authority.messages import Peer, PeerObservation
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.config.paths import FilePaths
from quorate.node.etcd.rollback_guard import RollbackGuard
from quorate.ports.store import StoreUnavailable
from quorate.wire.sentinel_channel import StopProcess


def working(node: int) -> PeerObservation:
    """Return the heartbeat data of a node whose etcd member has a leader."""
    log = RaftLogPosition(f"b{node}", 100)
    peer = Peer(node, f"{node}.x")
    return PeerObservation(peer, epoch=1, up=True, acting=False, silent=False, log=log, log_in_use=True, log_led=True)


def member_age(directory: Path, answers: list[bool | None], nodes: int = 3, third_vote: int = 0) -> RollbackGuard:
    """Return the age check of a member. Each response shows if the store lacks changes; None means no response."""
    numbers = range(1, nodes + 1)
    context = GivenContext(nodes=[NodeSpec(node=node, name=f"n{node}", votes=1) for node in numbers], root=directory)
    context.saved_cluster = replace(context.saved_cluster, quorum=QuorumSpec(votes=third_vote))
    context.file_paths.store.mkdir(parents=True, exist_ok=True)
    context.report = replace(REPORT, heard=tuple(map(working, numbers[1:])))  # the sentinel does not report again

    async def is_ahead() -> bool:
        answer = answers.pop(0)
        if answer is None:
            raise StoreUnavailable("no answer")
        return answer

    async def is_listed(member: str) -> bool:
        return member == "b1"

    return RollbackGuard(context, is_ahead, is_listed)


def is_stopped(age: RollbackGuard) -> bool:
    """Return True if the sentinel was told to end the member's process."""
    assert isinstance(age._context, GivenContext)
    return StopProcess("etcd") in age._context.sent


@pytest.mark.parametrize("ahead", [True, False])
async def test_member_is_compared_until_the_store_responds_and_stopped_if_ahead(tmp_path: Path, ahead: bool) -> None:
    """A missing response once counted as "the store lacks nothing", and all members then served other data."""
    answers = [None, None, ahead]
    age = member_age(tmp_path, answers)
    for _ in range(2):
        await age.check()
        assert not is_stopped(age), "nothing is known yet"
    for _ in range(2):
        await age.check()
    assert not answers, "after an answer nobody asks again"
    assert is_stopped(age) == ahead
    assert ("changes that the cluster database does not have" in age.problem()) == ahead


async def test_stopped_member_stays_stopped_after_a_restart_until_it_is_rebuilt(tmp_path: Path) -> None:
    """The new daemon has read only the current store, so it cannot find the difference again."""
    await member_age(tmp_path, [True]).check()
    restarted = member_age(tmp_path, [])
    assert not await restarted.may_start()
    assert "changes that the cluster database does not have" in restarted.problem()
    restarted.on_member_removed()
    await restarted.check()
    assert not is_stopped(restarted), "the new member is not compared with what the former one had"
    assert await member_age(tmp_path, []).may_start()


@pytest.mark.parametrize(("member", "runs"), [(0xB1, True), (0xA1, False)])
async def test_member_is_stopped_if_the_store_no_longer_lists_its_id(tmp_path: Path, member: int, runs: bool) -> None:
    """The disk is a copy from a time before the member was rebuilt. With such a disk, etcd exited again and again."""
    age = member_age(tmp_path, [False])
    for _ in range(2):
        age.record_progress(member, 7, led=False)
    await age.check()
    assert is_stopped(age) != runs
    assert ("a removed etcd member" in age.problem()) != runs


@pytest.mark.parametrize("last_entry", [7, 6])
async def test_member_does_not_start_if_its_node_remembers_more_of_its_log(tmp_path: Path, last_entry: int) -> None:
    """Only the member's directory was set back. Once the cluster continued from it, and later this node believed its
    disk had more than the store.
    """
    member = b"\xb1\x01"  # as etcd writes the number 0xB1
    write_log(FilePaths(tmp_path).store / "node-1", int.from_bytes(member, "big"), last_entry)
    before = member_age(tmp_path, [])
    for _ in range(2):
        before.record_progress(0xB1, 7, led=True)
    await before.save()
    restarted = member_age(tmp_path, [False])
    assert await restarted.may_start() == (last_entry == 7)
    assert ("older than what this node remembers" in restarted.problem()) == (last_entry == 6)


@pytest.mark.parametrize(("third_vote", "ahead", "starts"), [(1, True, False), (1, False, True), (0, True, True)])
async def test_member_of_two_nodes_and_a_third_vote_does_not_start_if_it_is_ahead(
    tmp_path: Path, third_vote: int, ahead: bool, starts: bool
) -> None:
    """The third vote was set back to an older state, and the newer data of this node were lost silently."""
    write_log(FilePaths(tmp_path).store / "node-1", 0xB101, 7)
    answers: list[bool | None] = [ahead]
    age = member_age(tmp_path, answers, nodes=2, third_vote=third_vote)
    assert await age.may_start() == starts
    assert bool(answers) == (not third_vote), "without a third vote, no database works without this member"


@pytest.mark.parametrize("ahead", [True, False])
async def test_slow_comparison_of_a_removed_member_neither_stops_nor_starts_the_new_one(
    tmp_path: Path, ahead: bool
) -> None:
    """After a forced quorum, the new member was stopped as a learner, and no further node could get a vote."""
    write_log(FilePaths(tmp_path).store / "node-1", 0xA101, 7)
    previous = member_age(tmp_path, [])

    async def is_ahead() -> bool:
        age.on_member_removed()
        return ahead

    age = RollbackGuard(previous._context, is_ahead, previous._is_listed)
    assert not await age.may_start()
    await age.check()
    assert not is_stopped(age)
    assert age.problem() == ""
    assert not list(FilePaths(tmp_path).store.glob("*.kept-down"))


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("applied", [7, 8])
async def test_member_does_not_start_if_its_data_are_newer_than_its_log(
    tmp_path: Path, nodes: int, applied: int
) -> None:
    """The files were copied while the member ran. It skipped the next entries, and had other data from then on."""
    write_log(FilePaths(tmp_path).store / "node-1", 0xB101, 7)
    write_data_file(FilePaths(tmp_path).store / "node-1", applied)
    age = member_age(tmp_path, [False], nodes)
    assert await age.may_start() == (applied == 7)
    assert ("newer than its WAL" in age.problem()) == (applied == 8)
