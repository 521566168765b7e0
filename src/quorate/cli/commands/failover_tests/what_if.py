"""The command `quorate what-if`, which predicts the effects of failures."""

from __future__ import annotations

import click

from quorate.cli.completion import ObjectNameType
from quorate.cli.session import Session, get_selected_flag, read_only_command, refuse_options, require_argument
from quorate.client.connection import FORECAST_TIMEOUT_S
from quorate.schema.previews import Forecast, Preview


@click.command("what-if")
@click.argument("names", nargs=-1, metavar="[NAME]...", type=ObjectNameType("nodes"))
@click.option("--node-loss", is_flag=True, help="Assume that the named nodes fail at the same time.")
@click.option("--site-loss", is_flag=True, help="Assume that all nodes of the named site fail.")
@click.option("--domain-loss", is_flag=True, help="Assume that all nodes of the named rack, chassis or site fail.")
@click.option("--quorum-loss", is_flag=True, help="Assume that the quorum storage or witness fails.")
@read_only_command
def what_if(session: Session, /, names: tuple[str, ...], **losses: bool) -> None:
    r"""Show what would happen after a failure.

    Without options, the output covers each single failure: of a node, site, rack or chassis, and of the quorum storage
    or witness. The command changes nothing. To see the effects of a command, add --dry-run to it.

    \b
    Examples:
      quorate what-if
      quorate what-if --node-loss node1 node2
      quorate what-if --site-loss berlin
    """
    loss = get_selected_flag(**losses).replace("_", "-")
    if loss not in {"", "quorum-loss"}:
        return show_failure_preview(session, loss, ",".join(require_argument(names or None, "NAME")))
    refuse_options("without --node-loss, --site-loss or --domain-loss", "names")
    if loss:
        return show_failure_preview(session, loss)
    session.show(session.cluster.fetch(Forecast, "forecast", timeout_s=FORECAST_TIMEOUT_S))


def show_failure_preview(session: Session, *path: str) -> None:
    """Print the predicted effects of a failure. `path` is the API route after `/v1/what-if`."""
    session.show(session.cluster.fetch(Preview, "what-if", *path, timeout_s=FORECAST_TIMEOUT_S))
