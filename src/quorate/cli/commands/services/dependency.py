"""The commands `quorate resource depends-on` and `quorate resource dependencies`."""

from __future__ import annotations

import sys
from typing import NoReturn

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.session import (
    Session,
    get_selected_flag,
    modifying_command,
    print_problem,
    read_only_command,
    refuse_options,
    require_argument,
)
from quorate.cli.terminal import echo, echo_file_content
from quorate.output.dependency_graph import dependency_graph
from quorate.output.page import Page, Section, Table
from quorate.schema import api
from quorate.schema.dependencies import (
    DependencyRequest,
    DependencyView,
    GroupDependencies,
    OfflineImpactView,
)


@click.command("depends-on")
@click.argument("name", metavar="RESOURCE")
@click.argument("provider", metavar="PROVIDER")
@click.option("--remove", is_flag=True, help="Remove this dependency instead.")
@modifying_command
def depends_on(session: Session, name: str, provider: str, remove: bool) -> None:
    r"""Add or remove one dependency of a resource.

    With the dependency, RESOURCE starts only after PROVIDER. If RESOURCE is online, PROVIDER must be online, too. Both
    must be in the same group. The other dependencies of RESOURCE stay.

    \b
    Examples:
      quorate resource depends-on site addr
      quorate resource depends-on --remove site addr
    """
    operation, done = (api.REMOVE_DEPENDENCY, "no longer") if remove else (api.ADD_DEPENDENCY, "now")
    changed = session.change(operation(name, body=DependencyRequest(on=provider)))
    session.finish(changed, f"{done} depends on {provider}")


@click.command()
@click.argument("name", metavar="RESOURCE")
@click.argument("provider", metavar="[PROVIDER]", required=False)
@click.option("--group", is_flag=True, help="Take the name as a group, and show the dependencies of all its resources.")
@click.option("--dot", is_flag=True, help="Print a Graphviz graph (DOT) of all connected resources.")
@click.option("--impact", is_flag=True, help="Show what goes offline with the resource, and what stays online.")
@click.option("--check", is_flag=True, help="Check if RESOURCE could depend on PROVIDER. If not, the exit status is 2.")
@read_only_command
def dependencies(
    session: Session, name: str, provider: str | None, group: bool, dot: bool, impact: bool, check: bool
) -> None:
    r"""Show what a resource depends on, and what depends on it.

    The text shows only direct dependencies. If the resource is not online, --impact assumes that its whole group is.

    \b
    Examples:
      quorate resource dependencies site
      quorate resource dependencies --group web --dot | dot -Tsvg > web.svg
      quorate resource dependencies --impact addr
      quorate resource dependencies --check site addr
    """
    get_selected_flag(check=check, impact=impact, group=group, dot=dot and not group)
    if check:
        _check(session, name, require_argument(provider, "PROVIDER"))
    refuse_options("without --check", "provider")
    if impact:
        effects = session.call(api.SHOW_OFFLINE_IMPACT(name))
        session.show(effects, lambda effects: Page((Section(sentences=tuple(format_offline_impact(effects))),)))
    elif group:
        whole = session.call(api.SHOW_GROUP_DEPENDENCIES(name))
        if dot:
            _print_graph(whole)
        else:
            session.show(whole, format_group_dependencies)
    else:
        found = session.call(api.SHOW_DEPENDENCIES(name))
        if dot:
            _print_graph(session.call(api.SHOW_GROUP_DEPENDENCIES(found.group)), found.resource)
        else:
            session.show(found, format_dependencies)


def _check(session: Session, name: str, provider: str) -> NoReturn:
    found = session.call(api.CAN_DEPEND(name, on=provider))
    if session.as_json:
        session.print_json(found)
    else:
        echo(f"resource {found.resource} {'can' if found.possible else 'cannot'} depend on {found.on}")
        for problem in found.problems:
            print_problem(problem)
    sys.exit(ExitStatus.OK if found.possible else ExitStatus.REFUSED)


def _print_graph(found: GroupDependencies, about: str = "") -> None:
    refuse_options("with --dot", "as_json")
    echo_file_content(dependency_graph(found, about))


def format_dependencies(found: DependencyView) -> Page:
    """Format the dependencies of one resource."""
    facts = (
        ("resource", f"{found.resource} of group {found.group}"),
        ("depends on", found.expression or "nothing"),
        ("depends on (IDs)", found.expression_by_id or "-"),
        ("needed by", ", ".join(found.provides_for) or "nothing"),
        ("starts after", ", ".join(found.starts_after) or "nothing"),
    )
    return Page((Section(details=facts),))


def format_group_dependencies(found: GroupDependencies) -> Page:
    """Format the dependencies of a group's resources as a table."""
    rows = tuple(
        (one.resource, one.expression or "-", ", ".join(one.provides_for) or "-", ", ".join(one.starts_after) or "-")
        for one in found.resources
    )
    table = Table(("resource", "depends on", "needed by", "starts after"), rows)
    return Page((Section(heading=f"group {found.group}", table=table),))


def format_offline_impact(found: OfflineImpactView) -> list[str]:
    """Format which resources would go offline together with a given resource, and which would stay online."""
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
