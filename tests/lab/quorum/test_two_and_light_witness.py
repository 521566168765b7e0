"""Two real nodes and a light witness on a share: a survivor goes on alone, but never both nodes do.

Every test begins and ends with two votes and a record that names both nodes.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from promises import check_nothing_lost, check_probes
from real_nodes.following_remedies import solve
from real_nodes.made_labs import namespaced
from real_nodes.silences import check_survivor_keeps_its_program
from real_nodes.under_watch import INTERRUPTION_MS, Cluster

from quorate.lab import backends, outages
from quorate.lab.plan import LabError
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]


@pytest.fixture(scope="module")
def two() -> Iterator[Scenario]:
    """Two nodes, a share, a group that prefers node1, and a prober."""
    with namespaced("d-light", 2, quorum="share") as scenario:
        scenario.allow_repeated_failures()  # the same nodes fail many times within minutes
        scenario.create_group("node1")
        start_writer(scenario, "node1", "many", 60.0, count=1_100)  # from now on a temporary member needs a snapshot
        with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
            yield scenario
        check_probes(scenario.record_path)


def either(scenario: Scenario) -> bool:
    """Return True if both nodes vote and either of them may go on alone."""
    try:
        shown = scenario.cli_json("quorum", "show")
    except LabError:
        return False
    return bool(shown["settled"]) and shown["further_losses"] == 1


@pytest.fixture(autouse=True)
def whole(two: Scenario) -> Iterator[None]:
    """After each test, wait until either node may continue alone and the group responds from node1."""
    yield
    two.lab.heal()
    for machine in two.lab.plan.node_machines:
        if not two.lab.backend.is_on(machine):
            two.lab.power_on(machine.name, CLI_ARGV)
    two.wait_until("either may go on alone", lambda: either(two), 90.0)
    two.wait_until("the group is at home", lambda: two.serving_node() == "node1", 60.0)


def start_writer(scenario: Scenario, machine: str, name: str, seconds: float, count: int = 50) -> str:
    """Start a client that writes without pause on a machine; return the path of its log of acknowledged writes."""
    path = scenario.lab.directory / machine / f"{name}.txt"
    line = python_module_argv("real_nodes.store_prober", str(path), str(seconds))
    backends.start(
        scenario.lab.backend, scenario.lab.machine(machine), line, scenario.lab.directory / machine / f"{name}.log"
    )
    scenario.wait_until("it writes", lambda: path.exists() and len(path.read_text().splitlines()) > count, 60.0)
    return str(path)


def lost(scenario: Scenario, machine: str, path: str) -> str:
    """Return the numbers of acknowledged writes that the store lacks."""
    line = python_module_argv("real_nodes.store_prober", path, "missing")
    done = backends.run(scenario.lab.backend, scenario.lab.machine(machine), line, timeout_s=30.0, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def groups(scenario: Scenario) -> str:
    try:
        return str(scenario.cli_json("group", "list"))
    except LabError:
        return ""


def said(scenario: Scenario, node: int, *words: str) -> str:
    """Return what a command prints, or why it fails."""
    try:
        return scenario.cli(node, *words)
    except LabError as problem:
        return str(problem)


def alone(scenario: Scenario) -> list[int]:
    """Return the nodes that report that they vote alone. The other node may show an older state."""
    found = []
    for node in (1, 2):
        with contextlib.suppress(LabError):
            store = json.loads(scenario.cli(node, "status", "--json"))["store"]
            found += [node] if store["voters_up"] == [f"node{node}"] else []
    return found


def waits(scenario: Scenario, node: int) -> bool:
    """Return True if the node says that the store does not respond, and that the node does not continue alone."""
    told = json.loads(scenario.cli(node, "status", "--json"))["problems"]
    codes = {problem["code"] for problem in told}
    return "light_witness_waits" in codes and bool(
        codes & {"store_unresponsive", "store_unresponsive_and_lease_expired"}
    )


def noticed(scenario: Scenario, began_s: float) -> list[object]:
    """Return the outages since then that a client would notice."""
    probes = outages.probes_between(outages.read_probes(scenario.record_path), began_s * 1000, boot_time_s() * 1000)
    return [*outages.find_outages(probes, INTERRUPTION_MS)]


def test_surviving_node_has_every_acknowledged_write_after_a_power_loss(two: Scenario) -> None:
    path = start_writer(two, "node1", "owner-dies", 30.0)
    two.lab.power_off("node1")
    two.wait_until("the group answers from the other node", lambda: two.serving_node() == "node2")
    check_nothing_lost(lost(two, "node2", path).split())
    two.wait_until(
        "node2 is told to go on alone",
        lambda: "node2 continues alone" in str(two.cli_json("quorum", "show")["sentences"]),
    )
    shown = two.cli_json("quorum", "show")
    assert (shown["needed"], shown["further_losses"]) == (1, 0)
    alone = start_writer(two, "node2", "alone", 5.0)
    two.lab.power_on("node1", CLI_ARGV)
    two.wait_until("either may go on alone", lambda: either(two), 90.0)
    check_nothing_lost(lost(two, "node1", alone).split())


def test_program_keeps_its_process_when_the_idle_node_loses_power(two: Scenario) -> None:
    check_survivor_keeps_its_program(two.lab, 1, lambda: two.lab.power_off(2))


def test_node_with_old_data_does_not_go_on_alone(two: Scenario) -> None:
    two.lab.power_off("node2")
    two.wait_until("node1 goes on alone", lambda: two.has_voters_up(1))
    two.cli(1, "group", "create", "newest")
    two.lab.power_off("node1")
    two.lab.power_on("node2", CLI_ARGV)
    refusal = "node 1 may have changes that are missing on this node"
    two.wait_until(
        "node2 has read the record, and says that it waits", lambda: refusal in said(two, 2, "quorum", "show")
    )
    with pytest.raises(LabError):
        two.cli(2, "group", "create", "stale")
    assert "light_witness_waits" in said(two, 2, "quorum", "show")
    two.lab.power_off("node2")
    two.lab.power_on("node1", CLI_ARGV)  # alone, and named by the record
    two.wait_until("the newest database is there", lambda: "newest" in groups(two), 60.0)
    two.cli(1, "group", "delete", "newest")


def test_one_of_two_separated_nodes_goes_on_only_if_the_witness_can_be_reached(two: Scenario) -> None:
    for node in (1, 2):
        two.lab.set_storage(node, available=False)
    two.wait_until("it is told", lambda: "light_witness_trouble" in str(two.cli_json("status")))
    path = start_writer(two, "node1", "cut", 20.0)
    two.lab.partition("node1", "node2")
    two.wait_until("both have no database and wait", lambda: all(waits(two, node) for node in (1, 2)))
    written = Path(path).read_text()
    for node in (1, 2):
        with pytest.raises(LabError):
            two.cli(node, "group", "set", GROUP_NAME, "description=written without a majority")
    assert Path(path).read_text() == written
    assert all(waits(two, node) for node in (1, 2))
    for node in (1, 2):
        two.lab.set_storage(node, available=True)
    two.wait_until("one goes on alone", lambda: bool(alone(two)))
    two.lab.heal()
    two.wait_until("either may go on alone", lambda: either(two), 90.0)
    check_nothing_lost(lost(two, "node1", path).split())


def test_clients_notice_nothing_when_a_node_stops_or_the_witness_changes(two: Scenario) -> None:
    """The other node stops cleanly and returns; then the light witness is removed and added again."""
    began_s = boot_time_s()
    path = two.lab.plan.quorum_path(two.lab.directory)
    two.cli(1, "node", "stop", "node2", "--wait")
    two.wait_until("node1 alone votes", lambda: two.has_voters_up(1))
    two.lab.bootstrap(lambda _: None, CLI_ARGV).run(two.lab.machine(2))
    two.wait_until("either may go on alone", lambda: either(two), 90.0)
    two.cli(1, "quorum", "set", "node_majority", "--wait", "--timeout", "30")
    shown = two.cli_json("quorum", "show")
    assert (shown["model"], shown["kind"]) == ("node_majority", "")
    two.cli(1, "quorum", "set", "light_witness", "--share", path, "--wait", "--timeout", "30")
    assert either(two)
    assert noticed(two, began_s) == []


def test_status_says_that_a_change_of_votes_waits_for_the_light_witness(two: Scenario) -> None:
    """Without its record, the change waits until both nodes have said that they no longer use it. One is too slow."""
    two.wait_until("either may go on alone", lambda: either(two), 90.0)
    two.cli(1, "cluster", "set", "lease_ms=120000")
    coordinator = str(two.cli_json("status")["coordinator"])
    (other,) = {"node1", "node2"} - {coordinator}
    for node in (1, 2):
        two.lab.set_storage(node, available=False)
    for process in ("sentinel", "daemon"):
        two.lab.freeze(other, process)
    two.cli(coordinator, "quorum", "set", "node_majority")

    def connect() -> None:
        for node in (1, 2):
            two.lab.set_storage(node, available=True)
        two.lab.unfreeze(other)

    solve(Cluster(two), "vote_change_waits", connect, asked=coordinator)
    two.cli(1, "cluster", "set", "lease_ms=0")
    path = two.lab.plan.quorum_path(two.lab.directory)
    two.cli(1, "quorum", "set", "light_witness", "--share", path, "--wait", "--timeout", "30")
