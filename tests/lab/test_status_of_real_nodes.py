"""For each problem in `status`: create it on real nodes, and do what its remedy says. Then the problem is gone.

`following_remedies.solve` takes the commands out of the messages. So a command that is refused or does not help fails
a test.
"""

from __future__ import annotations

import contextlib
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.following_remedies import commands_in, execute, problem, solve
from real_nodes.made_labs import seen_from_here
from real_nodes.under_watch import PREFERRED_NODE, Cluster, until
from test_faulty_networks import dropping, stop

import quorate
from quorate.client import Cluster as OpenedCluster
from quorate.client import open_cluster
from quorate.lab import backends, machine_disk
from quorate.lab.plan import LabError
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET
from quorate.model.cluster.versions import PROTOCOL_RELEASE, VERSION
from quorate.schema import api
from quorate.schema.groups import NewGroup

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]

TIMEOUT_S = 90.0
SLEEPER = "/bin/sleep 86394.5"
MANY_GROUPS = 400
HEARTBEATS, DATABASE = ("udp dport 7401",) * 2, ("tcp dport { 7402, 7403 }",) * 2


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster) -> Iterator[Cluster]:
    """Three nodes, a group of an address and a web server, and a client of this server."""
    scenario = three_machines.scenario
    scenario.cli(1, "cluster", "set", "add_evict_delay_s=0")
    with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
        yield three_machines


@pytest.fixture(autouse=True)
def whole(cluster: Cluster) -> Iterator[None]:
    """After each test, wait until all nodes are up again, and delete the group of the test."""
    yield
    fault(cluster).unlink(missing_ok=True)
    cluster.restore()
    with contextlib.suppress(LabError):
        cluster.scenario.cli(1, "group", "delete", "--stop", "app", "--yes")


def fault(cluster: Cluster) -> Path:
    """Return the file that lets the program or the stop of the test's group fail."""
    return cluster.lab.directory / "fault"


def make_group(cluster: Cluster, *words: str, command: str = "", online: bool = True) -> None:
    """Create group `app` with resource `part`. Its program fails while the file `fault` exists."""
    cluster.scenario.cli(1, "group", "create", "app", "--preferred", "node3")
    line = command or f"/bin/sh -c 'test ! -e {fault(cluster)} && exec {SLEEPER}'"
    kind = ("--type", "Generic Application", "--set", "user=root", "--set", f"command_line={line}")
    quick = ("--restart-delay-ms", "0")
    cluster.scenario.cli(1, "resource", "create", "part", "--group", "app", *(words or (*kind, *quick)))
    cluster.scenario.cli(1, "group", "start", "app", *(["--wait"] if online else []))


def make_failing(cluster: Cluster) -> None:
    """Let the program of the group fail now, and at every later start."""
    fault(cluster).touch()
    cluster.scenario.cli(1, "resource", "fail", "part")


def state(cluster: Cluster, node: str) -> str:
    """Return the state of a node, as node 1 knows it; empty if the node is not listed."""
    return cluster.states("node1").get(node, "")


def lose(cluster: Cluster, node: str) -> None:
    """Switch a node off, and wait until the cluster has noticed."""
    cluster.lab.power_off(node)
    until(f"{node} is down", lambda: state(cluster, node) in {"down", "in_quarantine"}, TIMEOUT_S)


def client_of(cluster: Cluster, node: str) -> OpenedCluster:
    """Return a client of the daemon on this node. It is much faster than a command for each request."""
    return open_cluster(f"unix:{seen_from_here(cluster.lab, node, '/run/quorate/service.sock')}")


# ---------------------------------------------------------------- nodes and votes


def test_stopped_node_comes_back_with_the_proposed_command(cluster: Cluster) -> None:
    stop(cluster, "node3")
    assert "node3" in (problem(cluster, "store_no_further_loss", "node1") or "")
    solve(cluster, "node_not_up")
    until("votes are spare", lambda: problem(cluster, "store_no_further_loss", "node1") is None, TIMEOUT_S)


def test_node_outside_is_admitted_after_the_proposed_ports_were_opened(cluster: Cluster) -> None:
    stop(cluster, "node3")
    with contextlib.ExitStack() as fault_of_network:
        fault_of_network.enter_context(dropping(cluster, ("node3",), *DATABASE))
        cluster.run_node("node3")
        read = solve(cluster, "node_outside", fault_of_network.close)
    assert "open TCP ports 7402 and 7403" in read


def test_joining_node_is_admitted_after_the_proposed_wait(cluster: Cluster) -> None:
    """Without heartbeats, the node is joining for three seconds. So the test asks often, over one connection."""
    found: list[str] = []
    stop(cluster, "node3")
    with dropping(cluster, ("node3",), *HEARTBEATS), client_of(cluster, "node1") as client:
        cluster.run_node("node3")

        def is_joining() -> bool:
            problems = client.status().problems
            found.extend(shown.remedy for shown in problems if shown.code == "node_joining")
            return bool(found)

        until("the status shows node_joining", is_joining, TIMEOUT_S)
    assert found[0] == "wait up to 10 s: the cluster will admit node3; if not, look on node3: quorate status"
    until("node3 is up", lambda: state(cluster, "node3") == "up", TIMEOUT_S)


def test_node_with_an_older_release_is_admitted_with_the_proposed_version(cluster: Cluster) -> None:
    stop(cluster, "node3")
    machine, older = cluster.lab.machine("node3"), other_release(cluster, PROTOCOL_RELEASE - 1)
    backends.start(cluster.lab.backend, machine, (*older, "node", "run"), cluster.lab.directory / "older_release.log")

    def install() -> None:
        cluster.lab.power_off("node3")
        cluster.lab.power_on("node3", CLI_ARGV)

    # Such a node does not ask to be admitted, so only its own status knows the reason.
    assert f"as on the other nodes: {VERSION}" in solve(cluster, "node_outside", install)
    until("node3 is up", lambda: state(cluster, "node3") == "up", TIMEOUT_S)


def test_last_voter_gets_a_majority_after_the_named_nodes_were_started(cluster: Cluster) -> None:
    for node in ("node1", "node2"):
        cluster.lab.power_off(node)

    def start() -> None:
        for node in ("node1", "node2"):
            cluster.lab.power_on(node, CLI_ARGV)

    assert "node1, node2" in solve(cluster, "store_unresponsive_and_lease_expired", start, asked="node3")


def test_quarantine_ends_with_the_proposed_command(cluster: Cluster) -> None:
    cluster.scenario.cli(1, "cluster", "set", "quarantine_threshold=2")
    try:
        lose(cluster, "node3")
        cluster.lab.power_on("node3", CLI_ARGV)
        until("once is forgiven", lambda: state(cluster, "node3") == "up", TIMEOUT_S)
        lose(cluster, "node3")
        solve(cluster, "node_quarantined", lambda: cluster.lab.power_on("node3", None))
        until("node3 is up", lambda: state(cluster, "node3") == "up", TIMEOUT_S)
    finally:
        cluster.scenario.cli(1, "cluster", "set", "quarantine_threshold=3")


def test_suspended_quarantine_ends_with_the_proposed_command(cluster: Cluster) -> None:
    cluster.scenario.cli(1, "cluster", "set", "quarantine_threshold=1")
    try:
        lose(cluster, "node3")
        cluster.lab.power_on("node3", None)
        with contextlib.ExitStack() as firewall:
            firewall.enter_context(dropping(cluster, ("node3",), *HEARTBEATS))
            cluster.run_node("node3")
            until("its vote counts", lambda: cluster.scenario.has_voters_up(3), TIMEOUT_S)
            lose(cluster, "node2")
            solve(cluster, "quarantine_suspended", firewall.close)
    finally:
        cluster.scenario.cli(1, "cluster", "set", "quarantine_threshold=3")


def other_release(cluster: Cluster, release: int) -> tuple[str, ...]:
    """Return the command line of a copy of Quorate that has another release number."""
    directory = cluster.lab.directory / f"release{release}"
    shutil.copytree(Path(quorate.__file__).parent, directory / "quorate", ignore=shutil.ignore_patterns("__pycache__"))
    file = directory / "quorate/model/cluster/versions.py"
    text, count = re.subn(r"RELEASE: Final = \d+", f"RELEASE: Final = {release}", file.read_text())
    assert count == 2, "the release, and the oldest release with which it works"
    file.write_text(text)
    return ("env", f"PYTHONPATH={directory}", *CLI_ARGV)


# ---------------------------------------------------------------- groups and resources


def test_group_that_failed_on_every_node_starts_with_the_proposed_command(cluster: Cluster) -> None:
    make_group(cluster)
    make_failing(cluster)
    solve(cluster, "group_failed", fault(cluster).unlink)


def test_failed_uncritical_resource_starts_with_the_proposed_command(cluster: Cluster) -> None:
    make_group(cluster)
    cluster.scenario.cli(1, "resource", "set", "part", "--critical", "no")
    make_failing(cluster)
    solve(cluster, "resource_failed_not_critical", fault(cluster).unlink)


def test_resource_on_probation_starts_after_the_shown_fault_was_corrected(cluster: Cluster) -> None:
    make_group(cluster, command="/bin/no-such-program", online=False)

    def correct() -> None:
        cluster.scenario.cli(1, "resource", "set", "part", "--set", f"command_line={SLEEPER}")

    read = solve(cluster, "resource_on_probation", correct)
    assert "no-such-program" in read
    until("the group is online", lambda: problem(cluster, "group_failed", "node1") is None, TIMEOUT_S)


def test_resource_that_does_not_stop_is_ended_with_the_proposed_command(cluster: Cluster) -> None:
    make_group(cluster, "--type", "misbehaving_types:WillNotEnd", "--set", f"obstacle={fault(cluster)}")
    fault(cluster).touch()
    cluster.scenario.cli(1, "group", "move", "app", "--to", "node1")
    solve(cluster, "resource_does_not_stop", way=1)


def test_group_with_one_possible_owner_runs_again_after_the_proposed_steps(cluster: Cluster) -> None:
    make_group(cluster)
    cluster.scenario.cli(1, "resource", "set", "part", "--possible-owner", "node3")

    def allow() -> None:
        cluster.scenario.cli(1, "resource", "set", "part", "--possible-owner", "any")

    assert "possible owner" in solve(cluster, "no_failover_target", allow)
    cluster.scenario.cli(1, "resource", "set", "part", "--possible-owner", "node3")
    stop(cluster, "node3")
    solve(cluster, "group_not_online", way=-1)


def test_group_leaves_a_forbidden_node_with_the_proposed_command(cluster: Cluster) -> None:
    make_group(cluster)
    cluster.scenario.cli(1, "group", "move", "app", "--to", PREFERRED_NODE, "--wait")
    for name in ("app", GROUP_NAME):
        cluster.scenario.cli(1, "group", "set", name, "anti_affinity_class_names=apart")
    cluster.scenario.cli(1, "group", "set", "app", "anti_affinity_enforced=yes")
    solve(cluster, "rule_broken", way=1)
    cluster.scenario.cli(1, "group", "set", GROUP_NAME, "anti_affinity_class_names=")


def test_failure_inside_a_resource_ends_after_a_repair_and_after_a_restart(cluster: Cluster) -> None:
    kind = ("--type", "misbehaving_types:FailsInside", "--set", f"fault={fault(cluster)}")
    make_group(cluster, *kind, "--embedded-failure-action", "log", "--looks-alive-poll-interval-ms", "500")
    fault(cluster).touch()
    solve(cluster, "embedded_failure", fault(cluster).unlink)
    fault(cluster).touch()
    solve(cluster, "embedded_failure", way=1)
    until("the group is online", lambda: problem(cluster, "group_not_online", "node1") is None, TIMEOUT_S)


def test_too_large_checkpoint_travels_after_the_limit_was_raised_as_proposed(cluster: Cluster) -> None:
    make_group(cluster)
    cluster.execute("node3", "sh", "-c", "mkdir /run/site && echo old >/run/site/state")
    cluster.scenario.cli(1, "resource", "checkpoints", "--add", "part", "/run/site")
    until("it is saved", lambda: "node3" in cluster.scenario.cli(1, "resource", "checkpoints", "part"), TIMEOUT_S)
    cluster.execute("node3", "sh", "-c", "echo new >/run/site/state && head -c 2000000 /dev/zero >/run/site/large")
    until("it is not saved", lambda: problem(cluster, "checkpoint_not_saved", "node1") is not None, TIMEOUT_S)
    cluster.scenario.cli(1, "resource", "stop", "part", "--wait")
    cluster.scenario.cli(1, "resource", "start", "part", "--wait")
    solve(cluster, "checkpoint_not_saved", way=1)
    cluster.scenario.cli(1, "group", "move", "app", "--to", "node1", "--wait")
    assert cluster.execute("node1", "sh", "-c", "cat /run/site/state; wc -c </run/site/large") == "new\n2000000\n"
    cluster.scenario.cli(1, "cluster", "set", "checkpoint_limit_kib=")


def test_incomplete_forecast_is_completed_by_the_proposed_command(cluster: Cluster) -> None:
    """With three nodes and more than 333 groups, the status only searches. Without room, it checks about 170 groups."""
    backup = cluster.lab.directory / "before.tar"
    cluster.scenario.cli(1, "cluster", "backup", "--to", str(backup))

    def set_memory(amount: int) -> None:
        for node in ("node1", "node2", "node3"):
            cluster.scenario.cli(1, "node", "set", node, f"capacity=memory={amount}")

    set_memory(1_000_000)
    with client_of(cluster, "node1") as client:
        for number in range(MANY_GROUPS):  # over one connection, because many commands would take minutes
            name, demand = f"many{number}", f"memory={number + 2}"
            new = NewGroup(name=name, properties={"demand": [demand], "priority": 1000 + number})
            client.change(api.CREATE_GROUP(body=new))
            client.groups.start(name)
    set_memory(1)
    read = solve(cluster, "forecast_incomplete", lambda: set_memory(1_000_000))
    assert set(re.findall(r"many\d+", read)) == {f"many{number}" for number in range(MANY_GROUPS)}
    cluster.scenario.cli(1, "cluster", "restore", str(backup), "--force")


@pytest.mark.parametrize("words", ["cluster", f"group {GROUP_NAME}", "node node3", "resource server"])
def test_maintenance_ends_with_the_proposed_command(cluster: Cluster, words: str) -> None:
    kind, *name = words.split()
    cluster.scenario.cli(1, kind, "maintenance", *name, "--reason", "new disks")
    solve(cluster, "cluster_in_maintenance" if kind == "cluster" else "in_maintenance")


# ---------------------------------------------------------------- networks and backups


def test_failed_network_is_given_up_and_replaced_with_the_proposed_commands(cluster: Cluster) -> None:
    cluster.execute("node3", "ip", "link", "set", "dev", "net-b", "down")
    try:
        assert "node3" in solve(cluster, "network_not_up")
        solve(cluster, "network_single")
    finally:
        cluster.execute("node3", "ip", "link", "set", "dev", "net-b", "up")
        cluster.scenario.cli(1, "network", "set", "b", "--role", "both")
        cluster.scenario.cli(1, "network", "set", "client", "--role", "client")


def test_scheduled_backup_succeeds_after_its_directory_was_created(cluster: Cluster) -> None:
    cluster.scenario.cli(1, "cluster", "set", "backup_interval_min=1", "backup_directory=/run/backups")

    def create() -> None:
        for node in ("node1", "node2", "node3"):
            cluster.execute(node, "mkdir", "/run/backups")

    solve(cluster, "backup_failing", create)
    cluster.scenario.cli(1, "cluster", "set", "backup_interval_min=0", "backup_directory=")


# ---------------------------------------------------------------- evictions and joins; the numbers of nodes change


def join(cluster: Cluster, node: str, *words: str, program: tuple[str, ...] = CLI_ARGV) -> tuple[int, str]:
    """Let a machine join the cluster, with these options instead of its own. Return the exit status and the errors."""
    machine = cluster.lab.machine(node)
    networks = [f"--network={net.name}={net.address(machine.host)}/24" for net in machine.networks if net.name in "ab"]
    line = (*program, "node", "join", *(words or (token(cluster), *networks)), "--node-name", node)
    done = backends.run(cluster.lab.backend, machine, line, timeout_s=TIMEOUT_S, capture=True)
    return done.returncode, done.stderr


def token(cluster: Cluster) -> str:
    """Return a new token for one machine."""
    return cluster.scenario.cli(1, "token", "create", "--quiet").split()[-1]


def test_waiting_eviction_continues_after_each_proposed_step(cluster: Cluster) -> None:
    make_group(cluster, "--type", "misbehaving_types:WillNotEnd", "--set", f"obstacle={fault(cluster)}")
    fault(cluster).touch()
    cluster.scenario.cli(1, "node", "evict", "node3")
    lose(cluster, "node2")
    solve(cluster, "eviction_waits_for_vote", lambda: cluster.lab.power_on("node2", CLI_ARGV))
    for node in ("node1", "node2"):
        cluster.scenario.cli(1, "node", "pause", node)
    solve(cluster, "eviction_waits_for_group")
    fault(cluster).unlink()
    until("node3 is evicted", lambda: state(cluster, "node3") == "", TIMEOUT_S)
    recipe = cluster.lab.bootstrap(lambda _: None, CLI_ARGV)
    for node in ("node1", "node2"):  # two voters have no majority while one of them restarts with new keys
        recipe.run_with_retries(cluster.lab.machine(1), "node", "resume", node)
    machine = cluster.lab.machine("node3")
    until(
        "its machine has ended",
        lambda: not backends.processes_by_role(cluster.lab.backend.processes(machine)),
        TIMEOUT_S,
    )
    for words, named in (
        (("q1-no-token", "--network=a=10.77.1.3/24"), "copy the complete token"),
        ((token(cluster), "--network=a=10.77.1.99/24", "--network=b=10.77.2.3/24"), "give an address of this machine"),
    ):
        status, said = join(cluster, "node3", *words)
        assert (status, named in said) == (2, True), said
    assert join(cluster, "node3", token(cluster), "--network=a=10.77.1.3/24")[0] == 0, "it finds network b itself"


def test_reinstalled_machine_joins_after_the_proposed_replacement_and_version(cluster: Cluster) -> None:
    lose(cluster, "node3")
    (cluster.lab.directory / "node3" / machine_disk.IMAGE_FILE).unlink()
    cluster.lab.power_on("node3", None)
    status, said = join(cluster, "node3")
    assert (status, "name_of_lost_node" in said) == (2, True), said
    (proposed, *_) = commands_in(said)
    assert proposed.words == "node replace node3 HOST"
    # These machines have no ssh. Without HOST, the command only evicts; test_day_two.py runs it with a host.
    said = execute(cluster, "node1", proposed._replace(words=proposed.words.replace("HOST", "--confirm-off")))
    assert "waits for a machine that joins" in said
    status, said = join(cluster, "node3", program=other_release(cluster, PROTOCOL_RELEASE + 2))
    assert (status, f"as on the other nodes: {VERSION}" in said) == (2, True), said
    status, said = join(cluster, "node3")
    assert status == 0, said
