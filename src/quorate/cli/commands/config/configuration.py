"""The commands `quorate export`, `apply` and `diff`, for configuration files."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import TYPE_CHECKING

import click

from quorate.cli.exit_statuses import Exit
from quorate.cli.secret_files import read_secret, read_text
from quorate.cli.session import Session, changes, ignore_agent, not_empty, parse_pairs, print_problem, reads
from quorate.cli.terminal import print_page, say, write_file_text
from quorate.model.shown_text import counted

if TYPE_CHECKING:
    from quorate.model.history import ObjectChange

ANSWER_LIMIT_S = 120.0
"""The longest wait for the answer, in seconds. Agents check the properties of new resources, one after the other."""


def _file_option(function: Callable[..., None]) -> Callable[..., None]:
    words = "Configuration file, as `quorate export` writes it. `-`: standard input."
    return click.option("-f", "--file", "file", required=True, metavar="FILE", help=words)(function)


@click.command()
@click.option(
    "--managed-by",
    "mark",
    default="",
    callback=not_empty,
    metavar="MARK",
    help="Write only the objects that the configuration file with this mark has.",
)
@click.option("--states", is_flag=True, help="Write for each group if it should be online or offline.")
@reads
def export(session: Session, mark: str, states: bool) -> None:
    r"""Write the configuration of the cluster as a file that you can edit.

    The file has the groups, resources, group sets, fence devices and alert receivers, and all settings that differ from
    their defaults.
    It has the names of secrets, but not their values.

    \b
    Example:
      quorate export --managed-by web-team
    """
    from quorate.schema.configuration import ConfigurationText

    query = ({"managed_by": mark} if mark else {}) | ({"states": "true"} if states else {})
    found = session.fetch(ConfigurationText, "configuration", query=query)
    if session.as_json:
        return session.print_json(found)
    write_file_text(found.text)


@click.command()
@_file_option
@click.option(
    "--secret-file",
    "secrets",
    multiple=True,
    metavar="OBJECT/NAME=FILE",
    help="Set the secret value NAME of a resource, fence device or alert receiver to the first line of FILE. `-`: "
    "standard input. If NAME is a list, each line is one entry. A resource can be GROUP/RESOURCE.",
)
@ignore_agent
@changes
def apply(session: Session, file: str, secrets: tuple[str, ...], ignore_agent: bool) -> None:
    r"""Make the cluster as a configuration file says.

    All changes are made together, or none. `quorate history revert` takes them back together, too. Groups that are
    online keep running, unless the preview says something else. `state: online` starts a group, and `state: offline`
    stops it. Without a state, a new group is offline.

    Objects that are not in the file any more are removed only if they have the mark of this file (managed_by).

    \b
    Example:
      quorate apply -f cluster.yaml --preview
    """
    from quorate.schema.configuration import ConfigurationRequest

    request = ConfigurationRequest(text=read_text(file), secrets=_secrets(secrets))
    changed = session.change("POST", "configuration", "apply", body=request, ignore_agent=ignore_agent)
    if not session.as_json:
        _show(changed.objects)
    session.finish(changed, "the cluster is as in the file")


@click.command()
@_file_option
@reads
def diff(session: Session, file: str) -> None:
    r"""Show the differences between the cluster and a configuration file.

    The exit status is 0 if there are none, and 7 if the cluster differs from the file.

    \b
    Example:
      quorate diff -f cluster.yaml
    """
    from quorate.schema.configuration import ConfigurationDifference, ConfigurationRequest

    request = ConfigurationRequest(text=read_text(file))
    found = session.cluster.ask(
        ConfigurationDifference, "POST", "configuration", "compare", body=request, answer_limit_s=ANSWER_LIMIT_S
    )
    if session.as_json:
        session.print_json(found)
    else:
        _show(found.objects)
        for problem in found.problems:
            print_problem(problem)
        say(f"{counted(len(found.objects), 'object')} with differences" if found.objects else "no differences")
    sys.exit(Exit.DIFFERENT if found.objects or found.problems else Exit.OK)


def _secrets(given: tuple[str, ...]) -> dict[str, dict[str, tuple[str, ...]]]:
    """Return the given secrets by object and name. Raise Refused."""
    from quorate.model.problems import Refused, error, quoted

    form, found = "OBJECT/NAME=FILE", dict[str, dict[str, tuple[str, ...]]]()
    for place, file in parse_pairs("--secret-file", given, form).items():
        holder, _, name = place.rpartition("/")
        if not holder or not name:
            raise Refused([error("pair_form", option="--secret-file", given=quoted(f"{place}={file}"), form=form)])
        found.setdefault(holder, {})[name] = tuple(read_secret("--secret-file", file))
    return found


def _show(objects: tuple[ObjectChange, ...]) -> None:
    """Print each object with its changed fields."""
    from quorate.output.changed_objects import changed_object_sections
    from quorate.output.page import Page

    if objects:
        print_page(Page(tuple(changed_object_sections(objects))))
