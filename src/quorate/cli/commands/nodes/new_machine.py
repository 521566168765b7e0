"""The commands `quorate node add` and `quorate node replace`, which make another machine a node over ssh.

Each step is derived from the state of the cluster and the machine, so the same command continues after an interruption.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
import time
from collections.abc import Callable
from typing import Final

import click

from quorate.cli.cluster_setup import (
    NODE_READY_POLL_INTERVAL_S,
    START_NODE_COMMAND,
    SetupStepFailed,
    run_checked,
    ssh_runner,
)
from quorate.cli.commands.nodes.validate import cluster_to_join
from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.prompts import prompt
from quorate.cli.quantities import QuantityType
from quorate.cli.remote_hosts import (
    SshSettings,
    collect_validation_data,
    echo_progress_line,
    host_name_of,
    ssh_options,
    validate_hosts,
)
from quorate.cli.session import Session, print_problem, read_only_command, refuse_options, reject_empty
from quorate.cli.terminal import echo
from quorate.client.errors import CallFailed
from quorate.client.rolling_upgrade import RUNNING_STATES
from quorate.control.execution.names import name_problems
from quorate.core.validation.report import build_report
from quorate.model.base import CorruptData, LocalValue, decode, replace
from quorate.model.cluster.enrolment import JOIN_TOO_SOON_ERROR_CODE
from quorate.model.problems import Problem, Refused, Severity, collect_refusal, error, has_errors, quote_name, warning
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings, load
from quorate.node.setup.install import PORT_SETTING_KEYS
from quorate.node.setup.local_status import LocalState
from quorate.output.validation import report_problems
from quorate.schema import api
from quorate.schema.nodes import ReplaceRequest
from quorate.schema.objects import ClusterStatus
from quorate.schema.tokens import TokenRequest

RETRY_PERIOD_S: Final = 60.0
"""How long a request is retried. etcd restarts on each node while the keys are replaced."""
VOTE_TIMEOUT_S: Final = 30.0
_EXPECTED_CODES: Final = frozenset({JOIN_TOO_SOON_ERROR_CODE, "validation_node_unreachable"})
"""Findings that need no action here: the join waits by itself, and the status names the nodes that are down."""


def _common_options(function: Callable[..., None]) -> Callable[..., None]:
    for option in (
        ssh_options,
        click.option("--no-check", is_flag=True, help="Continue even if a check of the machine fails."),
        click.option("--dry-run", "preview", is_flag=True, help="Only check the machine, and list all obstacles."),
        click.option("--reason", default="", metavar="TEXT", help="Record this reason in the history."),
        click.option(
            "--timeout",
            "timeout_s",
            type=QuantityType("s", 3600),
            default="2min",
            show_default=True,
            help="Timeout for each step.",
        ),
    ):
        function = option(function)
    return function


def _validate_host(context: click.Context, parameter: click.Parameter, host: str | None) -> str | None:
    return host if host is None else validate_hosts(context, parameter, (reject_empty(context, parameter, host),))[0]


@click.command()
@click.argument("host", metavar="HOST", callback=_validate_host)
@click.option("--node-name", default="", callback=reject_empty, metavar="NAME", help="Default: the host name of HOST.")
@_common_options
@read_only_command
def add(
    session: Session,
    host: str,
    node_name: str,
    timeout_s: int,
    reason: str,
    preview: bool,
    no_check: bool,
    sudo: bool,
    ssh: str,
) -> None:
    r"""Add a machine to the cluster, over ssh.

    Run this command as root on a node. It checks the machine and its networks, lets it join, and starts its node.
    Quorate must be installed there. After an interruption, run the command again to continue.

    Without ssh, use `quorate token create`.

    \b
    Example:
      quorate node add root@n4
    """
    session.retry_for(RETRY_PERIOD_S)
    session.reason, session.timeout_s = reason, timeout_s
    machine = _NewMachine(session, host, SshSettings(ssh, sudo))
    if (name := machine.joined_as(node_name)) is None:
        name, problems = machine.check(node_name, replaces=False, is_forced=no_check)
        _report(session, problems, name, is_dry_run=preview)
        machine.join(name)
    elif preview:
        _report(session, [], name, is_dry_run=True)
    else:
        echo_progress_line(f"{name}: is a node already")
    machine.start(name)


@click.command("replace")
@click.argument("name", metavar="NODE")
@click.argument("host", metavar="[HOST]", required=False, callback=_validate_host)
@click.option("--confirm-off", is_flag=True, help="Confirm that the old machine is off, instead of typing its name.")
@_common_options
@read_only_command
def replace_node(
    session: Session,
    name: str,
    host: str | None,
    confirm_off: bool,
    timeout_s: int,
    reason: str,
    preview: bool,
    no_check: bool,
    sudo: bool,
    ssh: str,
) -> None:
    r"""Replace the machine of a node by a new one, over ssh.

    The old machine must be off. The node keeps its name, labels, preferences and per-node values. The cluster replaces
    its shared keys. The node's fence devices count only after `quorate fence test`.

    Run this command as root on a node, and again after an interruption. Without HOST, it only evicts the old machine.
    The next machine that joins with the node's name replaces it.

    \b
    Example:
      quorate node replace n3 root@new
    """
    session.retry_for(RETRY_PERIOD_S)
    session.reason, session.timeout_s = reason, timeout_s
    if host is None:
        refuse_options("without HOST", "ssh", "sudo", "no_check")
    machine = _NewMachine(session, host, SshSettings(ssh, sudo)) if host is not None else None
    problems = list[Problem]()
    with contextlib.suppress(Refused):  # the dry run below reports an unknown name
        name = session.call(api.SHOW_NODE(name)).name
    with collect_refusal(problems):
        if machine is not None and machine.joined_as(name) is not None:
            print_problem(warning("machine_is_this_node", machine=host_name_of(machine.host), node=name))
            return _report(session, [], name, is_dry_run=True) if preview else machine.start(name)
        problems += machine.check(name, replaces=True, is_forced=no_check)[1] if machine is not None else []
    with collect_refusal(problems):
        session.change(api.REPLACE_NODE(name, body=ReplaceRequest(confirms_off=confirm_off)), dry_run=True)
    if not preview and [one.code for one in problems if has_errors([one])] == ["replacement_needs_proof"]:
        confirm_off, problems = True, [one for one in problems if not has_errors([one])]
        if (typed := prompt(f"If the old machine of {name} is certainly off, type its name", "--confirm-off")) != name:
            raise Refused([error("name_differs", where="name", given=quote_name(typed), node=name)])
    _report(session, problems, name, is_dry_run=preview)
    echo_progress_line(f"{name}: evicting the old machine, and replacing the keys")
    session.wait_s = timeout_s
    freed = session.change(api.REPLACE_NODE(name, body=ReplaceRequest(confirms_off=confirm_off)))
    if machine is None or freed.outcome != "done":
        session.finish(freed, f"waits for a machine that joins with `quorate node join - --node-name {name}`")
    for problem in (one for one in freed.warnings if not one.code.startswith("scraper_")):  # the status has those
        print_problem(problem)
    machine.join(name)
    return machine.start(name)


def _report(session: Session, problems: list[Problem], name: str, *, is_dry_run: bool) -> None:
    """Raise Refused if there are errors. Otherwise print the warnings, and exit if this is a dry run."""
    if has_errors(problems):
        raise Refused(problems)
    if session.as_json and is_dry_run:
        session.print_json({"node": name, "problems": problems})
        sys.exit(ExitStatus.OK)
    for problem in problems:
        print_problem(problem)
    if is_dry_run:
        echo(f"{name}: no obstacles; nothing was changed")
        sys.exit(ExitStatus.OK)


class _NewMachine(LocalValue):
    """A machine that becomes a node of the session's cluster."""

    session: Session
    host: str
    ssh: SshSettings

    def joined_as(self, wanted: str) -> str | None:
        """Return the machine's node name if an earlier run has let it join. Raise Refused if it is another node."""
        machine = host_name_of(self.host)
        output = ssh_runner(self.ssh, [self.host])(machine, ("quorate", "node", "state", "--json"), b"").output
        try:
            there = decode(output, LocalState, machine)
        except CorruptData:
            return None  # `check` says why the machine does not respond
        if not there.number:
            return None
        status = self.session.call(api.SHOW_CLUSTER())
        name = next((one.name for one in status.nodes if one.number == there.number), "")
        if there.cluster_id == status.id and name and wanted.casefold() in {"", name.casefold()}:
            return name
        raise Refused([error("machine_is_other_node", machine=machine, node=there.node, cluster=there.cluster)])

    def check(self, name: str, *, replaces: bool, is_forced: bool) -> tuple[str, list[Problem]]:
        """Validate the machine against all nodes. Return its node name, and the findings."""
        cluster, storage = cluster_to_join(self.session, ())
        cluster = replace(cluster, node_name=name, replaces=replaces)
        measured = asyncio.run(collect_validation_data((self.host,), self.ssh, storage, cluster))
        facts = measured.machines.get(machine := host_name_of(self.host))
        known, refusals = report_problems(cluster.report), {one.code for one in measured.joining.get(machine, ())}
        found = (one for one in report_problems(build_report(measured, "")) if one.code not in _EXPECTED_CODES)
        problems = [
            replace(one, severity=Severity.WARNING) if is_forced and facts and one.code not in refusals else one
            for one in found
            if one not in known and one not in measured.cluster_problems
        ]
        if facts is None and name:  # a machine that responds checks the name itself
            problems += name_problems(name, "node_name", host=True)
        return name or (facts.host_name if facts is not None else machine).partition(".")[0], problems

    def join(self, name: str) -> None:
        """Let the machine join as the node `name`, with the ports of this node."""
        session, settings = self.session, load(FilePaths.from_environment().settings)
        token = session.call(api.CREATE_TOKEN(body=TokenRequest(hours=1), reason=session.reason)).token
        ports = [
            f"--port={port}={number}"
            for port, key in PORT_SETTING_KEYS.items()
            if (number := getattr(settings, key)) not in {0, getattr(Settings(), key)}
        ]
        echo_progress_line(f"{name}: joining")
        self._run("quorate", "node", "join", "-", "--node-name", name, *ports, given=token.encode())

    def start(self, name: str) -> None:
        """Start the node, wait until it is up, and print the result."""
        session = self.session
        self._run(*START_NODE_COMMAND)
        echo_progress_line(f"{name}: starting")
        status = self._poll(lambda status: _is_up(status, name), session.timeout_s)
        if not _is_up(status, name):
            why = "; ".join(one.what for one in status.problems if one.where == f"node.{name}") or "no reason is known"
            session.fail([error("new_node_not_up", node=name, seconds=session.timeout_s, why=why)], ExitStatus.FAILED)
        status = self._poll(_has_enough_voters, VOTE_TIMEOUT_S)
        if session.as_json:
            return session.print_json(status)
        for problem in status.problems:
            print_problem(problem)
        return echo(
            f"{name} is up; cluster {status.name} runs on {', '.join(sorted(one.name for one in status.nodes))}"
        )

    def _run(self, *words: str, given: bytes = b"") -> None:
        try:
            run_checked(ssh_runner(self.ssh, [self.host]), host_name_of(self.host), words, given)
        except SetupStepFailed as failed:
            self.session.fail([failed.problem], ExitStatus.FAILED)

    def _poll(self, holds: Callable[[ClusterStatus], bool], timeout_s: float) -> ClusterStatus:
        end_s, status = time.monotonic() + timeout_s, self.session.call(api.SHOW_CLUSTER())
        while not holds(status) and time.monotonic() < end_s:
            time.sleep(NODE_READY_POLL_INTERVAL_S)
            with contextlib.suppress(CallFailed):
                status = self.session.call(api.SHOW_CLUSTER())
        return status


def _is_up(status: ClusterStatus, name: str) -> bool:
    return any(one.name == name and one.state in RUNNING_STATES for one in status.nodes)


def _has_enough_voters(status: ClusterStatus) -> bool:
    """Return True if the cluster survives the loss of a voter, or cannot do so with the nodes that are up."""
    return status.store.further_losses > 0 or sum(one.state in RUNNING_STATES for one in status.nodes) < 3
