"""The commands `quorate replica`, which show the replicas of a database, restart them, and rebuild them."""

from __future__ import annotations

import click

from quorate.cli.commands.databases.adopt import adopt
from quorate.cli.session import Session, change_command, read_command, reject_empty
from quorate.output.page import Page
from quorate.output.replicas import replicas_section


@click.group()
def replica() -> None:
    """Show, restart and rebuild the replicas of a database."""


replica.add_command(adopt)


@replica.command("list")
@click.argument("name", metavar="GROUP")
@read_command
def list_replicas(session: Session, name: str) -> None:
    r"""List the replicas of a database, with their state and their lag.

    \b
    Example:
      quorate replica list db
    """
    from quorate.cli.replica_operations import fetch_replicas

    session.show(fetch_replicas(session, name), lambda found: Page(sections=replicas_section(found)))


@replica.command()
@click.argument("name", metavar="GROUP")
@click.option(
    "--node", default="", callback=reject_empty, metavar="NODE", help="Restart only the replica on this node."
)
@change_command
def restart(session: Session, name: str, node: str) -> None:
    r"""Do a rolling restart of the replicas, then a switchover.

    Afterwards, all nodes use the settings that needed a restart, and a newly installed minor version. Writers are
    interrupted only by the switchover. Without --node, the command always waits, and stops at the first step that
    fails. --timeout applies to each step.

    \b
    Example:
      quorate replica restart db
    """
    from quorate.cli.replica_operations import restart_or_rebuild_replica, rolling_restart

    if node:
        session.finish(
            restart_or_rebuild_replica(session, name, node, "restart"), f"restarted on {node}", f"restarts on {node}"
        )
    session.finish(rolling_restart(session, name), "restarted on all nodes")


@replica.command()
@click.argument("name", metavar="GROUP")
@click.option("--node", required=True, callback=reject_empty, metavar="NODE", help="The node whose data are replaced.")
@change_command
def rebuild(session: Session, name: str, node: str) -> None:
    r"""Rebuild a replica with a base backup or full resync.

    The old data on this node are deleted when the primary no longer relies on them. Until the replica is in sync, the
    database cannot fail over to this node. With --wait, the command shows the progress.

    \b
    Example:
      quorate replica rebuild db --node node2 --wait --timeout 1h
    """
    from quorate.cli.replica_operations import restart_or_rebuild_replica

    changed = restart_or_rebuild_replica(session, name, node, "rebuild")
    session.finish(changed, f"the replica on {node} has a new copy", f"the replica on {node} gets a new copy")
