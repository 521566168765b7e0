"""Follows the rolling restart of a database, which the cluster carries out."""

import time
from collections.abc import Callable
from typing import Final

from quorate.client.changes import send_keyed_change
from quorate.client.connection import Connection
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.objects import ReplicationView

POLL_TIMEOUT_S: Final = 3.0


async def restart_replicas(
    connection: Connection, group: str, reason: str, timeout_s: float, on_progress: Callable[[Problem], None]
) -> ChangeResponse:
    """Begin a rolling restart, and wait until it has ended, or until one step has taken `timeout_s` seconds.

    `on_progress` gets each new warning, and each new step as a warning. Raise Refused if a step is not possible.
    """
    request, changed = await send_keyed_change(connection, api.RESTART_REPLICAS(group), {"reason": reason, "wait_s": 0})
    told, step, end_s = set[Problem](), None, 0.0
    while True:
        waits_for = changed.problems if changed.outcome == "pending" else ()
        for problem in (one for one in (*changed.warnings, *waits_for) if one not in told):
            told.add(problem)
            on_progress(problem)
        if waits_for and waits_for[0] != step:
            step, end_s = waits_for[0], time.monotonic() + timeout_s
        if not waits_for or (left_s := end_s - time.monotonic()) <= 0:
            return replace(changed, warnings=())
        following = request.with_query(follow=changed.id, wait_s=min(left_s, POLL_TIMEOUT_S))
        changed = await connection.send(following, retry_for_s=left_s)


async def fetch_replicas(connection: Connection, group: str) -> ReplicationView:
    """Return the replicas of a group. Raise Refused if it has none."""
    found = (await connection.send(api.SHOW_GROUP(group))).replication
    if found is None:
        raise Refused([error("nothing_replicated", where="group", group=group)])
    return found
