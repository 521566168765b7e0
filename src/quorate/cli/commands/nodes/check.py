"""The commands `quorate node check`, for the health checks of nodes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import click

from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import given_options
from quorate.cli.quantities import QuantityType
from quorate.cli.session import Session, modifying_command, read_only_command, reject_empty
from quorate.schema import api
from quorate.schema.changes import PropertyChange
from quorate.schema.checks import NewCheck


@click.group(cls=PropertyCommandGroup)
def check() -> None:
    """Move groups off nodes that fail a health check.

    Every node runs every check, such as a ping of its gateway. A group with the check in needs_checks leaves a node on
    which it fails, if another node passes it. A check never stops a group.
    """


def _check_options(function: Callable[..., None]) -> Callable[..., None]:
    times = {
        ("--recovery", "recovery_ms"): "Time without a failure after which a failed check passes again. Default: 1min.",
        ("--check-timeout", "timeout_ms"): "Timeout of one attempt. Default: 2s.",
        ("--interval", "interval_ms"): "Interval between attempts. Default: 2s.",
    }
    for option in (
        click.option("--description", metavar="TEXT", help="Set a description."),
        click.option(
            "--failures",
            type=int,
            metavar="N",
            help="Consecutive failed attempts after which the check fails. Default: 3.",
        ),
        *(click.option(*n, metavar="TIME", type=QuantityType("ms"), help=h) for n, h in times.items()),
        click.option(
            "--user", callback=reject_empty, metavar="USER", help="System user that runs the commands of the check."
        ),
    ):
        function = option(function)
    return function


@check.command()
@click.argument("name")
@click.argument("targets", metavar="TARGET...", nargs=-1, required=True)
@_check_options
@modifying_command
def create(session: Session, /, name: str, **settings: Any) -> None:  # noqa: ANN401 - click has checked them
    r"""Create a check. One target that succeeds is enough.

    \b
    Targets:
      ping://ADDRESS          the address responds
      link:INTERFACE          the interface has a link
      free:/PATH:10%          this much space is free; or a size, such as 5GiB
      tcp://ADDRESS:PORT      a connection is accepted
      http://ADDRESS/PATH     the status is below 400; also https
      command:/PATH ARGS      the exit status is 0; needs --user

    \b
    Examples:
      quorate node check create gateway ping://192.0.2.1 ping://192.0.2.2
      quorate node check create storage command:/usr/local/bin/san-ok --user nobody
    """
    request = NewCheck(name=name, properties=given_options(**settings))
    done = f"created; use it: quorate group set GROUP needs_checks={name}"
    session.finish(session.change(api.CREATE_CHECK(body=request)), done)


@check.command("set")
@click.argument("name", metavar="CHECK")
@click.option(
    "--target",
    "targets",
    callback=reject_empty,
    metavar="TARGET",
    multiple=True,
    help="New target of the check. Can be repeated.",
)
@_check_options
@modifying_command
def set_check(session: Session, /, name: str, targets: tuple[str, ...], **settings: Any) -> None:  # noqa: ANN401 - the same
    r"""Change a check. New targets replace all previous ones.

    \b
    Example:
      quorate node check set gateway --interval 1s --failures 5
    """
    request = PropertyChange(properties=given_options(targets=targets, **settings))
    session.finish(session.change(api.CHANGE_CHECK(name, body=request)), "changed")


@check.command()
@click.argument("name", metavar="CHECK")
@modifying_command
def delete(session: Session, name: str) -> None:
    r"""Delete a check that no group needs.

    \b
    Example:
      quorate node check delete gateway
    """
    session.finish(session.change(api.DELETE_CHECK(name)), "deleted")


@check.command("list")
@click.argument("name", metavar="[CHECK]", required=False)
@read_only_command
def list_checks(session: Session, name: str | None) -> None:
    r"""List the checks, and the nodes on which they pass or fail.

    With CHECK, show its settings and the result on each node.

    \b
    Examples:
      quorate node check list
      quorate node check list gateway
    """
    session.show(session.call(api.LIST_CHECKS()) if name is None else session.call(api.SHOW_CHECK(name)))
