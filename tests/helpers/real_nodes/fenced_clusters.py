"""Clusters in namespaces that rely on real fence agents, and random faults of a fenced pair."""

from __future__ import annotations

import contextlib
import random
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial

from promises import check_nothing_lost, check_one_owner, check_probes
from real_nodes.fence_devices import Devices, fence_devices
from real_nodes.made_labs import namespaced, quorate, shown
from real_nodes.process_watch import ProcessWatch
from real_nodes.under_watch import Cluster, until

from quorate.lab import outages
from quorate.lab.plan import LabError
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import GROUP_NAME, PROBE_TARGET, Scenario
from quorate.lab.shared_disks import SharedDisks, disk_path
from quorate.lab.type_check.replicas import TEST_VIRTUAL_IP, ClientCommands, FaultInjector, WriteLoad
from quorate.runtime.clock import boot_time_s

TIMEOUT_S = 120.0
MOUNT_POINT = "/run/data"
PSQL = "PGCONNECT_TIMEOUT=2 psql -h $ADDRESS -U postgres -XAtqc"
COMMANDS = ClientCommands(
    write=f'sleep 0.3; {PSQL} "CREATE TABLE IF NOT EXISTS written (number int); INSERT INTO written VALUES ($NUMBER)"',
    read=f'{PSQL} "SELECT number FROM written"',
)


class FencedCluster(Cluster):
    """A cluster in which each node has a fence device."""

    def __init__(self, scenario: Scenario, devices: Devices) -> None:
        super().__init__(scenario)
        self.devices = devices

    def prove_devices(self) -> None:
        for node in reversed(self.devices.controllers):
            self.scenario.cli(
                2 if node == 1 else 1, "fence", "test", f"bmc{node}", "--power-off", f"node{node}", "--yes"
            )

    def begin_pair(self) -> None:
        self.prove_devices()
        self.scenario.cli(1, "quorum", "set", "fenced_pair", "--wait")

    def add_web_with_file_system(self) -> None:
        """Start the web server on node 2, in a group that could not be suspended."""
        self.scenario.create_group(failback=False)
        settings = ("--set", f"device={disk_path('one')}", "--set", f"mount_point={MOUNT_POINT}")
        self.scenario.cli(1, "resource", "create", "data", "--group", GROUP_NAME, "--type", "File System", *settings)
        self.scenario.cli(1, "group", "start", GROUP_NAME, "--wait")

    @contextlib.contextmanager
    def undisturbed(self) -> Iterator[None]:
        """Check that one process on node 2 responds to every probe during this block."""
        machine, began_ms = self.lab.machine(2), 1000 * boot_time_s()
        server = self.scenario.server_pid(machine)
        yield
        probes = outages.probes_between(outages.read_probes(self.scenario.record_path), began_ms, 1000 * boot_time_s())
        assert {(probe.result, probe.node) for probe in probes} == {("ok", "node2")}
        assert self.scenario.server_pid(machine) == server
        assert MOUNT_POINT in self.execute("node2", "cat", "/proc/mounts")

    def until_code(self, node: int, code: str) -> None:
        until(f"the status of node {node} has {code}", lambda: code in self.codes(node), TIMEOUT_S)

    def is_alone(self, node: int) -> bool:
        """Return True if a node runs, and has the only vote. Its peer can power it off at any moment."""
        try:
            return shown(self.lab, "quorum", "show", on=node).get("needed") == 1
        except LabError:
            return False

    def until_alone(self, node: int) -> None:
        until(f"node {node} has the only vote", partial(self.is_alone, node), TIMEOUT_S)

    def codes(self, node: int) -> set[str]:
        """Return the codes of the problems in a node's status."""
        return {one["code"] for one in shown(self.lab, "status", on=node).get("problems", ())}

    def is_whole(self) -> bool:
        """Return True if each node says that the cluster survives the loss of any node."""
        views = (shown(self.lab, "quorum", "show", on=node) for node in self.devices.controllers)
        return all(one.get("settled") and one["further_losses"] == 1 and one["as_of"]["age_s"] < 2 for one in views)

    def repair(self) -> None:
        """End all faults, and wait until the cluster survives the next one."""
        self.lab.heal()
        for node in self.devices.controllers:
            self.devices.power_on(node)
        self.until_complete()
        self.scenario.cli_json("cluster", "resume-failover")  # ten losses in ten minutes would suspend fencing
        until("the cluster survives the loss of a node", self.is_whole, TIMEOUT_S)
        self.scenario.reset_failures()


@contextlib.contextmanager
def fenced_cluster(name: str, nodes: int, *options: str) -> Iterator[FencedCluster]:
    """Run a cluster with a shared disk and unproven devices. `options` are those of `fence create`."""
    with (
        namespaced(name, nodes) as scenario,
        fence_devices(scenario.lab, SharedDisks(scenario.lab, ("one",))) as devices,
    ):
        devices.create(partial(scenario.cli, 1), *options)
        try:
            yield FencedCluster(scenario, devices)
        except Exception:
            for node in filter(devices.is_on, devices.controllers):
                log = (scenario.lab.directory / f"node{node}/log/service.log").read_text().splitlines()
                print(f"--- node{node}", *[line for line in log if "fenced pair" in line][-15:], sep="\n")
                print(quorate(scenario.lab, node, "status").stdout)
            raise


@contextlib.contextmanager
def watched(cluster: FencedCluster) -> Iterator[None]:
    """Begin with the web server on node 2, check that it never runs twice, and end all faults afterwards."""
    path, watch = cluster.scenario.record_path, ProcessWatch(cluster.lab)
    path.unlink(missing_ok=True)
    if cluster.scenario.owner().number != 2:
        cluster.scenario.cli(1, "group", "move", GROUP_NAME, "--to", "node2", "--wait")
    with contextlib.ExitStack() as stack:
        stack.callback(check_probes, path)
        stack.callback(check_one_owner, watch.active_on_two_nodes)
        stack.enter_context(run_prober(cluster.lab, PROBE_TARGET, path))
        stack.enter_context(watch.running())
        stack.callback(cluster.repair)
        yield


def _power_cycle(pair: FencedCluster, node: int) -> None:
    pair.devices.power_off(node)
    pair.devices.power_on(node)


def _partition_and_kill_daemon(pair: FencedCluster, node: int) -> None:
    pair.lab.partition(1, 2)
    pair.lab.kill(node, ["daemon"])


LOSSES: dict[str, Callable[[FencedCluster, int], object]] = {
    "power loss": lambda pair, node: pair.devices.power_off(node),
    "partition": lambda pair, _: pair.lab.partition(1, 2),
    "one-way partition": lambda pair, node: pair.lab.partition(node, 3 - node, one_way=True),
    "partition while a daemon restarts": _partition_and_kill_daemon,
    "pause": lambda pair, node: pair.lab.freeze(node),
    "crash of all processes": lambda pair, node: pair.lab.kill(node, ["all"]),
    "clean stop": lambda pair, node: quorate(pair.lab, node, "node", "stop", f"node{node}", "--wait"),
}
"""The faults after which one node must continue alone."""
FAULTS = LOSSES | {
    "quick reboot": _power_cycle,
    "crash of etcd": lambda pair, node: pair.lab.kill(node, ["etcd"]),
}


def run_random_faults(pair: FencedCluster, count: int, seed: int) -> Counter[str]:
    """Inject faults under PostgreSQL with writers, and check the promises after each. Return what happened how often.

    Two primaries would lose a commit. The processes of a web server are watched for two owners directly.
    """
    scenario, chance, counts = pair.scenario, random.Random(seed), Counter[str]()
    scenario.create_group(failback=False)
    scenario.cli(1, "add", "db", "--postgresql", "--address", f"{TEST_VIRTUAL_IP}/24", "access=host all all all trust")
    replicas, watch = FaultInjector(scenario, "db", chance), ProcessWatch(pair.lab)

    def outcome() -> str:
        if not any(map(pair.devices.is_on, (1, 2))):
            return "both off"
        return "alone" if any(map(pair.is_alone, (1, 2))) else ""

    replicas.wait_for_replicas()
    with WriteLoad(pair.lab, COMMANDS, TEST_VIRTUAL_IP) as clients, watch.running():
        assert clients.can_write()
        for number in range(count):
            name, node = chance.choice(sorted(FAULTS)), chance.choice((1, 2))
            print(f"fault {number + 1} of {count}: {name}, node {node}; so far: {dict(+counts)}", flush=True)
            FAULTS[name](pair, node)
            if name in LOSSES:
                until("one node continues alone, or both are off", lambda: bool(outcome()), TIMEOUT_S)
                counts["both off"] += outcome() == "both off"
            counts["operator needed"] += not clients.can_write()
            pair.repair()
            replicas.wait_for_replicas()
            check_one_owner(watch.active_on_two_nodes)
            check_nothing_lost(clients.lost_writes())
        counts["acknowledged"] = len(clients.acknowledged)
    return counts
