"""The commands `quorate explain`, which show why an object is in its state and what would help."""

from __future__ import annotations

import click

from quorate.cli.session import Session, reads


@click.group()
def explain() -> None:
    """Explain the state of a group, node or resource.

    The explanation also names commands that would help.
    """


@explain.command()
@click.argument("name", metavar="GROUP")
@reads
def group(session: Session, name: str) -> None:
    r"""Explain where a group runs, or why it does not run.

    The answer also says why other nodes do not run the group.

    \b
    Example:
      quorate explain group web
    """
    from quorate.schema.explanations import GroupExplanation

    session.show(session.fetch(GroupExplanation, "groups", name, "explanation"))


@explain.command()
@click.argument("name", metavar="NODE")
@reads
def node(session: Session, name: str) -> None:
    r"""Explain the state of a node.

    The answer also says which groups the node runs, which groups it cannot run, and how far a drain is.

    \b
    Example:
      quorate explain node node1
    """
    from quorate.schema.explanations import NodeExplanation

    session.show(session.fetch(NodeExplanation, "nodes", name, "explanation"))


@explain.command()
@click.argument("name", metavar="RESOURCE")
@reads
def resource(session: Session, name: str) -> None:
    r"""Explain the state of a resource.

    The answer also says what the resource waits for, and what happens if it fails.

    \b
    Example:
      quorate explain resource site
    """
    from quorate.schema.explanations import ResourceExplanation

    session.show(session.fetch(ResourceExplanation, "resources", name, "explanation"))
