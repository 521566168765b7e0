"""Renders the console's pages in their shared layout."""

from __future__ import annotations

import asyncio
import datetime as dt

from starlette.responses import HTMLResponse, Response

from quorate.model.text.formatting import capitalize_sentence, format_duration_ms, humanize_identifier, join_names
from quorate.output.cluster_summary import MAX_VOTERS_DRAWN_AS_DOTS, ClusterSummary, summarize
from quorate.output.possible_actions import possible_actions
from quorate.output.readiness import finding_text
from quorate.output.replicas import backups_text, replica_state_label
from quorate.output.times import DisplayClock, month_name
from quorate.schema import api
from quorate.schema.changes import OperationList
from quorate.schema.previews import Forecast
from quorate.web import drawing
from quorate.web.daemon_client import DaemonClient
from quorate.web.pages.configuration import line_of
from quorate.web.pages.dialog import without_forbidden_links
from quorate.web.pages.groups import replica_actions
from quorate.web.pages.nodes import update_progress
from quorate.web.pages.operations import page_results
from quorate.web.pages.remedies import parse_remedy
from quorate.web.results import FlashMessageStore
from quorate.web.security import csrf_token
from quorate.web.status_cache import StatusCache
from quorate.web.templating import create_environment
from quorate.web.view_cache import ViewCache


class Renderer:
    """Renders the console's Jinja templates to HTML responses."""

    def __init__(
        self, daemon: DaemonClient, views: ViewCache, status_cache: StatusCache, results: FlashMessageStore
    ) -> None:
        self._daemon, self._views, self._status_cache, self._results = daemon, views, status_cache, results
        self._operations: OperationList | None = None
        """The operations as of the latest summary. They are the same for all users."""
        self._templates = create_environment()
        self._templates.filters["join_names"] = join_names
        self._templates.filters["capitalize_first"] = capitalize_sentence
        self._templates.filters |= {"sentence": _sentence, "line_of": line_of}
        self._templates.filters["finding_text"] = finding_text
        self._templates.filters["backups_text"] = backups_text
        self._templates.filters["replica_state_label"] = replica_state_label
        self._templates.filters |= {"readable": humanize_identifier, "seconds": format_duration_ms, "month": month_name}
        self._templates.globals.update(
            state_icon=drawing.state_icon,
            icon=drawing.icon,
            role_icon=drawing.role_icon,
            voter_dots=drawing.draw_voter_dots,
            tree=drawing.draw_dependency_graph,
            phase_bar=drawing.draw_timeline_bar,
            remedy_of=parse_remedy,
            possible_actions=possible_actions,
            replica_actions=replica_actions,
            update_progress=update_progress,
            area_graph=drawing.draw_area_graph,
            MAX_DOTS=MAX_VOTERS_DRAWN_AS_DOTS,
        )

    async def summary(self, session: str) -> ClusterSummary:
        """Return the cluster summary that every page shows. May raise RequestFailed."""
        me = await self._daemon.read(session, api.WHO_AM_I())  # the daemon authorizes the session
        status, forecast, incidents, self._operations = await asyncio.gather(
            self._status_cache.read(session, me),
            self._views.read_if_ready(session, me, api.FORECAST()),
            self._views.read(session, me, api.LIST_INCIDENTS()),
            self._views.read(session, me, api.LIST_OPERATIONS()),
        )
        clock = DisplayClock(dt.datetime.now(dt.UTC), str(status.properties.get("time_zone") or ""))
        return summarize(status, me, forecast or Forecast(as_of=status.as_of, losses=()), incidents, clock)

    def show(self, template: str, session: str, summary: ClusterSummary, section: str, /, **values: object) -> Response:
        """Render a page in the layout. `section` is its menu section."""
        assert self._operations is not None, "a summary was read"
        token, results = csrf_token(session), page_results(self._results.get(session), self._operations, summary.clock)
        page = self._templates.get_template(template).render(
            summary=summary, section=section, csrf_token=token, results=results, **values
        )
        return HTMLResponse(without_forbidden_links(page, summary.me.role))

    def render(self, template: str, status: int, /, **values: object) -> Response:
        """Render a page without the layout."""
        return HTMLResponse(self._templates.get_template(template).render(**values), status)


def _sentence(text: str) -> str:
    return capitalize_sentence(text) + ("." if text and not text.endswith((".", "?")) else "")
