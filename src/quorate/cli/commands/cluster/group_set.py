"""The `quorate cluster group-set` commands, for sets of groups that other groups wait for before they start."""

from __future__ import annotations

from collections.abc import Callable

import click

from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.quantities import QuantityType
from quorate.cli.session import Session, modifying_command, read_only_command, split_names
from quorate.model.problems import Refused, error, quote_name
from quorate.schema import api
from quorate.schema.group_sets import STARTUP_COUNT_ALL, GroupSetRequest

READINESS_MODES = {"delay": 1, "online": 2}


@click.group("group-set", cls=PropertyCommandGroup)
def group_set() -> None:
    """Create sets of groups that other groups wait for.

    If a group depends on a group set, the group starts only when the set is ready.
    """


def _set_options[**P, R](function: Callable[P, R]) -> Callable[P, R]:
    options = (
        click.option(
            "--groups",
            default=None,
            metavar="GROUP,GROUP",
            help="Put exactly these groups into the set. A group can be in only one set.",
        ),
        click.option(
            "--depends-on",
            default=None,
            metavar="EXPRESSION",
            help='Start the groups of this set only after these other sets are ready, for example "databases and '
            'files".',
        ),
        click.option(
            "--global/--not-global",
            "is_global",
            default=None,
            help="Let all groups outside the set wait for the set before they start. Default for a new set: only "
            "groups that depend on the set wait.",
        ),
        click.option(
            "--ready",
            type=click.Choice(list(READINESS_MODES)),
            default=None,
            help="Count a group of the set as ready as soon as it begins to start (delay), or only when it is online "
            "(online). Default for a new set: delay.",
        ),
        click.option(
            "--count",
            default=None,
            metavar="N|majority|all",
            help="Count the set as ready when this number of its groups is ready. Default for a new set: all.",
        ),
        click.option(
            "--delay",
            "delay_s",
            type=QuantityType("s"),
            default=None,
            help="When enough groups of the set are ready, wait this long before the set itself counts as ready. "
            "Default for a new set: 20s.",
        ),
        click.option("--description", default=None, metavar="TEXT", help="Set a description."),
    )
    for option in reversed(options):  # the option that is added last appears first in the help
        function = option(function)
    return function


def _request(
    name: str,
    groups: str | None,
    depends_on: str | None,
    is_global: bool | None,
    ready: str | None,
    count: str | None,
    delay_s: int | None,
    description: str | None,
) -> object:
    counts = {"majority": 0, "all": STARTUP_COUNT_ALL}
    if count is not None and count not in counts and not count.isdigit():
        raise Refused([error("startup_count_form", count=quote_name(count))])
    return GroupSetRequest(
        name=name,
        groups=split_names(groups) if groups is not None else None,
        depends_on=depends_on,
        is_global=is_global,
        startup_setting=READINESS_MODES[ready] if ready is not None else None,
        startup_count=None if count is None else counts.get(count, int(count) if count.isdigit() else 0),
        startup_delay_s=delay_s,
        description=description,
    )


@group_set.command()
@click.argument("name", metavar="SET")
@_set_options
@modifying_command
def create(session: Session, /, name: str, **settings: object) -> None:
    r"""Create a group set.

    `quorate group depends-on` lets other groups wait for the set before they start.

    \b
    Example:
      quorate cluster group-set create databases --groups db1,db2 --ready online
    """
    session.finish(session.change(api.CREATE_GROUP_SET(body=_request(name, **settings))), "created")  # type: ignore[arg-type]


@group_set.command("set")
@click.argument("name", metavar="SET")
@_set_options
@modifying_command
def set_group_set(session: Session, /, name: str, **settings: object) -> None:
    r"""Change a group set.

    Settings that you do not specify stay the same. Groups that run are not affected.

    \b
    Example:
      quorate cluster group-set set databases --count majority --delay 10s
    """
    session.finish(session.change(api.CHANGE_GROUP_SET(name, body=_request("", **settings))), "changed")  # type: ignore[arg-type]


@group_set.command()
@click.argument("name", metavar="SET")
@modifying_command
def delete(session: Session, name: str) -> None:
    r"""Delete a group set, but not its groups.

    The command is refused if a group or another group set depends on this set.

    \b
    Example:
      quorate cluster group-set delete databases
    """
    session.finish(session.change(api.DELETE_GROUP_SET(name)), "deleted")


@group_set.command("list")
@click.argument("name", metavar="[SET]", required=False)
@read_only_command
def list_sets(session: Session, name: str | None) -> None:
    r"""List the group sets.

    With SET, show only this set.

    \b
    Examples:
      quorate cluster group-set list
      quorate cluster group-set list databases
    """
    session.show(session.call(api.LIST_GROUP_SETS()) if name is None else session.call(api.SHOW_GROUP_SET(name)))
