"""Run a job of a database on one node, and show its progress."""

from __future__ import annotations

import secrets
import shlex
import time
from typing import Final, NoReturn

from quorate.cli.questions import ask
from quorate.cli.session import Session, print_problem
from quorate.cli.terminal import say
from quorate.model.problems import Problem, Refused, error, has_errors, warning
from quorate.model.resources.database_jobs import DATABASE_TYPE, NO_BACKUPS, DatabaseJob, DatabaseJobRequest
from quorate.schema.groups import AdoptionRequest
from quorate.schema.history import PastChanges
from quorate.schema.objects import GroupView

LONGEST_PAUSE_S: Final = 2.0
NOT_ADOPTED: Final = "the data are not adopted yet, and the node keeps trying; `quorate status` says why"


def owner_of(session: Session, group: str) -> str:
    """Return the name of the node that owns a group."""
    return session.fetch(GroupView, "groups", group).owner


def run_job(session: Session, node: str, request: DatabaseJobRequest) -> DatabaseJob:
    """Return the result of a job, however long it takes. Raise Refused if it fails."""
    shown, pause_s = "", 0.05
    while not (
        job := session.cluster.request(DatabaseJob, "POST", "nodes", node, "database-job", body=request)
    ).is_done:
        if job.progress != shown and not session.as_json:
            say(f"{node}: {(shown := job.progress)}", err=True)
        time.sleep(pause_s := min(pause_s * 1.5, LONGEST_PAUSE_S))
    return job


def archive_commits(session: Session, group: str, *, is_needed: bool) -> DatabaseJob:
    """Let the primary archive all its commits. If that `is_needed`, raise Refused if a running primary cannot."""
    found = session.fetch(GroupView, "groups", group)
    try:
        return run_job(session, found.owner, DatabaseJobRequest(group=group, id=secrets.token_hex(4), action="archive"))
    except Refused as refusal:
        if NO_BACKUPS in refusal.problems[0].what:
            raise
        if is_needed and any(one.type == DATABASE_TYPE and one.state == "online" for one in found.resources):
            raise Refused([error("commits_not_archived", group=group, why=refusal.problems[0].what)]) from None
        return DatabaseJob()


def confirm_adoption(group: str, node: str, directory: str) -> None:
    """Ask before data are replaced. Raise Refused unless the user agrees."""
    say(f"The data in {directory} on {node} will replace the data of group {group} on all nodes.", err=True)
    if ask("To go on, type the name of the group", "--yes") != group:
        raise Refused([error("adoption_not_confirmed", group=group)])


def require_adoptable(session: Session, group: str, node: str) -> None:
    """Raise Refused if the group could not adopt the data of this node and start, even after it has stopped."""
    lasting = list[Problem]()
    for verb, body in (("adopt", AdoptionRequest(node=node)), ("start", None)):
        try:
            session.change("POST", "groups", group, verb, body=body, preview=True)
        except Refused as refusal:
            lasting += (one for one in refusal.problems if one.code not in {"adoption_while_running", "owner_cannot"})
    if has_errors(lasting):
        raise Refused(lasting)


def adoption_commands(group: str, node: str, directory: str, done: int = 0) -> str:
    """Return the commands that start a group with the data in a directory, without the first `done` ones."""
    steps = (
        ("group", "stop", group, "--wait"),
        ("replica", "adopt", group, "--node", node, "--directory", directory),
        ("group", "start", group),
    )
    return ", then ".join(shlex.join(("quorate", *words)) for words in steps[done:])


def use_restored(session: Session, group: str, node: str, directory: str) -> NoReturn:
    """Restart the group with the data in the directory. After an interruption, name the remaining commands."""
    require_adoptable(session, group, node)  # the restore can have taken hours
    job = DatabaseJobRequest(group=group, id=secrets.token_hex(4), action="inspect", folder=directory, will_adopt=True)
    run_job(session, node, job)
    session.wait_s, body = session.timeout_s, AdoptionRequest(node=node, folder=directory)
    try:
        session.change("POST", "groups", group, "stop")  # the adoption is refused if that has not worked
        changed = session.change("POST", "groups", group, "adopt", body=body)
        if changed.outcome == "failed":
            session.finish(changed, "", failed=NOT_ADOPTED)
        changed = session.change("POST", "groups", group, "start")  # the group waits for an adoption that goes on
    except BaseException:
        is_adopted = False
        try:  # an interrupted request can have made its change
            is_adopted = any(directory in one.record.detail for one in session.fetch(PastChanges, "history").changes)
        finally:
            commands = adoption_commands(group, node, directory, 2 if is_adopted else 0)
            print_problem(warning("restore_not_finished", group=group, commands=commands))
        raise
    session.finish(changed, "online with the restored data")
