"""The commands `quorate network`, for networks and network interfaces."""

from __future__ import annotations

import click

from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import change_properties
from quorate.cli.session import Session, get_selected_flag, modifying_command, read_only_command, refuse_options
from quorate.model.cluster.topology import NETWORK_ROLES
from quorate.schema import api


@click.group(cls=PropertyCommandGroup)
def network() -> None:
    """Show and change the cluster's networks and network interfaces."""


@network.command("list")
@click.argument("name", metavar="[NETWORK]", required=False)
@click.option("--interfaces", is_flag=True, help="List the network interfaces of all nodes, or show the named one.")
@click.option("--matrix", is_flag=True, help="Show the heartbeats between all nodes, with round-trip times and losses.")
@read_only_command
def list_networks(session: Session, name: str | None, interfaces: bool, matrix: bool) -> None:
    r"""List the networks or interfaces with their states.

    With NETWORK, show its details and its interfaces.

    \b
    Examples:
      quorate network list
      quorate network list a
      quorate network list --interfaces "node1 - eth0"
      quorate network list --matrix
    """
    if get_selected_flag(interfaces=interfaces, matrix=matrix) == "matrix":
        refuse_options("with --matrix", "name")
        session.show(session.call(api.LIST_PATHS()))
    elif name is None:
        session.show(session.call(api.LIST_INTERFACES()) if interfaces else session.call(api.LIST_NETWORKS()))
    elif interfaces:
        session.show(session.call(api.SHOW_INTERFACE(name)))
    else:
        session.show(session.call(api.SHOW_NETWORK(name)))


@network.command("set")
@click.argument("name", metavar="NETWORK")
@click.option(
    "--role",
    type=click.Choice((*NETWORK_ROLES, *map(str, range(len(NETWORK_ROLES))))),
    default=None,
    metavar=f"[{'|'.join(NETWORK_ROLES)}]",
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
    help="Let the cluster choose the metric (yes), or use the number that was set manually (no).",
)
@click.option("--description", default=None, metavar="TEXT", help="Set a description.")
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the network by its name, for example role=cluster. `NAME=` restores the default.",
)
@click.option("--interface", is_flag=True, help="Change the named network interface. It has only a description.")
@modifying_command
def set_network(
    session: Session, /, name: str, interface: bool, properties: tuple[str, ...], **common: str | None
) -> None:
    r"""Change the role, metric or description of a network.

    The change takes effect immediately on all nodes. Groups keep running. The command is refused if the nodes would
    lose their last working network, or if clients could no longer reach the address of a resource.

    \b
    Examples:
      quorate network set a --role cluster
      quorate network set --interface "node1 - eth0" --description "port 7 of switch 2"
    """
    given = [*properties, *(f"{option}={value}" for option, value in common.items() if value is not None)]
    kind = "interface" if interface else "network"
    change_properties(session, kind, "--set", given, name)
