"""The commands `quorate fence`, for fence devices."""

from __future__ import annotations

import sys
from typing import NoReturn

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.prompts import prompt
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import given_options
from quorate.cli.quantities import QuantityType
from quorate.cli.remote_hosts import echo_progress_line
from quorate.cli.secret_files import read_secret_files, secret_file_option
from quorate.cli.session import Session, modifying_command, parse_pairs, print_problem, read_only_command, reject_empty
from quorate.cli.terminal import echo
from quorate.model.cluster.fencing import POWER_OFF_TEST_TIMEOUT_S
from quorate.model.problems import Refused, error, quote_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.security.secret_rule import is_secret_name
from quorate.schema import api
from quorate.schema.fencing import FenceDeviceChange, NewFenceDevice, PowerOffTestRequest


@click.group(cls=PropertyCommandGroup)
def fence() -> None:
    """Set up and test fence devices (STONITH).

    With a fence device, the groups of an unreachable node can start on other nodes sooner.
    """


@fence.command("list")
@click.argument("name", metavar="[DEVICE]", required=False)
@read_only_command
def list_devices(session: Session, name: str | None) -> None:
    r"""List the fence devices, and the nodes that have none.

    With DEVICE, show its details and when the cluster last used it. Secrets are not shown.

    \b
    Examples:
      quorate fence list
      quorate fence list ipmi-node2
    """
    session.show(session.call(api.LIST_FENCE_DEVICES()) if name is None else session.call(api.SHOW_FENCE_DEVICE(name)))


@fence.command()
@click.argument("name", metavar="DEVICE")
@click.option(
    "--agent",
    required=True,
    metavar="PROGRAM",
    help="Program that controls the device (fence agent), such as fence_ipmilan.",
)
@click.option(
    "--node",
    "plugs",
    multiple=True,
    metavar="NODE=PLUG",
    help="Node that the device can fence, and the name or number of this node at the device (its plug). Repeat the "
    "option for more nodes.",
)
@click.option(
    "--set",
    "parameters",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a parameter of the fence agent, for example the address of the device. For passwords, use --secret-file.",
)
@secret_file_option
@click.option(
    "--action",
    type=click.Choice(["off", "reboot"]),
    default="off",
    show_default=True,
    help="What the device does with an unreachable node: power it off, or off and on again. A node that was off "
    "already stays off.",
)
@click.option(
    "--level",
    default=1,
    show_default=True,
    metavar="1-9",
    help="Order of this device if a node has several: the cluster uses all devices of level 1 first. If one of them "
    "fails, it uses all devices of the next level.",
)
@click.option(
    "--delay",
    "delay_ms",
    type=QuantityType("ms"),
    default=0,
    help="Wait this long before this device fences a failed node. If the node returns in this time, it is not fenced.",
)
@click.option(
    "--retries",
    default=1,
    show_default=True,
    metavar="N",
    help="If a call of the fence agent fails, retry it at most N times.",
)
@click.option(
    "--call-timeout",
    "call_timeout_s",
    type=QuantityType("s"),
    help="Timeout of one call of the fence agent. The default, 30s, grows if the agent allows itself more.",
)
@modifying_command
def create(
    session: Session,
    /,
    name: str,
    plugs: tuple[str, ...],
    parameters: tuple[str, ...],
    secrets: tuple[str, ...],
    call_timeout_s: int | None,
    **settings: PropertyValue,
) -> None:
    r"""Create a fence device.

    If a node seems to have failed, the cluster uses this device to fence the node. The fence agent must be installed on
    every node. Test the new device with `quorate fence test`.

    \b
    Example:
      quorate fence create ipmi-node2 --agent fence_ipmilan --node node2=1 \
        --set ip=10.0.0.12 --set username=admin \
        --secret-file password=/root/ipmi-password
    """
    request = NewFenceDevice(
        name=name,
        plugs=parse_pairs("--node", plugs),
        parameters=_parameters(parameters),
        secrets=read_secret_files(secrets),
        properties=given_options(timeout_s=call_timeout_s, **settings),
    )
    session.finish(session.change(api.CREATE_FENCE_DEVICE(body=request)), f"created; try it: quorate fence test {name}")


@fence.command("set")
@click.argument("name", metavar="DEVICE")
@click.option(
    "--set",
    "parameters",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a parameter of the fence agent. `NAME=` removes the parameter. For passwords, use --secret-file.",
)
@secret_file_option
@click.option("--agent", metavar="PROGRAM", callback=reject_empty, help="Use another fence agent.")
@click.option(
    "--node",
    "plugs",
    multiple=True,
    metavar="NODE=PLUG",
    help="Replace the nodes that the device can fence. Repeat the option for each node.",
)
@click.option(
    "--action",
    type=click.Choice(["off", "reboot"]),
    help="What the device does with an unreachable node: power it off, or reboot it.",
)
@click.option("--level", type=int, metavar="1-9", help="Order of this device if a node has several. Level 1 is first.")
@click.option("--delay", "delay_ms", type=QuantityType("ms"), help="Wait this long before fencing a failed node.")
@click.option("--retries", type=int, metavar="N", help="Retry a failed call of the fence agent at most N times.")
@click.option(
    "--call-timeout", "call_timeout_s", type=QuantityType("s"), help="Timeout of one call of the fence agent."
)
@modifying_command
def set_parameters(
    session: Session,
    /,
    name: str,
    plugs: tuple[str, ...],
    parameters: tuple[str, ...],
    secrets: tuple[str, ...],
    call_timeout_s: int | None,
    **settings: PropertyValue,
) -> None:
    r"""Change a fence device.

    Test the changed device with `quorate fence test`.

    \b
    Example:
      quorate fence set ipmi-node2 --secret-file password=/root/ipmi-password
    """
    request = FenceDeviceChange(
        parameters={entry: value or None for entry, value in _parameters(parameters).items()},
        secrets=dict(read_secret_files(secrets)),
        plugs=parse_pairs("--node", plugs) or None,
        properties=given_options(timeout_s=call_timeout_s, **settings),
    )
    session.finish(
        session.change(api.CHANGE_FENCE_DEVICE(name, body=request)), f"changed; try it: quorate fence test {name}"
    )


@fence.command()
@click.argument("name", metavar="DEVICE")
@modifying_command
def delete(session: Session, name: str) -> None:
    r"""Delete a fence device.

    The cluster then no longer uses this device to fence nodes. A call to the device that has already begun continues.

    \b
    Example:
      quorate fence delete ipmi-node2
    """
    session.finish(session.change(api.DELETE_FENCE_DEVICE(name)), "deleted")


@fence.command("test")
@click.argument("name", metavar="DEVICE")
@click.option("--power-off", "node", metavar="NODE", help="Really power this node off and on again, and wait for it.")
@click.option("--yes", is_flag=True, help="With --power-off: do not ask for the name of the node as a confirmation.")
@modifying_command
def try_fence_device(session: Session, name: str, node: str | None, yes: bool) -> None:
    r"""Test a fence device.

    The node that runs the test queries the state of the device and of every plug. The exit status is 1 if the test
    fails. Run the test on every node, because any node may have to use the device.

    After `quorate node replace`, a device counts for the node only when it has passed this test.

    Only --power-off cuts the power. It tests all devices of the same level together. A fenced pair,
    without_majority=keep_running and an agent that Quorate does not know need it once for each node. Drain the node
    first.

    \b
    Examples:
      quorate fence test ipmi-node2
      quorate fence test ipmi-node2 --power-off node2
    """
    if node is not None:
        _test_power_off(session, name, node, is_confirmed=yes)
    session.mark_read_only("without --power-off", "yes")
    found = session.cluster.fence.test(name, accept=True)
    session.show(found)
    if found.accepted_for and not session.as_json:
        echo(f"from now on, {found.device} counts for {', '.join(found.accepted_for)}")
    sys.exit(ExitStatus.OK if found.succeeded else ExitStatus.FAILED)


def _test_power_off(session: Session, device: str, node: str, *, is_confirmed: bool) -> NoReturn:
    request = api.TEST_POWER_OFF(device, body=PowerOffTestRequest(node=node))
    if not session.preview:
        planned = session.change(request, dry_run=True)
        name = planned.name
        for problem in () if is_confirmed or session.as_json else planned.warnings:
            print_problem(problem)
        if not is_confirmed and (typed := prompt(f"To power {name} off and on, type its name", "--yes")) != name:
            raise Refused([error("fence_not_confirmed", given=quote_name(typed), node=name)])
        if not session.as_json:
            echo_progress_line(
                f"{name} is being powered off and on. If this command is cut off, see: quorate fence list {device}"
            )
        session.wait_s = session.wait_s or POWER_OFF_TEST_TIMEOUT_S
        session.retry_for(session.wait_s)
    session.finish(session.change(request), f"was off, and is back; {device} has passed the test")


def _parameters(given: tuple[str, ...]) -> dict[str, str]:
    """Parse the `--set` options. Raise Refused if one holds a secret: all users can read command lines."""
    found = parse_pairs("--set", given)
    if secrets := [name for name, value in found.items() if value and is_secret_name(name)]:
        raise Refused([error("secret_in_arguments", property=name) for name in secrets])
    return found
