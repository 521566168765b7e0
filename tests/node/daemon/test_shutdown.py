"""The clean stop of a node: which groups can still move, and how the node reports that it is being stopped."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest
from fakes.store_memory import Fault
from in_memory.node_context import SmallNode
from in_memory.task_context import REPORT

from quorate.core.authority.messages import Peer, PeerObservation
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.records import Put
from quorate.model.resources.workload import Assignment, GroupSpec, ResourceSpec
from quorate.node.daemon.decision_log import DecisionLog
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.daemon.shutdown import GracefulShutdown


class Node(SmallNode):
    """A small node that can be stopped."""

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self.shutdown = GracefulShutdown(
            self.context, RunLoop(self.context, self.decisions, DecisionLog(self.context.view)), self.decisions
        )

    def group(self, owner: int, **resource: object) -> None:
        self.know(f"{keys.SPEC_GROUP}g", GroupSpec(id="g", name="g"))
        made = ResourceSpec(id="r", name="r", type="t", group="g", **resource)
        self.know(f"{keys.SPEC_RESOURCE}r", made)
        assigned = Assignment(group="g", owner=owner, incarnation=f"{owner}.a", number=1)
        self.know(f"{keys.ASSIGNMENT}g", assigned)


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    made = Node(tmp_path)
    yield made
    await made.context.etcd_client.aclose()


async def test_stopping_node_waits_for_its_group_if_another_node_can_take_it(node: Node) -> None:
    node.member(1)
    node.member(2)
    node.group(owner=1)
    assert node.shutdown._has_movable_groups()


async def test_stopping_node_does_not_wait_for_a_group_of_another_node(node: Node) -> None:
    node.member(1)
    node.member(2)
    node.group(owner=2)
    assert not node.shutdown._has_movable_groups()


@pytest.mark.parametrize("why", ["alone", "down", "paused", "stopping", "not_possible"])
async def test_stopping_node_does_not_wait_for_a_group_that_no_other_node_can_take(node: Node, why: str) -> None:
    node.member(1)
    if why != "alone":
        node.member(2, up=why != "down")
        node.know(f"{keys.INTENT_NODE}2", NodeIntent(paused=why == "paused", stopping=why == "stopping"))
    node.group(owner=1, possible_owners=(1,) if why == "not_possible" else ())
    assert not node.shutdown._has_movable_groups()


@pytest.mark.parametrize("faults", [(), (Fault.UNAVAILABLE,), (Fault.LOST_ANSWER,), (Fault.NEVER_EXECUTED, None)])
async def test_stopping_state_is_written_again_until_the_node_can_read_it(
    node: Node, faults: tuple[Fault | None, ...]
) -> None:
    node.client.inject(*faults)
    following = asyncio.create_task(node.follow())
    await asyncio.sleep(0)
    async with asyncio.timeout(60):
        await node.shutdown._record_stopping()
    assert node.context.view.node_intent(1).stopping
    following.cancel()
    await asyncio.gather(following, return_exceptions=True)


async def test_paused_node_stays_paused_when_it_is_stopped(node: Node) -> None:
    paused = encode(NodeIntent(paused=True))
    following = asyncio.create_task(node.follow())
    await asyncio.sleep(0)
    await node.context.store.commit([], [Put(f"{keys.INTENT_NODE}1", paused)])
    async with asyncio.timeout(60):
        await node.shutdown._record_stopping()
    intent = node.context.view.node_intent(1)
    assert (intent.paused, intent.stopping) == (True, True)
    assert intent.requested_at_s, "the status says since when the node is stopping"
    following.cancel()
    await asyncio.gather(following, return_exceptions=True)


def hear(node: Node, other: int, *, silent: bool = False) -> None:
    """Let the sentinel report if heartbeats of another node arrive, and let the run loop of the daemon do one step."""
    heard = PeerObservation(Peer(other, f"{other}.a"), epoch=1, up=True, acting=False, silent=silent)
    node.context.report = replace(REPORT, incarnation="1.a", heard=(heard,))
    node.context.wake_waiting_tasks()


async def test_cluster_stop_waits_for_a_slow_node_while_its_heartbeats_arrive(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without a majority, the slow node cannot write when its groups end. Clients would be told that they had ended."""
    monkeypatch.setattr("quorate.node.daemon.shutdown.STORE_WRITE_TIMEOUT_S", 0.0)
    node.member(2)
    node.know(f"{keys.INTENT_NODE}2", NodeIntent(stopping=True))
    hear(node, 2)
    async with asyncio.timeout(60):
        for last_word in ("left", "silent"):
            node.member(2)
            hear(node, 2)
            waiting = asyncio.create_task(node.shutdown._wait_for_others(30.0))
            for _ in range(5):
                await asyncio.sleep(0)
                hear(node, 2)
            assert not waiting.done()
            node.member(2, up=last_word != "left")
            hear(node, 2, silent=last_word == "silent")
            await waiting
