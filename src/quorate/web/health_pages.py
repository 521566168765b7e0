"""The pages on the cluster's health over time: availability, alerts and drills."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from typing import Final

from starlette.requests import Request
from starlette.responses import RedirectResponse, Response

from quorate.model.problems import Problem, error
from quorate.runtime.tasks import start_task
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.objects import WhoAmI
from quorate.web.daemon_client import DaemonClient, RequestFailed, response_or_none
from quorate.web.pages.alerts import alerts_page
from quorate.web.pages.availability import AvailabilityRow, availability_page, availability_row
from quorate.web.pages.drills import DRILL_DESCRIPTIONS, DRILL_SETTINGS_URL_SEGMENT, drills_page
from quorate.web.pages.pagination import CURSOR_PARAMETER, page_links
from quorate.web.pages.remedies import object_path
from quorate.web.renderer import Renderer
from quorate.web.results import FlashMessageStore, OperationResult
from quorate.web.security import read_form
from quorate.web.view_cache import ViewCache

DEVICE_OR_ALERT_TEST_WAIT_S: Final = 2.0
"""How long the page waits for a test of a receiver or fence device. Most tests finish within this time."""


class HealthPages:
    """Request handlers of the pages for availability, alerts and failover drills."""

    def __init__(self, daemon: DaemonClient, renderer: Renderer, views: ViewCache, results: FlashMessageStore) -> None:
        self._daemon, self._renderer, self._views, self._results = daemon, renderer, views, results

    async def availability(self, request: Request, session: str) -> Response:
        """Show each group's uptime in a month."""
        params = request.query_params
        month = params.get("month", "")
        summary, found = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.LIST_AVAILABILITY(month=month))
        )
        text = params.get("q", "")
        content = availability_page(found, f"{summary.clock.now:%Y-%m}", text, params.get(CURSOR_PARAMETER, ""))
        links = page_links("/availability", params.multi_items(), content.last)
        return self._renderer.show(
            "availability.html", session, summary, "groups", content=content, links=links, text=text
        )

    async def this_month(self, session: str, me: WhoAmI, group: str) -> AvailabilityRow | None:
        """Return a group's uptime in the current month, or None if the daemon provides no data."""
        found = await response_or_none(self._views.read_allow_stale(session, me, api.LIST_AVAILABILITY()))
        return next((availability_row(one) for one in found.groups if one.group == group), None) if found else None

    async def alerts(self, request: Request, session: str) -> Response:
        """Show the alert receivers and the latest alerts."""
        del request
        summary, receivers, found = await asyncio.gather(
            self._renderer.summary(session),
            self._daemon.read(session, api.LIST_ALERT_RECEIVERS()),
            self._daemon.read(session, api.LIST_ALERTS()),
        )
        content = alerts_page(summary, receivers.receivers, found)
        return self._renderer.show("alerts.html", session, summary, "settings", content=content)

    async def send_test(self, request: Request, session: str) -> Response:
        """Send a test alert. The result appears as a flash message."""
        receiver = (await read_form(request)).get("receiver", "")

        async def send() -> tuple[Problem, ...]:
            sent = await self._daemon.read(session, api.TEST_ALERT_RECEIVER(receiver))
            problem = error("alert_not_sent", node=sent.answered_by, receiver=receiver, why=sent.problem)
            return () if sent.succeeded else (problem,)

        return await self._test(session, f"Send a test message to {receiver}", send(), "/alerts")

    async def test_device(self, request: Request, session: str) -> Response:
        """Test a fence device. The result appears as a flash message."""
        device = (await read_form(request)).get("device", "")

        async def run_test() -> tuple[Problem, ...]:
            found = await self._daemon.read(session, api.ACCEPT_FENCE_DEVICE(device))
            failed = (f"{one.node}: {one.found}".removeprefix(": ") for one in found.checks if not one.succeeded)
            problem = error("device_test_failed", node=found.answered_by, device=device, why="; ".join(failed))
            return () if found.succeeded else (problem,)

        return await self._test(session, f"Test fence device {device}", run_test(), "/fencing")

    async def check_readiness(self, request: Request, session: str) -> Response:
        """Let the nodes check a group now. The result appears as a flash message, with the output of failed tests."""
        group = request.path_params["name"]

        async def check() -> tuple[Problem, ...]:
            found = await self._daemon.read(session, api.CHECK_READINESS(group))
            failed = ((node.node, one) for node in found.nodes for one in node.findings if one.result == "failed")
            late = (f"{node} has not finished its check" for node in found.late)
            lines = (*(f"{node}: {one.what}{one.output and f' ({one.output})'}" for node, one in failed), *late)
            return tuple(error("readiness_check_failed", finding=line, group=group) for line in lines)

        return await self._test(session, f"Check {group} on all nodes", check(), object_path("groups", group))

    async def _test(self, session: str, what: str, test: Awaitable[tuple[Problem, ...]], back: str) -> Response:
        async def run() -> ChangeResponse:
            try:
                problems = await test
            except RequestFailed as refused:
                problems = refused.problems
            return ChangeResponse(
                id="", name=what, changed=False, outcome="failed" if problems else "done", problems=problems
            )

        running = start_task(run(), "test")
        self._results.follow(session, OperationResult(what, "pending", failure="this has failed"), lambda: running)
        await asyncio.wait({running}, timeout=DEVICE_OR_ALERT_TEST_WAIT_S)
        return RedirectResponse(back, 303)

    async def drills(self, request: Request, session: str) -> Response:
        """Show the latest drills and the available kinds of drill."""
        del request
        summary, found = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.LIST_DRILLS())
        )
        content = drills_page(summary, found)
        return self._renderer.show(
            "drills.html",
            session,
            summary,
            "settings",
            content=content,
            kinds=DRILL_DESCRIPTIONS,
            schedule=DRILL_SETTINGS_URL_SEGMENT,
        )
