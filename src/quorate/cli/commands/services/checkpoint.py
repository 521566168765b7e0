"""The commands `quorate resource checkpoint`, for files that travel with a resource."""

from __future__ import annotations

import click

from quorate.cli.session import Session, changes, reads
from quorate.cli.terminal import print_page


@click.group()
def checkpoint() -> None:
    """Copy files of a resource to the node where it starts.

    The cluster saves these files while the resource is online, and restores them on a node before the resource starts
    there. Such a file or folder is a checkpoint.
    """


@checkpoint.command()
@click.argument("resource", metavar="RESOURCE")
@click.argument("path", metavar="PATH")
@click.option("--secret", is_flag=True, help="Encrypt the saved files. Only the nodes of the cluster can decrypt them.")
@changes
def add(session: Session, resource: str, path: str, secret: bool) -> None:
    r"""Let a file or folder move with a resource.

    While the resource is online, the cluster saves the file or folder. Before the resource starts on another node, the
    cluster restores it there.

    PATH is an absolute path, which is the same on every node. Name only files that belong to this resource alone. Do
    not change the files while the resource is offline, because such changes are lost when the resource starts.

    \b
    Example:
      quorate resource checkpoint add site /srv/site/state
    """
    from quorate.schema.resources import NewCheckpoint

    body = NewCheckpoint(path=path, secret=secret)
    session.finish(session.change("POST", "resources", resource, "checkpoints", body=body), "checkpoint added")


@checkpoint.command()
@click.argument("resource", metavar="RESOURCE")
@click.argument("path", metavar="PATH")
@changes
def remove(session: Session, resource: str, path: str) -> None:
    r"""Stop saving a file or folder of a resource.

    The file or folder stays on its node. The copy of the file or folder in the cluster database is deleted.

    \b
    Example:
      quorate resource checkpoint remove site /srv/site/state
    """
    changed = session.change("DELETE", "resources", resource, "checkpoints", query={"path": path})
    session.finish(changed, "checkpoint removed")


@checkpoint.command("list")
@click.argument("resource", metavar="RESOURCE")
@reads
def list_checkpoints(session: Session, resource: str) -> None:
    r"""List the checkpoints of a resource, and when they were saved.

    \b
    Example:
      quorate resource checkpoint list site
    """
    from quorate.schema.resources import CheckpointList

    found = session.fetch(CheckpointList, "resources", resource, "checkpoints")
    if session.as_json:
        return session.print_json(found)
    from quorate.output.page import Page, Section, Table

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
