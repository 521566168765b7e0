"""Bootstraps a cluster by running `quorate cluster create` on one machine and `quorate node join` on the rest.

Completed steps are skipped, so an interrupted setup can be run again.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from quorate.adapters.contexts import CONTEXT_ENV_VAR
from quorate.cli.remote_hosts import SshSettings, host_name_of
from quorate.core.validation.proposal import ClusterProposal
from quorate.model.base import CorruptData, LocalValue, decode
from quorate.model.problems import Problem, error
from quorate.model.text.error_lines import error_lines
from quorate.runtime.child_programs import ChildProgram, ProgramResult
from quorate.runtime.process_setup import full_environment
from quorate.schema.objects import ClusterStatus

NODE_READY_TIMEOUT_S: Final = 120.0
"""Timeout for a node to start and become a voter."""
NODE_READY_POLL_INTERVAL_S: Final = 0.5
START_NODE_COMMAND: Final = ("systemctl", "enable", "--now", "quorate")
REMOTE_COMMAND_TIMEOUT_S: Final = 300.0
"""Timeout for one command on a machine. A join may have to wait for the cooldown after an eviction."""

RunOnMachine = Callable[[str, Sequence[str], bytes], ProgramResult]
"""Runs a command on the named machine, with these bytes as its standard input."""


class SetupStepFailed(Exception):
    """Raised if a setup command fails on a machine. Earlier commands may already have changed machines."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem.what)
        self.problem = problem


class ClusterSetup(LocalValue):
    """Creates a cluster from a proposed list of nodes and networks. `run` executes a command on one machine."""

    name: str
    proposal: ClusterProposal
    options: Sequence[str]
    """Additional `cluster create` options for the first node."""
    node_options: Sequence[str]
    """Options that every node gets, such as its ports."""
    run: RunOnMachine
    say: Callable[[str], None]
    timeout_s: float = NODE_READY_TIMEOUT_S
    secret: bytes = b""
    """The standard input of `cluster create` on the first node."""

    def execute(self) -> ClusterStatus:
        """Create the cluster, join and start all nodes, and return the status. May raise SetupStepFailed."""
        try:
            return self._run_steps()
        except KeyboardInterrupt:
            self.say("the setup is not finished; run the same command again, and it continues from here")
            raise

    def _run_steps(self) -> ClusterStatus:
        first, *others = nodes = self.proposal.nodes
        if not first.is_node:
            networks = (
                *_options("--network", self.proposal.networks),
                *_options("--client-network", self.proposal.client_networks),
            )
            creating = ("quorate", "cluster", "create", self.name, "--node-name", first.name)
            self._run_checked(first.machine, (*creating, *networks, *self.options, *self.node_options), self.secret)
            self.say(f"{first.name} has created the cluster")
        for node in (first, *(one for one in others if one.is_node)):  # etcd may need all of them for its quorum
            self._run_checked(node.machine, START_NODE_COMMAND)
        self._wait(f"{first.name} to start", lambda status: any(one.state == "up" for one in status.nodes))
        for node in others:
            if not node.is_node:
                token = self._run_checked(first.machine, ("quorate", "token", "create", "--quiet", "--valid-for", "1h"))
                if first.is_node:  # only an existing cluster can have evicted a node
                    self.say(f"{node.name} joins; after an eviction, that takes up to add_evict_delay_s (60 s)")
                joining = ("quorate", "node", "join", "-", "--node-name", node.name, *self.node_options)
                self._run_checked(node.machine, joining, token)
                self._run_checked(node.machine, START_NODE_COMMAND)
                self.say(f"{node.name} has joined")
        voters = min(len(nodes), 3) if len(nodes) != 2 else 1  # the second of two nodes needs a third vote first
        status = self._wait(
            "all nodes to be up and to vote",
            lambda status: (
                sum(one.state == "up" for one in status.nodes) >= len(nodes) and len(status.store.voters_up) >= voters
            ),
        )
        # Use the client context once, so that it learns all nodes and still works while the first node is down.
        self.run(first.machine, ("env", f"{CONTEXT_ENV_VAR}={self.name}", "quorate", "status"), b"")
        return status

    def _run_checked(self, machine: str, words: Sequence[str], given: bytes = b"") -> bytes:
        return run_checked(self.run, machine, words, given)

    def _wait(self, what: str, holds: Callable[[ClusterStatus], bool]) -> ClusterStatus:
        machine, words = self.proposal.nodes[0].machine, ("quorate", "status", "--json")
        end_s = time.monotonic() + self.timeout_s
        self.say(f"waiting for {what}")
        while True:
            ended = self.run(machine, words, b"")
            try:
                status = decode(ended.output, ClusterStatus, machine)
                if holds(status):
                    return status
                why = "; ".join(" → ".join(filter(None, (one.what, one.remedy))) for one in status.problems)
            except CorruptData:
                why = _error_text(ended)
            if time.monotonic() >= end_s:
                raise _failure(machine, words, f"waited {self.timeout_s:.0f} s for {what}. {why}".strip())
            time.sleep(NODE_READY_POLL_INTERVAL_S)


def ssh_runner(ssh: SshSettings, hosts: Sequence[str], timeout_s: float = REMOTE_COMMAND_TIMEOUT_S) -> RunOnMachine:
    """Return a function that runs a command on one of `hosts`, which it finds by the host name."""
    logins = {host_name_of(host): host for host in hosts}

    def run(machine: str, words: Sequence[str], given: bytes) -> ProgramResult:
        try:
            command, environment = ssh.command_for(logins[machine], words), full_environment()
            return ChildProgram(command, timeout_s=timeout_s, input=given, environment=environment).run_blocking()
        except OSError as problem:
            return ProgramResult(None, b"", b"", str(problem))

    return run


def run_checked(run: RunOnMachine, machine: str, words: Sequence[str], given: bytes = b"") -> bytes:
    """Run a command on a machine, and return its output. Raise SetupStepFailed if it fails."""
    ended = run(machine, words, given)
    if ended.status != 0:
        raise _failure(machine, words, _error_text(ended))
    return ended.output


def _failure(machine: str, words: Sequence[str], why: str) -> SetupStepFailed:
    command = " ".join(words[:3])
    return SetupStepFailed(
        error("setup_step_failed", where=f"node.{machine}", machine=machine, command=command, problem=why)
    )


def _options(option: str, networks: Mapping[str, str]) -> list[str]:
    return [word for name, address in networks.items() for word in (option, f"{name}={address}")]


def _error_text(ended: ProgramResult) -> str:
    """Return what a failed command has printed: Quorate's own errors in full, or else the lines with the error."""
    text = (ended.errors or ended.output).decode(errors="replace")
    own = re.search(r"(?ms)^error: .*", text)
    return (" ".join(own[0].split()) if own else error_lines(text)) or ended.summary
