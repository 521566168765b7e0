"""The commands `quorate fault-domain`, for sites, racks and chassis."""

from __future__ import annotations

from typing import cast

import click

from quorate.cli.noun import Noun
from quorate.cli.session import Session, changes, not_empty, reads


@click.group("fault-domain", cls=Noun)
def fault_domain() -> None:
    """Describe the sites, racks and chassis of the nodes.

    The nodes of a fault domain can fail together. Groups that are kept apart run in different sites if possible,
    otherwise in different racks or chassis.
    """


_DESCRIPTION = click.option("--description", default=None, metavar="TEXT", help="Set a comment for people.")
_LOCATION = click.option(
    "--location", default=None, metavar="TEXT", help="Set where people find it, for example an address or a room."
)


@fault_domain.command("list")
@reads
def list_domains(session: Session) -> None:
    r"""List all fault domains and their nodes.

    \b
    Example:
      quorate fault-domain list
    """
    from quorate.output.fault_domains import fault_domains_page
    from quorate.schema.fault_domains import FaultDomainList

    session.show(session.fetch(FaultDomainList, "fault-domains"), fault_domains_page)


@fault_domain.command()
@click.argument("name", metavar="NAME")
@click.option("--in", "parent", callback=not_empty, metavar="PARENT", help="Put it into this site or rack.")
@click.option(
    "--kind",
    type=click.Choice(["site", "rack", "chassis"]),
    default=None,
    help="Default: a site without --in, a rack in a site, a chassis in a rack.",
)
@_DESCRIPTION
@_LOCATION
@changes
def create(
    session: Session, name: str, parent: str | None, kind: str | None, description: str | None, location: str | None
) -> None:
    r"""Create a site, a rack or a chassis.

    `quorate node set NODE fault_domain=NAME` puts a node into it.

    \b
    Example:
      quorate fault-domain create north
      quorate fault-domain create rack4 --in north
    """
    from quorate.model.fault_domains import FaultDomainKind
    from quorate.schema.fault_domains import NewFaultDomain

    new = NewFaultDomain(
        name=name,
        parent=parent or "",
        kind=cast("FaultDomainKind | None", kind),
        description=description or "",
        location=location or "",
    )
    session.finish(session.change("POST", "fault-domains", body=new), "created")


@fault_domain.command("set")
@click.argument("name", metavar="NAME")
@_DESCRIPTION
@_LOCATION
@changes
def describe(session: Session, name: str, description: str | None, location: str | None) -> None:
    r"""Describe a fault domain.

    \b
    Example:
      quorate fault-domain set rack4 --location "cellar, second row"
    """
    _change(session, name, "changed", description=description, location=location)


@fault_domain.command()
@click.argument("name", metavar="NAME")
@click.argument("new_name", metavar="NEW_NAME")
@changes
def rename(session: Session, name: str, new_name: str) -> None:
    r"""Rename a fault domain. Its nodes stay in it.

    \b
    Example:
      quorate fault-domain rename rack4 rack5
    """
    _change(session, name, "renamed", name=new_name)


@fault_domain.command()
@click.argument("name", metavar="NAME")
@click.option("--to", "parent", required=True, metavar="PARENT", help="Move it into this site or rack.")
@changes
def move(session: Session, name: str, parent: str) -> None:
    r"""Move a rack to another site, or a chassis to another rack.

    The nodes move with it.

    \b
    Example:
      quorate fault-domain move rack4 --to south
    """
    _change(session, name, "moved", parent=parent)


@fault_domain.command()
@click.argument("name", metavar="NAME")
@changes
def delete(session: Session, name: str) -> None:
    r"""Delete a fault domain that contains nothing.

    \b
    Example:
      quorate fault-domain delete rack4
    """
    session.finish(session.change("DELETE", "fault-domains", name), "deleted")


@fault_domain.command()
@reads
def export(session: Session) -> None:
    r"""Print all fault domains in the form that `import` reads.

    \b
    Example:
      quorate fault-domain export
    """
    from quorate.schema.fault_domains import FaultDomainList

    session.print_json(session.fetch(FaultDomainList, "fault-domains"))


@fault_domain.command("import")
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True))
@changes
def import_domains(session: Session, file: str) -> None:
    r"""Replace all fault domains by those of an export.

    The nodes get the places that the export gives them. Nodes that the export does not name are then in no fault
    domain. With --preview, the command says what would be deleted.

    \b
    Example:
      quorate fault-domain import places.json --preview
    """
    from quorate.model.base import Damaged, decode
    from quorate.model.problems import Refused, error

    try:
        with click.open_file(file, "rb") as opened:
            given = decode(opened.read(), dict[str, object], file)  # the cluster refuses wrong fields
    except (OSError, Damaged) as problem:
        why = problem.strerror if isinstance(problem, OSError) else problem
        raise Refused([error("fault_domains_unreadable", file=file, problem=why)]) from problem
    session.finish(session.change("PUT", "fault-domains", body=given), "imported")


def _change(session: Session, own: str, done: str, **fields: str | None) -> None:
    from quorate.schema.fault_domains import FaultDomainChange

    session.finish(session.change("PATCH", "fault-domains", own, body=FaultDomainChange(**fields)), done)
