"""The commands `quorate postgresql`, for backups and restores."""

from __future__ import annotations

import secrets
import shlex
from datetime import datetime

import click

from quorate.cli.session import Session, changes, not_empty, reads
from quorate.cli.terminal import print_page, say


@click.group()
def postgresql() -> None:
    """Back up and restore a PostgreSQL database.

    The property `backup_options` of the database names the repository of pgBackRest.
    """


@postgresql.command()
@click.argument("group", metavar="GROUP")
@click.option("--full", is_flag=True, help="Copy all files, and not only those that have changed.")
@reads
def backup(session: Session, group: str, full: bool) -> None:
    r"""Make a backup now, and wait until it is complete.

    The backup goes on if you interrupt the command.

    \b
    Example:
      quorate postgresql backup db --full
    """
    from quorate.cli.database_jobs import owner_of, run_job
    from quorate.model.resources.database_jobs import DatabaseJobRequest

    request = DatabaseJobRequest(group=group, id=secrets.token_hex(4), action="backup", is_full=full)
    job = run_job(session, owner_of(session, group), request)
    if session.as_json:
        return session.print_json(job)
    say(f"{group}: backup {job.backups[-1].name} is complete")


@postgresql.command()
@click.argument("group", metavar="GROUP")
@reads
def backups(session: Session, group: str) -> None:
    r"""List the backups of a database.

    \b
    Example:
      quorate postgresql backups db
    """
    from quorate.cli.database_jobs import owner_of, run_job
    from quorate.model.resources.database_jobs import DatabaseJobRequest
    from quorate.output.page import Page, Section, Table

    request = DatabaseJobRequest(group=group, id=secrets.token_hex(4), action="list")
    job = run_job(session, owner_of(session, group), request)
    if session.as_json:
        return session.print_json(job)
    rows = tuple(
        (one.name, one.kind, _time_text(one.ended_s), one.version, str(one.timeline), f"{one.size_bytes >> 20} MiB")
        for one in job.backups
    )
    print_page(Page((Section(table=Table(("backup", "kind", "ended", "version", "timeline", "database"), rows)),)))


def _time_text(time_s: float) -> str:
    return datetime.fromtimestamp(time_s).astimezone().isoformat(" ", "seconds")


def _read_time(text: str) -> float:
    try:
        time_s = datetime.fromisoformat(text).timestamp()
    except (ValueError, OverflowError):
        time_s = 0.0
    if time_s <= 0:
        from quorate.model.problems import Refused, error

        problem = "give a date and a time, such as '2026-12-24 18:30:00+01:00'"
        raise Refused(
            [error("value_form", parameter="--to-time", problem=problem, command="quorate postgresql restore")]
        )
    return time_s


@postgresql.command()
@click.argument("group", metavar="GROUP")
@click.option(
    "--to-time",
    "time_s",
    type=_read_time,
    metavar="TIME",
    help="Restore the commits up to this time, such as '2026-12-24 18:30:00'. Default zone: that of this machine.",
)
@click.option(
    "--to-name",
    "name",
    default="",
    callback=not_empty,
    metavar="NAME",
    help="Restore the commits up to this name of pg_create_restore_point.",
)
@click.option(
    "--backup",
    "first",
    default="",
    callback=not_empty,
    metavar="NAME",
    help="Begin with this backup. Default: the newest one before the time.",
)
@click.option(
    "--timeline",
    type=click.IntRange(1, 0xFFFFFFFF),
    metavar="NUMBER",
    help="Follow this timeline, to get commits that an earlier restore has dropped. Default: the newest one.",
)
@click.option(
    "--node", default="", callback=not_empty, metavar="NODE", help="Restore on this node. Default: the group's owner."
)
@click.option("--folder-only", is_flag=True, help="Only make the new folder. The database keeps its data.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@changes
def restore(
    session: Session,
    group: str,
    *,
    time_s: float | None,
    name: str,
    first: str,
    timeline: int | None,
    node: str,
    folder_only: bool,
    yes: bool,
) -> None:
    r"""Restore a database to a point in time.

    One node restores into a new folder, while the database keeps running. Then the command asks you, stops the group,
    and starts it with the restored data. This node keeps its present data, and all other replicas get a new copy.

    Without a target, it restores the whole archive. The command always waits, even without --wait.

    \b
    Example:
      quorate postgresql restore db --to-time '2026-12-24 18:30:00' --reason "orders were deleted"
    """
    from quorate.cli.database_jobs import confirm_adoption, owner_of, require_adoptable, run_job, use_restored
    from quorate.cli.session import refuse_options
    from quorate.model.resources.database_jobs import DatabaseJobRequest, RestoreTarget

    if time_s:
        refuse_options("with --to-time", "name")
    target = RestoreTarget(time_s=time_s or 0.0, name=name, backup=first, timeline=timeline or 0)
    node = node or owner_of(session, group)
    if not folder_only:
        require_adoptable(session, group, node)
    request = DatabaseJobRequest(
        group=group, id=secrets.token_hex(4), action="plan" if session.preview else "restore", target=target
    )
    job = run_job(session, node, request)
    if session.as_json and (session.preview or folder_only):
        return session.print_json(job)
    if (found := job.found) is None:
        say(f"{node} would restore backup {job.backups[0].name} and its archive into a new folder.")
        return None if folder_only else say(f"Group {group} would then stop, and start on {node} with these data.")
    if not session.as_json:
        say(f"{node} has restored backup {found.backup} and its archive into {found.folder}")
        for words, commit_s in (("last commit", found.last_commit_s), ("first dropped commit", found.next_commit_s)):
            if commit_s:
                say(f"The {words} is from {_time_text(commit_s)}.")
    steps = ", then ".join(
        shlex.join(("quorate", *words))
        for words in (
            ("group", "stop", group, "--wait"),
            ("replica", "adopt", group, "--node", node, "--folder", found.folder),
            ("group", "start", group),
        )
    )
    if folder_only or not yes:
        say(f"To use these data later, run: {steps}", err=True)
    if not folder_only:
        if not yes:
            confirm_adoption(group, node, found.folder)
        use_restored(session, group, node, found.folder, steps)
