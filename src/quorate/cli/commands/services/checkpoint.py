"""The command `quorate resource checkpoints`, for files that are replicated with a resource."""

from __future__ import annotations

import click

from quorate.cli.session import Session, get_selected_flag, modifying_command, refuse_options, require_argument
from quorate.cli.terminal import print_page
from quorate.output.page import Page, Section, Table
from quorate.schema import api
from quorate.schema.resources import NewCheckpoint


@click.command()
@click.argument("resource", metavar="RESOURCE")
@click.argument("path", metavar="[PATH]", required=False)
@click.option("--add", is_flag=True, help="Replicate the file or directory PATH with the resource.")
@click.option("--remove", is_flag=True, help="Stop replicating PATH, and delete its saved copy. The node keeps PATH.")
@click.option("--secret", is_flag=True, help="With --add: encrypt the saved files. Only the nodes can decrypt them.")
@modifying_command
def checkpoints(session: Session, resource: str, path: str | None, add: bool, remove: bool, secret: bool) -> None:
    r"""List, add or remove the replicated files of a resource.

    A checkpoint is a file or directory that the cluster saves while the resource is online. Before the resource starts
    on another node, the cluster restores it there.

    PATH is absolute, and the same on every node. Name only files that belong to this resource alone. Do not change them
    while the resource is offline: such changes are lost when it starts.

    \b
    Examples:
      quorate resource checkpoints site
      quorate resource checkpoints --add site /srv/site/state
    """
    if get_selected_flag(add=add, remove=remove) == "add":
        body = NewCheckpoint(path=require_argument(path, "PATH"), secret=secret)
        session.finish(session.change(api.ADD_CHECKPOINT(resource, body=body)), "checkpoint added")
    refuse_options("without --add", "secret")
    if remove:
        changed = session.change(api.REMOVE_CHECKPOINT(resource, path=require_argument(path, "PATH")))
        session.finish(changed, "checkpoint removed")
    session.mark_read_only("without --add or --remove", "path")
    found = session.call(api.LIST_CHECKPOINTS(resource))
    if session.as_json:
        return session.print_json(found)
    rows = tuple(
        (
            point.path,
            "yes" if point.secret else "no",
            point.saved_at or "not yet",
            point.saved_by or "-",
            str(point.size_bytes),
            point.problem or "-",
        )
        for point in found.checkpoints
    )
    columns = ("path", "encrypted", "saved at", "saved by", "bytes", "problem")
    print_page(Page((Section(table=Table(columns, rows)),)))
