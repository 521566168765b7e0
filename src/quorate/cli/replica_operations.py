"""Restarts or rebuilds database replicas, and shows the progress."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from functools import partial
from shlex import quote
from typing import Final, Literal

from quorate.cli.remote_hosts import echo_progress_line
from quorate.cli.session import Session, print_problem
from quorate.client.errors import CallFailed
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.text.formatting import join_names
from quorate.output.replicas import replica_state_label
from quorate.runtime.threads import in_thread, start_thread
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import MoveRequest, ReplicaActionRequest
from quorate.schema.objects import ReplicationView

PROGRESS_PRINT_INTERVAL_S: Final = 3.0
POLL_INTERVAL_S: Final = 0.25
_TRANSITIONAL_ROLES: Final = ("answered", "silent", "catching_up")
_SWITCHOVER: Final = ""
"""The switchover in a list of rolling restart steps. Every other step is the name of a node."""


def fetch_replicas(session: Session, group: str) -> ReplicationView:
    """Return the replicas of a group. Raise Refused if it has none."""
    found = session.call(api.SHOW_GROUP(group)).replication
    if found is None:
        raise Refused([error("nothing_replicated", where="group", group=group)])
    return found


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
    found = fetch_replicas(session, group)
    primary = next((one.node for one in found.replicas if one.role == "primary"), "")
    others = [one.node for one in found.replicas if one.node != primary and one.role != "node_down"]
    if stalled := [one for one in found.replicas if one.role == "stalled"]:
        raise Refused(
            [error("restart_with_stalled_replica", group=group, node=one.node, why=one.detail) for one in stalled]
        )
    # Preview all steps first, so that a refusal comes before any restart.
    asked = [
        session.change(api.RESTART_REPLICA(group, body=ReplicaActionRequest(node=node)), dry_run=True)
        for node in others
    ]
    planned = session.change(api.MOVE_GROUP(group, body=MoveRequest()), dry_run=True)
    for problem in dict.fromkeys(problem for one in asked for problem in one.warnings):
        print_problem(problem)
    if session.preview:
        echo_progress_line(f"the replicas on {join_names(others)} would restart, one after the other; then:")
        return planned
    session.wait_s = session.timeout_s
    steps = [*others, _SWITCHOVER]
    try:
        changed = _take_steps(session, group, primary, steps)
    except KeyboardInterrupt:
        print_problem(_unfinished_steps_warning(group, steps))
        raise
    if changed.outcome != "pending":
        return changed
    return replace(changed, problems=(*changed.problems, _unfinished_steps_warning(group, steps)))


def _take_steps(session: Session, group: str, primary: str, steps: list[str]) -> ChangeResponse:
    """Run the steps of a rolling restart until one does not complete. Return the last response."""
    again = ""
    while True:
        if steps[0] == _SWITCHOVER:
            echo_progress_line(f"moving the primary away from {primary}, which restarts as a replica")
            changed = session.change(api.MOVE_GROUP(group, body=MoveRequest()))
            # A replica can lower a limit such as max_connections only after the primary has done so.
            replicas = _wait_for_replicas(session, group).replicas if changed.outcome == "done" else ()
            steps += [one.node for one in replicas if one.pending and one.role in {"complete", "asynchronous"}]
            again = " again, because it could not lower a limit before"
        else:
            echo_progress_line(f"restarting the replica on {steps[0]}{again}")
            changed = restart_or_rebuild_replica(session, group, steps[0], "restart")
        if changed.outcome != "done" or len(steps) == 1:
            return changed
        del steps[0]


def _unfinished_steps_warning(group: str, steps: list[str]) -> Problem:
    name, (current, *later) = quote(group), steps
    commands = [
        f"quorate group move {name} --wait"
        if step == _SWITCHOVER
        else f"quorate replica restart {name} --node {step} --wait"
        for step in later
    ]
    advice = (
        f"wait until it has ended: quorate replica list {name}",
        *(f"then run: {command}" for command in commands),
        "then see if a replica still needs a restart: quorate status",
    )
    step = "move of the primary" if current == _SWITCHOVER else f"restart of the replica on {current}"
    return warning("restart_unfinished", group=group, step=step, steps="; ".join(advice))


def _wait_for_replicas(session: Session, group: str) -> ReplicationView:
    deadline_s = time.monotonic() + session.timeout_s
    while True:
        found = fetch_replicas(session, group)
        if time.monotonic() >= deadline_s or all(one.role not in _TRANSITIONAL_ROLES for one in found.replicas):
            return found
        time.sleep(POLL_INTERVAL_S)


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
                if (state := _state(await in_thread(fetch_replicas, own, group), node)) != said:
                    echo_progress_line(f"  {node}: {(said := state)}")
    return waiting.result()
