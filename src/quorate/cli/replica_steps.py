"""Restart or rebuild replicas from the command line, with progress."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from functools import partial
from typing import Final, Literal

from quorate.cli.other_machines import say_step
from quorate.cli.session import Session, print_problem
from quorate.client.errors import CallFailed
from quorate.model.base import replace
from quorate.model.problems import Refused, error
from quorate.model.shown_text import listed, readable
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import MoveRequest, ReplicaChoice
from quorate.schema.objects import GroupView, ReplicationView

PROGRESS_S: Final = 3.0
POLL_S: Final = 0.25
_ON_THE_WAY: Final = ("answered", "silent", "catching_up")


def replicas_of(session: Session, group: str) -> ReplicationView:
    """Return the replicas of a group. Raise Refused if it has none."""
    found = session.fetch(GroupView, "groups", group).replication
    if found is None:
        raise Refused([error("nothing_replicated", where="group", group=group)])
    return found


def change_replica(session: Session, group: str, node: str, verb: Literal["restart", "rebuild"]) -> ChangeResponse:
    """Restart or rebuild one replica. If that fails, the answer says why."""
    request = partial(session.change, "POST", "groups", group, f"{verb}-replica", body=ReplicaChoice(node=node))
    changed = asyncio.run(_with_progress(request, Session(as_json=False, endpoint=session.endpoint), group, node))
    if changed.outcome != "failed":
        return changed
    state = _state(replicas_of(session, group), node)
    return replace(
        changed, problems=(*changed.problems, error("replica_not_back", group=group, node=node, state=state))
    )


def restart_all(session: Session, group: str) -> ChangeResponse:
    """Restart each replica, and then move the primary. Return the answer to the last step. Raise Refused."""
    found = replicas_of(session, group)
    primary = next((one.node for one in found.replicas if one.role == "primary"), "")
    others = [one.node for one in found.replicas if one.node != primary and one.role != "node_down"]
    if unfit := [one.node for one in found.replicas if one.node in others and one.role == "incomplete"]:
        raise Refused([error("replica_not_there", where="group", group=group, node=listed(unfit))])
    move = MoveRequest()
    planned = session.change("POST", "groups", group, "move", body=move, preview=True)  # refuses before any restart
    for node in others:
        asked = session.change("POST", "groups", group, "restart-replica", body=ReplicaChoice(node=node), preview=True)
        if asked.warnings:  # commits will wait; that is the same for each replica
            print_problem(asked.warnings[0])
            break
    if session.preview:
        say_step(f"the replicas on {listed(others)} would restart, one after the other; then:")
        return planned
    session.wait_s = session.timeout_s
    for node in others:
        say_step(f"restarting the replica on {node}")
        if (changed := change_replica(session, group, node, "restart")).outcome != "done":
            return changed
    say_step(f"moving the primary away from {primary}, which restarts as a replica")
    changed = session.change("POST", "groups", group, "move", body=move)
    # A replica can lower a limit such as max_connections only after the primary has done so.
    for one in _when_all_follow(session, group).replicas if changed.outcome == "done" else ():
        if changed.outcome == "done" and one.pending and one.role in {"complete", "asynchronous"}:
            say_step(f"restarting the replica on {one.node} again, because it could not lower a limit before")
            changed = change_replica(session, group, one.node, "restart")
    return changed


def _when_all_follow(session: Session, group: str) -> ReplicationView:
    """Return the replicas as soon as none of them is on its way to the new primary, or when the time is over."""
    deadline_s = time.monotonic() + session.timeout_s
    while True:
        found = replicas_of(session, group)
        if time.monotonic() >= deadline_s or all(one.role not in _ON_THE_WAY for one in found.replicas):
            return found
        time.sleep(POLL_S)


def _state(found: ReplicationView, node: str) -> str:
    states = (f"{readable(one.role)}: {one.detail}" for one in found.replicas if one.node.casefold() == node.casefold())
    return next(states, "unknown").removesuffix(": ")


async def _with_progress(request: Callable[[], ChangeResponse], own: Session, group: str, node: str) -> ChangeResponse:
    """Print each new state of the replica while the request waits. `own` is a second session, for the questions."""
    waiting, said = start_task(in_thread(request), "change of a replica", raises=Exception), "complete"
    with contextlib.closing(own):
        while not (await asyncio.wait({waiting}, timeout=PROGRESS_S))[0]:
            with contextlib.suppress(CallFailed, Refused):
                if (state := _state(await in_thread(replicas_of, own, group), node)) != said:
                    say_step(f"  {node}: {(said := state)}")
    return waiting.result()
