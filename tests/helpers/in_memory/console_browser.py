"""A browser without a script that uses the web console of a node in memory."""

from __future__ import annotations

import os
import re
from collections.abc import AsyncIterator
from datetime import UTC
from html import unescape
from pathlib import Path
from typing import NamedTuple

import httpx2
import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from named_commands import fault_of, in_console
from starlette.types import ASGIApp

from quorate.adapters.passwords import hash_password
from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer, ConsoleSocket
from quorate.control.cluster.alert_receivers import create_receiver
from quorate.control.cluster.sessions import set_password
from quorate.control.groups.group import start_group
from quorate.control.local_time import month_and_end_time
from quorate.model import keys
from quorate.model.cluster.drills import Drill, DrillDowntime
from quorate.model.monitoring.alerts import Alert, AlertDeliveryState
from quorate.model.monitoring.availability import DowntimeTotals, GroupAvailability
from quorate.node.config.paths import FilePaths
from quorate.schema.alerts import NewAlertReceiver
from quorate.web.app import Console
from quorate.web.daemon_client import DaemonClient
from quorate.web.sign_in_pages import SESSION_COOKIE_NAME

PASSWORD = "correct horse battery"
OWN = {"sec-fetch-site": "same-origin"}


class ListPage(NamedTuple):
    """One page of a long list: its objects in their order, and its links to other pages."""

    names: list[str]
    links: dict[str, str]


async def _check_commands(response: httpx2.Response) -> None:
    """Fail if a page offers a command that the command line refuses."""
    if response.is_success and response.headers.get("content-type", "").startswith("text/html"):
        await response.aread()
        for words in in_console(response.text):
            assert not (fault := fault_of(words)), f"{response.url} offers: quorate {words}: {fault}"


class Browser:
    """A browser, and the cluster that it looks at."""

    def __init__(self, world: NodeInMemory, console: ASGIApp) -> None:
        self.world, self._console = world, console
        self.http = self.at("127.0.0.1")

    def at(self, address: str) -> httpx2.AsyncClient:
        """Return a client of the console on the machine with this address."""
        transport = httpx2.ASGITransport(app=self._console, client=(address, 1))
        return httpx2.AsyncClient(
            transport=transport, base_url="https://console", event_hooks={"response": [_check_commands]}
        )

    async def person(self, name: str, role: str) -> None:
        hashed = hash_password(PASSWORD)
        await run(self.world, lambda view, context: set_password(view, name, role, hashed, context))

    async def sign_in(self, name: str, password: str = PASSWORD) -> httpx2.Response:
        answer = await self.http.post("/sign-in", data={"name": name, "password": password}, headers=OWN)
        if cookie := re.search(rf"{SESSION_COOKIE_NAME}=([^;]+)", answer.headers.get("set-cookie", "")):
            self.http.headers["cookie"] = f"{SESSION_COOKIE_NAME}={cookie[1]}"
        return answer

    async def page(self, path: str) -> ListPage:
        """Return what a page of groups or changes lists."""
        text = (await self.http.get(path)).text.partition("<main")[2]
        names = re.findall(r'(?:<th scope="row"><a class="name"|<div><a) href="/\w+/([^"/]+)"', text)
        return ListPage(names, {kind: unescape(to) for kind, to in re.findall(r'rel="(\w+)" href="([^"]+)"', text)})

    async def form(self, path: str) -> dict[str, str]:
        """Return the hidden fields of the form on a page."""
        text = (await self.http.get(path)).text.partition("<dialog")[2]
        return dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', text))


async def add_past(world: NodeInMemory) -> None:
    """Let the cluster have a receiver of alerts, an alert, drills, and an interruption of the group `web`."""
    now_s = world.wall_time_s()
    ops = NewAlertReceiver(name="ops", properties={"mode": "mail", "target": "ops@example.org"})
    await run(world, lambda view, context: create_receiver(view, ops, context))
    alert = Alert(
        id="1", kind="group_not_online", severity="error", subject="group.web", what="group web is not online",
        next_step="see the reason: quorate explain group web", began_s=now_s - 90,
        deliveries={"ops": AlertDeliveryState(tries=3, problem="no answer")},
    )  # fmt: skip
    drill = Drill(
        id="01A", kind="kill", node=2, author="ann", requested_s=now_s - 900, state="succeeded", began_s=now_s - 890,
        ended_s=now_s - 872, groups=(DrillDowntime(name="web", downtime_ms=2300),),
    )  # fmt: skip
    running = Drill(id="01B", kind="drain", node=3, author="ann", requested_s=now_s - 9, state="running")
    month, _ = month_and_end_time(UTC, now_s)
    lost = {"node_failure": DowntimeTotals(number=2, total_s=90, longest_s=60)}
    worked = GroupAvailability(first_s=now_s - 90_000, months={month: lost})
    await world.put(
        (f"{keys.ALERT}1", alert),
        (f"{keys.DRILL}01A", drill),
        (f"{keys.DRILL}01B", running),
        (keys.AVAILABILITY + world.group_id("web"), worked),
    )


@pytest.fixture
async def browser(tmp_path: Path) -> AsyncIterator[Browser]:
    async with faces_world(tmp_path) as world:
        await make_group(world)
        await make_resource(world, "site")
        await world.assign("web", 1)
        await run(world, lambda view, context: start_group(view, "web", context))
        await world.report_desired_states("web")
        server, tls = ApiServer(), TlsPaths.in_directory(FilePaths(tmp_path).pki)
        assert not await server.start(world, None, (), tls, ConsoleSocket(tmp_path / "console.sock", os.geteuid()))
        async with DaemonClient(tmp_path / "console.sock") as service:
            made = Browser(world, Console(service).app())
            async with made.http:
                yield made
        await server.stop()
