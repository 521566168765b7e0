"""The pages under Settings: object settings, users and fence devices."""

from __future__ import annotations

import asyncio
from urllib.parse import quote

from starlette.requests import Request
from starlette.responses import Response

from quorate.model.base import Value
from quorate.schema import api
from quorate.schema.api_operation import ApiRequest
from quorate.web.change_pages import ChangePages
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.pages.settings import setting_row, setting_sections
from quorate.web.renderer import Renderer


class SetupPages:
    """Request handlers of the pages for settings, users and fence devices."""

    def __init__(self, daemon: DaemonClient, renderer: Renderer, change_pages: ChangePages) -> None:
        self._daemon, self._renderer, self._change_pages = daemon, renderer, change_pages

    async def settings(self, request: Request, session: str) -> Response:
        """Show an object's settings. The cluster's page also lists backups and join tokens."""
        summary, (kind, name, found) = await asyncio.gather(
            self._renderer.summary(session), self._change_pages.properties(request, session)
        )
        return self._renderer.show(
            "settings.html",
            session,
            summary,
            {"cluster": "settings", "resource": "groups"}.get(kind, f"{kind}s"),
            sections=setting_sections(kind, found),
            fixed=[setting_row(kind, one) for one in found if one.read_only and one.value not in (None, "", [])],
            kind=kind,
            name=name,
            here=f"/settings/{kind}/{quote(name, safe='') or 'all'}",
            tokens=await self._if_allowed(session, api.LIST_TOKENS()) if kind == "cluster" else None,
        )

    async def users(self, request: Request, session: str) -> Response:
        """Show the users and the active sessions."""
        del request
        summary, users, sessions = await asyncio.gather(
            self._renderer.summary(session),
            self._if_allowed(session, api.LIST_USERS()),
            self._if_allowed(session, api.LIST_SESSIONS()),
        )
        return self._renderer.show("users.html", session, summary, "settings", users=users, sessions=sessions)

    async def fencing(self, request: Request, session: str) -> Response:
        """Show the fence devices."""
        del request
        summary, found = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.LIST_FENCE_DEVICES())
        )
        return self._renderer.show("fencing.html", session, summary, "settings", content=found)

    async def _if_allowed[V: Value](self, session: str, request: ApiRequest[V]) -> V | None:
        try:
            return await self._daemon.read(session, request)
        except RequestFailed:
            return None
