"""The command `quorate events`, which prints recent events or follows new ones."""

from __future__ import annotations

import contextlib

import click

from quorate.cli.session import Session, read_only_command, refuse_options, reject_empty
from quorate.cli.terminal import echo, echo_json
from quorate.client.methods.services import DEFAULT_EVENT_COUNT, earlier_event_id
from quorate.model.base import to_builtins_with_defaults
from quorate.model.problems import Refused, error
from quorate.output.views import event_lines


@click.command()
@click.option("-f", "--follow", is_flag=True, help="Print new events as they happen. Reconnect if necessary.")
@click.option(
    "-n",
    "--limit",
    type=click.IntRange(1, 1000),
    metavar="N",
    help=f"Begin with the last N events. Default: {DEFAULT_EVENT_COUNT}, and none with --follow.",
)
@click.option(
    "--after", default="", callback=reject_empty, metavar="ID", help="Begin after this event. `--json` shows the IDs."
)
@read_only_command
def events(session: Session, follow: bool, limit: int | None, after: str) -> None:
    r"""Print the recent events of the cluster, or follow them.

    A node keeps events in memory, so it has none from before the start of its daemon. For older ones, see `quorate
    incident list` and `quorate history list`. Times are in UTC. With --json, each event is one line.

    \b
    Examples:
      quorate events
      quorate events --follow
    """
    if after:
        refuse_options("with --after", "limit")
        if not after.rpartition("-")[2].isdigit():
            problem = "this is not the ID of an event; --json shows the IDs"
            raise Refused([error("value_form", parameter="--after", problem=problem, command="quorate events")])
    if follow:
        with contextlib.closing(session.cluster.watch()) as stream:
            after = after or earlier_event_id(next(stream).id, limit or 0)  # a new stream begins with its position
    day = ""
    for event in (
        session.cluster.watch(after=after)
        if follow
        else session.cluster.events(limit=limit or DEFAULT_EVENT_COUNT, after=after)
    ):
        if session.as_json:
            echo_json(to_builtins_with_defaults(event))
        else:
            if not follow and event.at[:10] not in {day, ""}:
                echo(day := event.at[:10])
            for line in event_lines(event):
                echo(line)
