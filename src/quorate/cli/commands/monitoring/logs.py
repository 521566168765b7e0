"""The command `quorate logs`."""

from __future__ import annotations

import time
from datetime import UTC, datetime
from typing import Final

import click

from quorate.cli.session import SERVICE_RESTART_S, Session, print_problem, reads
from quorate.cli.terminal import say, say_json

FOLLOW_INTERVAL_S: Final = 1.0
MOST_LINES: Final = 1000


@click.command()
@click.argument("name", metavar="RESOURCE")
@click.option("-f", "--follow", is_flag=True, help="Keep printing new lines, also after a failover.")
@click.option(
    "-n",
    "--limit",
    type=click.IntRange(1, MOST_LINES),
    default=30,
    metavar="N",
    help="Show the last N lines. Default: 30.",
)
@reads
def logs(session: Session, name: str, follow: bool, limit: int) -> None:
    r"""Show the log of a resource, from all nodes.

    The log has what its programs print, the journal of its systemd unit, and why it failed. Times are in UTC.

    \b
    Examples:
      quorate logs web/server
      quorate logs web/server --follow
    """
    from quorate.model.base import with_all_fields
    from quorate.model.problems import warning
    from quorate.schema.support import ResourceLog

    session.patience_s = SERVICE_RESTART_S if follow else 0.0
    found = session.fetch(ResourceLog, "resources", name, "log", query={"limit": str(limit)})
    if session.as_json and not follow:
        return session.print_json(found)
    if found.silent:
        print_problem(warning("log_incomplete", nodes=", ".join(found.silent)))
    if not (found.lines or follow):
        say(f"{name} has not logged anything")
    while True:
        for line in found.lines:
            if session.as_json:
                say_json(with_all_fields(line))
            else:
                at = datetime.fromtimestamp(line.at_us / 1_000_000, UTC)
                level = "" if line.level == "info" else f"{line.level}: "
                say(f"{at:%F %T} {line.node}  {level}{line.text}")
        if not follow:
            return None
        time.sleep(FOLLOW_INTERVAL_S)
        query = {"limit": str(MOST_LINES), "after": found.after}
        found = session.fetch(ResourceLog, "resources", name, "log", query=query)
