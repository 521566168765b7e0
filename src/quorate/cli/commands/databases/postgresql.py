"""The commands `quorate postgresql`, for backups and restores."""

from __future__ import annotations

from datetime import datetime

import click

from quorate.cli.database_jobs import (
    archive_current_wal,
    authoritative_data_commands,
    confirm_data_replacement,
    fetch_group_owner,
    require_node_can_be_primary,
    restart_with_restored_data,
    run_job,
)
from quorate.cli.prompts import prompt
from quorate.cli.session import (
    Session,
    get_selected_flag,
    modifying_command,
    print_problem,
    read_only_command,
    refuse_options,
    reject_empty,
)
from quorate.cli.terminal import echo, print_page
from quorate.client.methods.databases import new_job_id
from quorate.model.base import replace
from quorate.model.problems import Refused, error, warning
from quorate.model.resources.database_jobs import DatabaseJobRequest, DatabaseJobStatus, RestoreTarget
from quorate.output.page import Page, Section, Table


@click.group()
def postgresql() -> None:
    """Back up and restore a PostgreSQL database.

    The property `backup_options` of the database names the repository of pgBackRest.
    """


@postgresql.command()
@click.argument("group", metavar="GROUP")
@click.option("--full", is_flag=True, help="Take a full backup: copy all files, not only those that have changed.")
@click.option("--list", "lists", is_flag=True, help="List the existing backups instead.")
@click.option("--verify", is_flag=True, help="Prove instead that the newest backup can be restored.")
@click.option("--take-repository", is_flag=True, help="Make the database the writer of its backup repository instead.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation of --take-repository.")
@read_only_command
def backup(
    session: Session, group: str, full: bool, lists: bool, verify: bool, take_repository: bool, yes: bool
) -> None:
    r"""Take a backup now, or list or verify the backups.

    The command waits until the backup is complete. The backup continues if you interrupt the command.

    --verify restores the newest backup with all commits into a scratch directory. It starts this copy without a network
    or archiving, reads all tables, and deletes it. The property `verify_schedule` does the same on a schedule.

    Use --take-repository when a restored database replaces the original, and never after a rehearsal. The previous
    writer can then only read the repository.

    \b
    Examples:
      quorate postgresql backup db --full
      quorate postgresql backup --verify db
    """
    get_selected_flag(lists=lists, full=full, verify=verify, take_repository=take_repository)
    if not take_repository:
        refuse_options("without --take-repository", "yes")
    node = fetch_group_owner(session, group)
    if take_repository and not yes:
        effect = f"The previous writer will make no more backups, and those of group {group} will expire its old ones"
        if prompt(f"{effect}. To go on, type the name of the group", "--yes") != group:
            raise Refused([error("repository_not_confirmed", group=group)])
    request = DatabaseJobRequest(
        group=group,
        id=new_job_id(),
        action="list" if lists else "verify" if verify else "take" if take_repository else "backup",
        is_full=full,
    )
    job = run_job(session, node, request)
    if session.as_json:
        session.print_json(job)
    elif lists:
        rows = tuple(
            (one.name, one.kind, _time_text(one.ended_s), one.version, str(one.timeline), f"{one.size_bytes >> 20} MiB")
            for one in job.backups
        )
        print_page(Page((Section(table=Table(("backup", "kind", "ended", "version", "timeline", "database"), rows)),)))
    elif verify:
        echo(f"{group}: backup {job.backups[0].name} is verified, with all commits up to {_time_text(job.archived_s)}")
    elif take_repository:
        echo(f"{group}: writes to the repository; its newest backup is {job.backups[-1].name}")
    else:
        echo(f"{group}: backup {job.backups[-1].name} is complete")


def _time_text(time_s: float) -> str:
    return datetime.fromtimestamp(time_s).astimezone().isoformat(" ", "seconds")


def _parse_time(text: str) -> float:
    try:
        time_s = datetime.fromisoformat(text).timestamp()
    except ValueError, OverflowError:
        time_s = 0.0
    if time_s <= 0:
        problem = "give a date and a time, such as '2026-12-24 18:30:00+01:00'"
        raise Refused(
            [error("value_form", parameter="--to-time", problem=problem, command="quorate postgresql restore")]
        )
    return time_s


def _print_recovery_target(target: RestoreTarget, plan: DatabaseJobStatus, archived_s: float) -> None:
    """Print where the restore will end. `archived_s` is when the primary archived its last commits, or 0."""
    if target.name:
        echo(f"The restore ends at the restore point {target.name}.")
    elif target.time_s:
        echo(f"The restore ends at {_time_text(target.time_s)}.")
    elif plan.is_previous_database:
        echo(f"The restore ends with the archive of the previous database, of PostgreSQL {plan.backups[0].version}.")
    elif archived_s and target.is_newest:
        echo(f"The restore has all commits up to {_time_text(archived_s)}. Later ones can be missing.")
    else:
        last = _time_text(plan.archived_s or plan.backups[0].ended_s)
        echo(f"The restore ends with the archive, which got its last WAL at {last}. It lacks all unarchived commits.")


@postgresql.command()
@click.argument("group", metavar="GROUP")
@click.option(
    "--to-time",
    "time_s",
    type=_parse_time,
    metavar="TIME",
    help="Restore the commits up to this time, such as '2026-12-24 18:30:00'. Default zone: that of this machine.",
)
@click.option(
    "--to-name",
    "name",
    default="",
    callback=reject_empty,
    metavar="NAME",
    help="Restore the commits up to this name of pg_create_restore_point.",
)
@click.option(
    "--backup",
    "first",
    default="",
    callback=reject_empty,
    metavar="NAME",
    help="Begin with this backup. Default: the newest one before the time.",
)
@click.option(
    "--timeline",
    type=click.IntRange(1, 0xFFFFFFFF),
    metavar="NUMBER",
    help="Follow this timeline, to get commits that an earlier restore has dropped. Default: the group's own.",
)
@click.option(
    "--node",
    default="",
    callback=reject_empty,
    metavar="NODE",
    help="Restore on this node. Default: the group's owner.",
)
@click.option(
    "--directory-only", "folder_only", is_flag=True, help="Only create the new directory. The database keeps its data."
)
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@modifying_command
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

    One node restores into a new directory, while the database keeps running. Then the command asks you, stops the
    group, and starts it with the restored data. This node keeps its current data, and all other replicas are rebuilt
    from a base backup.

    Without a target, it restores all commits: a running primary first archives them. The command always waits, even
    without --wait.

    \b
    Example:
      quorate postgresql restore db --to-time '2026-12-24 18:30:00' --reason "orders were deleted"
    """
    if time_s:
        refuse_options("with --to-time", "name")
    target = RestoreTarget(time_s=time_s or 0.0, name=name, backup=first, timeline=timeline or 0)
    node = node or fetch_group_owner(session, group)
    if not folder_only:
        require_node_can_be_primary(session, group, node)
    request = DatabaseJobRequest(group=group, id=new_job_id(), action="plan", target=target, will_adopt=not folder_only)
    archived = (
        DatabaseJobStatus()
        if session.preview
        else archive_current_wal(session, group, is_needed=target.is_newest and not folder_only)
    )
    job = run_job(session, node, request)
    if not session.as_json:
        _print_recovery_target(target, job, archived.archived_s)
    for why in job.warnings:
        print_problem(warning("restore_needs_care", why=why))
    if not session.preview:
        must_reach = archived.reached if target.is_newest else 0
        request = replace(request, id=new_job_id(), action="restore", must_reach=must_reach)
        try:
            job = run_job(session, node, request)
        except KeyboardInterrupt:
            echo(
                f"The database is unchanged. {node} finishes *.restored-{request.id}; delete that directory.", err=True
            )
            raise
    if session.as_json and (session.preview or folder_only):
        return session.print_json(job)
    if (found := job.found) is None:
        echo("A running primary would first archive its newest commits.")
        echo(f"{node} would restore backup {job.backups[0].name} and its archive into a new directory.")
        return None if folder_only else echo(f"Group {group} would then stop, and start on {node} with these data.")
    if not session.as_json:
        echo(f"{node} has restored backup {found.backup} and its archive into {found.directory}")
        for words, commit_s in (("last commit", found.last_commit_s), ("first dropped commit", found.next_commit_s)):
            if commit_s:
                echo(f"The {words} is from {_time_text(commit_s)}.")
    if folder_only or not yes:
        echo(f"To use these data later, run: {authoritative_data_commands(group, node, found.directory)}", err=True)
    if not folder_only:
        if not yes:
            confirm_data_replacement(group, node, found.directory)
        restart_with_restored_data(session, group, node, found.directory)
