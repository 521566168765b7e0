"""The commands `quorate cluster fault-domain`, for sites, racks and chassis."""

from __future__ import annotations

from typing import cast

import click

from quorate.cli.input_files import read_text
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.session import Session, modifying_command, read_only_command, refuse_options, reject_empty
from quorate.model.base import CorruptData, decode
from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS, FaultDomainKind
from quorate.model.problems import Refused, error
from quorate.output.page import Page, Section, Table
from quorate.schema import api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.fault_domains import FaultDomainChange, FaultDomainList, NewFaultDomain


@click.group("fault-domain", cls=PropertyCommandGroup)
def fault_domain() -> None:
    """Describe the sites, racks and chassis of the nodes.

    The nodes of a fault domain can fail together. Groups that are kept apart run in different sites if possible,
    otherwise in different racks or chassis.
    """


_DESCRIPTION = click.option("--description", default=None, metavar="TEXT", help="Set a description.")
_LOCATION = click.option(
    "--location", default=None, metavar="TEXT", help="Set the physical location, for example an address or a room."
)


@fault_domain.command("list")
@read_only_command
def list_domains(session: Session) -> None:
    r"""List all fault domains and their nodes.

    With --json, the output has the format that `quorate cluster fault-domain set --from-file` reads.

    \b
    Example:
      quorate cluster fault-domain list
    """
    session.show(session.call(api.LIST_FAULT_DOMAINS()), _fault_domains_page)


@fault_domain.command()
@click.argument("name", metavar="NAME")
@click.option("--in", "parent", callback=reject_empty, metavar="PARENT", help="Put it into this site or rack.")
@click.option(
    "--kind",
    type=click.Choice(["site", "rack", "chassis"]),
    default=None,
    help="Default: a site without --in, a rack in a site, a chassis in a rack.",
)
@_DESCRIPTION
@_LOCATION
@modifying_command
def create(
    session: Session, name: str, parent: str | None, kind: str | None, description: str | None, location: str | None
) -> None:
    r"""Create a site, a rack or a chassis.

    `quorate node set NODE fault_domain=NAME` puts a node into it.

    \b
    Example:
      quorate cluster fault-domain create north
      quorate cluster fault-domain create rack4 --in north
    """
    new = NewFaultDomain(
        name=name,
        parent=parent or "",
        kind=cast("FaultDomainKind | None", kind),
        description=description or "",
        location=location or "",
    )
    session.finish(session.change(api.CREATE_FAULT_DOMAIN(body=new)), "created")


@fault_domain.command("set")
@click.argument("name", metavar="NAME|FILE")
@click.option("--to", "parent", metavar="PARENT", help="Move it, with its nodes, into this site or rack.")
@_DESCRIPTION
@_LOCATION
@click.option("--from-file", is_flag=True, help="Replace all fault domains by those in FILE. `-`: standard input.")
@modifying_command
def set_fault_domain(session: Session, /, name: str, from_file: bool, **fields: str | None) -> None:
    r"""Move or describe a fault domain, or replace all of them.

    FILE is the output of `quorate cluster fault-domain list --json`. Nodes that it does not name are then in no fault
    domain.

    \b
    Examples:
      quorate cluster fault-domain set rack4 --to south --location "cellar, second row"
      quorate cluster fault-domain set --from-file places.json --dry-run
    """
    if not from_file:
        changed = session.change(api.CHANGE_FAULT_DOMAIN(name, body=FaultDomainChange(**fields)))
        session.finish(changed, "changed" if fields["parent"] is None else "moved")
    refuse_options("with --from-file", *fields)
    try:
        given = decode(read_text(name).encode(), dict[str, object], "its content")  # the cluster rejects invalid fields
    except CorruptData as problem:
        raise Refused([error("fault_domains_unreadable", file=name, problem=problem)]) from problem
    session.finish(session.change(ApiRequest(api.IMPORT_FAULT_DOMAINS, body=given)), "imported")


@fault_domain.command()
@click.argument("name", metavar="NAME")
@modifying_command
def delete(session: Session, name: str) -> None:
    r"""Delete a fault domain that contains nothing.

    \b
    Example:
      quorate cluster fault-domain delete rack4
    """
    session.finish(session.change(api.DELETE_FAULT_DOMAIN(name)), "deleted")


def _fault_domains_page(found: FaultDomainList) -> Page:
    if not found.domains:
        return Page((Section(sentences=("there are no fault domains",)),))
    rows = tuple(
        (
            "  " * FAULT_DOMAIN_KINDS.index(one.kind) + one.name,
            one.kind,
            ", ".join(one.nodes) or "-",
            one.location,
            one.description,
        )
        for one in found.domains
    )
    return Page((Section(table=Table(("name", "kind", "nodes", "location", "description"), rows)),))
