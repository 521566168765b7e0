"""Run a demo: start a real cluster, inject failures step by step, print a timeline and check each step.

`demo.__main__`, `demo.two_nodes` and `demo.services` define the steps. The checks say what happened, never how fast:
times depend on the load of this machine, so they are only printed beside their bounds.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import partial
from typing import override

from quorate.cli.session import print_problem
from quorate.cli.terminal import echo
from quorate.demo.client import REQUEST_TIMEOUT_MS, TIMEOUT_OPTION, Client
from quorate.lab import failover_phases, outages
from quorate.lab.backends import processes_by_role
from quorate.lab.cluster import Lab
from quorate.lab.plan import LabError
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import GROUP_NAME, Scenario, group_processes
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv

OUTAGE_TOLERANCE_MS = 1000.0
"""What a bound allows for commits and for the start of a small service, in ms, because one host runs all nodes."""

WATCH_S = 1.5 + REQUEST_TIMEOUT_MS / 1000
"""How long a group that must keep running is watched after a step: a lease, and the timeout of the last request."""

HANG_TIMEOUT_S = 120.0
"""What has not happened after this time never will."""

LAB_NAME = "demo"


class Demo:
    """Base class of demos: runs the steps that a subclass defines, and judges them."""

    nodes = 3
    quorum = ""
    systemd = False
    skipped_on_loopback = ""
    """The parts of the demo that a loopback lab cannot show."""

    def __init__(self, lab: Lab) -> None:
        self.began = time.monotonic()
        self.failures: list[str] = []
        self.clients: list[Client] = []
        self.scenario = Scenario(lab, self.say)
        self.bound_ms = 0.0

    def run(self, *, keep: bool = False) -> int:
        """Start the cluster, run all steps, and return the exit status. With `keep`, leave all nodes running."""
        try:
            with ExitStack() as stack:
                self.clients = self.start(stack)
                self.steps()
            echo("")
            self.check_at_the_end()
            if keep:
                self.restart_all_nodes()
                self.scenario.reset_failures()
        except LabError as failure:
            print_problem(failure.problem)
            self.failures.append(failure.problem.what)
        echo(f"FAILED: {'; '.join(self.failures)}" if self.failures else "All checks passed.")
        return 1 if self.failures else 0

    def start(self, stack: ExitStack) -> list[Client]:
        """Start the cluster, its services and their clients. The clients run until `stack` is closed."""
        raise NotImplementedError

    def steps(self) -> None:
        """Run all steps of the demo."""
        raise NotImplementedError

    def watch(self, began_s: float, bounds_ms: Mapping[str, float], *, restarts: bool = True) -> None:
        """Wait for the effects of the step that began at `began_s`, and check them.

        The step may interrupt only the groups in `bounds_ms`. With `restarts`, it starts these anew, and no others.
        Raise LabError if a service does not return.
        """
        restarting = set(bounds_ms) if restarts else set()
        for group in sorted(restarting):
            self.scenario.wait_online(began_s, HANG_TIMEOUT_S, group)
        since_s = boot_time_s() + (0.0 if len(restarting) == len(self.clients) else WATCH_S)
        for client in self.clients:
            self.wait_until(f"{client.what} responds again", partial(client.is_served_since, since_s))
        changed = self.scenario.groups_with(began_s, "assignment", "group changing")
        for client in self.clients:
            self.note(client.describe_interruption(began_s, bounds_ms.get(client.group, 0.0)))
            if client.group in bounds_ms:
                self.check(f"{client.group} responds again", passed=True)  # or the wait has raised
            else:
                failed = client.failures_since(began_s)
                counts = "".join(f"; {count} with {result}" for result, count in failed.items())
                self.check(f"no request to {client.group} failed{counts}", passed=not failed)
            if client.group not in restarting:
                self.check(f"{client.group} was not stopped or started", passed=client.group not in changed)

    def check_at_the_end(self) -> None:
        """Check the whole records of the clients."""
        for client in self.clients:
            if client.can_see_two_owners:
                probes = client.probes()
                self.check(
                    f"two nodes never responded at the same time ({len(probes)} requests to {client.group})",
                    passed=not outages.find_split_brain(probes),
                )

    def wait_until(self, what: str, predicate: Callable[[], bool]) -> None:
        """Wait for a condition, however slow this machine is. Raise LabError if it does not come true."""
        self.scenario.wait_until(what, predicate, HANG_TIMEOUT_S)

    def note(self, text: str) -> None:
        """Print a line below the title of a step."""
        echo(f"            {text}")

    def say(self, text: str) -> None:
        """Print a timeline line, with the time since the start."""
        echo(f"{time.monotonic() - self.began:6.1f} s  {text}")

    def check(self, what: str, *, passed: bool) -> None:
        """Print whether a check passed, and record it if it failed."""
        if not passed:
            self.failures.append(what)
        self.note(f"{'PASS' if passed else 'FAIL'}  {what}")

    def read_takeover_bound(self) -> None:
        """Compute and print the maximum downtime after a node failure."""
        bound_s = self.scenario.cli_json("status").get("takeover_bound_s")
        bound_ms = (bound_s if isinstance(bound_s, float) else 0.0) * 1000
        self.bound_ms = bound_ms + OUTAGE_TOLERANCE_MS
        self.say(f"all nodes are up; if a node fails, its groups start on another node after at most {bound_ms:.0f} ms")

    def running_node(self) -> str:
        """Return the name of a node that is powered on."""
        lab = self.scenario.lab
        return next(m.name for m in lab.plan.node_machines if lab.backend.is_on(m))

    def cli(self, *argv: str) -> float:
        """Run a `quorate` command on a node that is powered on. Return its start time (CLOCK_BOOTTIME)."""
        began_s = boot_time_s()
        self.scenario.cli(self.running_node(), *argv)
        return began_s

    def restart_all_nodes(self) -> None:
        """Start every node that is not running, and wait until all nodes vote."""
        lab = self.scenario.lab
        for machine in lab.plan.node_machines:
            if not processes_by_role(lab.backend.processes(machine)):
                lab.bootstrap(lambda _: None, python_module_argv("quorate")).run(machine)
        self.wait_until_all_vote()

    def wait_until_all_vote(self) -> None:
        """Wait until all nodes, and the quorum storage if there is one, are up and vote."""
        self.wait_until("all voters are up again", lambda: self.scenario.has_voters_up(self.scenario.voters))


class WebServerDemo(Demo):
    """A demo with one group that runs a web server. A subclass defines the number of nodes and the steps."""

    preferred = "node2"
    """The preferred owner of the demo's group."""

    @override
    def start(self, stack: ExitStack) -> list[Client]:
        scenario = self.scenario
        scenario.bring_up()
        self.read_takeover_bound()
        target = scenario.create_group(self.preferred)
        self.say(f"group {GROUP_NAME} is online: a web server at {target}")
        stack.enter_context(run_prober(scenario.lab, target, scenario.record_path, TIMEOUT_OPTION))
        return [Client(GROUP_NAME, "the web server", scenario.record_path)]

    def step(
        self, title: str, action: Callable[[], float | None], *, bound_ms: float | None, restarts: bool = True
    ) -> None:
        """Run one step, and check it. Without `bound_ms`, the step must neither interrupt nor restart the server."""
        echo("")
        self.say(title)
        before = self.servers()
        began_s = boot_time_s()
        began_s = action() or began_s
        self.watch(began_s, {} if bound_ms is None else {GROUP_NAME: bound_ms}, restarts=restarts)
        after = self.servers()
        if bound_ms is None or not restarts:  # a daemon that is dead logs no restart
            self.check("the web server has kept its process", passed=after == before)
        else:  # the client reaches only one of two nodes that have the virtual IP
            self.check("no process of the group is left on another node", passed=len(after) <= 1)
            entries = self.scenario.logs(began_s)
            phases = failover_phases.measure_phases(entries, GROUP_NAME, began_s)
            self.note(f"time: {phases.describe() if phases else failover_phases.describe_restart(entries, began_s)}")
        for sentence in self._explanation():
            self.note(sentence)

    def servers(self) -> dict[str, set[int]]:
        """Return the PIDs of the web server on each machine that runs one."""
        lab = self.scenario.lab
        return {m.name: set(pids) for m in lab.plan.node_machines if (pids := group_processes(lab, m))}

    def _explanation(self) -> list[str]:
        explanation = self.scenario.cli(self.running_node(), "explain", "group", GROUP_NAME).strip().splitlines()
        until = next(
            (number for number, line in enumerate(explanation) if line.startswith(("Other nodes", "Nodes"))),
            len(explanation),
        )
        return [line for line in explanation[:until] if line.strip()]

    def power_on_and_wait(self, name: str) -> float:
        """Power on a node, and wait until it runs the group. Return the time just after the power-on."""
        self.scenario.lab.power_on(name, program=python_module_argv("quorate"))
        before = boot_time_s()
        self.wait_until(f"the group responds from {name} again", lambda: self.scenario.serving_node() == name)
        return before
