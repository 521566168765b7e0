"""The command `quorate what-if`, which predicts the effects of failures."""

from __future__ import annotations

from typing import Final

import click

from quorate.cli.completion import ObjectNameType
from quorate.cli.session import Session, get_selected_flag, read_only_command, refuse_options, require_argument
from quorate.schema import api

NAMED_LOSSES: Final = {
    "node_loss": api.PREVIEW_NODE_LOSS,
    "site_loss": api.PREVIEW_SITE_LOSS,
    "domain_loss": api.PREVIEW_DOMAIN_LOSS,
}


@click.command("what-if")
@click.argument("names", nargs=-1, metavar="[NAME]...", type=ObjectNameType(api.LIST_NODES))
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
    loss = get_selected_flag(**losses)
    if loss in NAMED_LOSSES:
        return session.show(session.call(NAMED_LOSSES[loss](",".join(require_argument(names or None, "NAME")))))
    refuse_options("without --node-loss, --site-loss or --domain-loss", "names")
    session.show(session.call(api.PREVIEW_QUORUM_LOSS()) if loss else session.call(api.FORECAST()))
