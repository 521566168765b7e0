"""The command `quorate logs`."""

from __future__ import annotations

import time
from datetime import UTC, datetime
from typing import Final

import click

from quorate.cli.completion import ObjectNameType
from quorate.cli.session import DAEMON_RESTART_TIMEOUT_S, Session, print_problem, read_only_command, refuse_options
from quorate.cli.terminal import echo, echo_json
from quorate.model.base import to_builtins_with_defaults
from quorate.model.problems import warning
from quorate.schema import api

LOG_POLL_INTERVAL_S: Final = 1.0
MAX_LOG_LINES: Final = 1000


@click.command()
@click.argument("name", metavar="GROUP|RESOURCE", type=ObjectNameType(api.LIST_RESOURCES))
@click.option("-f", "--follow", is_flag=True, help="Keep printing new lines, also after a failover.")
@click.option(
    "-n",
    "--limit",
    type=click.IntRange(1, MAX_LOG_LINES),
    default=30,
    metavar="N",
    help="Show the last N lines. Default: 30.",
)
@click.option("--runs", is_flag=True, help="List the last runs of a scheduled job instead, newest first.")
@read_only_command
def logs(session: Session, name: str, follow: bool, limit: int, runs: bool) -> None:
    r"""Show the logs of a service or resource, from all nodes.

    A resource's log has the output of its programs, the journal of its systemd unit, and why it failed. For a group,
    the logs of all its resources are merged. GROUP@NODE/RESOURCE selects one instance of a cloned group. Times are in
    UTC.

    \b
    Examples:
      quorate logs web
      quorate logs web/server --follow
      quorate logs proxy@n3/server
      quorate logs --runs nightly-backup
    """
    if runs:
        refuse_options("with --runs", "follow", "limit")
        return session.show(session.call(api.LIST_JOB_RUNS(name)))
    session.retry_for(DAEMON_RESTART_TIMEOUT_S if follow else 0.0)
    found = session.cluster.logs(name, limit=limit)
    if session.as_json and not follow:
        return session.print_json(found)
    if found.unreachable:
        print_problem(warning("log_incomplete", nodes=", ".join(found.unreachable)))
    if not (found.lines or follow):
        finding = "has no log lines on the nodes that responded" if found.unreachable else "has not logged anything"
        echo(f"{name} {finding}")
    while True:
        for line in found.lines:
            if session.as_json:
                echo_json(to_builtins_with_defaults(line))
            else:
                at = datetime.fromtimestamp(line.at_us / 1_000_000, UTC)
                level = "" if line.level == "info" else f"{line.level}: "
                echo(f"{at:%F %T} {line.node}  {level}{line.text}")
        if not follow:
            return None
        time.sleep(LOG_POLL_INTERVAL_S)
        found = session.cluster.logs(name, limit=MAX_LOG_LINES, after=found.after)
