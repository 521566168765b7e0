"""Run a demo: start a real cluster, inject failures step by step, print a timeline and check each step.

`demo.__main__` and `demo.two_nodes` define the steps. A separate client process measures the downtime.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import override

from quorate.cli.terminal import echo
from quorate.lab import failover_phases, outages
from quorate.lab.backends import processes_by_role
from quorate.lab.cluster import Lab
from quorate.lab.privileges import can_use_namespaces
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import GROUP_NAME, Scenario
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv

OUTAGE_TOLERANCE_MS = 1000.0
"""How far an outage may exceed the maximum failover time, in ms, because one host runs all nodes."""

LAB_NAME = "demo"


class Demo:
    """Base class of demos: holds the test cluster and the failed checks. A subclass defines the steps."""

    nodes = 3
    quorum = ""
    systemd = False
    skipped_on_loopback = ""
    """The parts of the demo that a loopback lab cannot show."""

    def __init__(self, profile: str) -> None:
        self.began = time.monotonic()
        self.failures: list[str] = []
        lab = Lab.create(
            LAB_NAME, self.nodes, profile, namespaces=can_use_namespaces(), quorum=self.quorum, systemd=self.systemd
        )
        self.scenario = Scenario(lab, self.say)
        self.bound_ms = 0.0

    def run(self) -> None:
        """Start the cluster, run all steps of the demo, and check them."""
        raise NotImplementedError

    def say(self, text: str) -> None:
        """Print a timeline line, with the time since the start."""
        echo(f"{time.monotonic() - self.began:6.1f} s  {text}")

    def check(self, what: str, *, passed: bool) -> None:
        """Print whether a check passed, and record it if it failed."""
        if not passed:
            self.failures.append(what)
        echo(f"            {'PASS' if passed else 'FAIL'}  {what}")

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
        self.scenario.wait_until(
            "all voters are up again", lambda: self.scenario.has_voters_up(self.scenario.voters), 60.0
        )


class WebServerDemo(Demo):
    """A demo with one group that runs a web server. A subclass defines the number of nodes and the steps."""

    preferred = "node2"
    """The preferred owner of the demo's group."""

    def step(
        self, title: str, action: Callable[[], float | None], *, max_outage_ms: float, changes: bool = True
    ) -> None:
        """Run one step of the demo. Print the duration of each phase, and the downtime."""
        echo("")
        self.say(title)
        began_s = boot_time_s()
        began_s = action() or began_s
        if changes:
            self.scenario.wait_online(began_s)
        result = self.scenario.measure_outage(began_s, 0.4 if changes else 1.5)
        entries = failover_phases.read_logs(self.scenario.lab.directory, began_s)
        if changes and result.phases is not None:
            echo(f"            time: {result.phases.describe()}")
        elif changes:
            echo(f"            time: {failover_phases.describe_restart(entries, began_s)}")
        else:
            is_changed = any(entry.event in {"assignment", "group changing"} for entry in entries)
            self.check("no resource was stopped or started", passed=not is_changed)
        for sentence in self._explanation():
            echo(f"            {sentence}")
        echo(
            f"            service interrupted for {result.outage_ms:.0f} ms"
            f" ({result.node_before or 'no node'} → {result.node_after or 'no node'})"
        )
        self.check(f"interruption of at most {max_outage_ms:.0f} ms", passed=result.outage_ms <= max_outage_ms)
        self.check("the service responds again", passed=bool(result.node_after))

    def _explanation(self) -> list[str]:
        explanation = self.scenario.cli(self.running_node(), "explain", "group", GROUP_NAME).strip().splitlines()
        until = next(
            (number for number, line in enumerate(explanation) if line.startswith(("Other nodes", "Nodes"))),
            len(explanation),
        )
        return [line for line in explanation[:until] if line.strip()]

    # ---------------------------------------------------------------- run

    @override
    def run(self) -> None:
        """Start the cluster, run all steps, and check that two nodes never responded at the same time."""
        scenario = self.scenario
        scenario.bring_up()
        self.read_takeover_bound()
        target = scenario.create_group(self.preferred)
        self.say(f"group {GROUP_NAME} is online: a web server at {target}")
        with run_prober(scenario.lab, target, scenario.record_path):
            self.steps()
        probes = outages.read_probes(scenario.record_path)
        both = outages.find_split_brain(probes)
        echo("")
        self.say(f"{len(probes)} probes in total")
        self.check("two nodes never responded at the same time", passed=not both)

    def steps(self) -> None:
        """Run all steps of the demo. Each subclass defines its own steps."""
        raise NotImplementedError

    def power_on_and_wait(self, name: str) -> float:
        """Power on a node, and wait until it runs the group. Return the time just after the power-on."""
        self.scenario.lab.power_on(name, program=python_module_argv("quorate"))
        before = boot_time_s()
        self.scenario.wait_until(
            f"the group responds from {name} again", lambda: self.scenario.serving_node() == name, 30.0
        )
        return before
