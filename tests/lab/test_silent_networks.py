"""Real nodes without a lease freeze their groups and let them go on; the lease changes while the groups run."""

from __future__ import annotations

import contextlib
import datetime as dt
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import variant
from kit_cases import BY_TYPE, options_of, prepare
from real_nodes.made_labs import namespaced, quorate, shown
from real_nodes.process_watch import can_run
from real_nodes.silences import frozen_by_a_silence, listed, open_connection, processes, program_group, until_suspended
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch, until

from quorate.files.cgroups import cgroup_directory_of, set_frozen
from quorate.lab.backends import processes_by_role
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, group_processes
from quorate.node.etcd.member_health import read_election_timeout_ms
from quorate.runtime.clock import boot_time_s

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("procps")]
NODES = ("node1", "node2", "node3")


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster) -> Cluster:
    return three_machines


def server(cluster: Cluster) -> int:
    return cluster.scenario.server_pid(cluster.lab.machine(PREFERRED_NODE))


def incidents(cluster: Cluster) -> dict[str, str]:
    return {one["id"]: one["summary"] for one in listed(cluster, "node1", "incidents", "incident", "list")}


def states(cluster: Cluster, node: str) -> dict[str, str]:
    return {one["name"]: one["state"] for one in listed(cluster, node, "groups", "group", "list")}


def restore_with_next_daemon(cluster: Cluster, since_s: float) -> None:
    """Remove all faults, and wait for the restarted daemon. `restore` does not, because the lease stays valid."""
    cluster.restore()
    until("the daemon reports the group", lambda: PREFERRED_NODE in cluster.owners_since(since_s))


@pytest.mark.shows("promise 3")
def test_outage_of_all_networks_restarts_only_the_group_that_forbids_a_suspension(cluster: Cluster) -> None:
    with (
        open_connection(cluster, PREFERRED_NODE) as send,
        program_group(cluster, "strict", PREFERRED_NODE, "/bin/sleep 86390", "suspend_timeout_s=0"),
        under_watch(cluster),
    ):
        kept, strict, known = server(cluster), processes(cluster, PREFERRED_NODE, "86390"), incidents(cluster)
        incarnations = {node: cluster.lease(node).incarnation_hash for node in NODES}
        assert send("before")() == "before"
        cluster.lab.partition_all(["a", "b"])
        until_suspended(cluster, *NODES)
        answer = send("during")  # the clients still reach the machine
        assert not can_run(kept)
        assert not processes(cluster, PREFERRED_NODE, "86390")
        assert "10.77.9.100" not in cluster.execute(PREFERRED_NODE, "ip", "address")
        shown = states(cluster, PREFERRED_NODE)
        assert (shown[GROUP_NAME], shown["echo"], shown["strict"]) == ("suspended", "suspended", "offline")
        assert f"{GROUP_NAME} is suspended" in cluster.scenario.cli(PREFERRED_NODE, "explain", "group", GROUP_NAME)
        cluster.lab.heal()
        assert answer() == "during"
        cluster.until_answering(PREFERRED_NODE)
        assert server(cluster) == kept
        until("strict starts again", lambda: processes(cluster, PREFERRED_NODE, "86390") not in ([], strict))
        until("the incident is recorded", lambda: bool(incidents(cluster).keys() - known.keys()))
        (sentence,) = (text for own, text in incidents(cluster).items() if own not in known)
        assert sentence.startswith("all networks were down for ")
        assert "2 groups were suspended and resumed; group strict is online on node2" in sentence
        timeline = listed(cluster, "node1", "timeline", "incident", "show")
        causes = {one["node"]: one["what"] for one in timeline if one["what"].startswith("loses its lease, because")}
        assert "because no heartbeat of node" in causes[PREFERRED_NODE]
        assert {node: cluster.lease(node).incarnation_hash for node in NODES} == incarnations
        for resource in listed(cluster, "node1", "resources", "resource", "list"):
            if resource["group"] in {"echo", "strict"}:
                assert (resource["restarts"], resource["last_failure"]) == (0, ""), "a suspension is no failure"


@pytest.mark.soak
def test_node_kills_a_frozen_group_at_its_limit_and_everything_that_somebody_thaws(cluster: Cluster) -> None:
    with (
        program_group(cluster, "brief", PREFERRED_NODE, "/bin/sleep 86391", "suspend_timeout_s=2"),
        under_watch(cluster),
    ):
        kept = server(cluster)
        cluster.lab.partition_all()
        until("brief is killed", lambda: not processes(cluster, PREFERRED_NODE, "86391"))
        assert server(cluster) == kept
        hosts = cgroup_directory_of(kept)
        assert hosts is not None
        set_frozen(hosts.parent, frozen=False)
        cluster.until_ended(PREFERRED_NODE)


@pytest.mark.soak
@pytest.mark.parametrize("role", ["sentinel", "host", "daemon"])
def test_cluster_recovers_if_a_process_of_a_suspended_node_is_killed(cluster: Cluster, role: str) -> None:
    with under_watch(cluster):
        kept = server(cluster)
        cluster.lab.partition_all()
        until_suspended(cluster, PREFERRED_NODE)
        killed_s = cluster.lab.kill(PREFERRED_NODE, [role])
        if role != "daemon":
            cluster.until_ended(PREFERRED_NODE)
        restore_with_next_daemon(cluster, killed_s)
        assert (server(cluster) == kept) == (role == "daemon")


@pytest.mark.soak
@pytest.mark.parametrize("next_daemon_starts", ["during the outage", "after the outage"])
def test_incident_names_cause_and_group_although_the_daemon_has_restarted(
    cluster: Cluster, next_daemon_starts: str
) -> None:
    def covering(moment: dt.datetime) -> list[tuple[str, str]]:
        """Incidents of earlier tests can be stored late, and a busy node can lose its lease again afterwards."""
        return [
            (one["id"], one["summary"])
            for one in listed(cluster, "node1", "incidents", "incident", "list")
            if 0 < (moment - dt.datetime.fromisoformat(one["at"])) / dt.timedelta(milliseconds=1) < one["duration_ms"]
        ]

    with under_watch(cluster):
        kept, lab = server(cluster), cluster.lab
        lab.partition_all()
        until_suspended(cluster, PREFERRED_NODE)
        suspended_at = dt.datetime.now(dt.UTC)
        if next_daemon_starts == "after the outage":
            ended_s = lab.freeze(PREFERRED_NODE, "daemon")  # the sentinel kills it at the hang limit
        else:
            ended_s = lab.kill(PREFERRED_NODE, ["daemon"])
            until("the next daemon runs", lambda: "store_unread_and_no_lease" in quorate(lab, 2, "status").stderr)
        restore_with_next_daemon(cluster, ended_s)
        assert server(cluster) == kept
        until("the incident is recorded", lambda: bool(covering(suspended_at)))
        ((incident, summary),) = covering(suspended_at)
        assert summary.startswith("all networks were down")
        assert "1 group was suspended" in summary
        timeline = listed(cluster, "node1", "timeline", "incident", "show", incident)
        assert any(one["node"] == PREFERRED_NODE and "restart of its daemon" in one["what"] for one in timeline)


@contextlib.contextmanager
def with_setting(cluster: Cluster, name: str, value: str, previous: str) -> Iterator[None]:
    """Change the timings and change them back. The web server must keep its process, and each node its incarnation."""
    with under_watch(cluster):
        kept, began_s = server(cluster), boot_time_s()
        incarnations = {node: cluster.lease(node).incarnation_hash for node in NODES}
        cluster.scenario.cli(1, "cluster", "set", f"{name}={value}")
        try:
            yield
        finally:
            cluster.restore()
            recipe = cluster.lab.bootstrap(lambda _: None, CLI_ARGV)  # the restart of a member can cause an election
            recipe.run_with_retries(cluster.lab.machine(1), "cluster", "set", f"{name}={previous}")
        until("the leases are short again", lambda: max(left_s(cluster)) <= cluster.timings.lease_s, 120.0)
        assert (server(cluster), cluster.owners_since(began_s)) == (kept, [])
        assert {node: cluster.lease(node).incarnation_hash for node in NODES} == incarnations


def left_s(cluster: Cluster) -> list[float]:
    return [cluster.lease(node).lease_until_s - boot_time_s() for node in NODES]


@pytest.mark.parametrize(
    ("lease_s", "still_s"), [pytest.param(7, 3, marks=variant), pytest.param(35, 30, marks=pytest.mark.soak)]
)
@pytest.mark.timeout(300)
def test_node_that_stalls_within_a_longer_lease_keeps_its_group(cluster: Cluster, lease_s: int, still_s: int) -> None:
    with with_setting(cluster, "lease_ms", str(1000 * lease_s), ""):
        until("the leases are long", lambda: min(left_s(cluster)) > lease_s - 1)
        began_s = cluster.lab.freeze(PREFERRED_NODE)
        until("the node has stood still", lambda: boot_time_s() > began_s + still_s, 2 * still_s)
        cluster.lab.unfreeze(PREFERRED_NODE)


def elections_ms(cluster: Cluster) -> set[int]:
    found = (processes_by_role(cluster.lab.backend.processes(cluster.lab.machine(node))) for node in NODES)
    return {read_election_timeout_ms(pid) for roles in found for pid in roles.get("etcd", [0])}


@pytest.mark.soak
def test_profile_changes_and_the_etcd_members_follow_while_clients_are_served(cluster: Cluster) -> None:
    with with_setting(cluster, "profile", "wide", cluster.lab.plan.profile):
        began_s = boot_time_s()
        until("all members have the new timings", lambda: elections_ms(cluster) == {1000}, 90.0)
        until("the heartbeats follow", lambda: cluster.read_json("node1", "status")["heartbeat_ms"] == 500)
        cluster.assert_no_interruption(began_s)
    assert elections_ms(cluster) == {round(1000 * cluster.timings.store_election_s)}


@pytest.mark.soak
def test_routes_leave_a_dead_network_long_before_the_suspicion_time_of_a_long_lease(cluster: Cluster) -> None:
    def used() -> set[str]:
        routes = (cluster.execute(node, "ip", "route", "show", "root", "100.64.0.0/10") for node in NODES)
        return set(re.findall(r"dev net-(\w+)", " ".join(routes)))

    def heartbeats_missed() -> int:
        return int(re.findall(r"packets (\d+)", cluster.execute("node1", "nft", "list table inet count"))[0]) // 2

    with with_setting(cluster, "lease_ms", "60000", ""):  # S is 120 heartbeats
        until("the leases are long", lambda: min(left_s(cluster)) > 59)
        until("all nodes have chosen the same network", lambda: used() == {"a"})
        cluster.lab.partition_all(["a"])
        rule = 'iifname "net-b" udp dport 7401 counter'
        cluster.execute(
            "node1", "nft", f"table inet count {{ chain in {{ type filter hook input priority 0; {rule}; }}; }}"
        )
        try:
            until("all routes have moved", lambda: used() == {"b"})
            assert heartbeats_missed() < 30
        finally:
            cluster.execute("node1", "nft", "delete table inet count")


@pytest.mark.soak
@pytest.mark.needs("podman", "redis")
@pytest.mark.parametrize(("name", "program"), [("container", b"/bin/sleep\x009999"), ("redis", b"redis-server")])
def test_type_keeps_its_process_during_a_network_outage(name: str, program: bytes, tmp_path: Path) -> None:
    """These types need prepared machines. A new lab ends the shared cluster, so this test is the last one."""
    options = options_of(name, tmp_path)
    with namespaced("silent") as scenario:
        lab = scenario.lab
        for machine in lab.plan.node_machines:
            prepare(lab, machine, BY_TYPE[name].preparation)
        scenario.cli(1, "group", "create", "g", "--preferred", "node1")
        scenario.cli(1, "resource", "create", "r", "--group", "g", "--type", name, *options)
        scenario.cli(1, "group", "start", "g", "--wait")
        # Match only the start of the command line: the shell script of a health check also contains the program's name.
        kept = group_processes(lab, lab.machine(1), lambda line: line.startswith(program))
        with frozen_by_a_silence(lab, kept, 8.0):
            pass
        until("the incident is recorded", lambda: "none was restarted" in str(shown(lab, "incident", "show")))
        assert all(map(can_run, kept))
        scenario.cli(1, "group", "move", "g", "--to", "node2", "--wait")
