"""Large views are made in a thread, from a snapshot that does not change, so that the event loop goes on."""

from __future__ import annotations

import asyncio
import threading
from pathlib import Path

import pytest
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.read_context import ReadContext, format_rfc3339, freeze_context, run_in_thread
from quorate.control.nodes.pause_drain_stop import pause_node, resume_node
from quorate.control.nodes.quarantine import clear_quarantine
from quorate.control.queries.explain import explain_node_view
from quorate.control.queries.objects import list_groups, list_resources, show_node
from quorate.control.queries.status import cluster_status
from quorate.core.membership.quarantine import quarantine_of, quarantine_threshold
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import JoinRequest, MemberRecord, NodeFailureHistory
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Refused, error
from quorate.model.records import StorePosition, WatchEvent
from quorate.schema.nodes import ResumeRequest

WAIT_S = 60.0


async def test_views_of_a_snapshot_do_not_change_when_the_cluster_changes(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        world.store_complaints = (error("more_problems", more="two more problems"),)
        seen, context_copy = cluster_status(world), freeze_context(world)
        await world.put((f"{keys.SPEC_NODE}9", NodeSpec(node=9, name="late")))
        world.store_complaints = ()
        assert cluster_status(context_copy) == seen
        assert "late" in {node.name for node in cluster_status(world).nodes}
        assert "more_problems" in {problem.code for problem in seen.problems}
        assert await run_in_thread(cluster_status, context_copy) == seen
        assert await run_in_thread(list_groups, world) == list_groups(world)
        assert await run_in_thread(list_resources, world) == list_resources(world)


async def test_event_loop_goes_on_while_a_thread_makes_a_view(tmp_path: Path) -> None:
    went_on = threading.Event()

    def look(reading: ReadContext) -> int:
        assert went_on.wait(WAIT_S), "the loop stood still"
        return reading.node

    async with faces_world(tmp_path) as world:
        looking = asyncio.create_task(run_in_thread(look, world))
        await asyncio.sleep(0)
        went_on.set()
        assert await looking == world.node


async def test_refusal_of_a_view_in_a_thread_reaches_the_caller(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        world.view.cluster = None
        with pytest.raises(Refused, match="has not read the cluster database"):
            await run_in_thread(cluster_status, world)


@pytest.mark.parametrize("key", [f"{keys.MEMBER}1", f"{keys.SPEC_NODE}1"])
async def test_status_names_a_damaged_record_until_the_record_can_be_read(tmp_path: Path, key: str) -> None:
    def damaged(reading: ReadContext) -> list[str]:
        return [problem.where for problem in cluster_status(reading).problems if problem.code == "record_damaged"]

    async with faces_world(tmp_path) as world:
        whole, at = (await world.store.read(keys=[key])).get(key), world.view.position.revision
        assert whole is not None
        world.view.apply(StorePosition(1, at + 1), [WatchEvent(key, b"{", at + 1)])
        assert damaged(world) == [key]
        world.view.apply(StorePosition(1, at + 2), [WatchEvent(key, whole.value, at + 2)])
        assert damaged(world) == []


async def test_suspended_failover_counts_failures_and_not_nodes(world: NodeInMemory) -> None:
    history = NodeFailureHistory(last_counted="3.a", expulsions=(world.wall_time_s(),) * 20)
    await world.put((f"{keys.NODE_FAILURES}3", history))
    (found,) = (one for one in cluster_status(world).problems if one.code == "failover_suspended")
    assert ": 20 node failures within" in found.what


async def test_list_and_explanation_give_a_node_in_quarantine_the_same_state(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        failures = (world.wall_time_s(),) * quarantine_threshold(world.view)
        record = MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over")
        await world.put(
            (keys.member_key(3), record),
            (f"{keys.NODE_FAILURES}3", NodeFailureHistory(last_counted="3.a", failures=failures)),
        )
        assert (show_node(world, "node3").state, explain_node_view(world, "node3").state) == ("in_quarantine",) * 2

        def told() -> list[str]:
            return [problem.code for problem in cluster_status(world).problems if problem.where == "node.node3"]

        assert told() == ["node_quarantined"]
        await world.put((keys.member_key(2), replace(record, node=2, incarnation="2.a")))
        assert told() == ["quarantine_suspended"], "the quorum needs the node"


async def test_clear_quarantine_ends_the_quarantine_of_a_node_immediately(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        failures = NodeFailureHistory(last_counted="3.a", failures=(world.now_s,) * quarantine_threshold(world.view))
        record = MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over")
        await world.put((keys.member_key(3), record), (f"{keys.NODE_FAILURES}3", failures))
        assert quarantine_of(world.view, 3, world.now_s) is not None
        await run(world, lambda v, o: clear_quarantine(v, "node3", o))
        assert quarantine_of(world.view, 3, world.now_s) is None


async def test_node_shows_since_when_it_is_in_its_state(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:

        def shown(name: str) -> tuple[str, str]:
            return show_node(world, name).state, show_node(world, name).since

        began_s = world.now_s
        assert shown("node2") == ("up", ""), "an older release wrote the record, without a time"
        up = MemberRecord(node=2, state="up", incarnation="2.a", at_s=began_s)
        await world.put((keys.member_key(2), up))
        assert shown("node2") == ("up", format_rfc3339(began_s))
        world.now_s += 60
        await run(world, lambda view, context: pause_node(view, "node2", context))
        assert shown("node2") == ("paused", format_rfc3339(began_s + 60))
        world.now_s += 60
        await run(world, lambda view, context: resume_node(view, "node2", ResumeRequest(), context))
        assert shown("node2") == ("up", format_rfc3339(began_s)), "since its admission, because it ran all the time"
        again = await run(world, lambda view, context: resume_node(view, "node2", ResumeRequest(), context))
        assert not again.changed
        await world.put((keys.member_key(2), replace(up, state="down", proof="lease_over", at_s=began_s + 90)))
        assert shown("node2") == ("down", format_rfc3339(began_s + 90))
        await world.put((keys.join_request_key(2), JoinRequest(node=2, incarnation="2.b", at_s=began_s + 100)))
        assert shown("node2") == ("joining", format_rfc3339(began_s + 100))
