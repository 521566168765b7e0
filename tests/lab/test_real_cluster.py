"""Failures of the owner of a group on a real cluster: three nodes in network namespaces, with a real etcd.

The cluster is created with the command line, as a new user would do it. Every test begins and ends with three nodes
that vote and the group on its preferred node. It fails if two nodes ever run the group at the same time.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest
from in_soak import variant
from real_nodes.made_labs import quorate
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch, until

from quorate.lab import failover_phases
from quorate.lab.scenario import GROUP_NAME, group_processes
from quorate.model.base import decode
from quorate.model.problems import Severity
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv
from quorate.schema.validation import ValidationReport

pytestmark = [pytest.mark.root, pytest.mark.etcd]
NODES = ("node1", "node2", "node3")


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster) -> Cluster:
    """Three nodes that vote, and a group of an address and a web server."""
    return three_machines


def test_three_nodes_form_a_cluster_and_all_vote(cluster: Cluster) -> None:
    status = cluster.read_json("node3", "status")
    assert cluster.states("node2") == {"node1": "up", "node2": "up", "node3": "up"}
    assert status["coordinator"] == "node1"
    store = status["store"]
    assert isinstance(store, dict)
    assert (store["majority"], store["further_losses"]) == (2, 1)


@pytest.mark.shows("generic_application")
def test_new_group_is_online_on_its_preferred_node_and_moves_on_request(cluster: Cluster) -> None:
    group = cluster.read_json("node3", "group", "show", GROUP_NAME)
    assert (group["state"], group["owner"]) == ("online", PREFERRED_NODE)
    with under_watch(cluster):
        began_s = boot_time_s()
        cluster.scenario.cli(1, "group", "move", GROUP_NAME, "--to", "node3", "--wait")
        cluster.until_answering("node3")
        assert cluster.owners_since(began_s) == ["node3"]


def check_published_times(cluster: Cluster, began_s: float, is_off_s: float) -> None:
    """Check when the group was given to another node, after its owner lost power between these two times.

    The formula adds two commits to the bound. They get the time of a lease: nodes that are slower lose their leases.
    """
    entries, timings = failover_phases.read_logs(cluster.lab.directory, began_s), cluster.timings
    decided_s = next(e.at_s for e in entries if e.event == "assignment" and e.fields["group_name"] == GROUP_NAME)
    bound_s = cluster.scenario.cli_json("status")["takeover_bound_s"]
    assert bound_s == pytest.approx(timings.takeover_bound_s, abs=0.001)
    assert began_s + timings.declaration_wait_s < decided_s < is_off_s + timings.takeover_bound_s + timings.lease_s


@pytest.mark.shows("promise 4", "promise 5", "node_majority")
def test_group_fails_over_when_its_node_loses_power_and_returns_with_it(cluster: Cluster) -> None:
    with under_watch(cluster):
        began_s = cluster.lab.power_off(PREFERRED_NODE)
        is_off_s = boot_time_s()
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        cluster.until_cluster_had_its_chance(*cluster.others(PREFERRED_NODE))
        assert cluster.owners_since(began_s) == [taker], "once only"
        assert cluster.states(taker)[PREFERRED_NODE] == "down"
        check_published_times(cluster, began_s, is_off_s)
        explained = cluster.read_json(taker, "explain", "group", GROUP_NAME)
        assert str(explained["headline"]).startswith(f"{GROUP_NAME} runs on {taker}, because {PREFERRED_NODE} failed ")
        assert f"{PREFERRED_NODE} is down" in str(explained["nodes"])
        lost = cluster.read_json(taker, "incident", "show")
        assert str(lost["summary"]).startswith(f"{PREFERRED_NODE} failed (")
        assert f"group {GROUP_NAME} is online on {taker}, " in str(lost["summary"])
        durations = lost["durations"]
        assert isinstance(durations, dict)
        assert min(durations[phase] for phase in ("detect_ms", "fence_ms", "start_ms")) > 0, "where the time went"
        cluster.lab.power_on(PREFERRED_NODE, python_module_argv("quorate"))
        cluster.until_answering(PREFERRED_NODE)
        assert cluster.states(taker)[PREFERRED_NODE] == "up"


@pytest.mark.soak
def test_the_last_node_goes_on_when_the_others_are_stopped_one_after_the_other(cluster: Cluster) -> None:
    """The group had moved to it, and ended with the second stop."""
    with under_watch(cluster):
        began_s = boot_time_s()
        for node in (PREFERRED_NODE, "node1"):
            cluster.scenario.cli(node, "node", "stop", node, "--wait")
        cluster.until_answering("node3")
        cluster.until_leases_outlast_a_takeover("node3")
        assert cluster.scenario.serving_node() == "node3"
        assert cluster.owners_since(began_s).count("node3") == 1, "it never ended there"


def validate(cluster: Cluster) -> list[float]:
    """Validate the cluster, and return each node's fsync time in ms, or -1. On failure, print only the errors."""
    done = quorate(cluster.lab, cluster.lab.machine(PREFERRED_NODE).number, "validate", "--json")
    assert done.stdout, done.stderr
    report = decode(done.stdout.encode(), ValidationReport, "report")
    problems = [problem for check in report.checks for problem in check.problems]
    errors = [f"{problem.code}: {problem.what}" for problem in problems if problem.severity is Severity.ERROR]
    assert not errors, "\n".join(errors)
    assert done.returncode == 0, done.stderr
    return [machine.facts.sync_ms if machine.facts else -1 for machine in report.machines]


def test_clients_notice_nothing_while_the_cluster_is_validated(cluster: Cluster) -> None:
    with under_watch(cluster):
        began_s = boot_time_s()
        sync_ms = validate(cluster)
        cluster.until_cluster_had_its_chance(*NODES)
        cluster.assert_no_interruption(began_s)
        assert cluster.owners_since(began_s) == []
    assert min(sync_ms) > 0


@pytest.mark.soak
def test_validation_waits_for_an_etcd_member_that_responds_late(cluster: Cluster) -> None:
    def has_asked() -> bool:
        return any(entry.event == "validation" for entry in failover_phases.read_logs(cluster.lab.directory, began_s))

    with under_watch(cluster), ThreadPoolExecutor() as pool:
        began_s = cluster.lab.freeze(PREFERRED_NODE, "etcd")
        try:
            sync_ms = pool.submit(validate, cluster)
            until("the member has missed a question", has_asked)
        finally:
            cluster.lab.unfreeze(PREFERRED_NODE)
        assert min(sync_ms.result()) > 0


@pytest.mark.shows("promise 3")
def test_clients_notice_nothing_when_the_daemon_of_the_owner_is_killed(cluster: Cluster) -> None:
    with under_watch(cluster):
        machine = cluster.lab.machine(PREFERRED_NODE)
        servers = group_processes(cluster.lab, machine)
        began_s = cluster.lab.kill(PREFERRED_NODE, ["daemon"])
        cluster.until_cluster_had_its_chance(
            PREFERRED_NODE, *cluster.others(PREFERRED_NODE)
        )  # the new daemon takes part
        cluster.assert_no_interruption(began_s)
        assert group_processes(cluster.lab, machine) == servers, "adopted, not started again"


@pytest.mark.soak
def test_group_stays_online_when_its_daemon_restarts_without_the_store(cluster: Cluster) -> None:
    """The new daemon has no data. The sentinel uses the last report of the old one: the coordinator acknowledges."""
    with under_watch(cluster):
        servers = group_processes(cluster.lab, cluster.lab.machine(PREFERRED_NODE))
        began_s = boot_time_s()
        for node in cluster.others(PREFERRED_NODE):
            cluster.lab.freeze(node, "etcd")
        cluster.lab.kill(PREFERRED_NODE, ["daemon"])
        cluster.until_leases_outlast_a_takeover(PREFERRED_NODE)
        for node in cluster.others(PREFERRED_NODE):
            cluster.lab.unfreeze(node)
        cluster.until_state(PREFERRED_NODE, "up", PREFERRED_NODE)
        cluster.assert_no_interruption(began_s)
        assert group_processes(cluster.lab, cluster.lab.machine(PREFERRED_NODE)) == servers


@variant
@pytest.mark.parametrize(
    "fault",
    [("kill", "sentinel", "etcd"), pytest.param(("pause", "sentinel", "daemon"), marks=pytest.mark.soak)],
    ids=" ".join,
)
def test_clients_notice_nothing_when_the_coordinator_fails_on_another_node(
    cluster: Cluster, fault: tuple[str, ...]
) -> None:
    """The most dangerous case of `bench/process_failures.py`: nobody acknowledges the owner, a voter may be missing."""
    how, *roles = fault
    with under_watch(cluster):
        coordinator = str(cluster.read_json(PREFERRED_NODE, "status")["coordinator"])
        if coordinator == PREFERRED_NODE:
            cluster.scenario.cli(PREFERRED_NODE, "group", "move", GROUP_NAME, "--to", "node3", "--wait")
        owner = cluster.scenario.owner().name
        cluster.until_answering(owner)
        began_s = boot_time_s()
        if how == "kill":
            cluster.lab.kill(coordinator, roles)
        for role in roles if how == "pause" else ():
            cluster.lab.freeze(coordinator, role)
        cluster.until_cluster_had_its_chance(*cluster.others(coordinator))
        cluster.assert_no_interruption(began_s)
        assert cluster.owners_since(began_s) == []
        if how == "pause":
            cluster.lab.unfreeze(coordinator)


def test_group_stops_and_fails_over_when_sentinel_daemon_and_host_are_killed(cluster: Cluster) -> None:
    with under_watch(cluster):
        began_s = cluster.lab.kill(PREFERRED_NODE, ["sentinel", "daemon", "host"])
        cluster.until_ended(PREFERRED_NODE)
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        assert cluster.owners_since(began_s) == [taker]
        assert cluster.states(taker)[PREFERRED_NODE] == "down"
        cluster.run_node(PREFERRED_NODE)
        cluster.until_state(PREFERRED_NODE, "up", taker)


@pytest.mark.shows("promise 1")
def test_isolated_owner_stops_its_group_before_another_node_starts_it(cluster: Cluster) -> None:
    with under_watch(cluster):
        began_s = cluster.lab.partition(PREFERRED_NODE, "others")
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        assert not cluster.is_active_on(PREFERRED_NODE)
        assert cluster.owners_since(began_s) == [taker]
        frozen = set(group_processes(cluster.lab, cluster.lab.machine(PREFERRED_NODE)))
        assert frozen, "the node cannot know that its group runs elsewhere"
        cluster.lab.heal()
        until(
            "they are killed",
            lambda: frozen.isdisjoint(cluster.lab.backend.processes(cluster.lab.machine(PREFERRED_NODE))),
        )
        cluster.until_state(PREFERRED_NODE, "up", taker)


@pytest.mark.soak
def test_owner_that_only_clients_can_reach_stops_its_group_before_failover(cluster: Cluster) -> None:
    """The owner is the coordinator. Clients reach all nodes, and would see two owners."""
    with under_watch(cluster):
        owner = str(cluster.read_json(PREFERRED_NODE, "status")["coordinator"])
        if owner != PREFERRED_NODE:
            cluster.scenario.cli(PREFERRED_NODE, "group", "move", GROUP_NAME, "--to", owner, "--wait")
        cluster.until_answering(owner)
        cluster.lab.partition(owner, "others", networks=["a", "b"])
        taker = cluster.until_answering(*cluster.others(owner))
        assert not cluster.is_active_on(owner)
        assert cluster.states(taker)[owner] == "down"


CLIENT = {"client": "up"}


def networks(cluster: Cluster, asked: str) -> dict[str, str]:
    """Return the state of each network by name."""
    listed = cluster.read_json(asked, "network", "list")["networks"]
    assert isinstance(listed, list)
    return {network["name"]: network["state"] for network in listed}


@pytest.mark.shows("promise 3")
def test_loss_of_one_network_changes_no_node_state_and_no_client_notices_it(cluster: Cluster) -> None:
    with under_watch(cluster):
        before = cluster.states("node1")
        began_s = boot_time_s()
        for node in ("node1", "node2"):
            cluster.lab.partition(node, "others", networks=["a"])
        cluster.until_cluster_had_its_chance(*NODES)
        assert cluster.states("node1") == before
        assert cluster.states("node3") == before
        cluster.scenario.wait_until(
            "it is seen down", lambda: networks(cluster, "node1") == {"a": "down", "b": "up", **CLIENT}
        )
        cluster.scenario.wait_until("by all", lambda: networks(cluster, "node3") == networks(cluster, "node1"))
        cluster.assert_no_interruption(began_s)
        assert cluster.owners_since(began_s) == []


def test_frozen_owner_ends_its_old_group_processes_when_it_runs_again(cluster: Cluster) -> None:
    machine = cluster.lab.machine(PREFERRED_NODE)
    with under_watch(cluster):
        cluster.lab.freeze(PREFERRED_NODE)
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        frozen = set(group_processes(cluster.lab, machine))
        assert frozen, "it froze in the middle of its work"
        cluster.lab.unfreeze(PREFERRED_NODE)
        cluster.scenario.wait_until(
            "what was frozen ends", lambda: frozen.isdisjoint(cluster.lab.backend.processes(machine))
        )
        cluster.until_state(PREFERRED_NODE, "up", taker)
        cluster.until_answering(PREFERRED_NODE)  # failback to the new incarnation of the node


def test_owner_stops_its_group_when_its_sentinel_is_frozen(cluster: Cluster) -> None:
    """Nobody renews the lease: the resource hosts and the kernel notice that it expires."""
    with under_watch(cluster):
        began_s = cluster.lab.freeze(PREFERRED_NODE, "sentinel")
        cluster.until_ended(PREFERRED_NODE)
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        assert cluster.owners_since(began_s) == [taker]
        cluster.lab.unfreeze(PREFERRED_NODE)
        cluster.until_state(PREFERRED_NODE, "up", taker)


def test_group_moves_away_when_its_node_is_stopped_cleanly(cluster: Cluster) -> None:
    with under_watch(cluster):
        began_s = boot_time_s()
        cluster.scenario.cli(PREFERRED_NODE, "node", "stop", PREFERRED_NODE, "--wait")
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        shown = cluster.read_json(taker, "node", "show", PREFERRED_NODE)
        assert shown["state"] == "down"
        assert shown["proof"] in {"released", "ended"}, "which word is heard first depends on who coordinates"
        assert cluster.owners_since(began_s) == [taker]
