"""The command `quorate config import`, which converts the configuration of other cluster software."""

from __future__ import annotations

import click

from quorate.cli.input_files import read_text
from quorate.cli.session import Session, local_command, print_problem
from quorate.cli.terminal import echo_file_content
from quorate.importers.keepalived import import_keepalived
from quorate.importers.pacemaker import import_pacemaker
from quorate.importers.report import MAX_IMPORT_BYTES
from quorate.model.resources.resource_type import Manifest


@click.command("import")
@click.argument("source", type=click.Choice(["pacemaker", "keepalived"]))
@click.argument("file", metavar="FILE")
@local_command
def import_(session: Session, source: str, file: str) -> None:
    r"""Convert a Pacemaker or keepalived configuration.

    The command changes nothing, and needs no cluster. It prints a configuration file, which begins with a report on
    each line of FILE. Standard error lists everything that was not converted, or whose meaning has changed.

    FILE is the output of `cibadmin --query`, or keepalived.conf. `-`: standard input. For Pacemaker, run the command on
    a machine that has the OCF agents, so that it can validate their parameters.

    \b
    Examples:
      quorate config import pacemaker cib.xml
      quorate config import keepalived /etc/keepalived/keepalived.conf
    """
    text = read_text(file, MAX_IMPORT_BYTES)
    if source == "pacemaker":
        found = import_pacemaker(text.encode(), file, load_manifest_or_error)
    else:
        found = import_keepalived(text, file)
    if session.as_json:
        return session.print_json(found)
    for problem in found.not_carried_over:
        print_problem(problem)
    echo_file_content(found.text)


def load_manifest_or_error(type_name: str) -> Manifest | str:
    """Return the manifest of a resource type, or an error message if this machine cannot load the type."""
    from quorate.resources import UnknownType, find_manifest

    try:
        return find_manifest(type_name)
    except UnknownType as problem:
        return str(problem)
