"""The commands `quorate network` and `quorate interface`, for networks and network interfaces."""

from __future__ import annotations

import click

from quorate.cli.noun import Noun
from quorate.cli.property_values import change_properties
from quorate.cli.session import Session, changes, reads
from quorate.model.topology import ROLES


@click.group(cls=Noun)
def network() -> None:
    """Show and change the networks of the cluster."""


@click.group(cls=Noun)
def interface() -> None:
    """Show and describe the network interfaces of the nodes."""


@network.command("list")
@reads
def list_networks(session: Session) -> None:
    r"""List all networks with their states.

    \b
    Example:
      quorate network list
    """
    from quorate.schema.objects import NetworkList

    session.show(session.fetch(NetworkList, "networks"))


@network.command()
@click.argument("name", metavar="NETWORK")
@reads
def show(session: Session, name: str) -> None:
    r"""Show one network with its interfaces.

    \b
    Example:
      quorate network show a
    """
    from quorate.schema.objects import NetworkView

    session.show(session.fetch(NetworkView, "networks", name))


@network.command("set")
@click.argument("name", metavar="NETWORK")
@click.option(
    "--role",
    type=click.Choice((*ROLES, *map(str, range(len(ROLES))))),
    default=None,
    metavar=f"[{'|'.join(ROLES)}]",
    help="Use the network for traffic between nodes (cluster), for clients (client), for both (both), or not at all "
    "(none).",
)
@click.option(
    "--metric",
    default=None,
    metavar="NUMBER",
    help="Set the priority of the network for traffic between nodes. The network with the lowest number is used first.",
)
@click.option(
    "--auto-metric",
    type=click.Choice(("yes", "no", "true", "false", "1", "0"), case_sensitive=False),
    default=None,
    metavar="[yes|no]",
    help="Let the cluster choose the metric (yes), or use the number that somebody has set (no).",
)
@click.option("--description", default=None, metavar="TEXT", help="Set a comment about the network, for people.")
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the network by its name, for example role=cluster. `NAME=` restores the default.",
)
@changes
def set_network(session: Session, /, name: str, properties: tuple[str, ...], **common: str | None) -> None:
    r"""Change the role, metric or description of a network.

    The change takes effect at once on all nodes. Groups keep running. The command is refused if the nodes would lose
    their last working network, or if clients could no longer reach the address of a resource.

    \b
    Example:
      quorate network set a --role cluster
    """
    given = [*properties, *(f"{option}={value}" for option, value in common.items() if value is not None)]
    change_properties(session, "network", "--set", given, "networks", name)


@network.command()
@click.argument("name", metavar="NETWORK")
@click.argument("new_name", metavar="NEW_NAME")
@changes
def rename(session: Session, name: str, new_name: str) -> None:
    r"""Rename a network.

    Groups keep running.

    \b
    Example:
      quorate network rename a backbone
    """
    session.rename(new_name, "networks", name)


@network.command()
@reads
def matrix(session: Session) -> None:
    r"""Show which nodes receive each other's heartbeats, on each network.

    The output also shows round-trip times and lost heartbeats.

    \b
    Example:
      quorate network matrix
    """
    from quorate.schema.networks import PathMatrix

    session.show(session.fetch(PathMatrix, "paths"))


@interface.command("list")
@reads
def list_interfaces(session: Session) -> None:
    r"""List the network interfaces of all nodes.

    \b
    Example:
      quorate interface list
    """
    from quorate.schema.objects import InterfaceList

    session.show(session.fetch(InterfaceList, "interfaces"))


@interface.command("show")
@click.argument("name", metavar="INTERFACE")
@reads
def show_interface(session: Session, name: str) -> None:
    r"""Show one network interface.

    `quorate interface list` shows the names.

    \b
    Example:
      quorate interface show "node1 - eth0"
    """
    from quorate.schema.objects import InterfaceView

    session.show(session.fetch(InterfaceView, "interfaces", name))


@interface.command("set")
@click.argument("name", metavar="INTERFACE")
@click.option("--description", default=None, metavar="TEXT", help="Set a comment about the interface, for people.")
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the interface by its name. Only `description` can be set. `NAME=` restores the default.",
)
@changes
def set_interface(session: Session, name: str, description: str | None, properties: tuple[str, ...]) -> None:
    r"""Change the description of a network interface.

    The nodes detect all other properties of their interfaces. `quorate interface list` shows the names.

    \b
    Example:
      quorate interface set "node1 - eth0" --description "port 7 of switch 2"
    """
    given = [*properties, *([f"description={description}"] if description is not None else [])]
    change_properties(session, "interface", "--set", given, "interfaces", name)
