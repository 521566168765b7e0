"""Checks on a real cluster during a test: clients are served, and the group runs on one node only.

A prober sends requests as a client. It finds two owners only if clients can reach both, so the processes of the group
are also counted on every machine. After the test, the cluster returns to its first state.
"""

from __future__ import annotations

import contextlib
import json
import threading
from collections.abc import Callable, Collection, Iterator
from pathlib import Path

from promises import check_one_owner, check_probes
from real_nodes.process_watch import ProcessWatch, can_run

from quorate.core.authority.timings import PROFILES
from quorate.lab import backends, failover_phases, outages
from quorate.lab.cluster import Lab
from quorate.lab.plan import LabError
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario, group_processes
from quorate.node.config.paths import ROOT_ENV_VAR, FilePaths
from quorate.runtime.clock import boot_time_s
from quorate.wire.lease_page import Lease, LeaseReader

PREFERRED_NODE = "node2"
"""The preferred owner. The group returns to it by itself, so that every test finds it there."""

LATER_GROUP = "later"
TIMEOUT_S = 60.0
"""Only a guard against hangs. It must outlast the start of a node, and the 30 s that a failback waits for readiness."""

INTERRUPTION_MS = 250.0
"""The shortest gap in the record that counts as an interruption, even without a failed probe. It is a third of the
shortest takeover, and longer than a prober waits for a CPU while another lab runs. `bench/` measures gaps
exactly."""


def read_lease(lab: Lab, node: str) -> Lease:
    """Return the lease that the sentinel of a node has last published for its resource hosts."""
    backend, machine = lab.backend, lab.machine(node)
    root = backend.environment(machine).get(ROOT_ENV_VAR)
    root = root or f"/proc/{backend.execution_target(machine).first_process}/root"
    with contextlib.closing(LeaseReader(FilePaths(Path(root)).lease_page)) as page:
        return page.read()


def until(what: str, holds: Callable[[], bool], timeout_s: float = TIMEOUT_S) -> None:
    """Wait until the condition is true. Fail after the limit."""
    tick = threading.Event()
    deadline_s = boot_time_s() + timeout_s
    while True:
        began_s = boot_time_s()
        if holds():
            return
        now_s = boot_time_s()
        if now_s > deadline_s:
            raise AssertionError(f"after {timeout_s:.0f} s still not: {what}")
        tick.wait(max(0.05, 2 * (now_s - began_s)))  # the checks must not use the CPU time of the nodes


class Cluster:
    """The cluster of one test file."""

    def __init__(self, scenario: Scenario) -> None:
        self.scenario = scenario
        self.lab = scenario.lab
        self.timings = PROFILES[self.lab.plan.profile]

    def read_json(self, node: str, *words: str) -> dict[str, object]:
        """Return the output of `quorate ... --json` on that node."""
        answer = json.loads(self.scenario.cli(node, *words, "--json"))
        assert isinstance(answer, dict)
        return answer

    def execute(self, node: str, *words: str) -> str:
        """Execute a command on a machine. Return what it prints."""
        done = backends.run(self.lab.backend, self.lab.machine(node), words, timeout_s=20, capture=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def others(self, node: str) -> list[str]:
        """Return all other nodes."""
        return [machine.name for machine in self.lab.plan.node_machines if machine.name != node]

    def states(self, witness: str) -> dict[str, str]:
        """Return the state of every node, as that node knows it."""
        nodes = self.read_json(witness, "node", "list")["nodes"]
        assert isinstance(nodes, list)
        return {str(node["name"]): str(node["state"]) for node in nodes}

    def owners_since(self, since_s: float) -> list[str]:
        """Return the nodes that reported the group online since then, in this order."""
        entries = failover_phases.read_logs(self.lab.directory, since_s)
        return [e.machine for e in entries if e.event == "group online" and e.fields.get("group_name") == GROUP_NAME]

    def until_answering(self, *nodes: str) -> str:
        """Wait until one of these nodes responds to the prober. Return that node."""
        until(f"{GROUP_NAME} answers from {nodes}", lambda: self.scenario.serving_node() in nodes)
        return self.scenario.serving_node()

    def is_active_on(self, node: str) -> bool:
        """Return True if a process of the group can run on that machine."""
        return any(map(can_run, group_processes(self.lab, self.lab.machine(node))))

    def until_ended(self, node: str) -> None:
        """Wait until no process of the group is left on that machine."""
        machine = self.lab.machine(node)
        until("the group ends there", lambda: not group_processes(self.lab, machine))

    def until_state(self, node: str, state: str, witness: str) -> None:
        """Wait until the witness reports this state of the node."""

        def has_state() -> bool:
            with contextlib.suppress(LabError):  # a daemon that has just started has not read the store yet
                return self.states(witness)[node] == state
            return False

        until(f"{node} is {state}", has_state)

    def assert_no_interruption(self, began_s: float) -> None:
        """Check that no client had to wait since then, and that no probe failed."""
        probes = outages.probes_between(
            outages.read_probes(self.scenario.record_path), began_s * 1000, boot_time_s() * 1000
        )
        assert outages.find_outages(probes, INTERRUPTION_MS) == []
        assert {probe.result for probe in probes} == {"ok"}

    def lease(self, node: str) -> Lease:
        """Return the lease that the sentinel of a node has last published for its resource hosts."""
        return read_lease(self.lab, node)

    def until_leases_outlast_a_takeover(self, *nodes: str) -> None:
        """Wait until these nodes have renewed their leases after the takeover bound. Fail if one has lost its lease.

        No group is taken from a node that has its lease. So a fault that began before this call has not cost these
        nodes their groups. On a slow machine the renewals come later, and this waits longer.
        """
        before = {node: self.lease(node) for node in nodes}
        ends_s = (boot_time_s() + self.timings.lease_s, *(lease.lease_until_s for lease in before.values()))
        wanted_s = max(ends_s) + self.timings.takeover_bound_s  # a node that is alone has a longer lease

        def is_renewed(node: str) -> bool:
            now = self.lease(node)
            assert now.incarnation_hash == before[node].incarnation_hash, f"{node} has lost its lease"
            assert now.suspended_s == before[node].suspended_s, f"{node} was suspended"
            return now.lease_until_s > wanted_s

        until(f"{nodes} renew their leases", lambda: all(map(is_renewed, nodes)))

    def until_cluster_had_its_chance(self, *nodes: str) -> None:
        """Wait for evidence that the reaction to a fault is over. The `nodes`, two or more, must keep their leases."""
        self.until_leases_outlast_a_takeover(*nodes)
        self.until_coordinator_decides_again(*nodes[:2])

    def until_coordinator_decides_again(self, asked: str, other: str) -> None:
        """Let the coordinator move a new, empty group between two nodes. It has then handled all earlier changes."""
        self.until_state(asked, "up", asked)
        self.scenario.cli(asked, "group", "create", LATER_GROUP, "--preferred", asked)
        try:
            self.scenario.cli(asked, "group", "move", LATER_GROUP, "--to", other, "--wait")
        finally:
            self.scenario.cli(asked, "group", "delete", "--stop", LATER_GROUP, "--yes")

    def run_node(self, node: str) -> None:
        """Start the node as its administrator would."""
        self.lab.bootstrap(lambda _: None, CLI_ARGV).run(self.lab.machine(node))

    def until_complete(self) -> None:
        """Wait until every node is up, votes and has a lease. Start the nodes that do not run, or stop meanwhile."""

        def is_complete_or_start() -> bool:
            for machine in self.lab.plan.node_machines:
                if not _runs_node(self.lab.backend.processes(machine)):
                    self.run_node(machine.name)
            return self._is_complete()

        until("every node is up and votes", is_complete_or_start, 2 * TIMEOUT_S)

    def restore(self) -> None:
        """Remove all faults, and wait until every node votes and the group is on its preferred owner."""
        self.lab.heal()
        for machine in self.lab.plan.node_machines:
            if not self.lab.backend.is_on(machine):
                self.lab.power_on(machine.name, CLI_ARGV)
            elif self.lab.backend.is_frozen(machine):
                self.lab.unfreeze(machine.name)
        self.until_complete()
        if self.scenario.owner().name != PREFERRED_NODE:
            try:
                self.scenario.cli(PREFERRED_NODE, "group", "move", GROUP_NAME, "--to", PREFERRED_NODE, "--wait")
            except LabError as refusal:
                if "operation_under_way" not in str(refusal):  # the failback can begin at the same moment
                    raise
        self.until_answering(PREFERRED_NODE)

    def _is_complete(self) -> bool:
        status = self.scenario.cli_json("status")
        store, nodes = status["store"], status["nodes"]
        assert isinstance(store, dict)
        assert isinstance(nodes, list)
        if any(node["failures"] for node in nodes):
            self.scenario.reset_failures()  # those of one test must not put a node into quarantine in the next one
        if len(store["voters_up"]) != len(nodes) or any(node["state"] != "up" for node in nodes):
            return False
        # After a start of all nodes, the store still lists their previous incarnations as up.
        return all(self.lease(node["name"]).lease_until_s > boot_time_s() for node in nodes)


def _runs_node(pids: Collection[int]) -> bool:
    """Return True if a sentinel runs or is about to. A second one would wait, and undo the next stop of the first."""
    for pid in pids:
        with contextlib.suppress(OSError):
            line = Path(f"/proc/{pid}/cmdline").read_bytes()  # empty during an exec, and a start has several
            role = backends.process_role(line.decode(errors="replace").split("\0"))
            if not line or b"\0node\0run\0" in line or role == "sentinel":
                return True
    return False


@contextlib.contextmanager
def under_watch(cluster: Cluster) -> Iterator[None]:
    """Check that the group never runs on two nodes, in this block and until the cluster is restored."""
    path = cluster.scenario.record_path
    path.unlink(missing_ok=True)
    watch = ProcessWatch(cluster.lab)
    with contextlib.ExitStack() as checks:  # the checks also run if the test has failed: two owners are likeliest then
        checks.callback(check_probes, path)
        checks.callback(check_one_owner, watch.active_on_two_nodes)
        with run_prober(cluster.lab, PROBE_TARGET, path), watch.running():
            try:
                cluster.until_answering(PREFERRED_NODE)
                yield
            finally:
                cluster.restore()
