"""The command `quorate cluster restore`, which restores the configuration from a backup."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.secret_files import passphrase_options, read_backup_key
from quorate.cli.session import Session, parse_pairs, print_problem, read_only_command, reject_empty
from quorate.cli.terminal import echo
from quorate.client.backups import read_valid_backup, without_unused_entries
from quorate.model.backup.restore import RestoreRequest, RestoreResult
from quorate.model.base import decode
from quorate.model.problems import has_errors
from quorate.model.text.formatting import pluralize
from quorate.schema import api

map_node_option = click.option(
    "--map-node",
    "mapped",
    multiple=True,
    metavar="OLD=NEW",
    help="Use node NEW wherever the backup names node OLD. Repeat the option for more nodes.",
)


@click.command("restore")
@click.argument("file", type=click.Path(path_type=Path))
@click.option("--dry-run", "preview", is_flag=True, help="Only show what the restore would add, change and remove.")
@click.option("--yes", is_flag=True, help="Confirm the restore. This is needed while other nodes are up.")
@click.option("--force", is_flag=True, help="Stop the groups that change, if they are online. Includes --yes.")
@click.option(
    "--as-they-were",
    "restore_group_states",
    is_flag=True,
    help="Bring each group online or offline, as it was at the time of the backup. By default, groups that change "
    "stay offline.",
)
@click.option(
    "--rebuild",
    is_flag=True,
    help="This new cluster replaces a lost one. Nothing starts until `quorate node confirm-off --old-cluster`.",
)
@click.option(
    "--request", "is_request", is_flag=True, hidden=True, help="Read a whole request as JSON from standard input."
)
@map_node_option
@click.option(
    "--correct",
    "corrections",
    multiple=True,
    metavar="PLACE=VALUE",
    help="Replace a value of the backup that is refused. The error names its PLACE. `PLACE=` restores the default.",
)
@click.option(
    "--skip",
    callback=reject_empty,
    multiple=True,
    metavar="KIND/NAME",
    help="Leave this object as it is in the cluster, for example group/web. Repeat the option for more objects.",
)
@passphrase_options
@click.option(
    "--reason",
    default="",
    metavar="TEXT",
    help="Record this reason for the restore. `quorate history list` shows the reason.",
)
@read_only_command
def restore(
    session: Session,
    file: Path,
    preview: bool,
    yes: bool,
    force: bool,
    restore_group_states: bool,
    rebuild: bool,
    is_request: bool,
    mapped: tuple[str, ...],
    corrections: tuple[str, ...],
    skip: tuple[str, ...],
    pass_phrase_file: str | None,
    ask: bool,
    reason: str,
) -> None:
    r"""Restore the configuration of the cluster from a backup.

    Groups, resources, names and properties become what they were in the backup. Objects that are not in the backup are
    removed. Nodes and votes do not change, and groups stay on their nodes.

    Groups that change must be offline, and stay offline afterwards. Other groups keep running. Secrets keep their
    current values if they are not in the backup, or if you do not give the passphrase of the backup.

    \b
    Examples:
      quorate cluster restore /var/backups/alpha.tar --dry-run
      quorate cluster restore /var/backups/alpha.tar --yes
    """
    if is_request:  # from `cluster create --from`: the archive and its key must not touch a disk or a command line
        given = decode(sys.stdin.buffer.read(), RestoreRequest, "standard input")
        return _print(session, session.call(api.RESTORE_BACKUP(body=given, reason=reason)))
    backup = read_valid_backup(file)
    request = RestoreRequest(
        archive=without_unused_entries(backup),
        key=read_backup_key(backup, pass_phrase_file, ask=ask),
        preview=preview,
        confirmed=yes,
        force=force,
        restore_group_states=restore_group_states,
        map_nodes=parse_pairs("--map-node", mapped),
        corrections=parse_pairs("--correct", corrections),
        skip=skip,
        rebuild=rebuild,
    )
    answer = session.call(api.RESTORE_BACKUP(body=request, reason=reason))
    return _print(session, answer)


def _print(session: Session, answer: RestoreResult) -> None:
    if session.as_json:
        session.print_json(answer)
    else:
        for problem in answer.problems:
            print_problem(problem)
        for item in answer.items:
            echo(f"{item.action:8} {item.kind:9} {item.name}" + (f"  ({item.detail})" if item.detail else ""))
        summary = f"backup of {answer.cluster} at revision {answer.revision}, made {answer.at}"
        if answer.preview:
            echo(f"{summary}: {pluralize(len(answer.items), 'object')} would change; nothing was changed")
        elif answer.items:
            echo(
                f"{summary}: restored, {pluralize(len(answer.items), 'object')} "
                f"in {pluralize(answer.parts, 'transaction')}"
            )
        else:
            echo(f"{summary}: no change needed")
    sys.exit(ExitStatus.REFUSED if answer.preview and has_errors(answer.problems) else ExitStatus.OK)
