"""A long test that kills or stops every process of a node, alone and in pairs, on every kind of node.

    sudo .venv/bin/python bench/process_failures.py [--profile fast|default] [--nodes owner,coordinator,third] [--only
    TEXT]
                                          [--count N] [--keep] [--two-nodes]

There are three nodes in namespaces and one group. The prober sends requests from outside, and the process lists of all
machines are watched. Each test kills (SIGKILL) or stops (SIGSTOP) one or two processes of one node. Stopped processes
continue after a while. Then these conditions are checked:

- The group was never active on two nodes, according to the prober and to the process lists.
- The service was not interrupted for longer than the design allows for these processes (`allowed_ms`). It must not be
  interrupted at all if these processes neither hold nor end resources.
- The node is up and votes again by itself. A killed sentinel is started again, as systemd would.

With `--two-nodes` there are two nodes and a quorum storage. All tests are on the node that has the group *and* the
storage. The process that controls the storage and the quorum resource's member are then tested too.

At the end the program prints a table of all tests. Its exit status is not 0 if a condition was not met. A whole run has
96 tests and takes about 12 minutes.
"""

from __future__ import annotations

import argparse
import itertools
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from real_nodes.process_watch import ProcessWatch

from figures import exit_status, report, sized
from quorate.core.authority.timings import PROFILES
from quorate.lab import backends, outages
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import LabError, default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario, prepend_venv_to_path
from quorate.runtime.clock import boot_time_s

LAB: Final = "drills"
KINDS: Final = ("owner", "coordinator", "third")
OF_EVERY_NODE: Final = ("sentinel", "daemon", "host", "etcd")
OF_THE_STORAGE: Final = ("storage", "quorum")
SLACK_MS: Final = 1000.0
"""Time in addition to the takeover bound: for commits, the start of the web server, and a machine that runs
everything."""
START_MS: Final = 2500.0
"""Time for host and daemon to start again on a busy machine, and to bring the resources online."""
UNFAILED_MS: Final = 150.0
BACK_TIMEOUT_S: Final = 30.0

Hurt = tuple[str, str]
"""The role of a process, and the fault: `kill` or `stop`."""


@dataclass(frozen=True, slots=True)
class Row:
    """One test and its result."""

    kind: str
    what: str
    outage_ms: float
    allowed_ms: float
    back_s: float
    broken: tuple[str, ...]

    def line(self) -> str:
        """Return the line of this test in the table."""
        result = "PASS" if not self.broken else "FAIL: " + "; ".join(self.broken)
        words = f"{self.kind:<12} {self.what:<28} {self.outage_ms:>7.0f} {self.allowed_ms:>8.0f} {self.back_s:>7.1f}"
        return f"{words}  {result}"


HEADING: Final = f"{'node':<12} {'what':<28} {'out ms':>7} {'allowed':>8} {'back s':>7}  result"


def hurts(*, storage: bool) -> Iterator[tuple[Hurt, ...]]:
    """Return all faults: every process alone, then every pair, killed or stopped."""
    roles = (*OF_EVERY_NODE, *(OF_THE_STORAGE if storage else ()))
    for role in roles:
        for how in ("kill", "stop"):
            yield ((role, how),)
    for one, other in itertools.combinations(roles, 2):
        for first, second in itertools.product(("kill", "stop"), repeat=2):
            yield ((one, first), (other, second))


def allowed_ms(kind: str, hurt: Sequence[Hurt], bound_ms: float, hang_ms: float) -> float:
    """Return how long the service may be interrupted, in milliseconds.

    Only the host and the sentinel of the owner hold or end the resources that clients use.
    """
    if kind != "owner":
        return outages.OUTAGE_THRESHOLD_MS
    if any(role == "sentinel" for role, _ in hurt):
        return bound_ms + SLACK_MS
    if ("host", "kill") in hurt:
        return START_MS + (hang_ms if ("daemon", "stop") in hurt else 0.0)
    return outages.OUTAGE_THRESHOLD_MS


class Soak:
    """One lab in which all tests run one after the other."""

    def __init__(self, profile: str, *, two: bool) -> None:
        self.directory = default_directory(LAB)
        if self.directory.exists():
            destroy_lab(self.directory)
        made = Lab.create(LAB, 2 if two else 3, profile, namespaces=True, quorum="directory" if two else "")
        self.scenario = Scenario(made, lambda _: None)
        self.lab = self.scenario.lab
        self.scenario.bring_up()
        self.scenario.allow_repeated_failures()
        self.scenario.create_group(failback=False)  # a failback would interrupt the service on purpose
        bound_s = self.scenario.cli_json("status")["takeover_bound_s"]
        assert isinstance(bound_s, float)
        self.bound_ms = bound_s * 1000
        self.hang_ms = PROFILES[profile].hang_limit_s * 1000
        self.hold_s = 2 * max(bound_s, PROFILES[profile].hang_limit_s)

    def is_whole(self) -> bool:
        """Return True if every node is up and votes, and the group is online. Start nodes that have no sentinel."""
        try:
            for machine in self.lab.plan.node_machines:
                if "sentinel" not in backends.processes_by_role(self.lab.backend.processes(machine)):
                    self.lab.bootstrap(lambda _: None, CLI_ARGV).run(machine)
            status = self.scenario.cli_json("status")
            group = self.scenario.cli_json("group", "show", GROUP_NAME)
        except LabError:
            return False
        store, nodes = status["store"], status["nodes"]
        assert isinstance(store, dict)
        assert isinstance(nodes, list)
        up = all(node["state"] == "up" for node in nodes)
        return up and len(store["voters_up"]) == self.scenario.voters and group["state"] == "online"

    def place(self) -> dict[str, str]:
        """Make sure that owner and coordinator are different nodes. Return the name of the node for each kind."""
        self.scenario.wait_until("the cluster is whole", self.is_whole, BACK_TIMEOUT_S)
        names = [machine.name for machine in self.lab.plan.node_machines]
        if len(names) == 2:
            holder = str(self.scenario.cli_json("quorum", "show")["holder"])
            if self.scenario.owner().name != holder:
                self.scenario.cli(1, "group", "move", GROUP_NAME, "--to", holder, "--wait")
            return {"owner": holder}
        coordinator = str(self.scenario.cli_json("status")["coordinator"])
        if self.scenario.owner().name == coordinator:
            other = next(name for name in names if name != coordinator)
            self.scenario.cli(1, "group", "move", GROUP_NAME, "--to", other, "--wait")
        owner = self.scenario.owner().name
        (third,) = {*names} - {owner, coordinator}
        return {"owner": owner, "coordinator": coordinator, "third": third}

    def run(self, kind: str, hurt: tuple[Hurt, ...]) -> Row:
        """Run one test."""
        node = self.place()[kind]
        path = self.scenario.record_path
        path.unlink(missing_ok=True)
        watch, broken = ProcessWatch(self.lab), []
        with run_prober(self.lab, PROBE_TARGET, path), watch.running():
            time.sleep(0.3)
            began_s = self._hurt(node, hurt)
            time.sleep(self.hold_s)
            if any(how == "stop" for _, how in hurt):
                self.lab.unfreeze(node)
            try:
                self.scenario.wait_until(f"{node} is back", self.is_whole, BACK_TIMEOUT_S)
            except LabError as problem:
                broken.append(str(problem))
            back_s = boot_time_s() - began_s - self.hold_s
            time.sleep(0.3)
        probes = outages.read_probes(path)
        # A gap without a failed probe only shows that the machine was busy, unless the gap is long.
        gaps = [gap for gap in outages.find_outages(probes) if gap.failed or gap.length_ms > UNFAILED_MS]
        outage_ms = max((gap.length_ms for gap in gaps), default=0.0)
        allowed = allowed_ms(kind, hurt, self.bound_ms, self.hang_ms)
        if both := outages.find_split_brain(probes):
            broken.append(f"the service answered on two nodes: {both[:2]}")
        if watch.active_on_two_nodes:
            broken.append(f"processes of the group ran on two nodes: {watch.active_on_two_nodes[:2]}")
        if outage_ms > allowed:
            broken.append(f"the service was interrupted for {outage_ms:.0f} ms")
        if not probes[-1].ok:
            broken.append("the service does not answer at the end")
        return Row(kind, what(hurt), outage_ms, allowed, back_s, tuple(broken))

    def _hurt(self, node: str, hurt: tuple[Hurt, ...]) -> float:
        """Kill or stop these processes. All are found before the first one is killed or stopped."""
        by_role = backends.processes_by_role(self.lab.backend.processes(self.lab.machine(node)))
        began_s = boot_time_s()
        for role, how in hurt:
            (backends.kill if how == "kill" else backends.stop)(by_role[role])
        return began_s


def what(hurt: Sequence[Hurt]) -> str:
    """Return the faults as text."""
    return ", ".join(f"{how} {role}" for role, how in hurt)


def main() -> int:
    """Run the chosen tests. Return the exit status."""
    parser = argparse.ArgumentParser(description="Kill and stop processes of a node, and check the effect on clients.")
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--nodes", default=",".join(KINDS), help="run the tests on these nodes")
    parser.add_argument(
        "--only", default="", help="run only tests with this text in their name, for example 'stop etcd'"
    )
    parser.add_argument(
        "--count", type=int, default=sized(0, 1), help="run at most N tests, spread evenly over all; 0 means all"
    )
    parser.add_argument("--two-nodes", action="store_true", help="use two nodes and a quorum storage")
    parser.add_argument("--keep", action="store_true", help="do not delete the lab at the end")
    options = parser.parse_args()
    prepend_venv_to_path()
    kinds = ["owner"] if options.two_nodes else options.nodes.split(",")
    every = tuple(hurts(storage=options.two_nodes))
    wanted = [(kind, hurt) for kind in kinds for hurt in every if options.only in what(hurt)]
    if options.count:
        wanted = wanted[:: max(1, len(wanted) // options.count)][: options.count]
    rows: list[Row] = []
    directory: Path = default_directory(LAB)
    try:
        soak = Soak(options.profile, two=options.two_nodes)
        for number, (kind, hurt) in enumerate(wanted, 1):
            row = soak.run(kind, hurt)
            rows.append(row)
            print(f"{number:>3}/{len(wanted)}  {row.line()}", flush=True)
    except LabError as problem:
        print(f"the tests cannot continue: {problem}", file=sys.stderr)
        return 1
    finally:
        print(f"\n{HEADING}\n" + "\n".join(row.line() for row in rows), flush=True)
        if not options.keep:
            destroy_lab(directory)
    broken, size = sum(bool(row.broken) for row in rows), f"{2 if options.two_nodes else 3} nodes"
    print()
    note = f"{len(rows) - broken} passed"
    report(f"failures of processes with a broken promise, {size} [{options.profile}]", broken, "tests", 0, note=note)
    return exit_status()


if __name__ == "__main__":
    sys.exit(main())
