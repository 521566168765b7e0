"""The commands `quorate replica`, which show the replicas of a database, restart them, and rebuild them."""

from __future__ import annotations

import click

from quorate.cli.database_jobs import DATA_NOT_REPLACED_MESSAGE, confirm_data_replacement, run_job
from quorate.cli.session import Session, modifying_command, read_only_command, reject_empty
from quorate.client.methods.databases import new_job_id
from quorate.model.resources.database_jobs import DatabaseJobRequest
from quorate.output.page import Page
from quorate.output.replicas import replicas_section
from quorate.schema import api
from quorate.schema.groups import AdoptionRequest


@click.group()
def replica() -> None:
    """Show, restart and rebuild the replicas of a database."""


@replica.command()
@click.argument("group", metavar="GROUP")
@click.option("--node", required=True, callback=reject_empty, metavar="NODE", help="Use the data on this node.")
@click.option(
    "--directory",
    default="",
    callback=reject_empty,
    metavar="PATH",
    help="Use the data in this directory. Its path must be that of data_directory, followed by a dot and a word.",
)
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@modifying_command
def adopt(session: Session, group: str, node: str, directory: str, yes: bool) -> None:
    r"""Adopt the data on one node as the primary's.

    Use this after a restore with another tool, or after a major upgrade. The group must be stopped. When it starts
    again, all other replicas are rebuilt from a base backup, even if they have newer data. Only a diverged replica
    keeps its data. With --directory, the node keeps its current data in a directory whose name ends with `.replaced-`
    and a number.

    The command always waits until the node has adopted the data, even without --wait. Only PostgreSQL can do this.

    \b
    Examples:
      quorate replica adopt db --node n1 --reason "restored with Barman"
      quorate replica adopt db --node n1 --directory /var/lib/postgresql/quorate.new
    """
    body = AdoptionRequest(node=node, directory=directory.rstrip("/"))
    preview = session.change(api.ADOPT_DATA(group, body=body), dry_run=True)
    question = DatabaseJobRequest(group=group, id=new_job_id(), action="inspect", directory=body.directory)
    found = run_job(session, node, question).found
    if session.preview:
        session.finish(preview, "data adopted")
    if not yes and found is not None:
        confirm_data_replacement(group, node, found.directory)
    session.wait_s = session.timeout_s
    session.finish(session.change(api.ADOPT_DATA(group, body=body)), "data adopted", failed=DATA_NOT_REPLACED_MESSAGE)


@replica.command("list")
@click.argument("name", metavar="GROUP")
@read_only_command
def list_replicas(session: Session, name: str) -> None:
    r"""List the replicas of a database, with their state and their lag.

    \b
    Example:
      quorate replica list db
    """
    session.show(session.cluster.replicas.list(name), lambda found: Page(sections=replicas_section(found)))


@replica.command()
@click.argument("name", metavar="GROUP")
@click.option(
    "--node", default="", callback=reject_empty, metavar="NODE", help="Restart only the replica on this node."
)
@modifying_command
def restart(session: Session, name: str, node: str) -> None:
    r"""Do a rolling restart of the replicas, then a switchover.

    Afterwards, all nodes use the settings that needed a restart, and a newly installed minor version. Writers are
    interrupted only by the switchover. Without --node, the command always waits, and stops at the first step that
    fails. --timeout applies to each step. After a timeout or Ctrl-C, the cluster carries out the remaining steps.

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
@modifying_command
def rebuild(session: Session, name: str, node: str) -> None:
    r"""Rebuild a replica with a base backup or full resync.

    The old data on this node are deleted when the primary no longer relies on them. Until the replica is in sync, the
    database cannot fail over to this node. With --wait, the command shows the progress.

    This is also how you discard the data of a diverged replica. The changes that only it has are then lost.

    \b
    Example:
      quorate replica rebuild db --node node2 --wait --timeout 1h
    """
    from quorate.cli.replica_operations import restart_or_rebuild_replica

    changed = restart_or_rebuild_replica(session, name, node, "rebuild")
    session.finish(changed, f"the replica on {node} has a new copy", f"the replica on {node} gets a new copy")
