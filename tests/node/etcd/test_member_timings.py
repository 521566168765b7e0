"""A node restarts its etcd member for a new profile, for slow disks, and when its disk is fast again."""

from __future__ import annotations

import contextlib
import math
import subprocess
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace as with_fields
from pathlib import Path
from typing import override

import pytest
from in_memory.node_in_memory import NodeInMemory
from in_memory.task_context import REPORT, GivenContext

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.messages import ResponseHeader, StatusResponse
from quorate.control.queries.status import cluster_status
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.authority.step_context import with_lease_times
from quorate.core.authority.timings import WIDE_TIMINGS
from quorate.core.network.paths import PathState
from quorate.core.quorum.slow_disks import MIN_FAST_WRITES
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.quorum.store_member import EtcdMemberStatus
from quorate.node.config.settings import Settings
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.member_timings import MemberTimingsTask
from quorate.wire.sentinel_channel import RestartProcess, RunProcess, StopProcess


class LostElections(EtcdClient):
    """A member without a leader, which has voted once more each time that its metrics are read."""

    votes = leader = 0

    @override
    async def status(self, endpoint: str, *, timeout_s: float | None = None) -> StatusResponse:
        return StatusResponse(header=ResponseHeader(member_id=1), leader=self.leader)

    @override
    async def http_get(self, endpoint: str, path: str) -> str:
        self.votes += 1
        return (
            "etcd_server_has_leader 0\netcd_server_proposals_committed_total 7\n"
            f"etcd_disk_wal_fsync_duration_seconds_count {self.votes}\netcd_disk_wal_fsync_duration_seconds_sum 9\n"
        )


class Node:
    """Node 1 of three voters, whose profile changes from `wide` to `default`. All nodes still have the longer lease."""

    def __init__(self, world: NodeInMemory, root: Path) -> None:
        self.world = world
        self.etcd = LostElections(())
        self.context = context = GivenContext(
            world.view, world.store, root=root, settings=Settings(etcd="/opt/etcd"), etcd_client=self.etcd
        )
        context.cache_updated_at = math.inf  # the store responds
        self._now_s = self.tick_s = 0.0
        """How much time passes between two readings of the clock, and so during a test write."""
        context.report, context.saved_cluster = REPORT, replace(context.saved_cluster, cluster=world.view.cluster_spec)
        member = LocalMember(context, lambda _: True, self._may_start, lambda: None)
        member.data_dir.mkdir(parents=True)
        self.paths: list[PathState] = []
        self.task = MemberTimingsTask(context, member, lambda: self.paths, self._now)

    def _now(self) -> float:
        self._now_s += self.tick_s
        return self._now_s

    async def restarts_after(self, steps: int) -> list[str]:
        """Take these steps, each after a test write, and return the election timeout of each restart."""
        self.context.sent.clear()
        for _ in range(steps):
            await self.task.test_disk()
            await self.task.step()
        commands = (one.argv for one in self.context.sent if isinstance(one, RunProcess))
        return [word.partition("=")[2] for argv in commands for word in argv if word.startswith("--election-timeout")]

    async def _may_start(self) -> bool:
        return True

    async def members_report(self, *elections_ms: int) -> None:
        for node, found_ms in enumerate(elections_ms, 1):
            status = EtcdMemberStatus(node=node, incarnation=f"{node}.a", election_ms=found_ms)
            await self.world.put((keys.node_status_key(node, "store"), status))

    @contextlib.contextmanager
    def member_runs_with(self, election_ms: int) -> Iterator[None]:
        """Run a process that has this timeout on its command line."""
        words = ("/bin/sh", "-c", "echo; read line", f"--election-timeout={election_ms}")
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            assert process.stdout is not None
            process.stdout.readline()
            self.context.processes = {"etcd": process.pid}
            yield

    async def settled_after_step(self) -> str:
        await self.task.step()
        await self.world.caught_up()
        return self.world.view.cluster_spec.settled_profile


@pytest.fixture
async def node(world: NodeInMemory, tmp_path: Path) -> AsyncIterator[Node]:
    view = world.view
    await world.put((keys.SPEC_CLUSTER, replace(view.cluster_spec, profile="default", settled_profile="wide")))
    for number in (1, 2, 3):
        await world.put(
            (f"{keys.SPEC_NODE}{number}", replace(view.nodes[number].record, votes=1)),
            (
                keys.member_key(number),
                with_lease_times(view.authority.members[number].record, WIDE_TIMINGS.lease_times),
            ),
        )
    made = Node(world, tmp_path / "node")
    yield made
    await made.context.etcd_client.aclose()


async def test_member_restarts_once_with_the_timings_of_the_new_profile(node: Node) -> None:
    await node.members_report(1000, 1000, 1000)
    with node.member_runs_with(1000):
        assert await node.settled_after_step() == "wide"
    command, restart = node.context.sent
    assert isinstance(command, RunProcess)
    assert "--election-timeout=270" in command.argv
    assert restart == RestartProcess("etcd")
    await node.task.step()  # the process has exited, and the report is still the previous one
    with node.member_runs_with(270):
        await node.task.step()
    assert node.context.sent == [command, restart]


async def test_member_does_not_restart_out_of_turn_or_while_a_node_is_silent(node: Node) -> None:
    with node.member_runs_with(1000):
        await node.members_report(1000, 0, 1000)
        await node.task.step()
        await node.members_report(1000, 1000, 1000)
        node.context.report = with_fields(REPORT, silent=(Peer(3, "3.a"),))
        await node.task.step()
        node.context.report, node.context.is_listed_as_up = REPORT, False
        await node.task.step()
    assert node.context.sent == []


async def test_only_the_coordinator_records_that_the_new_profile_is_in_force(node: Node) -> None:
    await node.members_report(270, 270, 0)
    assert await node.settled_after_step() == "wide"
    await node.members_report(270, 270, 270)
    node.context.is_coordinator = False
    assert await node.settled_after_step() == "wide"
    node.context.is_coordinator = True
    assert await node.settled_after_step() == "default"


async def test_member_whose_elections_fail_restarts_once_with_a_long_timeout(node: Node) -> None:
    node.context.cache_updated_at, node.tick_s = -math.inf, 2.0
    with node.member_runs_with(270):
        assert await node.restarts_after(3) == []
        assert await node.restarts_after(1) == ["10000"]
    with node.member_runs_with(10_000):
        assert await node.restarts_after(3) == []


@pytest.mark.parametrize(
    ("missing", "restarts"),
    [
        pytest.param((22, 20), [], id="both networks lose packets"),
        pytest.param((22, 64), [], id="the only network loses packets"),
        pytest.param((22, 2), ["10000"], id="one network is good"),
        pytest.param((64, 64), ["10000"], id="the node is lost"),
    ],
)
async def test_elections_that_fail_from_packet_loss_do_not_lengthen_the_timeout(
    node: Node, missing: tuple[int, int], restarts: list[str]
) -> None:
    """After 20 s with a loss of 35 %, the next takeover took 17 s, and the healthy nodes lost their leases."""
    node.context.cache_updated_at, node.tick_s = -math.inf, 2.0
    node.paths = [PathState(2, name, lost < 64, 0, 100, 64, lost) for name, lost in zip("ab", missing, strict=True)]
    node.paths.append(PathState(4, "a", True, 0, 100, 64, 22))  # this node has no vote
    with node.member_runs_with(270):
        assert await node.restarts_after(4) == restarts


@pytest.mark.parametrize("has_witness", [True, False])
async def test_member_keeps_its_timeout_beside_a_witness_or_only_one_voter(node: Node, *, has_witness: bool) -> None:
    witness = (keys.SPEC_QUORUM, QuorumSpec(model="node_and_disk_majority", kind="witness", votes=1))
    no_vote = (f"{keys.SPEC_NODE}3", replace(node.world.view.nodes[3].record, votes=0))
    await node.world.put(witness if has_witness else no_vote)
    node.context.cache_updated_at, node.tick_s = -math.inf, 2.0
    with node.member_runs_with(270):
        assert await node.restarts_after(5) == []


async def test_long_timeout_is_reported_and_ends_when_the_disk_has_been_fast_for_a_while(node: Node) -> None:
    usual_bound_s = cluster_status(node.world).takeover_bound_s
    await node.members_report(10_000, 270, 270)
    assert cluster_status(node.world).takeover_bound_s == usual_bound_s + 40
    assert [one.where for one in cluster_status(node.world).problems if one.code == "store_elections_slow"] == [
        "node.node1"
    ]
    node.context.heard_nodes = with_leader(2, 3)
    with node.member_runs_with(10_000):
        for tick_s, steps in ((0.01, MIN_FAST_WRITES - 1), (0.3, 1), (0.01, MIN_FAST_WRITES - 1)):
            node.tick_s = tick_s
            assert await node.restarts_after(steps) == []
        assert await node.restarts_after(1) == ["270"]


async def test_member_with_a_slow_disk_restarts_in_advance_but_only_if_the_others_work(node: Node) -> None:
    node.tick_s, node.context.heard_nodes = 2.0, with_leader(2)
    with node.member_runs_with(270):
        assert await node.restarts_after(5) == []
        node.context.heard_nodes = with_leader(2, 3)
        assert await node.restarts_after(1) == ["10000"]


async def test_leader_keeps_its_long_timeout_while_another_member_has_one(node: Node) -> None:
    await node.members_report(10_000, 10_000, 270)
    node.etcd.leader, node.context.heard_nodes = 1, with_leader(2, 3)
    with node.member_runs_with(10_000):
        assert await node.restarts_after(MIN_FAST_WRITES) == []
        node.etcd.leader = 2
        assert await node.restarts_after(1) == ["270"]


async def test_member_with_a_slow_disk_does_not_restart_while_another_node_stops(node: Node) -> None:
    await node.world.put((f"{keys.INTENT_NODE}3", NodeIntent(stopping=True)))
    node.tick_s, node.context.heard_nodes = 2.0, with_leader(2, 3)
    with node.member_runs_with(270):
        assert await node.restarts_after(5) == []


async def test_member_that_was_told_to_stop_is_not_restarted_before_it_has_exited(node: Node) -> None:
    node.context.cache_updated_at, node.tick_s = -math.inf, 2.0
    node.context.send_to_sentinel(StopProcess("etcd"))
    with node.member_runs_with(270):
        assert await node.restarts_after(5) == []


def with_leader(*nodes: int) -> list[PeerObservation]:
    return [
        PeerObservation(Peer(node, f"{node}.a"), epoch=1, up=True, acting=False, silent=False, log_led=True)
        for node in nodes
    ]
