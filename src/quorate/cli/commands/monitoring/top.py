"""The command `quorate top`, which shows the cluster in the terminal until the user quits."""

from __future__ import annotations

import os
import sys

import click

from quorate.cli.session import Session, fullscreen_command
from quorate.cli.terminal import use_fixed_width_replacements
from quorate.model.problems import Refused, error
from quorate.schema import api


@click.command()
@fullscreen_command
def top(session: Session) -> None:
    r"""Monitor and manage the cluster in this terminal.

    The first lines say if everything is served, what is at risk, and what changed last. Press `a` to see what can be
    done with the selected node or group. Each change shows its consequences first. A database shows its replicas, and
    each group its log. Press `?` for all keys, and `q` to quit.

    \b
    Example:
      quorate top
    """
    streams = (sys.__stdin__, sys.__stdout__, sys.__stderr__)
    if os.environ.get("TERM", "dumb") == "dumb" or not all(
        stream is not None and stream.isatty() for stream in streams
    ):
        raise Refused([error("terminal_needed")])
    session.call(api.WHO_AM_I())  # without a cluster, fail like any other command
    session.close()
    from quorate.cli.top.app import TopApp

    use_fixed_width_replacements()
    screen = TopApp(session.endpoint)
    screen.run()
    sys.exit(screen.return_code)
