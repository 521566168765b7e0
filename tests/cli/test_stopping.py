"""A command that waits does not report success too early, even if the network fails or the cache is stale."""

from __future__ import annotations

import asyncio

import pytest
from in_memory.command_line import CommandLine

from quorate.cli.wait_for_stop import error_proves_stopped
from quorate.client import CallFailed, NoConnection, Unavailable
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord


def after(cause: Exception, kind: type[CallFailed] = NoConnection) -> CallFailed:
    """Return the failure of a call that has this cause, as the client raises it."""
    failure = kind([])
    failure.__cause__ = cause
    return failure


def test_refused_connection_shows_that_a_remote_node_has_stopped() -> None:
    assert error_proves_stopped(after(ConnectionRefusedError()), here=False)


def test_timeout_or_other_error_does_not_show_that_a_remote_node_has_stopped() -> None:
    assert not error_proves_stopped(after(TimeoutError()), here=False)
    assert not error_proves_stopped(after(OSError("no route to host")), here=False)
    assert not error_proves_stopped(after(ValueError(), Unavailable), here=False)


def test_cluster_stop_names_nodes_that_are_still_up_when_the_responding_node_exits(line: CommandLine) -> None:
    world = line.world

    async def end_but_for_node3() -> None:
        while not all(world.view.node_intent(node).stopping for node in (1, 2, 3)):
            await world.events.wait_for_change()
        left = [
            (keys.member_key(n), MemberRecord(node=n, state="down", incarnation=f"{n}.a", proof="ended"))
            for n in (1, 2)
        ]
        await world.put(*left)
        world.events.close()  # as the daemon of this node does when it exits

    ending = asyncio.run_coroutine_threadsafe(end_but_for_node3(), line.loop)
    told = line.run("cluster", "stop", "--wait", status=3)
    ending.result(120)
    assert "node3 has not left the cluster yet" in told
    assert "node1" not in told


def test_wait_does_not_report_success_from_a_cache_without_the_change(
    line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In the stale cache the desired state is still offline, so the group seems to be in its desired state."""
    monkeypatch.setattr("quorate.control.execution.executor.CACHE_CATCH_UP_TIMEOUT_S", 0.01)
    line.run("group", "create", "web")
    words = ("--group", "web", "--type", "generic_application", "--set", "command_line=x", "--set", "user=root")
    line.run("resource", "create", "site", *words)
    line.do(line.world.assign("web", 1))
    line.do(line.world.report_desired_states("web"))
    for client in line.world.engine._clients:
        client.drop_watches()
    assert "not complete yet" in line.run("group", "start", "web", "--wait", "--timeout", "0.5", status=3)
