"""The command `quorate events`, which prints events as they happen."""

from __future__ import annotations

import click

from quorate.cli.session import Session, not_empty, reads
from quorate.cli.terminal import say, say_json


@click.command()
@click.option(
    "--follow", is_flag=True, help="If the connection is lost, connect again, and continue after the last event."
)
@click.option(
    "--after",
    default="",
    callback=not_empty,
    metavar="ID",
    help="Begin with the first event after the event with this ID. `--json` shows the IDs. Default: only new events.",
)
@reads
def events(session: Session, follow: bool, after: str) -> None:
    r"""Print events of the cluster as they happen.

    Press Ctrl+C to end the command. With --json, each event is one line. Without --follow, the command also ends if the
    connection is lost.

    \b
    Example:
      quorate events --follow
    """
    from quorate.model.base import with_all_fields
    from quorate.output.views import event_lines

    new_events = session.cluster.watch(after=after, reconnects=follow)
    if not after:
        next(new_events, None)  # says only that the watch has begun
    for event in new_events:
        if session.as_json:
            say_json(with_all_fields(event))
        else:
            for line in event_lines(event):
                say(line)
