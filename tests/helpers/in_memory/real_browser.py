"""Chromium, signed in to the console of a node in memory."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Awaitable
from dataclasses import dataclass
from pathlib import Path

import msgspec
import pytest_asyncio
import uvicorn
from in_memory.commands_run import make_group, make_resource, run
from in_memory.console_browser import add_past
from in_memory.node_in_memory import NodeInMemory, faces_world
from playwright.async_api import Browser, ConsoleMessage, Page, ViewportSize, async_playwright, expect

from quorate.adapters.passwords import hash_password
from quorate.api.listeners.server import ApiServer, ConsoleSocket
from quorate.control.cluster.sessions import set_password
from quorate.control.groups.group import start_group
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.monitoring.incident import Incident, IncidentGroup
from quorate.model.resources.database_jobs import DatabaseBackup, DatabaseJobStatus
from quorate.web.app import Console
from quorate.web.daemon_client import DaemonClient
from quorate.wire.host_channel import ControlResponse

CHROMIUM = "/usr/bin/chromium"
TIMEOUT_MS = 90_000
CLOSE_TIMEOUT_S = 15.0
PASSWORD = "correct horse battery"
SCREEN, PHONE = ViewportSize(width=1440, height=900), ViewportSize(width=390, height=844)
STRANGE = '<img src=x onerror="alert(1)"> \u202e'


@dataclass(frozen=True)
class Window:
    """A page of the browser, in which an administrator is signed in, and the cluster that it shows."""

    world: NodeInMemory
    page: Page
    messages: list[str]
    """What the browser has written into its log."""

    async def open(self, path: str) -> None:
        await self.page.goto(path)

    async def rename_cluster(self) -> None:
        """Make a change that every page shows, and wait until the page shows it."""
        name = f"alpha{self.world.view.position.revision}"
        await self.world.put((keys.SPEC_CLUSTER, replace(self.world.view.cluster_spec, name=name)))
        await expect(self.page.locator("a.cluster b")).to_have_text(name)


def answer_database_jobs(world: NodeInMemory) -> None:
    """Let the next jobs of a database find one backup."""
    backup = DatabaseBackup(name="20261224-F", kind="full", ended_s=1.7e9, version="15", timeline=1, size_bytes=5 << 20)
    status = msgspec.to_builtins(DatabaseJobStatus(is_done=True, backups=(backup,)))
    world.control_answers += [ControlResponse(0, status)] * 100


async def close_in_time(closing: Awaitable[None]) -> None:
    """Wait until the browser has closed something. On a busy machine, it sometimes does not say so."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(CLOSE_TIMEOUT_S):
            await closing


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def chromium() -> AsyncIterator[Browser]:
    """One browser for all tests, because its start takes longer than most of them."""
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=CHROMIUM, args=["--no-sandbox"])
        yield browser
        await close_in_time(browser.close())


@pytest_asyncio.fixture(loop_scope="module")
async def address(tmp_path: Path) -> AsyncIterator[tuple[NodeInMemory, str]]:
    """The address of a console, and its cluster."""
    async with faces_world(tmp_path) as world:
        await make_group(world)
        await make_resource(world, "site")
        await world.assign("web", 1)
        await run(world, lambda view, context: start_group(view, "web", context), author="ann", reason=STRANGE)
        await world.report_desired_states("web")
        hashed = hash_password(PASSWORD)
        await run(world, lambda view, context: set_password(view, "ann", "administrator", hashed, context))
        why = "no node can run it: node1 is down; node2 is not a possible owner of its resource site"
        affected = IncidentGroup(id="g", name="web", previous_owner=1, owner=0, outcome="offline", why=why)
        incident = Incident(
            id="7", cause="node_lost", nodes=(2,), summary=f"node2 failed (power); offline: web, because {why}",
            began_s=world.wall_time_s() - 60, duration_ms=900, groups=(affected,),
        )  # fmt: skip
        await world.put((f"{keys.INCIDENT}7", incident))
        await add_past(world)
        server = ApiServer()
        assert not await server.start(world, None, (), None, ConsoleSocket(tmp_path / "console.sock", os.geteuid()))
        async with DaemonClient(tmp_path / "console.sock") as service:
            console = Console(service, wait_s=0)
            web = uvicorn.Server(
                uvicorn.Config(console.app(), host="127.0.0.1", port=0, lifespan="off", log_config=None)
            )
            serving = asyncio.create_task(web.serve())
            while not web.started:  # noqa: ASYNC110 - uvicorn reports it in no other way
                await asyncio.sleep(0.01)
            port = web.servers[0].sockets[0].getsockname()[1]
            yield world, f"http://127.0.0.1:{port}"
            await console.stop()
            web.should_exit = web.force_exit = True
            await serving
        await server.stop()


@pytest_asyncio.fixture(loop_scope="module")
async def window(address: tuple[NodeInMemory, str], chromium: Browser) -> AsyncIterator[Window]:
    world, base = address
    context = await chromium.new_context(base_url=base, viewport=SCREEN, reduced_motion="reduce")
    page, messages = await context.new_page(), list[str]()
    page.set_default_timeout(TIMEOUT_MS)
    expect.set_options(timeout=TIMEOUT_MS)

    def log(message: ConsoleMessage) -> None:
        if not message.text.startswith("[DOM] Password"):  # advice on password managers, which must not fill a dialog
            messages.append(f"{message.text} {message.location['url']}")

    page.on("console", log)
    page.on("pageerror", lambda problem: messages.append(str(problem)))
    # One test signs in as a person does. The others need no time for this page.
    person: dict[str, str | float | bool] = {"name": "ann", "password": PASSWORD}
    await context.request.post("/sign-in", form=person, headers={"origin": base}, max_redirects=0)
    await page.goto("/")
    yield Window(world, page, messages)
    await close_in_time(context.close())
