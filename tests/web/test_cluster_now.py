"""The console keeps the status of a large cluster current without asking for all of it after each change."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from loop_clock import leap

from quorate.api.listeners.server import ApiServer, ConsoleSocket
from quorate.control.cluster.sessions import create_session, new_session, token_hash
from quorate.control.groups.group import delete_group, start_group, stop_group
from quorate.model import keys
from quorate.schema import api
from quorate.schema.objects import ClusterStatus
from quorate.web.daemon_client import DaemonClient
from quorate.web.live import LiveUpdates
from quorate.web.rate_limit import MAX_CHARGED_DURATION_S, EndpointRateLimiter
from quorate.web.status_cache import StatusCache
from quorate.web.view_cache import ViewCache

SESSION = "a session"


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        for number, name in enumerate(("web", "db"), 1):
            await make_group(made, name)
            await make_resource(made, f"{name}-program", name)
            await made.assign(name, number)
            await run(made, lambda view, context, name=name: start_group(view, name, context))
            await made.report_desired_states(name)
        await run(
            made,
            lambda view, _: create_session(
                view, token_hash(SESSION), new_session("ann", "viewer", "node 1", "", made.now_s)
            ),
        )
        server = ApiServer()
        assert not await server.start(made, None, (), None, ConsoleSocket(tmp_path / "console.sock", os.geteuid()))
        yield made
        await server.stop()


@pytest.mark.slow
@pytest.mark.usefixtures("world")
async def test_page_does_not_look_live_after_an_error_has_ended_the_stream_of_changes(
    tmp_path: Path, hidden_faults: Callable[[], str]
) -> None:
    async with DaemonClient(tmp_path / "console.sock") as service:
        live = LiveUpdates(service)
        events = live.follow(SESSION, lambda _: float("no number"))
        assert [await anext(events) for _ in range(3)][-1].startswith(b"event: silent")
        await live.stop()
    assert "no number" in hidden_faults()


@pytest.mark.slow
async def test_stream_of_an_open_page_ends_with_its_session(world: NodeInMemory, tmp_path: Path) -> None:
    async with DaemonClient(tmp_path / "console.sock") as service, asyncio.timeout(60):
        live = LiveUpdates(service)
        events = live.follow(SESSION, lambda _: 0.0)
        while not (await anext(events)).startswith(b"event: changed"):
            pass
        await world.delete(keys.SESSION + token_hash(SESSION))
        async for _ in events:
            pass
        await live.stop()


async def test_changed_group_is_shown_without_the_whole_status_and_a_deleted_one_disappears(
    world: NodeInMemory, tmp_path: Path
) -> None:
    async with DaemonClient(tmp_path / "console.sock") as service:
        budgets = EndpointRateLimiter()
        views = ViewCache(service, budgets, lambda: None)
        now, changes = StatusCache(service, views, budgets), service.changes(SESSION)
        assert await anext(changes) is None

        async def shown() -> ClusterStatus:
            return await now.read(SESSION, await service.read(SESSION, api.WHO_AM_I()))

        first = await shown()
        await run(world, lambda view, context: stop_group(view, "web", context))
        await world.assign("web", 3, 2)
        while now.record_change(await anext(changes)) or world.view.position.revision > now.notified[1]:
            pass
        second, whole = await shown(), await service.read(SESSION, api.SHOW_CLUSTER())
        assert second.groups == whole.groups != first.groups
        assert (
            [node.groups for node in second.nodes] == [node.groups for node in whole.nodes] == [(), ("db",), ("web",)]
        )
        assert second.as_of.revision == first.as_of.revision < whole.as_of.revision, "only the group was asked for"
        await world.report_desired_states("web")
        await run(world, lambda view, context: delete_group(view, "web", context, with_resources=True))
        while now.record_change(await anext(changes)) or world.view.position.revision > now.notified[1]:
            pass
        assert [group.name for group in (await shown()).groups] == ["db"]
        views.close()


async def test_costly_view_stays_old_for_a_while_and_then_the_pages_are_told(
    world: NodeInMemory, tmp_path: Path
) -> None:
    async with DaemonClient(tmp_path / "console.sock") as service:
        budgets, renewals = EndpointRateLimiter(), asyncio.Queue[None]()
        views = ViewCache(service, budgets, lambda: renewals.put_nowait(None))

        async def groups() -> int:
            me = await service.read(SESSION, api.WHO_AM_I())
            return len((await views.read(SESSION, me, api.SHOW_CLUSTER())).groups)

        assert await groups() == 2
        now_s = asyncio.get_running_loop().time()
        budgets.charge(("/v1/cluster",), now_s - MAX_CHARGED_DURATION_S, now_s)
        await make_group(world, "new")
        assert (await groups(), await groups(), renewals.qsize()) == (2, 2, 0)
        leap(budgets.wait_s("/v1/cluster"))
        async with asyncio.timeout(60):
            await renewals.get()
        assert (await groups(), renewals.qsize()) == (3, 0)
        views.close()
