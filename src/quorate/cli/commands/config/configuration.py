"""The commands `quorate config`, `apply` and `diff`."""

from __future__ import annotations

import sys
from collections.abc import Callable
from http import HTTPStatus

import click

from quorate.cli.completion import ObjectNameType
from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.input_files import read_text
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.secret_files import read_secret_entries
from quorate.cli.session import (
    Session,
    ignore_agent_option,
    modifying_command,
    parse_pairs,
    print_changes,
    print_problem,
    read_only_command,
    refuse_options,
    reject_empty,
    require_argument,
)
from quorate.cli.terminal import echo, echo_file_content, print_page
from quorate.model.messages.catalogue import http_status
from quorate.model.problems import Refused, error, has_errors, quote_name, warning
from quorate.model.text.formatting import pluralize
from quorate.output.changed_objects import changed_object_sections
from quorate.output.page import Page, Section
from quorate.schema import api
from quorate.schema.changes import RenameRequest
from quorate.schema.configuration import MAX_CONFIGURATION_BYTES, ConfigurationRequest
from quorate.schema.fault_domains import FaultDomainChange

LAZY_SUBCOMMANDS = {
    "show": "config.properties:show",
    "set": "config.properties:set_properties",
    "import": "config.importing:import_",
}
"""The lazily loaded subcommands, each as `MODULE:FUNCTION`."""

_prune_option = click.option(
    "--prune",
    is_flag=True,
    help="Take the file for the whole configuration: also delete the objects and reset the settings that it omits. "
    "Objects with the managed_by label of another file stay.",
)


@click.group(cls=PropertyCommandGroup, lazy_subcommands=LAZY_SUBCOMMANDS)
def config() -> None:
    """Show, change, export and import the configuration, and rename objects."""


@config.command()
@click.argument(
    "kind", metavar="CLASS", type=click.Choice(["cluster", "node", "group", "resource", "network", "fault-domain"])
)
@click.argument("name", metavar="NAME", type=ObjectNameType())
@click.argument("new_name", metavar="[NEW_NAME]", required=False)
@modifying_command
def rename(session: Session, kind: str, name: str, new_name: str | None) -> None:
    r"""Rename the cluster or one of its objects.

    CLASS is cluster, node, group, resource, network or fault-domain. For the cluster, give only the new name. Groups
    keep running, and certificates stay valid.

    \b
    Examples:
      quorate config rename group web shop
      quorate config rename cluster alpha
    """
    if kind == "cluster":
        refuse_options("for the cluster, which needs only one name", "new_name")
        session.finish(session.change(api.RENAME_CLUSTER(body=RenameRequest(name=name))), "renamed")
    new_name = require_argument(new_name, "NEW_NAME")
    if kind == "fault-domain":
        session.finish(session.change(api.CHANGE_FAULT_DOMAIN(name, body=FaultDomainChange(name=new_name))), "renamed")
    operations = {
        "node": api.RENAME_NODE,
        "group": api.RENAME_GROUP,
        "resource": api.RENAME_RESOURCE,
        "network": api.RENAME_NETWORK,
    }
    session.finish(session.change(operations[kind](name, body=RenameRequest(name=new_name))), "renamed")


def _file_option(function: Callable[..., None]) -> Callable[..., None]:
    words = "Configuration file, as `quorate config export` writes it. `-`: standard input."
    return click.option("-f", "--file", "file", required=True, metavar="FILE", help=words)(function)


@config.command()
@click.option(
    "--managed-by",
    "managed_by",
    default="",
    callback=reject_empty,
    metavar="LABEL",
    help="Export only the objects with this managed_by label.",
)
@click.option("--states", is_flag=True, help="Include each group's desired state: online or offline.")
@read_only_command
def export(session: Session, managed_by: str, states: bool) -> None:
    r"""Print the configuration as a YAML file that you can edit.

    The file has the groups, resources, group sets, fence devices and alert receivers, and all settings that differ from
    their defaults.
    It has the names of secrets, but not their values.

    \b
    Example:
      quorate config export --managed-by web-team
    """
    found = session.call(api.EXPORT_CONFIGURATION(managed_by=managed_by, states=states))
    if session.as_json:
        return session.print_json(found)
    echo_file_content(found.text)


@click.command()
@_file_option
@click.option(
    "--secret-file",
    "secrets",
    multiple=True,
    metavar="OBJECT/NAME=FILE",
    help="Set the secret value NAME of a resource, fence device or alert receiver to the first line of FILE. `-`: "
    "standard input. If NAME is a list, each line is one entry; secret_environment is an environment file. "
    "A resource can be GROUP/RESOURCE.",
)
@_prune_option
@ignore_agent_option
@modifying_command
def apply(session: Session, file: str, secrets: tuple[str, ...], prune: bool, ignore_agent: bool) -> None:
    r"""Apply a configuration file to the cluster.

    The change is atomic, and `quorate history revert` undoes it as a whole. Groups that are online keep running, unless
    --dry-run shows otherwise. `state: online` starts a group, and `state: offline` stops it. Without a state, a new
    group is offline.

    Objects that are not in the file any more are removed only if they have its managed_by label, or with --prune.

    \b
    Example:
      quorate apply -f cluster.yaml --dry-run
    """
    text = read_text(file, MAX_CONFIGURATION_BYTES)
    request = ConfigurationRequest(text=text, secrets=_read_secrets(secrets), prune=prune)
    changed = session.change(api.APPLY_CONFIGURATION(body=request, ignore_agent=ignore_agent))
    session.finish(changed, "the cluster is as in the file")


@click.command()
@click.argument("since", metavar="[REVISION|ID]", required=False)
@click.argument("until", metavar="[REVISION|ID]", default="")
@click.option(
    "-f", "--file", callback=reject_empty, metavar="FILE", help="The configuration file. `-`: standard input."
)
@_prune_option
@click.option("--history", is_flag=True, help="Compare the configuration at two times instead.")
@click.option(
    "--object",
    "about",
    default="",
    callback=reject_empty,
    metavar="NAME|ID",
    help="With --history: show only the differences of this object, for example a group.",
)
@read_only_command
def diff(
    session: Session, since: str | None, until: str, file: str | None, prune: bool, history: bool, about: str
) -> None:
    r"""Compare the cluster with a configuration file, or with its past.

    For a file, the exit status is 0 if there are no differences, 7 if there are some, and 2 if the file is invalid.

    With --history, give one revision to compare it with the current configuration, or two to compare them with each
    other. `quorate history list` shows the revisions. The ID of a change stands for the configuration just after it.

    \b
    Examples:
      quorate diff -f cluster.yaml
      quorate diff --history 1700 1742 --object web
    """
    if history:
        refuse_options("with --history", "file", "prune")
        _diff_history(session, require_argument(since, "REVISION|ID"), until, about)
    else:
        refuse_options("without --history", "since", "about")
        _diff_file(session, require_argument(file, "--file"), prune=prune)


def _diff_history(session: Session, since: str, until: str, about: str) -> None:
    found = session.call(api.DIFF_HISTORY(since=since, until=until, object=about))
    if session.as_json:
        return session.print_json(found)
    words = f"from revision {found.since} to {found.until}: "
    words += f"{pluralize(len(found.objects), 'object')} with differences" if found.objects else "no differences"
    print_page(Page((Section(sentences=(words,)), *changed_object_sections(found.objects))))
    for gap in found.incomplete:
        print_problem(warning("comparison_incomplete", gap=gap))


def _diff_file(session: Session, file: str, *, prune: bool) -> None:
    request = ConfigurationRequest(text=read_text(file, MAX_CONFIGURATION_BYTES), prune=prune)
    found = session.call(api.COMPARE_CONFIGURATION(body=request))
    if session.as_json:
        session.print_json(found)
    else:
        print_changes(found.objects)
        for problem in found.problems:
            print_problem(problem)
        if found.unmanaged_groups:
            echo(f"not in the file, and only --prune deletes them: group {', '.join(found.unmanaged_groups)}")
        if found.objects or not found.problems:
            echo(f"{pluralize(len(found.objects), 'object')} with differences" if found.objects else "no differences")
    # A conflict, such as an online group that the file deletes, is a difference. Any other problem is one of the file.
    if has_errors(one for one in found.problems if http_status([one.code]) != HTTPStatus.CONFLICT):
        sys.exit(ExitStatus.REFUSED)
    sys.exit(ExitStatus.DIFFERENT if found.objects or found.problems else ExitStatus.OK)


def _read_secrets(given: tuple[str, ...]) -> dict[str, dict[str, tuple[str, ...]]]:
    form, found = "OBJECT/NAME=FILE", dict[str, dict[str, tuple[str, ...]]]()
    for place, file in parse_pairs("--secret-file", given, form).items():
        holder, _, name = place.rpartition("/")
        if not holder or not name:
            raise Refused([error("pair_form", option="--secret-file", given=quote_name(f"{place}={file}"), form=form)])
        found.setdefault(holder, {})[name] = tuple(read_secret_entries(name, file))
    return found
