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
from quorate.client.rolling_restart import restart_replicas
from quorate.model.problems import Problem, Refused, warning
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
    """Let the cluster restart each standby and then switch over, and wait. Raise Refused if a step is not possible."""
    if session.preview:
        return session.change(api.RESTART_REPLICAS(group))
    steps = list[Problem]()

    def show(problem: Problem) -> None:
        if problem.code == "restart_unfinished":
            steps.append(problem)
            echo_progress_line(problem.what.partition(", at ")[2])
        elif problem.code == "replica_request_continues":
            echo_progress_line(f"  {problem.what}")
        else:
            print_problem(problem)

    try:
        return run_blocking(restart_replicas(session.connection, group, session.reason, session.timeout_s, show))
    except KeyboardInterrupt:
        unknown = warning("restart_unfinished", group=group, step="its first step, if it has begun", id="ID")
        print_problem(steps[-1] if steps else unknown)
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
