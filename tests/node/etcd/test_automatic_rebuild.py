"""A node whose etcd member has an older disk requests a new member by itself."""

from __future__ import annotations

from pathlib import Path

import pytest
from in_memory.node_in_memory import faces_world
from in_memory.task_context import GivenContext
from loop_clock import virtual_time

from quorate.adapters.etcd.messages import Member
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.quorum.member_health import find_corruption
from quorate.core.quorum.member_rebuild import can_resync_member, only_other_voter
from quorate.core.quorum.member_rollback import LogAheadOfCluster, LogRollback
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.config.settings import Settings
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.member_health import MemberHealthTask
from quorate.node.etcd.member_rebuild import MemberRebuildTask
from quorate.node.etcd.port_check import PortConflictDetector
from quorate.node.etcd.rollback_guard import RollbackGuard
from quorate.wire.sentinel_channel import RunProcess, StopProcess

SETTINGS = Settings(etcd="/bin/true")
PAIR = [NodeSpec(node=node, name=f"n{node}", fabric_address=f"127.0.0.{node}", client_port=1) for node in (1, 2)]
CRC = '{"level":"fatal","msg":"failed to read WAL, cannot be repaired","error":"walpb: crc mismatch"}\n'


def member_of(context: GivenContext, age: RollbackGuard) -> LocalMember:
    return LocalMember(context, lambda _: True, age.may_start, age.on_member_removed)


async def no() -> bool:
    return False


async def listed(_: str) -> bool:
    return True


async def test_node_requests_a_new_member_for_an_older_disk_as_an_operator_would(tmp_path: Path) -> None:
    """The request once named functions that had been renamed, and the daemon exited."""
    async with faces_world(tmp_path / "faces") as world:
        await world.put(
            *((f"{keys.SPEC_NODE}{n}", replace(known.record, votes=1)) for n, known in world.view.nodes.items())
        )
        context = GivenContext(world.view, world.store, root=tmp_path, settings=SETTINGS)
        age = RollbackGuard(context, no, listed)
        age.blocked_by = LogRollback(())
        await MemberRebuildTask(context, age, world, member_of(context, age))._request_rebuild()
        await world.caught_up()
        assert world.view.node_intent(1).rebuild


def test_member_may_forget_its_log_only_if_every_majority_has_the_other_voter() -> None:
    third = NodeSpec(node=3, name="n3", votes=0)
    assert only_other_voter(1, [*PAIR, third], QuorumSpec()) == PAIR[1]
    assert only_other_voter(3, [*PAIR, third], QuorumSpec()) is None
    for further in (replace(third, votes=1), replace(third, vote_pending=True)):
        assert only_other_voter(1, [*PAIR, further], QuorumSpec()) is None
    for quorum in (QuorumSpec(kind="share"), QuorumSpec(kind="witness")):
        assert only_other_voter(1, PAIR, quorum) is None


def test_member_is_refilled_only_from_a_complete_log_and_never_on_a_cloned_machine() -> None:
    other = PeerObservation(Peer(2, "2.a"), 1, up=True, acting=False, silent=False, log=RaftLogPosition("b2", 9))
    assert can_resync_member(other, other.log)
    assert not can_resync_member(other, RaftLogPosition("b2", 10))
    for unfit in (other._replace(log=None), other._replace(refuses=True), other._replace(log_led=True)):
        assert not can_resync_member(unfit, None)


@pytest.mark.parametrize(
    "line",
    [
        '{"level":"panic","msg":"failed to open database","error":"open db: read-only file system"}',
        "panic: write db: no space left on device",
        '{"level":"fatal","msg":"discovery failed","error":"bind: address already in use"}',
        '{"level":"error","msg":"lost connection","error":"EOF"}',
    ],
)
def test_failure_that_new_files_would_not_fix_is_no_damage(line: str) -> None:
    assert find_corruption([line]) == ""


async def test_only_a_new_exit_of_etcd_shows_damage_and_the_damaged_files_are_kept(tmp_path: Path) -> None:
    context, now = GivenContext(nodes=PAIR, root=tmp_path, settings=SETTINGS), [0.0]
    age = RollbackGuard(context, no, listed)
    member, log = member_of(context, age), context.file_paths.log / "etcd.log"
    for directory in (member.data_dir, log.parent):
        directory.mkdir(parents=True)
    health = MemberHealthTask(context, age, PortConflictDetector(context), lambda: None, lambda: None, lambda: now[0])
    for exits in (1, 1, 2):
        log.write_text(exits * CRC)
        await health.check()
        assert age.needs_rebuild == (exits == 2)
        now[0] += 10.0
    await member.start_empty(tuple(Member(id=n.node, name=f"node-{n.node}", peerURLs=(n.peer_url,)) for n in PAIR))
    assert [path.name for path in context.file_paths.store.iterdir()] == ["node-1.retired-1"]
    assert isinstance(context.sent[-1], RunProcess)
    assert not age.needs_rebuild


async def test_member_that_lacks_part_of_the_log_has_neither_clients_nor_the_data_directory(tmp_path: Path) -> None:
    """With a part of the log, the member can believe that it votes alone. No peer responds here."""
    context = GivenContext(nodes=PAIR, root=tmp_path, settings=SETTINGS)
    member = member_of(context, RollbackGuard(context, no, listed))
    members = tuple(Member(id=n.node, name=f"node-{n.node}", peerURLs=(n.peer_url,)) for n in PAIR)
    with virtual_time():
        assert not await member.resync(members)
    (started,) = (one.argv for one in context.sent if isinstance(one, RunProcess))
    assert not {f"--data-dir={member.data_dir}", f"--listen-client-urls={PAIR[0].client_url}"} & {*started}
    assert isinstance(context.sent[-1], StopProcess)


def test_member_with_changes_that_the_store_lacks_waits_for_an_administrator(tmp_path: Path) -> None:
    age = RollbackGuard(GivenContext(root=tmp_path), no, listed)
    age.blocked_by = LogAheadOfCluster(())
    age.mark_corrupt("panic")
    assert not age.needs_rebuild
