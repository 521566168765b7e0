"""Restarts or rebuilds database replicas, and shows the progress."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from functools import partial
from typing import Final, Literal

from quorate.cli.remote_hosts import echo_progress_line
from quorate.cli.session import Session, print_problem
from quorate.client.errors import CallFailed
from quorate.client.modes import run_blocking
from quorate.client.rolling_restart import plan_rolling_restart
from quorate.model.problems import Refused
from quorate.model.text.formatting import join_names
from quorate.output.replicas import replica_state_label
from quorate.runtime.threads import in_thread, start_thread
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import ReplicaActionRequest
from quorate.schema.objects import ReplicationView

PROGRESS_PRINT_INTERVAL_S: Final = 3.0


def restart_or_rebuild_replica(
    session: Session, group: str, node: str, verb: Literal["restart", "rebuild"]
) -> ChangeResponse:
    """Restart or rebuild the replica on one node, printing its progress. Return the cluster's response."""
    operation = api.RESTART_REPLICA if verb == "restart" else api.REBUILD_REPLICA
    request = partial(session.change, operation(group, body=ReplicaActionRequest(node=node)))
    return asyncio.run(_with_progress(request, Session(as_json=False, endpoint=session.endpoint), group, node))


def rolling_restart(session: Session, group: str) -> ChangeResponse:
    """Do a rolling restart: restart each standby, then switch over. Return the last response.

    Raise Refused if a step is not possible.
    """
    plan = run_blocking(plan_rolling_restart(session.connection, group, session.reason))
    for problem in plan.warnings:
        print_problem(problem)
    if session.preview:
        echo_progress_line(f"the replicas on {join_names(plan.steps[:-1])} would restart, one after the other; then:")
        return plan.switchover
    session.wait_s = session.timeout_s

    async def restart(node: str) -> ChangeResponse:
        return restart_or_rebuild_replica(session, group, node, "restart")

    try:
        return run_blocking(plan.run(session.timeout_s, restart, echo_progress_line))
    except KeyboardInterrupt:
        print_problem(plan.unfinished_warning())
        raise


def _state(found: ReplicationView, node: str) -> str:
    states = (
        f"{replica_state_label(one.role)}: {one.detail}"
        for one in found.replicas
        if one.node.casefold() == node.casefold()
    )
    return next(states, "unknown").removesuffix(": ")


async def _with_progress(request: Callable[[], ChangeResponse], own: Session, group: str, node: str) -> ChangeResponse:
    """Run `request` in a thread. Meanwhile, poll the replica over the session `own` and print progress."""
    waiting, said = start_thread(request, daemon=True), "in sync"  # Ctrl-C must not wait for this thread
    with contextlib.closing(own):
        while not (await asyncio.wait({waiting}, timeout=PROGRESS_PRINT_INTERVAL_S))[0]:
            with contextlib.suppress(CallFailed, Refused):
                if (state := _state(await in_thread(lambda: own.cluster.replicas.list(group)), node)) != said:
                    echo_progress_line(f"  {node}: {(said := state)}")
    return waiting.result()
