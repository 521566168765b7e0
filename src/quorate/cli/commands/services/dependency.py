"""The commands for the dependencies of resources and groups.

The commands are `quorate resource add-dependency|remove-dependency|can-depend|dependencies|impact`, and `quorate group
dependencies`.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

import click

from quorate.cli.exit_statuses import Exit
from quorate.cli.session import Session, changes, print_problem, reads, refuse_options
from quorate.cli.terminal import say, write_file_text
from quorate.output.page import Page, Section, Table

if TYPE_CHECKING:
    from quorate.schema.dependencies import DependencyView, GroupDependencies, ImpactView


@click.command("add-dependency")
@click.argument("name", metavar="RESOURCE")
@click.argument("provider", metavar="PROVIDER")
@changes
def add_dependency(session: Session, name: str, provider: str) -> None:
    r"""Make a resource depend on one more resource.

    With this dependency, RESOURCE starts only after PROVIDER. The other dependencies of RESOURCE stay. If RESOURCE is
    online, PROVIDER must be online, too. Both resources must be in the same group.

    \b
    Example:
      quorate resource add-dependency site addr
    """
    from quorate.schema.dependencies import DependencyRequest

    changed = session.change("POST", "resources", name, "add-dependency", body=DependencyRequest(on=provider))
    session.finish(changed, f"now depends on {provider}")


@click.command("remove-dependency")
@click.argument("name", metavar="RESOURCE")
@click.argument("provider", metavar="PROVIDER")
@changes
def remove_dependency(session: Session, name: str, provider: str) -> None:
    r"""Remove one dependency of a resource.

    Without this dependency, RESOURCE no longer needs PROVIDER. The other dependencies of RESOURCE stay.

    \b
    Example:
      quorate resource remove-dependency site addr
    """
    from quorate.schema.dependencies import DependencyRequest

    changed = session.change("POST", "resources", name, "remove-dependency", body=DependencyRequest(on=provider))
    session.finish(changed, f"no longer depends on {provider}")


@click.command("can-depend")
@click.argument("name", metavar="RESOURCE")
@click.argument("provider", metavar="PROVIDER")
@reads
def can_depend(session: Session, name: str, provider: str) -> None:
    r"""Check if a resource could depend on another resource.

    The command changes nothing. If RESOURCE cannot depend on PROVIDER, the command prints all reasons, and the exit
    status is 2.

    \b
    Example:
      quorate resource can-depend site addr
    """
    from quorate.schema.dependencies import DependencyAnswer

    found = session.fetch(DependencyAnswer, "resources", name, "can-depend", query={"on": provider})
    if session.as_json:
        session.print_json(found)
    else:
        say(f"resource {found.resource} {'can' if found.possible else 'cannot'} depend on {found.on}")
        for problem in found.problems:
            print_problem(problem)
    sys.exit(Exit.OK if found.possible else Exit.REFUSED)


DOT = click.option(
    "--dot",
    is_flag=True,
    help="Print a graph in the language DOT. The program `dot` of Graphviz makes a picture of it.",
)


@click.command()
@click.argument("name", metavar="RESOURCE")
@DOT
@reads
def dependencies(session: Session, name: str, dot: bool) -> None:
    r"""Show what a resource depends on, and what depends on it.

    The text shows only direct dependencies. The graph (--dot) shows all connected resources.

    \b
    Example:
      quorate resource dependencies site --dot | dot -Tsvg > site.svg
    """
    from quorate.schema.dependencies import DependencyView, GroupDependencies

    found = session.fetch(DependencyView, "resources", name, "dependencies")
    if dot:
        whole = session.fetch(GroupDependencies, "groups", found.group, "dependencies")
        _print_graph(whole, found.resource)
    else:
        session.show(found, dependency_page)


@click.command()
@click.argument("name", metavar="RESOURCE")
@reads
def impact(session: Session, name: str) -> None:
    r"""Show what goes offline if a resource goes offline.

    The command also lists the resources that would stay online, because they can use another resource instead. If the
    resource is not online now, the answer assumes that its whole group is online. The command changes nothing.

    \b
    Example:
      quorate resource impact addr
    """
    from quorate.schema.dependencies import ImpactView

    found = session.fetch(ImpactView, "resources", name, "impact")
    if session.as_json:
        session.print_json(found)
    else:
        for line in impact_lines(found):
            say(line)


@click.command("dependencies")
@click.argument("name", metavar="GROUP")
@DOT
@reads
def group_report(session: Session, name: str, dot: bool) -> None:
    r"""Show the dependencies between the resources of a group.

    \b
    Example:
      quorate group dependencies web --dot | dot -Tsvg > web.svg
    """
    from quorate.schema.dependencies import GroupDependencies

    found = session.fetch(GroupDependencies, "groups", name, "dependencies")
    if dot:
        _print_graph(found)
    else:
        session.show(found, report_page)


def _print_graph(found: GroupDependencies, about: str = "") -> None:
    from quorate.output.dependency_graph import dependency_graph

    refuse_options("with --dot", "as_json")
    write_file_text(dependency_graph(found, about))


def dependency_page(found: DependencyView) -> Page:
    """Return the page that shows the dependencies of one resource."""
    facts = (
        ("resource", f"{found.resource} of group {found.group}"),
        ("depends on", found.expression or "nothing"),
        ("depends on (IDs)", found.expression_by_id or "-"),
        ("needed by", ", ".join(found.provides_for) or "nothing"),
        ("starts after", ", ".join(found.starts_after) or "nothing"),
    )
    return Page((Section(facts=facts),))


def report_page(found: GroupDependencies) -> Page:
    """Return the page that shows the dependencies of a group, with one row for each resource."""
    rows = tuple(
        (one.resource, one.expression or "-", ", ".join(one.provides_for) or "-", ", ".join(one.starts_after) or "-")
        for one in found.resources
    )
    table = Table(("resource", "depends on", "needed by", "starts after"), rows)
    return Page((Section(heading=f"group {found.group}", table=table),))


def impact_lines(found: ImpactView) -> list[str]:
    """Return the sentences that say what goes offline with the resource."""
    head = f"if resource {found.resource} goes offline"
    if found.assumed:
        head += " while its whole group is online (the resource is not online now)"
    lines = [f"{head}, these resources go offline first: {', '.join(found.goes_offline)}"]
    if not found.goes_offline:
        lines = [f"{head}, no other resource of group {found.group} goes offline"]
    return lines + [
        f"resource {one.resource} stays online, because it can use {', '.join(one.by)} instead"
        for one in found.unaffected
    ]
