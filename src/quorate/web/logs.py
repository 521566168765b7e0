"""Fetches a resource's log from the nodes."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final
from urllib.parse import quote

from quorate.output.cluster_summary import ClusterSummary
from quorate.schema.objects import ResourceView
from quorate.schema.support import ResourceLog
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.pages.problem_panel import LogExcerpt, log_excerpt

TAIL_LINES: Final = 5
TAIL_TIMEOUT_S: Final = 2.0
"""Timeout for fetching the log excerpt that is embedded in a page. A slow node must not delay the page."""
MAX_LINES: Final = 200


async def read_log(daemon: DaemonClient, session: str, resource: ResourceView, lines: int = MAX_LINES) -> ResourceLog:
    """Return a resource's newest log lines. Raises RequestFailed."""
    path = f"/v1/resources/{quote(resource.full_name, safe='')}/log"
    return await daemon.read(session, path, ResourceLog, limit=str(lines))


async def log_tail(
    daemon: DaemonClient, session: str, summary: ClusterSummary, resource: ResourceView | None
) -> LogExcerpt | None:
    """Return the last log lines of `resource`, or None if it is None or the user only has the viewer role."""
    if resource is None or summary.me.role == "viewer":
        return None
    found = None
    with contextlib.suppress(TimeoutError, RequestFailed):
        async with asyncio.timeout(TAIL_TIMEOUT_S):
            found = await read_log(daemon, session, resource, TAIL_LINES)
    return log_excerpt(summary.clock, resource, found)
