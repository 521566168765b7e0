"""The command `quorate cluster support-bundle`, which collects diagnostics."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

import click

from quorate.cli.quantities import QuantityType
from quorate.cli.session import Session, read_only_command, reject_empty
from quorate.cli.terminal import echo, echo_progress
from quorate.client.modes import run_blocking
from quorate.client.support_archive import SupportArchive, now_s


@click.command("support-bundle")
@click.option(
    "--to",
    "target",
    callback=reject_empty,
    metavar="FILE",
    help="Write the archive to this new file, which ends in .tar.gz.",
)
@click.option(
    "--since",
    "since_s",
    type=QuantityType("s", 30 * 86_400),
    default="24h",
    show_default=True,
    help="Collect the logs of this past period.",
)
@click.option(
    "--max-size",
    "limit_mb",
    type=QuantityType("MiB", 1024, minimum=1),
    default="50MiB",
    show_default=True,
    help="Collect at most this much of compressed logs. The oldest lines are left out first.",
)
@read_only_command
def support_bundle(session: Session, target: str | None, since_s: int, limit_mb: int) -> None:
    r"""Archive the logs, states and settings of all nodes.

    The archive also has a timeline with the lines of all nodes, corrected for clock skew. Passwords, tokens and private
    keys of the cluster are removed. README.txt in the archive lists the content.

    \b
    Example:
      quorate cluster support-bundle --since 2h
    """
    path = Path(target or f"quorate-support-{datetime.now().astimezone():%Y%m%d-%H%M%S}.tar.gz")
    archive = SupportArchive(session.connection, limit_mb << 20, now_s() - since_s, echo_progress)
    run_blocking(archive.create(path))
    if session.as_json:
        return session.print_json({"path": str(path), "missing": archive.missing, "files": sorted(archive.files)})
    for line in archive.missing:
        echo(f"missing: {line}", err=True)
    echo(f"{path}: {archive.summary()}")
