"""The commands `quorate operation`, which list operations that are under way, and cancel one of them."""

from __future__ import annotations

import click

from quorate.cli.session import Session, changes, reads


@click.group()
def operation() -> None:
    """List the operations that are under way, and cancel one of them."""


@operation.command("list")
@reads
def list_operations(session: Session) -> None:
    r"""List the operations that are under way, oldest first.

    These are moves, drains, evictions, and database members that are rebuilt.

    \b
    Example:
      quorate operation list
    """
    from quorate.schema.changes import OperationList

    session.show(session.fetch(OperationList, "operations"))


@operation.command("cancel")
@click.argument("operation_id", metavar="ID")
@changes
def cancel(session: Session, operation_id: str) -> None:
    r"""Cancel a move, a drain, or an eviction whose node still has groups.

    A group that has begun to move returns to its node. A drained node takes groups again. `quorate operation list`
    lists the IDs.

    \b
    Example:
      quorate operation cancel 01KCZ5W3G0Q8Z4N6T1X2Y3V4W5
    """
    session.finish(session.change("POST", "operations", operation_id, "cancel"), "the operation is cancelled")
