"""The commands `quorate alert`, for alerts and their receivers."""

from __future__ import annotations

import sys
from collections.abc import Callable

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import given_options
from quorate.cli.quantities import QuantityType
from quorate.cli.secret_files import read_secret_files, secret_file_option
from quorate.cli.session import Session, modifying_command, read_only_command, refuse_options, reject_empty
from quorate.model.problems import Refused, error
from quorate.model.resources.properties import PropertyValue
from quorate.schema import api
from quorate.schema.alerts import (
    AlertReceiverChange,
    NewAlertReceiver,
)


@click.group(cls=PropertyCommandGroup)
def alert() -> None:
    """Configure who is notified of problems, and how.

    The cluster sends an alert when a problem begins, when it is resolved, and after each failure that moved groups.
    """


def _receiver_options(function: Callable[..., None]) -> Callable[..., None]:
    for option in (
        secret_file_option,
        click.option(
            "--alive-every",
            "alive_every_s",
            metavar="TIME",
            type=QuantityType("s"),
            help="Send no alerts to this webhook, but a heartbeat at this interval while the cluster works. An "
            "external monitor then notices if all nodes are down. At least 10s; 0 turns it off.",
        ),
        click.option(
            "--user",
            callback=reject_empty,
            metavar="USER",
            help="User at the mail server (its password: --secret-file password=FILE), or system user that runs the "
            "command.",
        ),
        click.option("--sender", callback=reject_empty, metavar="ADDRESS", help="Mail address of the sender."),
        click.option(
            "--server",
            callback=reject_empty,
            metavar="HOST[:PORT]",
            help="Mail server. Default, and with `-`: the mail server of the node that sends the mail.",
        ),
        click.option(
            "--kind",
            "kinds",
            callback=reject_empty,
            multiple=True,
            metavar="KIND",
            help="Send only such alerts: `incident`, or the code of a problem, such as group_not_online. Repeat the "
            "option for more kinds. Default: all.",
        ),
        click.option(
            "--severity",
            type=click.Choice(["warning", "error"]),
            help="`error`: send only errors. `warning`: send everything (default).",
        ),
    ):
        function = option(function)
    return function


def _properties(kinds: tuple[str, ...], **settings: PropertyValue) -> dict[str, PropertyValue]:
    """Return the given options as properties. `-` clears a text, and the kind `all` clears the list of kinds."""
    given = given_options(kinds=[] if kinds == ("all",) else kinds, **settings)
    return {name: "" if value == "-" else value for name, value in given.items()}


@alert.command()
@click.argument("name", metavar="RECEIVER")
@click.option(
    "--mail",
    callback=reject_empty,
    metavar="ADDRESS",
    help="Send mail to this address. Separate several addresses by commas.",
)
@click.option(
    "--webhook",
    callback=reject_empty,
    metavar="URL",
    help="POST alerts to this URL. If the URL is a secret, write `-`, and pass it with --secret-file url=FILE.",
)
@click.option(
    "--command",
    callback=reject_empty,
    metavar="FILE",
    help="Run this program on the node that sends the alert. Needs --user.",
)
@_receiver_options
@modifying_command
def create(
    session: Session,
    /,
    name: str,
    mail: str | None,
    webhook: str | None,
    command: str | None,
    kinds: tuple[str, ...],
    secrets: tuple[str, ...],
    **settings: PropertyValue,
) -> None:
    r"""Create an alert receiver.

    Specify --mail, --webhook or --command. Webhooks and commands get the alert as JSON.

    \b
    Examples:
      quorate alert create ops --mail ops@example.org --server mail.example.org
      quorate alert create chat --webhook https://chat.example.org/hooks/7 --severity error
      quorate alert create watcher --webhook https://example.org/ping/7 --alive-every 1min
    """
    modes = {mode: target for mode, target in (("mail", mail), ("webhook", webhook), ("command", command)) if target}
    if len(modes) != 1:
        raise Refused([error("alert_mode_missing")])
    ((mode, target),) = modes.items()
    properties = _properties(kinds, mode=mode, target=target, **settings)
    request = NewAlertReceiver(name=name, properties=properties, secrets=read_secret_files(secrets))
    session.finish(
        session.change(api.CREATE_ALERT_RECEIVER(body=request)), f"created; try it: quorate alert test {name}"
    )


@alert.command("set")
@click.argument("name", metavar="RECEIVER")
@click.option(
    "--mode", type=click.Choice(["mail", "webhook", "command"]), help="New delivery mode. Also needs --target."
)
@click.option(
    "--target",
    callback=reject_empty,
    metavar="TARGET",
    help="New mail address, webhook URL or program. If the URL is a secret, write `-`, and pass it with "
    "--secret-file url=FILE.",
)
@_receiver_options
@modifying_command
def set_receiver(
    session: Session,
    /,
    name: str,
    kinds: tuple[str, ...],
    secrets: tuple[str, ...],
    **settings: PropertyValue,
) -> None:
    r"""Change an alert receiver.

    `--kind all` sends all kinds of alerts again. A secret stays as it is until --secret-file replaces it.

    \b
    Examples:
      quorate alert set ops --severity error
      quorate alert set ops --secret-file password=FILE
    """
    request = AlertReceiverChange(properties=_properties(kinds, **settings), secrets=dict(read_secret_files(secrets)))
    session.finish(session.change(api.CHANGE_ALERT_RECEIVER(name, body=request)), "changed")


@alert.command()
@click.argument("name", metavar="RECEIVER")
@modifying_command
def delete(session: Session, name: str) -> None:
    r"""Delete an alert receiver.

    \b
    Example:
      quorate alert delete ops
    """
    session.finish(session.change(api.DELETE_ALERT_RECEIVER(name)), "deleted")


@alert.command("list")
@click.argument("name", metavar="[RECEIVER]", required=False)
@click.option("--history", is_flag=True, help="List the last 100 alerts instead, and who was notified.")
@read_only_command
def list_receivers(session: Session, name: str | None, history: bool) -> None:
    r"""List the alert receivers, or the alerts that were sent.

    With RECEIVER, show its details. Passwords and other secrets are not shown.

    \b
    Examples:
      quorate alert list
      quorate alert list ops
      quorate alert list --history
    """
    if history:
        refuse_options("with --history", "name")
        session.show(session.call(api.LIST_ALERTS()))
    elif name is None:
        session.show(session.call(api.LIST_ALERT_RECEIVERS()))
    else:
        session.show(session.call(api.SHOW_ALERT_RECEIVER(name)))


@alert.command("test")
@click.argument("name", metavar="RECEIVER")
@read_only_command
def send_test_alert(session: Session, name: str) -> None:
    r"""Send a test alert.

    The node to which this command connects sends the alert. Run the command on every node, because each node may have
    to send alerts. The exit status is 1 if the receiver cannot be reached.

    \b
    Example:
      quorate alert test ops
    """
    found = session.call(api.TEST_ALERT_RECEIVER(name))
    session.show(found)
    sys.exit(ExitStatus.OK if found.succeeded else ExitStatus.FAILED)
