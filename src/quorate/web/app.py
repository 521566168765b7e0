"""The console's routes and their access control.

Each request carries the user's session in a cookie. A request that changes something must also carry the CSRF token and
come from the same origin.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final, Unpack
from urllib.parse import quote

from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import PlainTextResponse, RedirectResponse, Response, StreamingResponse
from starlette.routing import Mount
from starlette.staticfiles import StaticFiles

from quorate.output.changes import change_entry
from quorate.output.checks import checks_table
from quorate.output.cluster_summary import ClusterSummary
from quorate.output.incidents import incident_page as incident_text
from quorate.output.possible_actions import ABSENT_NODE_STATES
from quorate.output.render import plain_lines
from quorate.runtime.routes import Route
from quorate.schema import api
from quorate.schema.api_operation import Query
from quorate.schema.history import PastChanges
from quorate.schema.nodes import NodeLoad
from quorate.schema.objects import GroupView, ResourceView
from quorate.schema.support import ResourceLog
from quorate.web.change_pages import ChangePages
from quorate.web.daemon_client import DaemonClient, RequestFailed, history_or_empty, response_or_none
from quorate.web.database_pages import DatabasePages
from quorate.web.dialogs import REVISION_FIELD, WAIT_BEFORE_REDIRECT_S, DialogHandler
from quorate.web.health_pages import HealthPages
from quorate.web.live import LiveUpdates
from quorate.web.pages.dialog import undo_path
from quorate.web.pages.groups import group_list_page, group_page, has_node_columns
from quorate.web.pages.load import LoadGraph, load_graphs
from quorate.web.pages.networks import networks_page
from quorate.web.pages.nodes import node_page, node_rows
from quorate.web.pages.overview import intentionally_stopped_groups, overview_page, problem_groups
from quorate.web.pages.pagination import CURSOR_PARAMETER, MAX_ROWS_PER_PAGE, page_links
from quorate.web.pages.problem_panel import LogExcerpt, ProblemPanel, find_failed_resource, group_panel, log_excerpt
from quorate.web.pages.quorum import quorum_page
from quorate.web.pages.resources import resource_page
from quorate.web.pages.search import find_action, find_objects, find_page, find_settings, split_settings_query
from quorate.web.pages.settings import setting_row, value_changes
from quorate.web.rate_limit import EndpointRateLimiter
from quorate.web.renderer import Renderer
from quorate.web.results import FlashMessageStore
from quorate.web.security import BodyLimitMiddleware, SecurityHeadersMiddleware, passes_csrf_check, read_form
from quorate.web.setup_pages import SetupPages
from quorate.web.sign_in_pages import SignInPages, session_token
from quorate.web.status_cache import StatusCache
from quorate.web.upkeep_pages import UpkeepPages
from quorate.web.view_cache import ViewCache, store_version
from quorate.web.wizards import WizardPages

Page = Callable[[Request, str], Awaitable[Response]]
DialogPage = Callable[[Request, str, dict[str, str]], Awaitable[Response]]
LOG_EXCERPT_LINES: Final = 5
LOG_EXCERPT_TIMEOUT_S: Final = 2.0
"""Timeout for fetching the log excerpt that is embedded in a page. A slow node must not delay the page."""
MAX_LOG_PAGE_LINES: Final = 200


class Console:
    """The web console application, which gets its data from the local Quorate daemon.

    After submitting a change, the console waits up to `wait_s` seconds for the effect before showing the next page.
    """

    def __init__(self, daemon: DaemonClient, wait_s: float = WAIT_BEFORE_REDIRECT_S) -> None:
        self._daemon, budgets = daemon, EndpointRateLimiter()
        self._live = LiveUpdates(daemon)
        self._views = ViewCache(daemon, budgets, self._live.changed)
        self._status = StatusCache(daemon, self._views, budgets)
        results = self._results = FlashMessageStore(self._live.changed)
        self._renderer = Renderer(daemon, self._views, self._status, results)
        self._sign_in_pages = SignInPages(daemon, self._renderer)
        self._health = HealthPages(daemon, self._renderer, self._views, results)
        dialogs = DialogHandler(daemon, self._renderer.show, results, wait_s)
        self._change_pages = ChangePages(
            daemon, self._renderer, dialogs, WizardPages(daemon, dialogs, self._renderer.show)
        )
        self._databases = DatabasePages(daemon, self._renderer, dialogs, self._live.changed)
        self._upkeep = UpkeepPages(daemon, self._renderer)
        self._setup = SetupPages(daemon, self._renderer, self._change_pages)

    def app(self) -> Starlette:
        """Return the Starlette application."""
        static, changing = StaticFiles(directory=Path(__file__).parent / "static"), self._change_pages
        health, setup = self._health, self._setup
        return Starlette(
            routes=[
                Mount("/static", static),
                Route("/", self._page(self._overview)),
                Route("/groups", self._page(self._groups)),
                Route("/groups/{name}", self._page(self._group)),
                Route("/groups/{name}/check", self._page(health.check_readiness, changes=True), methods=["POST"]),
                *self._form("/groups/{name}/backups", self._databases.backups),
                *self._dialog("/groups/{name}/set-up-backups", self._databases.set_up_backups),
                *self._dialog("/groups/{name}/use-restored-data", self._databases.use_restored_data),
                Route("/readiness", self._page(self._upkeep.readiness)),
                *self._form("/validation", self._upkeep.validation),
                *self._form("/backups", self._upkeep.backups),
                Route("/configuration", self._page(self._upkeep.configuration)),
                *self._dialog("/configuration/edit", changing.edit_configuration),
                *self._dialog("/checks/add", changing.set_check),
                *self._dialog("/checks/{id}/change", changing.set_check),
                *self._dialog("/checks/{id}/delete", changing.delete_check),
                Route("/resources/{name}", self._page(self._resource)),
                Route("/resources/{name}/log", self._page(self._log)),
                Route("/users", self._page(setup.users)),
                *self._dialog("/users/add", changing.set_password),
                *self._dialog("/users/{id}/change", changing.set_password),
                *self._dialog("/users/{id}/revoke", changing.revoke_user),
                Route("/fencing", self._page(setup.fencing)),
                Route("/fencing/test", self._page(health.test_device, changes=True), methods=["POST"]),
                *self._dialog("/fencing/add", changing.set_device),
                *self._dialog("/fencing/{id}/change", changing.set_device),
                *self._dialog("/fencing/{id}/delete", changing.delete_device),
                *self._dialog("/fencing/{id}/power-off/{name}", changing.power_off),
                *self._dialog("/cluster/{verb}", changing.run_cluster_action),
                Route("/settings", self._page(setup.settings)),
                Route("/settings/{kind}/{name}", self._page(setup.settings)),
                *self._dialog("/settings/{kind}/{name}/{property}", changing.change_setting),
                Route("/find", self._page(self._find)),
                Route("/nodes", self._page(self._nodes)),
                Route("/nodes/{name}", self._page(self._node)),
                Route("/networks", self._page(self._networks)),
                Route("/quorum", self._page(self._quorum)),
                Route("/incidents", self._page(self._incidents)),
                Route("/incidents/{id}", self._page(self._incident)),
                Route("/incidents/{id}/report", self._page(self._incident_report)),
                *self._dialog("/incidents/{id}/notes", changing.incident),
                Route("/availability", self._page(health.availability)),
                Route("/alerts", self._page(health.alerts)),
                Route("/alerts/test", self._page(health.send_test, changes=True), methods=["POST"]),
                *self._dialog("/alerts/add", changing.add_receiver),
                *self._dialog("/alerts/{id}/change", changing.change_receiver),
                *self._dialog("/alerts/{id}/delete", changing.delete_receiver),
                Route("/drills", self._page(health.drills)),
                *self._dialog("/drills/begin/{kind}", changing.start_drill),
                *self._dialog("/drills/{id}/stop", changing.stop_drill),
                Route("/changes", self._page(self._changes)),
                Route("/changes/{id}", self._page(self._past_change)),
                Route("/more", self._page(self._more)),
                Route("/keys", self._page(self._keys)),
                Route("/live", self._page(self._follow)),
                *self._dialog("/make/service", changing.service_wizard),
                *self._form("/make/node", changing.add_node),
                *self._dialog("/make/quorum", changing.quorum_wizard),
                *self._dialog("/make/quorum/{choice}", changing.quorum_wizard),
                *self._dialog("/sessions/{id}/end", changing.end_session),
                *self._dialog("/tokens/{id}/revoke", changing.revoke_token),
                *self._dialog("/operations/{id}/cancel", changing.cancel_operation),
                *self._dialog("/several/{verb}", changing.run_bulk_action),
                *self._dialog("/groups/{group}/add", changing.add_resource),
                *self._dialog("/resources/{name}/change", changing.change_resource),
                *self._dialog("/changes/{id}/revert", changing.revert),
                *self._dialog("/{kind}/{name}/{verb}", changing.run_action),
                Route("/sign-in", self._sign_in_pages.show, methods=["GET"]),
                Route("/sign-in", self._sign_in_pages.sign_in, methods=["POST"]),
                Route("/sign-out", self._page(self._sign_in_pages.sign_out, changes=True), methods=["POST"]),
            ],
            middleware=[Middleware(SecurityHeadersMiddleware), Middleware(BodyLimitMiddleware)],
        )

    def _form(self, path: str, page: Page) -> tuple[Route, Route]:
        return Route(path, self._page(page), methods=["GET"]), Route(
            path, self._page(page, changes=True), methods=["POST"]
        )

    def _dialog(self, path: str, handler: DialogPage) -> tuple[Route, Route]:

        async def show(request: Request, session: str) -> Response:
            return await handler(request, session, dict(request.query_params) | {"do": "look"})

        async def use(request: Request, session: str) -> Response:
            form = await read_form(request)
            if form.get("do") == "it":  # before the handler reads the values on which it bases the change
                _, revision = store_version(await self._daemon.read(session, api.WHO_AM_I()))
                form[REVISION_FIELD] = str(revision)
            return await handler(request, session, form)

        return (
            Route(path, self._page(show), methods=["GET"]),
            Route(path, self._page(use, changes=True), methods=["POST"]),
        )

    async def stop(self) -> None:
        """Cancel background tasks and stop following cluster events."""
        self._status.close()
        self._views.close()
        self._results.close()
        self._databases.close()
        await self._live.stop()

    def _page(self, page: Page, *, changes: bool = False) -> Callable[[Request], Awaitable[Response]]:
        """Wrap a page handler in a session check. If `changes` is True, add a CSRF check."""

        async def endpoint(request: Request) -> Response:
            session = session_token(request)
            if not session:
                return await self._sign_in_pages.prompt(request)
            if changes and not await passes_csrf_check(request, session):
                return await self._sign_in_pages.resume_form(request, session)
            try:
                return await page(request, session)
            except RequestFailed as problem:
                if problem.status == 403 and not await self._sign_in_pages.is_valid_session(session):
                    return await self._sign_in_pages.prompt(request)
                return self._renderer.render("refused.html", problem.status, problems=problem.problems)

        return endpoint

    async def _overview(self, request: Request, session: str) -> Response:
        del request
        summary = await self._renderer.summary(session)
        names = intentionally_stopped_groups(summary.status)

        async def history(**query: Unpack[Query]) -> PastChanges:
            return await history_or_empty(self._views.read(session, summary.me, api.LIST_HISTORY(**query)))

        changes, *found = await asyncio.gather(history(limit=6), *(history(object=name) for name in names))
        last = await self._views.read(session, summary.me, api.SHOW_INCIDENT("last")) if summary.incidents else None
        content = overview_page(summary, last, changes, dict(zip(names, found, strict=True)))
        panels = await asyncio.gather(
            *(self._problem_panel(session, summary, group) for group in problem_groups(summary))
        )
        return self._renderer.show(
            "overview.html", session, summary, "overview", content=content, problem_panels=panels
        )

    async def _problem_panel(self, session: str, summary: ClusterSummary, group: GroupView) -> ProblemPanel | None:
        try:
            found = await self._daemon.read(session, api.EXPLAIN_GROUP(group.name))
        except RequestFailed:
            return None
        log = await _log_tail(self._daemon, session, summary, find_failed_resource(group.resources))
        return group_panel(summary, group, found, log)

    async def _groups(self, request: Request, session: str) -> Response:
        summary, asked = await self._renderer.summary(session), request.query_params
        places = (
            await self._views.read(session, summary.me, api.LIST_CANDIDATE_NODES())
            if has_node_columns(summary)
            else None
        )
        content = group_list_page(
            summary, places, asked.get("q", ""), asked.get("show", ""), asked.get(CURSOR_PARAMETER, "")
        )
        links = page_links("/groups", asked.multi_items(), content.last)
        return self._renderer.show("groups.html", session, summary, "groups", content=content, links=links)

    async def _group(self, request: Request, session: str) -> Response:
        name = request.path_params["name"].partition("@")[0]  # a group's page also shows its instances
        summary, group, found, dependencies, changes, incidents = await asyncio.gather(
            self._renderer.summary(session),
            self._daemon.read(session, api.SHOW_GROUP(name)),
            self._daemon.read(session, api.EXPLAIN_GROUP(name)),
            self._daemon.read(session, api.SHOW_GROUP_DEPENDENCIES(name)),
            self._daemon.history(session, limit=6, about=name),
            self._daemon.read(session, api.LIST_INCIDENTS(group=name, limit=6)),
        )
        log = await _log_tail(self._daemon, session, summary, find_failed_resource(group.resources))
        content = group_page(summary, group, found, dependencies, changes, incidents, log)
        month = await self._health.this_month(session, summary.me, group.name)
        readiness = await self._daemon.read(session, api.SHOW_READINESS(name))
        return self._renderer.show(
            "group.html", session, summary, "groups", content=content, group=group, month=month, readiness=readiness
        )

    async def _resource(self, request: Request, session: str) -> Response:
        name = re.sub("@[^/]*", "", request.path_params["name"])
        summary, resource, found, impact, changes = await asyncio.gather(
            self._renderer.summary(session),
            self._daemon.read(session, api.SHOW_RESOURCE(name)),
            self._daemon.read(session, api.EXPLAIN_RESOURCE(name)),
            self._daemon.read(session, api.SHOW_OFFLINE_IMPACT(name)),
            self._daemon.history(session, limit=6, about=name),
        )
        log = await _log_tail(self._daemon, session, summary, find_failed_resource((resource,)))
        content = resource_page(summary, resource, found, impact, changes, log)
        return self._renderer.show("resource.html", session, summary, "groups", content=content)

    async def _log(self, request: Request, session: str) -> Response:
        name = request.path_params["name"]
        summary, resource = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.SHOW_RESOURCE(name))
        )
        log = log_excerpt(summary.clock, resource, await _read_log(self._daemon, session, resource))
        return self._renderer.show("log.html", session, summary, "groups", resource=resource, log=log)

    async def _find(self, request: Request, session: str) -> Response:
        summary, text = await self._renderer.summary(session), request.query_params.get("q", "")
        found = find_objects(summary.status, text)
        exact = [one for one in found if one.name.casefold() == text.strip().casefold()]
        if path := find_action(summary.status, text) or (exact[0].link if len(exact) == 1 else find_page(text)):
            return RedirectResponse(path, 303)
        owner, wanted = split_settings_query(summary.status, text)
        kind, name = (owner.kind.removesuffix("s"), owner.name) if owner is not None else ("cluster", "")
        settings = find_settings(await self._change_pages.settings_of(session, kind, name), wanted)
        return self._renderer.show(
            "find.html",
            session,
            summary,
            "",
            content=found,
            text=text,
            settings=[setting_row(kind, one) for one in settings],
            owner=name,
            settings_path=f"/settings/{kind}/{quote(name, safe='') or 'all'}",
        )

    async def _nodes(self, request: Request, session: str) -> Response:
        del request
        summary = await self._renderer.summary(session)
        found = await response_or_none(self._daemon.read(session, api.LIST_CHECKS()))
        checks = checks_table(found).rows if found is not None else ()
        return self._renderer.show("nodes.html", session, summary, "nodes", content=node_rows(summary), checks=checks)

    async def _node(self, request: Request, session: str) -> Response:
        name = request.path_params["name"]
        summary, node, found, interfaces, devices, changes = await asyncio.gather(
            self._renderer.summary(session),
            self._daemon.read(session, api.SHOW_NODE(name)),
            self._daemon.read(session, api.EXPLAIN_NODE(name)),
            self._daemon.read(session, api.LIST_INTERFACES()),
            self._daemon.read(session, api.LIST_FENCE_DEVICES()),
            self._daemon.history(session, limit=6, about=name),
        )
        content = node_page(summary, node, found, interfaces, devices, changes)
        graphs = tuple[LoadGraph, ...]()
        if node.state not in ABSENT_NODE_STATES:
            with contextlib.suppress(RequestFailed):  # the node has just failed
                graphs = load_graphs(
                    await response_or_none(self._daemon.read(session, api.SHOW_NODE_LOAD(name))) or NodeLoad()
                )
        return self._renderer.show("node.html", session, summary, "nodes", content=content, graphs=graphs)

    async def _changes(self, request: Request, session: str) -> Response:
        asked = request.query_params
        about = asked.get("object", "")
        text, after = asked.get("text", ""), asked.get(CURSOR_PARAMETER, "")
        summary = await self._renderer.summary(session)
        reading = self._daemon.read(
            session, api.LIST_HISTORY(limit=MAX_ROWS_PER_PAGE + 1, object=about, text=text, after=after)
        )
        changes = await (
            history_or_empty(reading) if summary.is_stale else reading
        )  # without a majority, the page says so
        page = changes.changes[:MAX_ROWS_PER_PAGE]  # the extra change shows that there is a next page
        last = str(page[-1].revision) if len(changes.changes) > MAX_ROWS_PER_PAGE else ""
        return self._renderer.show(
            "changes.html",
            session,
            summary,
            "changes",
            content=tuple(change_entry(summary.clock, change) for change in page),
            total=changes.total,
            about=about,
            text=text,
            links=page_links("/changes", asked.multi_items(), last),
        )

    async def _networks(self, request: Request, session: str) -> Response:
        summary, paths = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.LIST_PATHS())
        )
        content = networks_page(summary, paths, request.query_params)
        return self._renderer.show("networks.html", session, summary, "networks", content=content)

    async def _quorum(self, request: Request, session: str) -> Response:
        without = request.query_params.getlist("without")
        summary, found = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.SHOW_QUORUM())
        )
        asked = (
            await self._daemon.read(session, api.CHECK_QUORUM_WITHOUT(without=",".join(without))) if without else None
        )
        return self._renderer.show("quorum.html", session, summary, "quorum", content=quorum_page(found, asked))

    async def _incidents(self, request: Request, session: str) -> Response:
        del request
        return self._renderer.show("incidents.html", session, await self._renderer.summary(session), "incidents")

    async def _incident(self, request: Request, session: str) -> Response:
        return await self._change_pages.incident(request, session, {})

    async def _incident_report(self, request: Request, session: str) -> Response:
        name = request.path_params["id"]
        found = await self._daemon.read(session, api.SHOW_INCIDENT(name))
        headers = {"content-disposition": f'attachment; filename="incident-{quote(name)}.txt"'}
        return PlainTextResponse("\n".join(plain_lines(incident_text(found))) + "\n", headers=headers)

    async def _past_change(self, request: Request, session: str) -> Response:
        summary, found = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.SHOW_CHANGE(request.path_params["id"]))
        )
        return self._renderer.show(
            "past-change.html",
            session,
            summary,
            "changes",
            content=found,
            values=value_changes(found.objects),
            undo=undo_path(summary, found),
        )

    async def _follow(self, request: Request, session: str) -> Response:
        del request
        await self._daemon.read(session, api.WHO_AM_I())
        return StreamingResponse(self._live.follow(session, self._status.record_change), media_type="text/event-stream")

    async def _more(self, request: Request, session: str) -> Response:
        del request
        return self._renderer.show("more.html", session, await self._renderer.summary(session), "more")

    async def _keys(self, request: Request, session: str) -> Response:
        del request
        return self._renderer.show("keys.html", session, await self._renderer.summary(session), "more")


async def _read_log(
    daemon: DaemonClient, session: str, resource: ResourceView, lines: int = MAX_LOG_PAGE_LINES
) -> ResourceLog:
    """Return a resource's newest log lines. May raise RequestFailed."""
    return await daemon.read(session, api.READ_RESOURCE_LOG(resource.full_name, limit=lines))


async def _log_tail(
    daemon: DaemonClient, session: str, summary: ClusterSummary, resource: ResourceView | None
) -> LogExcerpt | None:
    if resource is None or summary.me.role == "viewer":
        return None
    found = None
    with contextlib.suppress(TimeoutError, RequestFailed):
        async with asyncio.timeout(LOG_EXCERPT_TIMEOUT_S):
            found = await _read_log(daemon, session, resource, LOG_EXCERPT_LINES)
    return log_excerpt(summary.clock, resource, found)
