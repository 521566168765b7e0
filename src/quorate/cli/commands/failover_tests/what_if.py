"""The commands `quorate what-if` and `quorate forecast`, which show what would happen."""

from __future__ import annotations

import click

from quorate.cli.session import Session, not_empty, reads


@click.group("what-if")
def what_if() -> None:
    """Show what would happen if nodes failed or were drained.

    The commands change nothing.
    """


@what_if.command("node-loss")
@click.argument("nodes", nargs=-1, required=True, metavar="NODE...")
@reads
def node_loss(session: Session, nodes: tuple[str, ...]) -> None:
    r"""Show what would happen if nodes failed now.

    If you give several nodes, the answer assumes that they fail at the same time. The command changes nothing.

    \b
    Example:
      quorate what-if node-loss node1 node2
    """
    show_loss(session, "node-loss", ",".join(nodes))


@what_if.command("quorum-loss")
@reads
def quorum_loss(session: Session) -> None:
    r"""Show what would happen without the quorum storage or witness.

    The answer assumes that the quorum storage or witness fails now. The command changes nothing.

    \b
    Example:
      quorate what-if quorum-loss
    """
    show_loss(session, "quorum-loss")


@what_if.command("site-loss")
@click.argument("site", metavar="SITE")
@reads
def site_loss(session: Session, site: str) -> None:
    r"""Show what would happen if all nodes of a site failed now.

    The command changes nothing. `quorate node set NODE site=NAME` sets the site of a node.

    \b
    Example:
      quorate what-if site-loss berlin
    """
    show_loss(session, "site-loss", site)


@what_if.command("domain-loss")
@click.argument("name", metavar="NAME")
@reads
def domain_loss(session: Session, name: str) -> None:
    r"""Show what would happen without a rack or chassis.

    The answer assumes that all its nodes fail now. NAME can also be a site. The command changes nothing.
    `quorate fault-domain list` shows the names.

    \b
    Example:
      quorate what-if domain-loss rack4
    """
    show_loss(session, "domain-loss", name)


@what_if.command()
@click.argument("node", metavar="NODE")
@click.option(
    "--to",
    "target",
    default="",
    callback=not_empty,
    metavar="NODE",
    help="Assume that all groups move to this node. By default, the cluster chooses the best node for each group.",
)
@reads
def drain(session: Session, node: str, target: str) -> None:
    r"""Show what would happen if you drained a node now.

    The command changes nothing. `quorate node drain` drains the node.

    \b
    Example:
      quorate what-if drain node1
    """
    from quorate.schema.nodes import DrainRequest

    session.finish(
        session.change("POST", "nodes", node, "drain", body=DrainRequest(target=target), preview=True), "drained"
    )


def show_loss(session: Session, *path: str) -> None:
    """Print what would happen after a failure. `path` is the route after `/v1/what-if`."""
    from quorate.client.connection import FORECAST_LIMIT_S
    from quorate.schema.previews import Preview

    session.show(session.cluster.fetch(Preview, "what-if", *path, answer_limit_s=FORECAST_LIMIT_S))


@click.command()
@reads
def forecast(session: Session) -> None:
    r"""Show what would happen after each possible failure.

    The answer covers the failure of each node, of each site, rack and chassis, and of the quorum storage or witness.
    The command changes nothing.

    \b
    Example:
      quorate forecast
    """
    from quorate.client.connection import FORECAST_LIMIT_S
    from quorate.schema.previews import Forecast

    session.show(session.cluster.fetch(Forecast, "forecast", answer_limit_s=FORECAST_LIMIT_S))
