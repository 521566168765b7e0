"""Run a job of a database on one node, and show its progress."""

from __future__ import annotations

import time
from typing import Final

from quorate.cli.questions import ask
from quorate.cli.session import Session
from quorate.cli.terminal import say
from quorate.model.problems import Refused, error
from quorate.model.resources.database_jobs import DatabaseJob, DatabaseJobRequest
from quorate.schema.objects import GroupView

LONGEST_PAUSE_S: Final = 2.0


def owner_of(session: Session, group: str) -> str:
    """Return the name of the node that owns a group."""
    return session.fetch(GroupView, "groups", group).owner


def run_job(session: Session, node: str, request: DatabaseJobRequest) -> DatabaseJob:
    """Return the result of a job, however long it takes. Raise Refused if it fails."""
    shown, pause_s = "", 0.05
    while not (job := session.cluster.ask(DatabaseJob, "POST", "nodes", node, "database-job", body=request)).is_done:
        if job.progress != shown and not session.as_json:
            say(f"{node}: {(shown := job.progress)}", err=True)
        time.sleep(pause_s := min(pause_s * 1.5, LONGEST_PAUSE_S))
    return job


def confirm_adoption(group: str, node: str, folder: str) -> None:
    """Ask before data are replaced. Raise Refused unless the user agrees."""
    say(f"The data in {folder} on {node} will replace the data of group {group} on all nodes.", err=True)
    if ask("To go on, type the name of the group", "--yes") != group:
        raise Refused([error("adoption_not_confirmed", group=group)])
