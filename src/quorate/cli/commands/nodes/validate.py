"""The command `quorate validate`, which checks machines and the networks between them."""

from __future__ import annotations

import asyncio
import datetime as dt
import os
import shlex
import socket
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.remote_hosts import (
    SshSettings,
    build_storage_args,
    collect_validation_data,
    echo_progress_line,
    ssh_options,
    validate_hosts,
    validation_responder_args,
)
from quorate.cli.session import Session, read_only_command, refuse_options, reject_empty
from quorate.cli.terminal import echo, echo_file_content
from quorate.client.endpoints import find_endpoints
from quorate.client.errors import NoConnection
from quorate.core.validation.fabric import fabric_prefix_problems
from quorate.core.validation.measurements import Measurements
from quorate.core.validation.report import build_report
from quorate.files.paths import locate_file, write_file
from quorate.model.problems import Refused, error
from quorate.model.text.formatting import pluralize
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import load
from quorate.node.validation.joining import RunningCluster
from quorate.output.validation import validation_page
from quorate.runtime.command_lines import python_module_argv
from quorate.schema import api, internal_api
from quorate.schema.probes import JoinValidationRequest, JoinValidationResponse
from quorate.wire.probe_permit import MAC_KEY_BYTES, NONCE_BYTES, create_permit

if TYPE_CHECKING:
    from quorate.node.validation.session import ValidationSession

DEFAULT_RENDEZVOUS_PORT: Final = 7404


@click.command()
@click.argument("hosts", metavar="[HOST]...", nargs=-1, callback=validate_hosts)
@click.option(
    "--wait-for",
    type=click.IntRange(1, 63),
    metavar="N",
    help="Check this machine and N others without ssh. The command prints what to type on the others.",
)
@click.option(
    "--meet", callback=reject_empty, metavar="WORD", help="Take part in the validation of a machine that waits."
)
@click.option(
    "--group",
    callback=reject_empty,
    metavar="GROUP",
    help="Check now if this group would start on each possible owner, and compare their files. Nothing is started.",
)
@click.option("--this-machine", is_flag=True, help="Check only this machine.")
@click.option(
    "--join",
    is_flag=True,
    help="Check if the machines could join the cluster of this node. Use it with HOST or --wait-for.",
)
@ssh_options
@click.option(
    "--storage",
    multiple=True,
    callback=reject_empty,
    metavar="PATH",
    help="Also check if this shared directory or disk can be a quorum storage, which needs locks or reservations. "
    "Repeat the option for more paths.",
)
@click.option(
    "--reserve",
    is_flag=True,
    help="Also reserve each disk of --storage for a few seconds. All other machines must be refused. Use this "
    "option only if no machine outside this validation uses the disks, because it could not write to them.",
)
@click.option(
    "--fabric-prefix",
    default="",
    callback=reject_empty,
    metavar="SUBNET",
    help="Try fabric addresses from this subnet. Default: a subnet that `cluster create` could choose.",
)
@click.option("--no-fabric", is_flag=True, help="Do not try fabric addresses, because the cluster will have none.")
@click.option("--html", metavar="FILE", callback=reject_empty, help="Also write the report as an HTML file.")
@click.option("--answer", is_flag=True, hidden=True, help="Take part in a validation that another machine has begun.")
@read_only_command
def validate(
    session: Session,
    hosts: tuple[str, ...],
    wait_for: int | None,
    meet: str | None,
    group: str | None,
    this_machine: bool,
    join: bool,
    sudo: bool,
    storage: tuple[str, ...],
    reserve: bool,
    fabric_prefix: str,
    no_fabric: bool,
    html: str | None,
    ssh: str,
    answer: bool,
) -> None:
    r"""Validate machines and their networks, before or after creating a cluster.

    Without HOST, the command checks the running cluster, and never disturbs a group. If this machine belongs to no
    cluster, the command checks only this machine.

    With the names of machines, the command checks them before they are nodes. It runs `quorate validate` on each HOST
    over ssh, and needs no daemon there. Nothing is installed or stored. HOST can be the name of this machine.

    With --join, on a node of a cluster, the command checks what would be wrong if the machines joined. All nodes take
    part, and no group is disturbed.

    The exit status is 0 if no check failed. Warnings do not change it.

    \b
    Examples:
      quorate validate root@n1 root@n2 root@n3
      quorate validate --join root@n4
      quorate validate --group web
    """
    from quorate.node.validation.responder import run_responder_on_pipes

    if group is not None:
        refuse_options(
            "with --group", "hosts", "wait_for", "meet", "this_machine", "join", "storage", "reserve", "html"
        )
        found = session.call(api.CHECK_READINESS(group))
        session.show(found)
        sys.exit(ExitStatus.FAILED if found.late or any(one.state != "ready" for one in found.nodes) else 0)
    if answer:
        asyncio.run(run_responder_on_pipes(FilePaths.from_environment(), storage, sys.stdin.buffer, sys.stdout.buffer))
        return None
    if meet:
        asyncio.run(_join_validation(meet, storage))
        return echo("this machine has taken part; the report is on the machine that waited")
    if hosts:
        refuse_options("with names of machines", "this_machine", "endpoint")
    else:
        refuse_options("without names of machines", "ssh", "sudo")
    if not (hosts or wait_for):
        refuse_options("without other machines", "join", "reserve", "fabric_prefix", "no_fabric")
    prefix = _prefix_to_try(fabric_prefix, no_fabric=no_fabric, join=join)
    if join or not storage:
        refuse_options("with --join" if join else "without --storage", "reserve")  # a node may use the disks
    now, cluster = f"{dt.datetime.now(dt.UTC):%FT%TZ}", None
    if join:
        cluster, storage = cluster_to_join(session, storage)
    if wait_for:
        refuse_options("with --wait-for", "this_machine", "endpoint")
        report = build_report(
            asyncio.run(_wait_for(wait_for, storage, cluster, reserve=reserve, fabric_prefix=prefix)), now
        )
    elif hosts or this_machine or not _has_endpoints(session.endpoint):
        report = build_report(
            asyncio.run(
                collect_validation_data(
                    hosts, SshSettings(ssh, sudo), storage, cluster, reserve=reserve, fabric_prefix=prefix
                )
            ),
            now,
        )
    else:
        refuse_options("in a running cluster", "storage")
        report = session.call(api.VALIDATE_CLUSTER())
    if html:
        from quorate.web.validation_report import report_as_html

        try:
            if html == "/dev/stdout":
                echo_file_content(report_as_html(report))
            else:
                with locate_file(str(Path(html).absolute())) as location:
                    write_file(location.directory, location.name, report_as_html(report).encode(), 0o644)
        except OSError as problem:
            raise Refused(
                [error("validation_report_not_written", where="html", file=html, problem=problem.strerror or problem)]
            ) from problem
    session.show(report, validation_page)
    has_failed = any(check.result == "failed" for check in report.checks)
    if hosts and not (has_failed or session.as_json):
        words = ("quorate", "cluster", "create", "NAME", *hosts, *["--sudo"] * sudo, *["--no-fabric"] * no_fabric)
        words += (f"--fabric-prefix={fabric_prefix}",) if fabric_prefix else ()
        echo("")
        adding = ("quorate", "node", "add", hosts[0], *["--sudo"] * sudo)
        echo(f"next: {shlex.join(adding if cluster else words)}")
    sys.exit(ExitStatus.FAILED if has_failed else ExitStatus.OK)


def _prefix_to_try(fabric_prefix: str, *, no_fabric: bool, join: bool) -> str | None:
    """Return the argument `fabric_prefix` for `measure_machines`. May raise Refused."""
    if join:
        refuse_options("with --join", "fabric_prefix", "no_fabric")
    if no_fabric:
        refuse_options("with --no-fabric", "fabric_prefix")
        return None
    if fabric_prefix and (problems := fabric_prefix_problems(fabric_prefix, {})):
        raise Refused(problems)
    return fabric_prefix


def _has_endpoints(endpoint: str) -> bool:
    """Return True if the CLI knows a cluster to connect to. Raise NoConnection if it cannot tell which to use."""
    try:
        return bool(find_endpoints(endpoint))
    except NoConnection as failure:
        if any(problem.code not in {"no_cluster_here", "daemon_not_responding"} for problem in failure.problems):
            raise
        return False


def cluster_to_join(session: Session, storage: tuple[str, ...]) -> tuple[RunningCluster, tuple[str, ...]]:
    """Return the running cluster, and the shared paths to test: those in `storage`, plus the quorum storage."""
    file_paths = FilePaths.from_environment()
    try:
        key = file_paths.heartbeat_key.read_bytes()[:MAC_KEY_BYTES]
    except OSError as problem:
        raise Refused([error("validation_not_on_a_node", problem=problem.strerror)]) from problem

    def ask(check: JoinValidationRequest) -> JoinValidationResponse:
        return session.call(internal_api.VALIDATE_JOINING_MACHINES(body=check))

    cluster = RunningCluster(
        status=session.call(api.SHOW_CLUSTER()),
        report=session.call(api.VALIDATE_CLUSTER()),
        permit=create_permit(os.urandom(NONCE_BYTES), key).hex(),
        send=ask,
    )
    quorum = session.call(api.SHOW_QUORUM())
    shared = (quorum.path,) if quorum.kind in {"directory", "block_device"} else ()
    return cluster, tuple(dict.fromkeys((*storage, *shared)))


async def _wait_for(
    count: int, storage: tuple[str, ...], cluster: RunningCluster | None, *, reserve: bool, fabric_prefix: str | None
) -> Measurements:
    """Wait until `count` other machines have connected, and then collect their validation data.

    Print the command that the user must run on those machines.
    """
    from quorate.node.validation.facts import reachable_addresses
    from quorate.node.validation.initiator import measure_machines
    from quorate.node.validation.rendezvous import wait_for_machines
    from quorate.node.validation.session import open_command_session

    settings, own_name = load(FilePaths.from_environment().settings), socket.gethostname()
    port = settings.heartbeat_port if cluster is not None else settings.console_port or DEFAULT_RENDEZVOUS_PORT
    where, paths = pluralize(count, "other machine"), build_storage_args(storage)
    others = await wait_for_machines(
        count,
        own_name,
        [(address, port) for address in reachable_addresses()],
        lambda word: echo_progress_line(
            f"on {where}, run: {shlex.join(('quorate', 'validate', '--meet', word, *paths))}"
        ),
    )
    openings = {name: _ready(conversation) for name, conversation in others.items()}
    if cluster is None:
        openings = {
            own_name: open_command_session(python_module_argv("quorate", *validation_responder_args(storage))),
            **openings,
        }
    return await measure_machines(
        openings,
        settings,
        echo_progress_line,
        storage=storage,
        reserves=reserve,
        cluster=cluster,
        fabric_prefix=fabric_prefix,
    )


async def _ready(conversation: ValidationSession) -> ValidationSession:
    return conversation


async def _join_validation(word: str, storage: tuple[str, ...]) -> None:
    from quorate.node.validation.rendezvous import connect_to_initiator
    from quorate.node.validation.responder import run_responder
    from quorate.wire.join_token import BadToken, decode_token

    try:
        token = decode_token(word)
    except BadToken as problem:
        raise Refused([error("validation_word_wrong", where="meet", problem=problem)]) from problem
    reader, writer = await connect_to_initiator(token)
    try:
        await run_responder(FilePaths.from_environment(), storage, reader, writer.write)
    finally:
        writer.close()
