"""Networks of a real cluster: new networks, IPv6 only, network roles that hold for every packet, and lost links."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch

from quorate.lab.plan import LabError
from quorate.lab.scenario import GROUP_NAME
from quorate.runtime.clock import boot_time_s

pytestmark = [pytest.mark.root, pytest.mark.etcd]
NODES = ("node1", "node2", "node3")
TABLE = """table inet counted {{
  chain arriving {{
    type filter hook prerouting priority -400
    iifname "{card}" udp dport 7401 counter
    iifname "{card}" tcp dport {{ 7402, 7403 }} counter
    iifname "{card}" tcp sport {{ 7402, 7403 }} counter
  }}
}}
"""


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster) -> Iterator[Cluster]:
    """Three nodes, and a group of an address and a web server."""
    yield three_machines
    if "network_1" in networks(three_machines):  # a machine that loses power in a later test starts without it
        three_machines.scenario.cli(PREFERRED_NODE, "network", "set", "network_1", "--role", "none")


def networks(cluster: Cluster, asked: str = "node1") -> dict[str, dict[str, object]]:
    """Return each network by name, as one node sees it."""
    listed = cluster.read_json(asked, "network", "list")["networks"]
    assert isinstance(listed, list)
    return {network["name"]: network for network in listed}


def internal_packets(cluster: Cluster, card: str) -> int:
    """Count heartbeats and etcd packets on an interface of node 1, while leases are renewed and a group moves."""
    cluster.execute("node1", "nft", TABLE.format(card=card))
    try:
        cluster.until_cluster_had_its_chance(*NODES)
        listed = json.loads(cluster.execute("node1", "nft", "-j", "list", "table", "inet", "counted"))
    finally:
        cluster.execute("node1", "nft", "delete", "table", "inet", "counted")
    rules = [entry["rule"]["expr"] for entry in listed["nftables"] if "rule" in entry]
    return sum(part["counter"]["packets"] for expressions in rules for part in expressions if "counter" in part)


def no_outage(cluster: Cluster, began_s: float) -> None:
    cluster.assert_no_interruption(began_s)
    assert cluster.owners_since(began_s) == []


def add_ipv6_network(cluster: Cluster) -> None:
    """Give every node an interface on a new network with only IPv6, and wait until the cluster has found it."""
    for number, node in enumerate(NODES, start=1):
        cluster.execute(node, "ip", "link", "add", "link", "net-b", "name", "six", "type", "macvlan", "mode", "bridge")
        cluster.execute(node, "ip", "addr", "add", f"fd00:66::{number}/64", "dev", "six", "nodad")
        cluster.execute(node, "ip", "link", "set", "six", "up")
    cluster.scenario.wait_until("it is found", lambda: "network_1" in networks(cluster, "node3"))


def test_new_network_with_only_ipv6_is_found_while_the_cluster_runs(cluster: Cluster) -> None:
    with under_watch(cluster):
        began_s = boot_time_s()
        add_ipv6_network(cluster)
        found = networks(cluster, "node2")["network_1"]
        assert (found["prefixes"], found["role"]) == (["fd00:66::/64"], "both")
        cluster.scenario.wait_until("heard by all", lambda: networks(cluster)["network_1"]["state"] == "up")
        cluster.scenario.wait_until("it is measured", lambda: measured(cluster, "network_1") == 6)
        no_outage(cluster, began_s)


def measured(cluster: Cluster, network: str) -> int:
    """Return how many paths of a network have a measured round trip."""
    paths = cluster.read_json("node2", "network", "list", "--matrix")["paths"]
    assert isinstance(paths, list)
    return len([path for path in paths if path["network"] == network and path["heard"] and path["round_trip_us"] > 0])


@pytest.mark.soak
def test_cluster_that_uses_only_an_ipv6_network_runs_and_fails_over(cluster: Cluster) -> None:
    with under_watch(cluster):
        began_s = boot_time_s()
        if "network_1" not in networks(cluster):  # the previous test has added it, if it ran
            add_ipv6_network(cluster)
        cluster.scenario.cli(PREFERRED_NODE, "network", "set", "network_1", "--metric", "5")
        cluster.until_cluster_had_its_chance(*NODES)
        cluster.scenario.cli(PREFERRED_NODE, "network", "set", "a", "--role", "client")
        cluster.scenario.cli(PREFERRED_NODE, "network", "set", "b", "--role", "none")
        cluster.scenario.wait_until(
            "the routes moved", lambda: "fd00:66::" in cluster.execute(PREFERRED_NODE, "ip", "route")
        )
        cluster.until_cluster_had_its_chance(*NODES)
        assert internal_packets(cluster, "net-a") == 0
        assert internal_packets(cluster, "net-b") == 0
        assert internal_packets(cluster, "six") > 0
        no_outage(cluster, began_s)
        began_s = cluster.lab.kill(PREFERRED_NODE, ["sentinel", "daemon", "host"])
        cluster.until_ended(PREFERRED_NODE)
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        assert cluster.owners_since(began_s) == [taker]
        cluster.run_node(PREFERRED_NODE)
        cluster.until_state(PREFERRED_NODE, "up", taker)
        for network in ("a", "b"):
            cluster.scenario.cli(PREFERRED_NODE, "network", "set", network, "--role", "both")


def test_lost_link_is_reported_and_changes_no_node_state(cluster: Cluster) -> None:
    with under_watch(cluster):
        before = cluster.states("node1")
        began_s = boot_time_s()
        cluster.execute("node3", "ip", "link", "set", "net-b", "down")
        cluster.scenario.wait_until("it is seen", lambda: interface(cluster, "b", "node3") == ("failed", False))
        assert cluster.states("node1") == before
        no_outage(cluster, began_s)
        cluster.execute("node3", "ip", "link", "set", "net-b", "up")
        cluster.scenario.wait_until("it is back", lambda: interface(cluster, "b", "node3") == ("up", True))


def interface(cluster: Cluster, network: str, node: str) -> tuple[str, bool]:
    """Return the state and the link of a node's interface, as node 1 sees them."""
    found = networks(cluster)[network]["interfaces"]
    assert isinstance(found, list)
    return next((entry["state"], entry["has_link"]) for entry in found if entry["node"] == node)


@pytest.mark.parametrize(
    "ends",
    [
        pytest.param(("others", PREFERRED_NODE), id="deaf", marks=pytest.mark.soak),
        pytest.param((PREFERRED_NODE, "others"), id="mute"),
    ],
)
def test_owner_that_cannot_send_or_receive_loses_its_group_and_other_nodes_stay_up(
    cluster: Cluster, ends: tuple[str, str]
) -> None:
    """Only packets between nodes are lost. Clients reach the node all the time, and would see two owners."""
    with under_watch(cluster):
        lives = {node: incarnation(cluster, node) for node in cluster.others(PREFERRED_NODE)}
        began_s = cluster.lab.partition(*ends, one_way=True, networks=["a", "b"])
        taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
        cluster.until_cluster_had_its_chance(*cluster.others(PREFERRED_NODE))
        assert cluster.owners_since(began_s) == [taker]
        assert not cluster.is_active_on(PREFERRED_NODE)
        views = [cluster.states(node) for node in cluster.others(PREFERRED_NODE)]
        assert {view.pop(PREFERRED_NODE) for view in views} <= {
            "down",
            "joining",
        }  # the node may have asked for admission again
        assert views == [dict.fromkeys(lives, "up")] * 2
        assert {node: incarnation(cluster, node) for node in lives} == lives
        cluster.lab.heal()
        cluster.until_state(PREFERRED_NODE, "up", taker)


def incarnation(cluster: Cluster, node: str) -> str:
    """Return the incarnation of a node, as the node itself reports it."""
    return str(cluster.read_json(node, "node", "show", node)["incarnation"])


def test_network_of_a_group_address_cannot_be_closed_to_clients(cluster: Cluster) -> None:
    with pytest.raises(LabError, match="network_in_use"):
        cluster.scenario.cli("node1", "network", "set", "client", "--role", "cluster")
    assert networks(cluster)["client"]["role"] == "client"
    assert cluster.read_json("node1", "group", "show", GROUP_NAME)["state"] == "online"
