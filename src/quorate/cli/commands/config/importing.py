"""The commands `quorate import`, which read the configuration of other cluster software."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from quorate.cli.secret_files import read_text
from quorate.cli.session import Session, local, print_problem
from quorate.cli.terminal import write_file_text

if TYPE_CHECKING:
    from quorate.importers.report import Imported
    from quorate.model.resources.resource_type import Manifest


@click.group("import")
def import_() -> None:
    """Make a configuration file from the files of Pacemaker or keepalived.

    The commands change nothing, and need no cluster. The result begins with a report that says what became of each
    line. Standard error has everything that was not carried over, or that has another meaning now.
    """


@import_.command()
@click.argument("file", metavar="FILE")
@local
def pacemaker(session: Session, file: str) -> None:
    r"""Read the configuration of a Pacemaker cluster.

    The result is a configuration file. `cibadmin --query` writes the configuration of Pacemaker. `-`: read standard
    input. Run the command on a machine that has the OCF agents, so that it can check their parameters.

    \b
    Example:
      quorate import pacemaker cib.xml
    """
    from quorate.importers.pacemaker import import_pacemaker

    _print(session, import_pacemaker(read_text(file).encode(), file, manifest_or_reason))


@import_.command()
@click.argument("file", metavar="FILE")
@local
def keepalived(session: Session, file: str) -> None:
    r"""Read the addresses in a file of keepalived.

    The result is a configuration file. `-`: read standard input.

    \b
    Example:
      quorate import keepalived /etc/keepalived/keepalived.conf
    """
    from quorate.importers.keepalived import import_keepalived

    _print(session, import_keepalived(read_text(file), file))


def manifest_or_reason(type_name: str) -> Manifest | str:
    """Return the manifest of a resource type, or the reason why this machine cannot use the type."""
    from quorate.resources import UnknownType, find_manifest

    try:
        return find_manifest(type_name)
    except UnknownType as problem:
        return str(problem)


def _print(session: Session, found: Imported) -> None:
    if session.as_json:
        return session.print_json(found)
    for problem in found.not_carried_over:
        print_problem(problem)
    write_file_text(found.text)
