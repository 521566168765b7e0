"""A node is asked to continue with the installed version: one node at a time, and the status names a failure."""

from __future__ import annotations

import pytest
from in_memory.commands_run import problems_of, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import new_change_context
from quorate.control.nodes.operations import list_operations
from quorate.control.nodes.pause_drain_stop import resume_node
from quorate.control.nodes.upgrade_node import until_node_upgraded, upgrade_node
from quorate.control.queries.status import cluster_status
from quorate.core.membership.upgrade_order import next_node_to_upgrade, pending_upgrade
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.versions import SoftwareInfo
from quorate.schema.nodes import ResumeRequest


async def ask(world: NodeInMemory, name: str) -> None:
    await run(world, lambda view, change_context: upgrade_node(view, name, change_context))


async def report(world: NodeInMemory, node: int, problem: str = "") -> None:
    done = SoftwareInfo(upgrade=pending_upgrade(world.view, node), upgrade_problem=problem)
    await world.put((keys.node_status_key(node, "software"), done))


async def test_nodes_are_upgraded_one_after_the_other_in_the_order_of_the_requests(world: NodeInMemory) -> None:
    assert next_node_to_upgrade(world.view) == 0
    for name in ("node3", "node1", "node2"):
        await ask(world, name)
    assert [(one.verb, one.name) for one in list_operations(world).operations] == [
        ("upgrade", "node3"), ("upgrade", "node1"), ("upgrade", "node2"),
    ]  # fmt: skip
    for node in (3, 1, 2):
        assert next_node_to_upgrade(world.view) == node
        assert until_node_upgraded(node)(world.view) == "pending"
        await report(world, node)
        assert until_node_upgraded(node)(world.view) == "done"
    assert next_node_to_upgrade(world.view) == 0
    assert not list_operations(world).operations
    await ask(world, "node3")
    assert next_node_to_upgrade(world.view) == 3, "a node can be upgraded again"


async def test_request_from_a_node_with_a_slow_clock_overtakes_no_running_upgrade(world: NodeInMemory) -> None:
    def ask_with_old_id(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return upgrade_node(view, "node1", replace(change_context, audit_id="0" * len(change_context.audit_id)))

    await ask(world, "node2")
    await run(world, ask_with_old_id)
    assert next_node_to_upgrade(world.view) == 2


async def test_request_is_decided_again_if_another_one_came_between(world: NodeInMemory) -> None:
    late = upgrade_node(world.view, "node1", new_change_context(world, "ann", ""))
    await ask(world, "node2")
    assert not (await world.store.commit(late.guards, late.writes)).succeeded


async def test_node_that_starts_anew_has_no_open_upgrade_and_delays_no_other_node(world: NodeInMemory) -> None:
    await ask(world, "node1")
    await ask(world, "node2")
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a")))
    assert next_node_to_upgrade(world.view) == 2
    assert until_node_upgraded(1)(world.view) == "failed"
    await world.put((keys.member_key(1), MemberRecord(node=1, state="up", incarnation="1.b")))
    assert next_node_to_upgrade(world.view) == 2


async def test_status_says_why_a_node_keeps_its_version_until_the_next_request(world: NodeInMemory) -> None:
    await ask(world, "node2")
    await report(world, 2, "the next release does not start: SyntaxError")
    assert until_node_upgraded(2)(world.view) == "failed"
    (found,) = (one for one in cluster_status(world).problems if one.code == "node_not_upgraded")
    assert found.what == "node2 keeps its version: the next release does not start: SyntaxError"
    await ask(world, "node2")
    await report(world, 2)
    assert not [one for one in cluster_status(world).problems if one.code == "node_not_upgraded"]


async def test_resuming_a_node_does_not_cancel_its_upgrade(world: NodeInMemory) -> None:
    await ask(world, "node2")
    await run(world, lambda view, change_context: resume_node(view, "node2", ResumeRequest(), change_context))
    assert next_node_to_upgrade(world.view) == 2


@pytest.mark.parametrize(("name", "code"), [("node3", "node_must_be_up"), ("nobody", "name_unknown")])
async def test_only_a_node_that_is_up_can_be_upgraded(world: NodeInMemory, name: str, code: str) -> None:
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    assert [problem.code for problem in await problems_of(world, ask(world, name))] == [code]
