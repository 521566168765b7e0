"""Runs PostgreSQL jobs, such as a backup or restore, on a node and shows their progress."""

from __future__ import annotations

import shlex
from functools import partial
from typing import Final, NoReturn

from quorate.cli.prompts import prompt
from quorate.cli.session import Session, print_problem
from quorate.cli.terminal import echo
from quorate.client.methods import databases
from quorate.client.methods.databases import new_job_id
from quorate.client.modes import run_blocking
from quorate.model.problems import Problem, Refused, error, has_errors, warning
from quorate.model.resources.database_jobs import (
    DatabaseJobRequest,
    DatabaseJobStatus,
)
from quorate.schema import api
from quorate.schema.groups import AdoptionRequest

DATA_NOT_REPLACED_MESSAGE: Final = "the data are not adopted yet, and the node keeps trying; `quorate status` says why"


def fetch_group_owner(session: Session, group: str) -> str:
    """Return the name of the node that owns a group. Raise Refused if no node does."""
    return run_blocking(databases.fetch_owner(session.connection, group))


def run_job(session: Session, node: str, request: DatabaseJobRequest) -> DatabaseJobStatus:
    """Run a PostgreSQL job on a node, and poll until it has finished. Raise Refused if it fails."""
    return run_blocking(databases.run_job(session.connection, node, request, partial(_show_progress, session)))


def archive_current_wal(session: Session, group: str, *, is_needed: bool) -> DatabaseJobStatus:
    """Make the PostgreSQL primary archive its current WAL, so that a restore gets all commits. May raise Refused."""
    show = partial(_show_progress, session)
    return run_blocking(databases.archive_current_wal(session.connection, group, is_needed=is_needed, progress=show))


def _show_progress(session: Session, text: str) -> None:
    if not session.as_json:
        echo(text, err=True)


def confirm_data_replacement(group: str, node: str, directory: str) -> None:
    """Ask the user to confirm replacing all replicas with one node's data. Raise Refused if declined."""
    echo(f"The data in {directory} on {node} will replace the data of group {group} on all nodes.", err=True)
    if prompt("To go on, type the name of the group", "--yes") != group:
        raise Refused([error("adoption_not_confirmed", group=group)])


def require_node_can_be_primary(session: Session, group: str, node: str) -> None:
    """Raise Refused if a dry run shows that the database group could not restart with `node` as primary."""
    lasting = list[Problem]()
    for request in (api.ADOPT_DATA(group, body=AdoptionRequest(node=node)), api.START_GROUP(group)):
        try:
            session.change(request, dry_run=True)
        except Refused as refusal:
            lasting += (one for one in refusal.problems if one.code not in {"adoption_while_running", "owner_cannot"})
    if has_errors(lasting):
        raise Refused(lasting)


def authoritative_data_commands(group: str, node: str, directory: str, done: int = 0) -> str:
    """Return the CLI commands that switch a database to the data in `directory`. Omit the first `done` commands."""
    steps = (
        ("group", "stop", group, "--wait"),
        ("replica", "adopt", group, "--node", node, "--directory", directory),
        ("group", "start", group),
    )
    return ", then ".join(shlex.join(("quorate", *words)) for words in steps[done:])


def restart_with_restored_data(session: Session, group: str, node: str, directory: str) -> NoReturn:
    """Restart a database group with the restored data in `directory`, and exit.

    If interrupted, print the commands that remain to be run.
    """
    require_node_can_be_primary(session, group, node)  # the restore can have taken hours
    job = DatabaseJobRequest(group=group, id=new_job_id(), action="inspect", directory=directory, will_adopt=True)
    run_job(session, node, job)
    session.wait_s, body = session.timeout_s, AdoptionRequest(node=node, directory=directory)
    try:
        session.change(api.STOP_GROUP(group))  # the adoption is refused if the stop has failed
        changed = session.change(api.ADOPT_DATA(group, body=body))
        if changed.outcome == "failed":
            session.finish(changed, "", failed=DATA_NOT_REPLACED_MESSAGE)
        changed = session.change(api.START_GROUP(group))  # the start waits for an adoption in progress
    except BaseException:
        is_adopted = False
        try:  # an interrupted request may still have taken effect
            is_adopted = any(directory in one.record.detail for one in session.call(api.LIST_HISTORY()).changes)
        finally:
            commands = authoritative_data_commands(group, node, directory, 2 if is_adopted else 0)
            print_problem(warning("restore_not_finished", group=group, commands=commands))
        raise
    session.finish(changed, "online with the restored data")
