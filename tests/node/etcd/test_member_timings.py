"""After a change of the profile, a node restarts its etcd member, and the coordinator records the end."""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace as with_fields
from pathlib import Path

import pytest
from in_memory.node_in_memory import NodeInMemory
from in_memory.task_context import REPORT, GivenContext

from quorate.core.authority.messages import Peer
from quorate.core.authority.step_context import with_lease_times
from quorate.core.authority.timings import WIDE_TIMINGS
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.quorum.store_member import EtcdMemberStatus
from quorate.node.config.settings import Settings
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.member_timings import MemberTimingsTask
from quorate.wire.sentinel_channel import RestartProcess, RunProcess


class Node:
    """Node 1 of three voters, whose profile changes from `wide` to `default`. All nodes still have the longer lease."""

    def __init__(self, world: NodeInMemory, root: Path) -> None:
        self.world = world
        self.context = context = GivenContext(world.view, world.store, root=root, settings=Settings(etcd="/opt/etcd"))
        context.report, context.saved_cluster = REPORT, replace(context.saved_cluster, cluster=world.view.cluster_spec)
        member = LocalMember(context, lambda _: True, self._may_start, lambda: None)
        member.data_dir.mkdir(parents=True)
        self.task = MemberTimingsTask(context, member)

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
