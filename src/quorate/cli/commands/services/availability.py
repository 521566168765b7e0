"""The command `quorate group availability`."""

from __future__ import annotations

import click

from quorate.cli.session import Session, read_only_command, reject_empty
from quorate.output.availability import availability_page
from quorate.schema import api


@click.command()
@click.option(
    "--month",
    default="",
    callback=reject_empty,
    metavar="YEAR-MONTH",
    help="Show this month. Default: the current month.",
)
@read_only_command
def availability(session: Session, month: str) -> None:
    r"""Show each group's uptime in a month.

    The command also shows the causes of all downtime. Time in which a group was stopped on purpose or in maintenance
    does not lower its availability.

    \b
    Example:
      quorate group availability --month 2026-12
    """
    session.show(session.call(api.LIST_AVAILABILITY(month=month)), availability_page)
