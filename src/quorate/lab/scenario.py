"""Runs a lab with a web service, and measures the service's downtime as a client sees it.

The demo and the benchmarks use this module. The cluster and the service are started with `quorate` commands, as a user
would start them.
"""

from __future__ import annotations

import json
import os
import pwd
import shlex
import socket
import sys
import time
from collections.abc import Callable
from pathlib import Path

from quorate.core.quorum.votes import MAX_VOTERS
from quorate.lab import backends, commands, failover_phases, outages
from quorate.lab.backends import error_text
from quorate.lab.cluster import Lab
from quorate.lab.cluster_start import NODE_LOG_FILE
from quorate.lab.plan import MACHINE_ENV_VAR, LabError, Machine
from quorate.model.base import decode, encode
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.schema.objects import NodeList

VIRTUAL_IP = "10.77.9.100"
WEB_SERVER_PORT = 8080
PROBE_TARGET = f"{VIRTUAL_IP}:{WEB_SERVER_PORT}"
GROUP_NAME = "web"
POLL_INTERVAL_S = 0.05
COMMAND_TIMEOUT_S = 60.0
CLI_ARGV = commands.QUORATE_ARGV
PYTHON = "/usr/bin/python3" if Path("/usr/bin/python3").exists() else sys.executable
_SERVE_AS_NODE = read_script(__file__, "serve-as-node", MACHINE_ENVIRONMENT=MACHINE_ENV_VAR)
WEB_SERVER_ARGV = (PYTHON, "-I", "-S", str(Path(__file__).with_name("web_server.py")))
SERVER_SCRIPT = b"web_server.py"
MAX_CMDLINE_BYTES = 1 << 16


class Scenario:
    """Runs a lab with a cluster and a web service, and measures the service's outages."""

    def __init__(self, lab: Lab, say: Callable[[str], None]) -> None:
        self.lab = lab
        self.say = say
        self.record_path = lab.directory / "prober.jsonl"

    # ---------------------------------------------------------------- commands

    def cli(self, machine: str | int, *argv: str) -> str:
        """Run a `quorate` command on a machine and return its output. Raise LabError if the command fails."""
        done = backends.run(
            self.lab.backend, self.lab.machine(machine), (*CLI_ARGV, *argv), timeout_s=COMMAND_TIMEOUT_S, capture=True
        )
        if done.returncode:
            name = self.lab.machine(machine).name
            command, log = " ".join(("quorate", *argv)), self.lab.directory / name / NODE_LOG_FILE
            raise LabError("lab_command_failed", command=command, machine=name, problem=error_text(done), log=log)
        return done.stdout

    def cli_json(self, *argv: str) -> dict[str, object]:
        """Run a `quorate` command with `--json` on any running node, and return the decoded output."""
        problems: list[str] = []
        for machine in self.lab.plan.node_machines:
            if self.lab.backend.is_on(machine) and not self.lab.backend.is_frozen(machine):
                try:
                    output = json.loads(self.cli(machine.name, *argv, "--json"))
                except (LabError, ValueError) as problem:
                    problems.append(str(problem))
                    continue
                if isinstance(output, dict):
                    return output
        raise LabError("lab_unresponsive", command=" ".join(argv), problems="; ".join(problems) or "no node is on")

    def wait_until(
        self, what: str, predicate: Callable[[], bool], timeout_s: float = 30.0, *, eager: bool = False
    ) -> None:
        """Poll until `predicate` returns True. Raise LabError after `timeout_s` seconds.

        With `eager`, poll more often, for benchmarks.
        """
        deadline_s = time.monotonic() + timeout_s
        while True:
            began_s = time.monotonic()
            if predicate():
                return
            now_s = time.monotonic()
            if now_s > deadline_s:
                raise LabError("lab_too_slow", limit_s=f"{timeout_s:.0f}", event=what)
            # Each poll starts a process, so pause in between to avoid slowing down the cluster.
            time.sleep(POLL_INTERVAL_S if eager else max(POLL_INTERVAL_S, 2 * (now_s - began_s)))

    # ---------------------------------------------------------------- start

    def bring_up(self) -> None:
        """Form the cluster, join the other nodes, and wait until every node votes."""
        self.lab.bootstrap(self.say, CLI_ARGV).bring_up()
        count = self.voters
        self.wait_until(f"{count} voters are up", lambda: self.has_voters_up(count), 60.0)

    def reset_failures(self) -> None:
        """Reset the failure counts of all nodes. May raise LabError.

        Without a reset, the cluster would quarantine a node after its third failure within an hour.
        """
        nodes = decode(encode(self.cli_json("node", "list")), NodeList).nodes
        if failed := [node.name for node in nodes if node.failures]:
            self.cli_json("cluster", "resume-failover")
        for name in failed:
            self.cli_json("node", "resume", "--from-quarantine", name)

    def allow_repeated_failures(self) -> None:
        """Disable the cluster's limits on repeated node failures, for a test that fails nodes many times."""
        self.cli_json("cluster", "set", "quarantine_threshold=0", "expulsion_limit=0")

    @property
    def voters(self) -> int:
        """Return the expected number of voters: the nodes, plus the quorum disk if any, but at most seven."""
        return min(MAX_VOTERS, len(self.lab.plan.node_machines) + (self.lab.plan.quorum == "directory"))

    def has_voters_up(self, count: int) -> bool:
        """Return True if exactly `count` voters are up, and no node waits to be admitted."""
        try:
            status = self.cli_json("status")
        except LabError:
            return False
        store, nodes = status.get("store"), status.get("nodes")
        if not isinstance(store, dict) or not isinstance(nodes, list):
            return False
        return len(store["voters_up"]) == count and all(node["state"] != "joining" for node in nodes)

    def create_group(self, preferred: str = "node2", *, failback: bool = True) -> str:
        """Create and start a group with a web server. Return its address and port."""
        # After a full stop, let the first node that returns start the group immediately, without waiting for the
        # preferred owner. The tests measure takeovers, not waits.
        self.cli(1, "cluster", "set", "cluster_group_wait_delay_s=0")
        back = ("--failback", "immediate") if failback else ()
        self.cli(1, "group", "create", GROUP_NAME, "--preferred", preferred, *back)
        target = self._add_server_with_address() if self.lab.plan.namespaces else self._add_server_on_loopback()
        self.cli(1, "group", "start", GROUP_NAME, "--wait")
        return target

    def _add_server_with_address(self) -> str:
        self.cli(
            *(1, "resource", "create", "address", "--group", GROUP_NAME, "--type", "IP Address"),
            *("--set", f"address={VIRTUAL_IP}", "--set", "prefix_length=24", "--restart-delay-ms", "0"),
        )
        self._add_server((*WEB_SERVER_ARGV, VIRTUAL_IP, str(WEB_SERVER_PORT)), "--depends-on", "[address]")
        return PROBE_TARGET

    def _add_server_on_loopback(self) -> str:
        with socket.create_server((f"{self.lab.plan.block}.100", 0)) as unused:
            address, port = unused.getsockname()
        self._add_server(shell_command(_SERVE_AS_NODE, str(self.lab.directory), *WEB_SERVER_ARGV, address, str(port)))
        return f"{address}:{port}"

    def _add_server(self, command: tuple[str, ...], *options: str) -> None:
        self.cli(
            *(1, "resource", "create", "server", "--group", GROUP_NAME, "--type", "Generic Application"),
            *("--set", f"command_line={shlex.join(command)}", "--set", f"user={_current_user()}"),
            *("--restart-delay-ms", "0", *options),
        )

    # ---------------------------------------------------------------- observing

    def owner(self) -> Machine:
        """Return the machine that owns the group, according to the cluster."""
        return self.lab.machine(str(self.cli_json("group", "show", GROUP_NAME)["owner"]))

    def logs(self, since_s: float) -> list[failover_phases.LogEntry]:
        """Return what the daemons have logged since this moment."""
        if not self.lab.plan.systemd:
            return failover_phases.read_logs(self.lab.directory, since_s)
        # These machines have disks of their own, which only their processes see.
        backend, machines = self.lab.backend, self.lab.plan.node_machines
        pids = {m.name: backend.execution_target(m).first_process for m in machines if backend.is_on(m)}
        files = ((name, Path(f"/proc/{pid}/root/{failover_phases.DAEMON_LOG}")) for name, pid in pids.items())
        return failover_phases.read_log_files(files, since_s)

    def groups_with(self, since_s: float, *events: str) -> set[str]:
        """Return the groups for which a node has logged one of these events since this moment."""
        return {str(entry.fields.get("group_name")) for entry in self.logs(since_s) if entry.event in events}

    def wait_online(self, since_s: float, timeout_s: float = 20.0, group: str = "") -> None:
        """Wait until a node reports that this group, or else any group, came online after `since_s`."""

        def is_online() -> bool:
            online = self.groups_with(since_s, "group online")
            return group in online if group else bool(online)

        self.wait_until(f"{group or 'the group'} is online again", is_online, timeout_s)

    def serving_node(self) -> str:
        """Return the name of the node that served the last probe, or "" if that probe failed."""
        probes = outages.read_probes(self.record_path)
        return probes[-1].node if probes and probes[-1].ok else ""

    def server_pid(self, machine: Machine) -> int:
        """Return the PID of the web server on this machine."""
        found = group_processes(self.lab, machine)
        if not found:
            raise LabError("process_missing", machine=machine.name, processes="web server")
        return found[0]


def _current_user() -> str:
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        raise LabError("lab_user_without_name", number=os.geteuid()) from None


def prepend_venv_to_path() -> None:
    """Put this Python environment's programs first in PATH, for everything that a lab starts."""
    os.environ["PATH"] = f"{Path(sys.executable).parent}:{os.environ.get('PATH', '')}"


def is_web_server(command_line: bytes) -> bool:
    """Return True for the web server of a lab, but not for the process that starts it."""
    if SERVER_SCRIPT not in command_line:
        return False
    argv = command_line.split(b"\0")
    return b"-S" in argv and any(word.endswith(SERVER_SCRIPT) for word in argv)


def group_processes(lab: Lab, machine: Machine, is_of_group: Callable[[bytes], bool] = is_web_server) -> list[int]:
    """Return the PIDs of a machine's running processes whose command line satisfies `is_of_group`."""
    return [pid for pid in lab.backend.processes(machine) if is_of_group(_command_line(pid))]


def _command_line(pid: int) -> bytes:
    """Return a process's command line, or b"" if it has exited.

    `pathlib` is avoided for speed: tests call this thousands of times per second.
    """
    try:
        file = os.open(f"/proc/{pid}/cmdline", os.O_RDONLY)
    except OSError:
        return b""
    try:
        return os.read(file, MAX_CMDLINE_BYTES)
    except OSError:
        return b""
    finally:
        os.close(file)
