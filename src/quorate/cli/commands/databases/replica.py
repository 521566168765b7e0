"""The commands `quorate replica`, which show the replicas of a database, restart them, and rebuild them."""

from __future__ import annotations

import click

from quorate.cli.commands.databases.adopt import adopt
from quorate.cli.session import Session, changes, not_empty, reads


@click.group()
def replica() -> None:
    """Show, restart and rebuild the replicas of a database."""


replica.add_command(adopt)


@replica.command("list")
@click.argument("name", metavar="GROUP")
@reads
def list_replicas(session: Session, name: str) -> None:
    r"""List the replicas of a database, with their state and their lag.

    \b
    Example:
      quorate replica list db
    """
    from quorate.cli.replica_steps import replicas_of
    from quorate.output.page import Page
    from quorate.output.replicas import replicas_section

    session.show(replicas_of(session, name), lambda found: Page(sections=replicas_section(found)))


@replica.command()
@click.argument("name", metavar="GROUP")
@click.option("--node", default="", callback=not_empty, metavar="NODE", help="Restart only the replica on this node.")
@changes
def restart(session: Session, name: str, node: str) -> None:
    r"""Do a rolling restart of the replicas, then a switchover.

    Afterwards, all nodes use the settings that needed a restart, and a newly installed minor version. Writers are
    interrupted only by the switchover. Without --node, the command always waits, and stops at the first step that
    fails. --timeout applies to each step.

    \b
    Example:
      quorate replica restart db
    """
    from quorate.cli.replica_steps import change_replica, restart_all

    if node:
        session.finish(change_replica(session, name, node, "restart"), f"restarted on {node}", f"restarts on {node}")
    session.finish(restart_all(session, name), "restarted on all nodes")


@replica.command()
@click.argument("name", metavar="GROUP")
@click.option("--node", required=True, callback=not_empty, metavar="NODE", help="The node whose data are replaced.")
@changes
def rebuild(session: Session, name: str, node: str) -> None:
    r"""Rebuild a replica with a base backup or full resync.

    The old data on this node are deleted when the primary no longer relies on them. Until the replica is in sync, the
    database cannot fail over to this node. With --wait, the command shows the progress.

    \b
    Example:
      quorate replica rebuild db --node node2 --wait --timeout 1h
    """
    from quorate.cli.replica_steps import change_replica

    changed = change_replica(session, name, node, "rebuild")
    session.finish(changed, f"the replica on {node} has a new copy", f"the replica on {node} gets a new copy")
