"""A node that loses its lease stops its OCF agents, so a switch that restarts costs no reboot."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest
from in_soak import variant
from promises import check_one_owner
from real_nodes.silences import listed
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch, until

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("ocf")]
NODES = ("node1", "node2", "node3")
ADDRESS, LINK = "10.77.9.131", "/run/agent-link"
SYMLINK = ("heartbeat:symlink", f"link={LINK}", "target=/etc/hostname")
IPADDR2 = ("heartbeat:IPaddr2", f"ip={ADDRESS}", "cidr_netmask=24")
OTHER_SYMLINK = ("heartbeat:symlink", f"link={LINK}-2", "target=/etc/hostname")


@contextlib.contextmanager
def agent(cluster: Cluster, node: str, *words: str) -> Iterator[None]:
    cluster.scenario.cli(node, "add", f"on-{node}", "--agent", *words, "--preferred", node)
    yield
    cluster.scenario.cli(node, "group", "delete", "--stop", f"on-{node}", "--yes")


@contextlib.contextmanager
def interface_down(cluster: Cluster) -> Iterator[None]:
    """IPaddr2 on node1 then reports a stop, but leaves its address."""
    cluster.execute("node1", "ip", "link", "set", "net-client", "down")
    try:
        yield
    finally:
        cluster.execute("node1", "ip", "link", "set", "net-client", "up")


def holders(cluster: Cluster, test: str) -> list[str]:
    """Return the nodes on which a shell command succeeds, which must never be two at once."""

    def look() -> list[str]:
        return [node for node in NODES if cluster.execute(node, "sh", "-c", f"if {test}; then echo yes; fi")]

    found = look()
    check_one_owner([f"{test}: {found}"] if len(found) > 1 and look() == found else [])
    return found


def problems(cluster: Cluster) -> dict[str, str]:
    return {one["code"]: one["remedy"] for one in listed(cluster, "node1", "problems", "status")}


@pytest.mark.shows("promise 6")
def test_agents_on_every_node_run_again_after_an_outage_of_all_networks(three_machines: Cluster) -> None:
    cluster = three_machines
    changes = (f"ip address | grep -q {ADDRESS}", f"test -L {LINK}", f"test -L {LINK}-2")
    with (
        agent(cluster, "node1", *IPADDR2),
        agent(cluster, "node2", *SYMLINK),
        agent(cluster, "node3", *OTHER_SYMLINK),
        under_watch(cluster),
    ):
        assert [holders(cluster, one) for one in changes] == [[node] for node in NODES]
        with interface_down(cluster):
            cluster.lab.partition_all()
            until("each agent has undone its change", lambda: not any(holders(cluster, one) for one in changes))
        cluster.lab.heal()
        until("each agent runs again", lambda: all(holders(cluster, one) for one in changes))
        cluster.until_answering(*NODES)


def test_address_leaves_an_interface_that_is_down_before_it_starts_on_another_node(three_machines: Cluster) -> None:
    cluster = three_machines
    with agent(cluster, "node1", *IPADDR2):
        with interface_down(cluster):
            cluster.scenario.cli(2, "group", "move", "on-node1", "--to", "node3", "--wait")
        assert holders(cluster, f"ip address | grep -q {ADDRESS}") == ["node3"]


@variant
def test_failing_stop_holds_only_its_own_group_and_the_status_names_the_reboot(three_machines: Cluster) -> None:
    cluster, node = three_machines, PREFERRED_NODE
    kept = "/run/kept"
    for one in NODES:
        cluster.execute(one, "mkdir", "-p", kept)
    with agent(cluster, node, "heartbeat:symlink", f"link={kept}/link", "target=/etc/hostname"), under_watch(cluster):
        cluster.execute(node, "mount", "--bind", "-o", "ro", kept, kept)
        incarnation = cluster.lease(node).incarnation_hash
        cluster.lab.partition_all()
        until("the node gives its incarnation up", lambda: not cluster.lease(node).lease_until_s)
        cluster.lab.heal()
        cluster.until_answering(*cluster.others(node))
        until("the status names the node", lambda: "node_cannot_stop_resources" in problems(cluster))
        assert problems(cluster)["node_cannot_stop_resources"].endswith(f"reboot {node}: systemctl reboot")
        cluster.until_coordinator_decides_again(*cluster.others(node))
        assert holders(cluster, f"test -L {kept}/link") == [node]
        cluster.execute(node, "umount", kept)
        until("the node joins again", lambda: cluster.lease(node).incarnation_hash != incarnation)
        until("the agent runs again", lambda: bool(holders(cluster, f"test -L {kept}/link")))


def test_running_agent_learns_of_a_disk_in_another_group(three_machines: Cluster) -> None:
    cluster, is_without_disk = three_machines, "grep -qrs 'may_use_disk.:false' /run/quorate/hosts"
    with agent(cluster, "node2", *SYMLINK):
        assert holders(cluster, is_without_disk) == ["node2"]
        cluster.scenario.cli(1, "group", "create", "files")
        settings = ("--set", "device=server:/export", "--set", "mount_point=/srv/files", "--set", "file_system=nfs")
        cluster.scenario.cli(1, "resource", "create", "mount", "--group", "files", "--type", "file_system", *settings)
        until("its stop is no proof by itself any more", lambda: not holders(cluster, is_without_disk))
        cluster.scenario.cli(1, "group", "delete", "--stop", "files", "--yes")
