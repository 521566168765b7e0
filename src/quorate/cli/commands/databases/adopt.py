"""The command `quorate replica adopt`."""

from __future__ import annotations

import secrets

import click

from quorate.cli.database_jobs import ADOPTION_PENDING_MESSAGE, confirm_adoption, run_job
from quorate.cli.session import Session, change_command, reject_empty
from quorate.model.resources.database_jobs import DatabaseJobRequest
from quorate.schema.groups import AdoptionRequest


@click.command()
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
@change_command
def adopt(session: Session, group: str, node: str, directory: str, yes: bool) -> None:
    r"""Adopt the data on one node as the primary's.

    Use this after a restore with another tool, or after a major upgrade. The group must be stopped. When it starts
    again, all other replicas are rebuilt from a base backup, even if they have newer data. With --directory, the node
    keeps its current data in a directory whose name ends with `.replaced-` and a number.

    The command always waits until the node has adopted the data, even without --wait. Only PostgreSQL can do this.

    \b
    Examples:
      quorate replica adopt db --node n1 --reason "restored with Barman"
      quorate replica adopt db --node n1 --directory /var/lib/postgresql/quorate.new
    """
    body = AdoptionRequest(node=node, directory=directory.rstrip("/"))
    preview = session.change("POST", "groups", group, "adopt", body=body, preview=True)
    question = DatabaseJobRequest(group=group, id=secrets.token_hex(4), action="inspect", directory=body.directory)
    found = run_job(session, node, question).found
    if session.preview:
        session.finish(preview, "data adopted")
    if not yes and found is not None:
        confirm_adoption(group, node, found.directory)
    session.wait_s = session.timeout_s
    session.finish(
        session.change("POST", "groups", group, "adopt", body=body), "data adopted", failed=ADOPTION_PENDING_MESSAGE
    )
