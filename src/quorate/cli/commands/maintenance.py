"""The commands `quorate cluster|node|group|resource maintenance`, which turn maintenance mode on and off."""

from __future__ import annotations

from typing import Final

import click

from quorate.cli.quantities import QuantityType
from quorate.cli.session import Session, modifying_command, refuse_options
from quorate.schema import api
from quorate.schema.api_operation import ApiOperation
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import ClusterMaintenanceRequest, MaintenanceRequest

MESSAGE: Final = "in maintenance; the cluster does not start, restart or move groups automatically"
RESOURCE_MESSAGE: Final = (
    "in maintenance; failed health checks are ignored until maintenance ends or the group leaves the node"
)

DURATION_OPTION = click.option(
    "--for",
    "for_s",
    type=QuantityType("s"),
    default=0,
    help="End the maintenance automatically after this time, for example 90s, 30min, 4h or 2d. Without --for, the "
    "maintenance lasts until you run the command with --off.",
)
OFF_OPTION = click.option("--off", is_flag=True, help="End the maintenance now.")


def set_maintenance(
    session: Session, operation: ApiOperation[MaintenanceRequest, ChangeResponse], name: str, for_s: int, *, off: bool
) -> None:
    """Turn maintenance mode of an object on or off, print the result, and exit."""
    if off:
        refuse_options("with --off", "for_s")
    changed = session.change(operation(name, body=MaintenanceRequest(on=not off, for_s=for_s)))
    session.finish(
        changed,
        "maintenance has ended" if off else RESOURCE_MESSAGE if operation is api.SET_RESOURCE_MAINTENANCE else MESSAGE,
    )


@click.command("maintenance")
@click.argument("name", metavar="GROUP")
@DURATION_OPTION
@OFF_OPTION
@modifying_command
def group_maintenance(session: Session, name: str, for_s: int, off: bool) -> None:
    r"""Begin or end maintenance of a group.

    During maintenance, the cluster does not start, restart or move the group, even if its node fails. Running resources
    are not stopped. To begin maintenance, give a reason with --reason.

    \b
    Examples:
      quorate group maintenance web --reason "index rebuild" --for 2h
      quorate group maintenance web --off
    """
    set_maintenance(session, api.SET_GROUP_MAINTENANCE, name, for_s, off=off)


@click.command("maintenance")
@click.argument("name", metavar="RESOURCE")
@DURATION_OPTION
@OFF_OPTION
@modifying_command
def resource_maintenance(session: Session, name: str, for_s: int, off: bool) -> None:
    r"""Begin or end maintenance of a resource.

    During maintenance, failed health checks of the resource are ignored. The resource must be online. To begin
    maintenance, give a reason with --reason.

    Maintenance also ends if the resource is taken offline, if its group leaves the node, or if the node restarts.

    \b
    Examples:
      quorate resource maintenance site --reason "new release" --for 30m
      quorate resource maintenance site --off
    """
    set_maintenance(session, api.SET_RESOURCE_MAINTENANCE, name, for_s, off=off)


@click.command("maintenance")
@click.argument("name", metavar="NODE")
@DURATION_OPTION
@OFF_OPTION
@modifying_command
def node_maintenance(session: Session, name: str, for_s: int, off: bool) -> None:
    r"""Begin or end maintenance of a node.

    During maintenance, the cluster does not start, restart or move the groups of the node, even if the node fails. No
    other groups come to the node. Running resources are not stopped. To begin maintenance, give a reason with --reason.

    \b
    Examples:
      quorate node maintenance node1 --reason "new disks" --for 2h
      quorate node maintenance node1 --off
    """
    set_maintenance(session, api.SET_NODE_MAINTENANCE, name, for_s, off=off)


@click.command("maintenance")
@DURATION_OPTION
@OFF_OPTION
@click.option(
    "--keep-running",
    is_flag=True,
    help="Keep all groups running even if the nodes lose contact, and fence no node. Use it for work on the network.",
)
@modifying_command
def cluster_maintenance(session: Session, for_s: int, off: bool, keep_running: bool) -> None:
    r"""Begin or end maintenance of the whole cluster.

    During maintenance, the cluster does not start, restart or move any group, even if a node fails. Running resources
    are not stopped. To begin maintenance, give a reason with --reason.

    \b
    Examples:
      quorate cluster maintenance --keep-running --reason "new switch" --for 1h
      quorate cluster maintenance --off
    """
    if off:
        refuse_options("with --off", "for_s", "keep_running")
    if keep_running:
        session.wait_s = session.timeout_s
    request = ClusterMaintenanceRequest(on=not off, for_s=for_s, keep_running=keep_running)
    begun = f"{MESSAGE}. For work on the network, add --keep-running"
    if keep_running:
        begun = "in maintenance; groups keep running without a majority, and none fails over"
    session.finish(session.change(api.SET_CLUSTER_MAINTENANCE(body=request)), "maintenance has ended" if off else begun)
