"""Real nodes lose their gateway or their free space. The client machine is the gateway."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest
from in_soak import variant
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch, until

from quorate.lab.scenario import GROUP_NAME, VIRTUAL_IP, WEB_SERVER_PORT
from quorate.runtime.clock import boot_time_s

pytestmark = [pytest.mark.root, pytest.mark.etcd]

NODES = ("node1", "node2", "node3")
DROP = "add table ip lost; add chain ip lost echo { type filter hook input priority 0; icmp type 0 drop; }"
DIRECTORY = "/run/small-disk"


@contextlib.contextmanager
def needing(cluster: Cluster, target: str = "", *options: str) -> Iterator[float]:
    """Let the group need a check that all nodes pass, by default of the gateway. Yield the time."""
    cli, client = cluster.scenario.cli, cluster.lab.machine("client")
    target = target or f"ping://{client.networks[0].address(client.host)}"
    with under_watch(cluster):
        cli(1, "node", "check", "create", "needed", target, "--interval", "500ms", "--check-timeout", "1s", *options)
        try:
            cli(1, "group", "set", GROUP_NAME, "needs_checks=needed")
            until_results(cluster, "passed", *NODES)
            yield boot_time_s()
        finally:
            cli(1, "group", "set", GROUP_NAME, "needs_checks=")
            cli(1, "node", "check", "delete", "needed")
            find_gateway(cluster, *NODES)


def until_results(cluster: Cluster, state: str, *nodes: str) -> None:
    def holds() -> bool:
        results = cluster.read_json("node1", "node", "check", "list", "needed")["nodes"]
        assert isinstance(results, list)
        return all(one["state"] == state for one in results if one["node"] in nodes)

    until(f"the check is {state} on {nodes}", holds)


def lose_gateway(cluster: Cluster, *nodes: str) -> None:
    for node in nodes:
        cluster.execute(node, "nft", DROP)


def find_gateway(cluster: Cluster, *nodes: str) -> None:
    for node in nodes:
        cluster.execute(node, "nft", "add table ip lost; delete table ip lost")


@variant
def test_status_names_a_firewall_that_keeps_clients_from_the_virtual_ip(three_machines: Cluster) -> None:
    cluster, cli = three_machines, three_machines.scenario.cli
    rule = f'type filter hook input priority 0; iifname != "lo" tcp dport {WEB_SERVER_PORT} reject with tcp reset;'

    def problems() -> list[str]:
        found = cluster.read_json("node1", "status")["problems"]
        assert isinstance(found, list)
        return [one["what"] for one in found if one["code"] == "group_unreachable"]

    def has_probed(node: str) -> bool:
        """Only the end that closes first keeps the connection in TIME-WAIT. That is not always the server."""
        machine, listing = cluster.lab.machine(node), ("ss", "-Htn", "state", "time-wait")
        closed = cluster.execute(PREFERRED_NODE, *listing, "sport", str(WEB_SERVER_PORT))
        closed += cluster.execute(node, *listing, "dport", str(WEB_SERVER_PORT))
        return any(f"{net.address(machine.host)}:" in closed for net in machine.networks)

    with contextlib.ExitStack() as afterwards:
        afterwards.callback(find_gateway, cluster, PREFERRED_NODE)
        afterwards.callback(cli, 1, "resource", "set", f"{GROUP_NAME}/server", "health_check=")
        cli(1, "resource", "set", f"{GROUP_NAME}/server", "--health-check", f"http://{VIRTUAL_IP}:{WEB_SERVER_PORT}/")
        until("the other nodes have probed", lambda: all(map(has_probed, cluster.others(PREFERRED_NODE))))
        cluster.execute(PREFERRED_NODE, "nft", f"add table ip lost; add chain ip lost web {{ {rule} }}")
        until("the status names the failure", lambda: bool(problems()), 90.0)
        assert f"to {VIRTUAL_IP}:{WEB_SERVER_PORT} failed: connection refused" in problems()[0]
        find_gateway(cluster, PREFERRED_NODE)
        until("the problem ends", lambda: not problems())
        assert cluster.read_json("node1", "group", "show", GROUP_NAME)["owner"] == PREFERRED_NODE


def test_group_moves_once_if_its_node_loses_the_gateway(three_machines: Cluster) -> None:
    cluster = three_machines
    with needing(cluster, "", "--failures", "1") as began_s:
        lose_gateway(cluster, PREFERRED_NODE)
        other = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        assert "no response within 1 s" in " ".join(cluster.scenario.cli(1, "explain", "group", GROUP_NAME).split())
        assert cluster.owners_since(began_s) == [other]


@pytest.mark.soak
def test_nothing_moves_if_all_nodes_lose_the_gateway(three_machines: Cluster) -> None:
    cluster = three_machines
    with needing(cluster, "", "--recovery", "3s") as began_s:
        lose_gateway(cluster, PREFERRED_NODE, *cluster.others(PREFERRED_NODE))
        until_results(cluster, "failed", *NODES)
        cluster.until_cluster_had_its_chance(*NODES)
        find_gateway(cluster, *cluster.others(PREFERRED_NODE), PREFERRED_NODE)
        until_results(cluster, "passed", *NODES)
        cluster.until_cluster_had_its_chance(*NODES)
        assert cluster.owners_since(began_s) == []


@pytest.mark.soak
def test_group_does_not_return_to_nodes_that_have_just_lost_the_gateway(three_machines: Cluster) -> None:
    cluster, owners = three_machines, [PREFERRED_NODE]
    with needing(cluster, "", "--recovery", "1h") as began_s:
        for _ in range(2):
            lose_gateway(cluster, owners[-1])
            owners.append(cluster.until_answering(*(node for node in NODES if node not in owners)))
            find_gateway(cluster, owners[-2])
        lose_gateway(cluster, owners[-1])
        until_results(cluster, "failed", owners[-1])
        cluster.until_cluster_had_its_chance(*NODES)
        assert cluster.owners_since(began_s) == owners[1:]


@pytest.mark.soak
def test_group_leaves_a_node_with_a_full_disk_and_fails_back(three_machines: Cluster) -> None:
    cluster = three_machines
    with contextlib.ExitStack() as undo:
        for node in NODES:
            cluster.execute(node, "mount", "--mkdir", "-t", "tmpfs", "-o", "size=1m", "small", DIRECTORY)
            undo.callback(cluster.execute, node, "umount", DIRECTORY)
        with needing(cluster, f"free:{DIRECTORY}:50%", "--recovery", "3s") as began_s:
            cluster.execute(PREFERRED_NODE, "fallocate", "-l", "800K", f"{DIRECTORY}/large")
            other = cluster.until_answering(*cluster.others(PREFERRED_NODE))
            cluster.execute(PREFERRED_NODE, "rm", f"{DIRECTORY}/large")
            cluster.until_answering(PREFERRED_NODE)
            assert cluster.owners_since(began_s) == [other, PREFERRED_NODE]
