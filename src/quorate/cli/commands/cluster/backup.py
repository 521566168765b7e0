"""The command `quorate cluster backup`.

Every node keeps a snapshot of the cluster database (`node.tasks.database.store_snapshot`), which is readable
without a running cluster.
"""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from quorate.adapters.backup_files import check_backup_target, write_backup
from quorate.adapters.encryption import new_scrypt_parameters
from quorate.cli.secret_files import passphrase_options, read_passphrase
from quorate.cli.session import Session, print_problem, read_only_command, refuse_options, reject_empty
from quorate.cli.terminal import echo, print_page
from quorate.client.backups import derive_key, read_valid_backup
from quorate.model.backup.archive import BackupManifest, BackupRequest
from quorate.model.problems import Refused, error, has_errors, quote_name, warning
from quorate.model.text.formatting import pluralize
from quorate.node.config.paths import FilePaths
from quorate.output.page import Page, Section, Table
from quorate.runtime import file_status
from quorate.schema import api

if TYPE_CHECKING:
    from quorate.control.backup.store_snapshot import SnapshotView


@click.command("backup")
@click.option(
    "--to",
    "target",
    callback=reject_empty,
    metavar="DIR|FILE",
    help="Write the backup to this file, or to a new file in this directory.",
)
@click.option("--check", "checked", metavar="FILE", help="Check if this backup is complete and can be restored.")
@click.option(
    "--show-snapshot",
    is_flag=True,
    help="Show this node's snapshot of the cluster database, and its age. This works even if the cluster is down.",
)
@click.option("--file", "path", metavar="FILE", help="With --show-snapshot: show this snapshot or backup instead.")
@passphrase_options
@click.option(
    "--reason",
    default="",
    metavar="TEXT",
    help="Record this reason for the backup. `quorate history list` shows the reason.",
)
@read_only_command
def backup(
    session: Session,
    target: str | None,
    checked: str | None,
    show_snapshot: bool,
    path: str | None,
    pass_phrase_file: str | None,
    ask: bool,
    reason: str,
) -> None:
    r"""Back up the cluster database, or check or show a backup.

    Specify --to, --check or --show-snapshot. The backup is one file on this machine. It also contains the saved files
    of resources (checkpoints). Passwords and other secrets are included only if you give a passphrase.

    Groups keep running during the backup. An existing file is replaced. Keep the backup secret, because it contains the
    whole configuration.

    \b
    Examples:
      quorate cluster backup --to /var/backups/alpha.tar --passphrase
      quorate cluster backup --check /var/backups/alpha.tar
      quorate cluster backup --show-snapshot
    """
    if show_snapshot:
        refuse_options("with --show-snapshot", "target", "checked", "pass_phrase_file", "ask", "reason", "endpoint")
        _show_snapshot(session, path)
        return
    refuse_options("without --show-snapshot", "path")
    if (target is None) == (checked is None):
        raise Refused([error("backup_action_form")])
    if checked is not None:
        refuse_options("with --check", "pass_phrase_file", "ask", "reason")
        _check(session, Path(checked))
    elif target is not None:
        form, passphrase = new_scrypt_parameters(), read_passphrase(pass_phrase_file, ask=ask, new=True)
        key = "" if passphrase is None else derive_key(passphrase, form)
        _write(session, target, BackupRequest(passphrase=form, key=key) if key else BackupRequest(), reason)


def _write(session: Session, target: str, request: BackupRequest, reason: str) -> None:
    target_path = Path(target)
    problems = check_backup_target(target_path / "x" if target.endswith("/") else target_path)
    if problems:
        raise Refused(problems)
    answer = session.call(api.TAKE_BACKUP(body=request, reason=reason))
    path = write_backup(target_path, answer.manifest, answer.archive)
    if session.as_json:
        return session.print_json({"path": str(path), "manifest": answer.manifest})
    manifest = answer.manifest
    echo(
        f"{path}: backup of cluster {manifest.cluster_name} at revision {manifest.revision},"
        f" {pluralize(manifest.entries, 'key')}"
    )
    _print_secrets(manifest)


def _check(session: Session, path: Path) -> None:
    from quorate.control.backup.restore_checks import validate_backup
    from quorate.node.daemon.resource_types import InstalledTypes

    backup = read_valid_backup(path)
    problems = validate_backup(backup, InstalledTypes())
    if has_errors(problems):
        raise Refused(problems)
    manifest = backup.manifest
    if session.as_json:
        return session.print_json(manifest)
    for problem in problems:
        print_problem(problem)
    echo(
        f"{path}: complete and undamaged backup of cluster {manifest.cluster_name} ({manifest.cluster_id}),"
        f" {pluralize(manifest.entries, 'key')} at revision {manifest.revision}, made {manifest.at} on {manifest.node}"
    )
    _print_secrets(manifest)


def _print_secrets(manifest: BackupManifest) -> None:
    if manifest.missing_secrets:
        echo(f"secrets that are not in the backup: {', '.join(manifest.missing_secrets)}")
    elif manifest.passphrase is not None:
        echo("to restore the secrets of this backup, you need its passphrase")


def _show_snapshot(session: Session, path: str | None) -> None:
    from quorate.control.backup.store_snapshot import summarize_snapshot

    copy_path = Path(path) if path is not None else FilePaths.from_environment().store_snapshot
    if path is None and not file_status.exists(copy_path):
        raise Refused([error("snapshot_missing", where=str(copy_path), file=copy_path)])
    found = read_valid_backup(copy_path)
    shown = summarize_snapshot(found, _age_s(found.manifest.at, copy_path))
    if session.as_json:
        return session.print_json(shown)
    _print_snapshot(shown)


def _age_s(at: str, copy_path: Path) -> float:
    try:
        return (datetime.now(UTC) - datetime.fromisoformat(at)).total_seconds()
    except (ValueError, TypeError, OverflowError) as problem:
        raise Refused(
            [error("snapshot_time_damaged", where=str(copy_path), file=copy_path, time=quote_name(at))]
        ) from problem


def _print_snapshot(shown: SnapshotView) -> None:
    facts = (
        ("cluster", f"{shown.cluster} ({shown.cluster_id})"),
        ("as of", f"revision {shown.revision}, read by {shown.written_by} at {shown.at}"),
        ("age", f"{_format_age(shown.age_s)}; later changes are missing"),
        ("coordinator", f"{shown.coordinator or 'none'}, epoch {shown.epoch}"),
    )
    nodes = tuple(
        (node.name, str(node.number), node.state, str(node.votes), ", ".join(node.addresses.values()))
        for node in shown.nodes
    )
    groups = tuple((group.name, group.owner, group.desired_state, ", ".join(group.resources)) for group in shown.groups)
    print_page(
        Page(
            (
                Section(details=facts),
                Section("Nodes", table=Table(("node", "number", "state at that time", "votes", "addresses"), nodes)),
                Section("Groups", table=Table(("group", "owner at that time", "desired", "resources"), groups)),
            )
        )
    )
    if shown.unreadable:
        print_problem(warning("records_unreadable", records=pluralize(len(shown.unreadable), "record"), source="copy"))


def _format_age(seconds: float) -> str:
    if seconds < 0:
        return "unknown, because the copy has a time in the future: one of the clocks is wrong"
    for unit, size in (("days", 86_400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {unit}"
    return f"{seconds:.0f} s"
