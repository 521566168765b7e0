"""Measure on real nodes how long clients get no response after each kind of fault. Prints one line per figure.

    sudo .venv/bin/python bench/outages.py [--profile fast|default] [--runs 5] [--only power,leader,cut,move,crash,...]

For most figures the web server's start is subtracted: the median time from its start to its first response, measured
in the same run. Each line has the median, the worst case and the target.
"""

from __future__ import annotations

import argparse
import os
import signal
import sys
import time
from collections.abc import Callable
from statistics import median

from figures import exit_status, report, report_runs, sized
from quorate.lab import backends, outages
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario, prepend_venv_to_path
from quorate.node.sentinel.processes import BACKOFF_RESET_AFTER_S
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv
from recovery_times import recovery_ms
from server_start import server_start_ms

LAB = "bench"
TAKEOVER_MS = {"default": 2100, "fast": 950}
WORST_TO_MEDIAN = 1.2
"""How many times longer than the median the longest takeover may take."""


class Bench:
    """One lab for all measurements."""

    def __init__(self, profile: str, runs: int) -> None:
        directory = default_directory(LAB)
        if directory.exists():
            destroy_lab(directory)
        self.runs = runs
        self.profile = profile
        self.both = 0
        self.scenario = Scenario(Lab.create(LAB, 3, profile, namespaces=True), lambda _: None)
        self.scenario.bring_up()
        self.scenario.allow_repeated_failures()
        self.scenario.create_group(failback=False)  # a late failback would take the group from the node that fails
        self.start_ms = server_start_ms()

    def leader(self) -> str:
        """Return the name of the node whose member is the etcd leader."""
        lab = self.scenario.lab
        for machine in lab.plan.node_machines:
            if lab.backend.is_on(machine):
                words = python_module_argv("real_nodes.store_leader")
                done = backends.run(lab.backend, machine, words, timeout_s=10.0, capture=True)
                if done.stdout.strip():
                    return done.stdout.strip()
        return ""

    def place(self, name: str) -> None:
        """Move the group to this node if it is elsewhere, and wait a moment."""
        if self.scenario.owner().name != name:
            self.scenario.cli(1, "group", "move", GROUP_NAME, "--to", name, "--wait")
        time.sleep(0.7)

    def whole(self) -> None:
        """Wait until three nodes vote again, then a little longer."""
        self.scenario.wait_until("three nodes vote", lambda: self.scenario.has_voters_up(3), 60.0)
        time.sleep(1.5)

    def probe(self, act: Callable[[], float], *, settle_s: float = 0.5, online: bool = True) -> float:
        """Run one action while the prober runs. Return the longest outage in milliseconds."""
        path = self.scenario.record_path
        path.unlink(missing_ok=True)
        with run_prober(self.scenario.lab, PROBE_TARGET, path):
            time.sleep(0.3)
            began_s = act()
            if online:
                self.scenario.wait_online(began_s)
            time.sleep(settle_s)
        probes = outages.read_probes(path)
        self.both += len(outages.find_split_brain(probes))
        return recovery_ms(probes)

    def say(
        self, name: str, values: list[float], target_ms: float, *, is_takeover: bool = False, beyond_start: bool = True
    ) -> None:
        """Report a figure."""
        less = self.start_ms if beyond_start else 0.0
        cleaned = [max(0.0, value - less) for value in values]
        worst_ms = WORST_TO_MEDIAN * median(cleaned) if is_takeover else None
        report_runs(f"{name} [{self.profile}]", cleaned, "ms", target_ms, worst_ms)

    # ---------------------------------------------------------------- measurements

    def power(self, *, leader: bool) -> list[float]:
        """Power off the owner of the group, which is the etcd leader or is not."""
        lab, found = self.scenario.lab, list[float]()
        while len(found) < self.runs:
            leading = self.leader()
            others = [m.name for m in lab.plan.node_machines if m.name != leading]
            owner = leading if leader else others[0]
            self.place(owner)
            if (self.leader() == owner) != leader:
                continue
            found.append(self.probe(lambda o=owner: lab.power_off(o)))
            lab.power_on(owner, program=CLI_ARGV)
            self.whole()
        return found

    def cut(self) -> list[float]:
        """Cut the owner off from all other machines, also from clients."""
        lab, found = self.scenario.lab, []
        for _ in range(self.runs):
            owner = self.scenario.owner().name
            self.place(owner)
            found.append(self.probe(lambda o=owner: lab.partition(o, "others")))
            lab.heal()
            self.whole()
        return found

    def move(self) -> list[float]:
        """Move the group to another node."""
        found = []
        for run in range(self.runs):
            target = "node3" if self.scenario.owner().name != "node3" else f"node{1 + run % 2}"

            def act(target: str = target) -> float:
                began_s = boot_time_s()
                self.scenario.cli(1, "group", "move", GROUP_NAME, "--to", target)
                return began_s

            found.append(self.probe(act))
        return found

    def crash(self) -> list[float]:
        """Kill only the web server. Each time, this is its first crash, so that no restart is delayed."""

        def act() -> float:
            pid = self.scenario.server_pid(self.scenario.owner())
            began_s = boot_time_s()
            os.kill(pid, signal.SIGKILL)
            return began_s

        found = []
        for _ in range(self.runs):
            for verb in ("stop", "start"):  # resets the failure counts
                self.scenario.cli(1, "group", verb, GROUP_NAME, "--wait")
            time.sleep(0.7)
            found.append(self.probe(act))
        return found

    def kill_service(self) -> list[float]:
        """Kill only the daemon of the owner (SIGKILL)."""
        found = []
        for _ in range(min(self.runs, 5)):
            owner = self.scenario.owner().name
            found.append(self.probe(lambda o=owner: self.scenario.lab.kill(o, ["daemon"]), settle_s=2.5, online=False))
            time.sleep(BACKOFF_RESET_AFTER_S)  # a daemon that is killed often is restarted later each time
        return found

    def one_network(self) -> list[float]:
        """Cut one of the two cluster networks for all nodes."""
        lab, found = self.scenario.lab, []
        for _ in range(min(self.runs, 5)):

            def act() -> float:
                began_s = boot_time_s()
                for name in ("node1", "node2"):
                    lab.partition(name, "others", networks=["a"])
                return began_s

            found.append(self.probe(act, settle_s=3.0, online=False))
            lab.heal()
            time.sleep(1.0)
        return found


def main() -> None:
    """Run the chosen measurements."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    parser.add_argument("--only", default="power,leader,cut,move,crash,service,network")
    options = parser.parse_args()
    prepend_venv_to_path()
    wanted = options.only.split(",")
    takeover_ms = TAKEOVER_MS[options.profile]
    bench = Bench(options.profile, options.runs)
    try:
        report("start of the web server alone", bench.start_ms, "ms")
        if "power" in wanted:
            bench.say(
                "power loss, owner does not lead the store", bench.power(leader=False), takeover_ms, is_takeover=True
            )
        if "leader" in wanted:
            bench.say("power loss, owner leads the store", bench.power(leader=True), takeover_ms, is_takeover=True)
        if "cut" in wanted:
            bench.say("all networks of the owner are cut", bench.cut(), takeover_ms, is_takeover=True)
        if "move" in wanted:
            bench.say("planned move", bench.move(), 60)
        if "crash" in wanted:
            bench.say("crash of the web server", bench.crash(), 80)
        if "service" in wanted:
            bench.say("service process killed", bench.kill_service(), 0, beyond_start=False)
        if "network" in wanted:
            bench.say("loss of one of two networks", bench.one_network(), 0, beyond_start=False)
        report(f"two nodes active at the same time [{options.profile}]", bench.both, "cases", 0)
    finally:
        destroy_lab(default_directory(LAB))


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
