"""The commands `quorate resource type`: show the resource types of a node, and check and register your own types."""

from __future__ import annotations

import signal
import sys
from functools import partial
from pathlib import Path

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.input_files import read_text
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import parse_properties, read_secret_properties
from quorate.cli.secret_files import secret_file_option
from quorate.cli.session import Session, local_command, modifying_command, read_only_command, reject_empty
from quorate.cli.terminal import echo
from quorate.model.common_properties import RESOURCE_TYPE_SCHEMA, find_common_property
from quorate.model.problems import Refused, error, quote_name
from quorate.model.resources.resource_type import resolve_properties
from quorate.schema import api
from quorate.schema.properties import ObjectPropertiesRequest, SetPropertiesRequest
from quorate.schema.resource_types import RegisterTypeRequest, TypeCheck, TypeCheckResult


@click.group("type", cls=PropertyCommandGroup)
def resource_type() -> None:
    """List resource types, and check and register your own."""


@resource_type.command("list")
@click.argument("text", default="", metavar="[TEXT]")
@read_only_command
def list_types(session: Session, text: str) -> None:
    r"""List the resource types of the responding node.

    With TEXT, the list has every type whose name contains TEXT: also each systemd service and each OCF agent.

    \b
    Example:
      quorate resource type list nginx
    """
    session.show(session.call(api.LIST_TYPES(text=text)))


@resource_type.command("show")
@click.argument("name", metavar="TYPE")
@read_only_command
def show_type(session: Session, name: str) -> None:
    r"""Show the properties of a resource type, with their defaults.

    Set these properties with `quorate resource create NAME=VALUE`.

    \b
    Example:
      quorate resource type show generic_application
    """
    session.show(session.call(api.SHOW_TYPE(name)))


@resource_type.command("set")
@click.argument("name", metavar="TYPE")
@click.argument("properties", nargs=-1, required=True, metavar="NAME=VALUE...")
@modifying_command
def set_type(session: Session, name: str, properties: tuple[str, ...]) -> None:
    r"""Set the default timeouts and check intervals of a resource type.

    The properties are pending_timeout_ms, deadlock_timeout_ms, looks_alive_poll_interval_ms and
    is_alive_poll_interval_ms. New resources get the values, and so do all resources that have the previous default.
    `NAME=` restores the value of the type's author. To see the values, run `quorate config show type TYPE`.

    \b
    Example:
      quorate resource type set generic_application pending_timeout_ms=10min
    """
    values = parse_properties("NAME=VALUE", properties, partial(find_common_property, RESOURCE_TYPE_SCHEMA.settable))
    wanted = ObjectPropertiesRequest(kind="type", name=name, properties=values)
    session.finish(session.change(api.SET_PROPERTIES(body=SetPropertiesRequest(objects=(wanted,)))), "changed")


@resource_type.command("register")
@click.argument("file")
@modifying_command
def register_type(session: Session, file: str) -> None:
    r"""Register or replace your own resource type.

    FILE is a Python file with the name of the type. Its code runs as root on every node. The command returns when all
    nodes that are up have the type. Other nodes get it when they start or join. A running resource uses a new version
    at its next start.

    \b
    Example:
      quorate resource type register ./static_site.py
    """
    from quorate.model.resources.registered_type import MAX_TYPE_CODE_BYTES

    path = Path(file)
    if path.suffix != ".py":
        raise Refused([error("type_file_name", file=quote_name(file))])
    request = RegisterTypeRequest(code=read_text(file, MAX_TYPE_CODE_BYTES))
    if not session.preview:
        session.wait_s = session.timeout_s  # the next command usually needs the type
    session.finish(session.change(api.REGISTER_TYPE(path.stem, body=request)), "registered")


@resource_type.command("unregister")
@click.argument("name", metavar="TYPE")
@modifying_command
def unregister_type(session: Session, name: str) -> None:
    r"""Remove a registered resource type from all nodes.

    No resource may have this type.

    \b
    Example:
      quorate resource type unregister static_site
    """
    session.finish(session.change(api.UNREGISTER_TYPE(name)), "unregistered")


@resource_type.command("check")
@click.argument("name", metavar="TYPE|FILE")
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the resource that is used for the check. Repeat the option for more properties.",
)
@secret_file_option
@click.option(
    "--lab",
    "in_lab",
    is_flag=True,
    help="Run the type for real, on a machine that is created only for the check (needs root).",
)
@click.option(
    "--write",
    metavar="COMMAND",
    default="",
    callback=reject_empty,
    help="For a replicated type: shell command that writes one number.",
)
@click.option(
    "--read",
    metavar="COMMAND",
    default="",
    callback=reject_empty,
    help="For a replicated type: shell command that prints all numbers.",
)
@click.option("--rounds", type=click.IntRange(1), default=9, show_default=True, help="Number of failures to inject.")
@click.option("--seed", type=int, default=1, show_default=True, help="Random seed that chooses the failing nodes.")
@local_command
def check_type(
    session: Session,
    name: str,
    properties: tuple[str, ...],
    secrets: tuple[str, ...],
    in_lab: bool,
    write: str,
    read: str,
    rounds: int,
    seed: int,
) -> None:
    r"""Check a resource type that you have written, or an OCF agent.

    Give the name of an installed type, or a `.py` file. The command calls the methods of the type in every order, but
    everything that the type uses through its context exists only in memory. Rules that need the real program are
    skipped.

    With --lab, the type starts and stops real programs, on a machine that is created only for the check. The command
    kills and freezes them, interrupts the start, and looks for everything that is left. Use --lab for OCF agents, for
    types that change the machine by themselves, and for types that send requests to their program.

    A type with a replica on each node runs on three machines, which fail in many ways while clients write. --write is a
    shell command that writes the number $NUMBER to the database at $ADDRESS. It must exit with status 0 only if the
    database has acknowledged the change. --read prints all numbers.

    \b
    Example:
      quorate resource type check ./static_site.py --set directory=/srv/www
      sudo quorate resource type check ./static_site.py --set directory=/srv/www --lab
      sudo quorate resource type check ./my_database.py --lab --write ./write.sh --read ./read.sh
    """
    import asyncio

    from quorate.resources import UnknownType, canonical_built_in_name, find_type
    from quorate.resources.loading.custom_types import TypeLoadError, find_type_file, load_type_class
    from quorate.sdk.testing import BLOCKING_TIMEOUT_S, EventLoopBlocked, abort_if_blocked, run_checks

    is_file = "/" in name or name.endswith(".py")
    file = Path(name).absolute() if is_file else find_type_file(name)
    try:
        with abort_if_blocked(BLOCKING_TIMEOUT_S):
            kind = load_type_class(file) if is_file and file else find_type(name)
    except EventLoopBlocked:
        reason = f"its code does not end within {BLOCKING_TIMEOUT_S:g} s when it is loaded"
        raise Refused([error("type_file_unusable", file=quote_name(name), reason=reason)]) from None
    except (TypeLoadError, UnknownType) as problem:
        if is_file:
            raise Refused([error("type_file_unusable", file=quote_name(name), reason=str(problem))]) from problem
        raise Refused([error("type_unusable", type=quote_name(name), reason=str(problem))]) from problem
    find, manifest = kind.manifest.find, kind.manifest
    given = parse_properties("--set", properties, find) | read_secret_properties(secrets, find)
    if manifest.is_replicated and not (in_lab and write and read):
        raise Refused([error("type_check_needs_clients", type=manifest.name)])
    if in_lab:
        from quorate.lab.type_check.on_machine import check_on_machine
        from quorate.lab.type_check.replicas import ClientCommands, check_replicas

        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda received, _: sys.exit(128 + received))  # the machines are removed first
        own_file = None if canonical_built_in_name(name) else file

        def report(text: str) -> None:
            echo(f"{text} ...", err=True)

        if manifest.is_replicated:
            resolve_properties(manifest, given)  # reject invalid properties before the machines start
            options = [word for one in properties for word in ("--set", one)]
            options += [word for one in secrets for word in ("--secret-file", one)]
            commands = ClientCommands(write=write, read=read)
            checks = check_replicas(manifest, own_file, options, commands, rounds, seed, report)
        else:
            checks = check_on_machine(manifest, own_file, given, report)
    elif manifest.changes_more or name.startswith("ocf:"):
        raise Refused([error("type_check_needs_lab", type=manifest.name)])
    else:
        in_memory = asyncio.run(run_checks(kind, given))
        checks = tuple(TypeCheck(rule=one.rule, fault=one.fault, skipped=one.skipped) for one in in_memory)
    session.show(TypeCheckResult(type=manifest.name, checks=checks))
    sys.exit(ExitStatus.FAILED if any(one.fault and not one.advice for one in checks) else ExitStatus.OK)
