"""Faults that mislead a cluster: blocked ports, small packets, new addresses, old disks, copies of a machine.

Administrators of other clusters reported each of these situations. In all of them a lost node's groups must start
elsewhere, no living node may lose its groups, and the status must name the cause and a remedy that helps.
"""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.cable import hear_announcements
from real_nodes.made_labs import quorate, seen_from_here, state_directory
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch, until

from quorate.adapters.etcd.wal import read_wal_end
from quorate.adapters.kernel.address_probe import ANNOUNCE_SCHEDULE_S
from quorate.lab import backends
from quorate.lab.plan import LabError
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, VIRTUAL_IP
from quorate.node.etcd.rollback_guard import load_log_positions
from quorate.runtime.clock import boot_time_s
from quorate.wire.backup_archive import read_archive

pytestmark = [pytest.mark.root, pytest.mark.etcd]
NODES = ("node1", "node2", "node3")
TIMEOUT_S = 60.0
TABLE = """table inet faulty {{
  chain arriving {{
    type filter hook input priority -200
    {arriving} drop
  }}
  chain leaving {{
    type filter hook output priority -200
    {leaving} drop
  }}
}}
"""


@pytest.fixture(scope="module")
def cluster(three_machines: Cluster) -> Cluster:
    """Three nodes, and a group of an address and a web server."""
    return three_machines


@contextlib.contextmanager
def dropping(cluster: Cluster, nodes: tuple[str, ...], arriving: str, leaving: str) -> Iterator[None]:
    """Drop packets that match on these machines, silently, as a firewall or a switch does."""
    for node in nodes:
        cluster.execute(node, "nft", TABLE.format(arriving=arriving, leaving=leaving))
    try:
        yield
    finally:
        for node in nodes:
            if cluster.lab.backend.is_on(cluster.lab.machine(node)):
                cluster.execute(node, "nft", "delete", "table", "inet", "faulty")


def problems(cluster: Cluster, asked: str = "node1") -> dict[str, str]:
    """Return the problems in the status of a node: code and text of each."""
    found = cluster.read_json(asked, "status")["problems"]
    assert isinstance(found, list)
    return {str(problem["code"]): str(problem["what"]) for problem in found}


def until_told(cluster: Cluster, code: str, asked: str = "node1") -> str:
    """Wait until the status has that problem; return its text."""
    until(f"the status tells {code}", lambda: code in problems(cluster, asked), TIMEOUT_S)
    return problems(cluster, asked)[code]


def until_named(cluster: Cluster, code: str, named: str) -> None:
    """Wait until the status shows this problem with exactly this text."""
    with contextlib.suppress(AssertionError):
        until(named, lambda: problems(cluster).get(code) == named, TIMEOUT_S)
    assert problems(cluster).get(code) == named


def until_healthy(cluster: Cluster) -> None:
    """Wait until the status shows no problem."""
    with contextlib.suppress(AssertionError):
        until("the status is clean", lambda: not problems(cluster), TIMEOUT_S)
        return
    assert problems(cluster) == {}


def until_all_vote(cluster: Cluster) -> None:
    """Wait until every node has its vote."""
    until("every node votes", lambda: cluster.scenario.has_voters_up(len(NODES)), TIMEOUT_S)


def voters_up(cluster: Cluster) -> list[str]:
    """Return the voters that are up, as the status counts them."""
    store = cluster.read_json("node1", "status")["store"]
    assert isinstance(store, dict)
    return list(store["voters_up"])


def stop(cluster: Cluster, node: str) -> None:
    """Stop a node cleanly, and wait for its end."""
    cluster.scenario.cli(node, "node", "stop", node, "--wait")
    machine = cluster.lab.machine(node)
    until(
        f"{node} has ended", lambda: not backends.processes_by_role(cluster.lab.backend.processes(machine)), TIMEOUT_S
    )


@variant
def test_virtual_ip_is_announced_again_after_a_partition_has_healed(cluster: Cluster) -> None:
    """The client hears a whole series. The rest of an earlier series is shorter, and each minute brings only one."""
    with under_watch(cluster), ThreadPoolExecutor() as pool:
        until_healthy(cluster)
        listener = hear_announcements("net-client", VIRTUAL_IP, len(ANNOUNCE_SCHEDULE_S), 18)
        heard = pool.submit(cluster.execute, "client", *listener)
        cluster.lab.partition(PREFERRED_NODE, "others", networks=("b",))
        until("the status shows the cut", lambda: bool(problems(cluster)), TIMEOUT_S)
        cluster.lab.heal()
        heard.result()
        until_healthy(cluster)


@variant
def test_network_that_loses_large_packets_is_reported_and_not_used(cluster: Cluster) -> None:
    """Heartbeats still pass. Once every etcd connection hung on such a network, and a moved group did not start."""
    large = 'iifname "net-a" meta length > 1000', 'oifname "net-a" meta length > 1000'
    with under_watch(cluster):
        for node in NODES:  # otherwise packets of 64 KiB leave the sender, which no real wire has
            cluster.execute(node, "ip", "link", "set", "dev", "net-a", "gso_max_segs", "1")
        with dropping(cluster, ("node3",), *large):
            named = "network a loses large packets between node3 and the other nodes"
            until_named(cluster, "network_loses_large_packets", named)
            cluster.scenario.cli("node1", "group", "move", GROUP_NAME, "--to", "node3", "--wait", "--timeout", "20")
            cluster.until_answering("node3")
        until_healthy(cluster)


@pytest.mark.soak
def test_interface_with_larger_packets_than_the_others_is_reported(cluster: Cluster) -> None:
    cluster.execute("node2", "ip", "link", "set", "dev", "net-b", "mtu", "9000")
    # The nodes find the affected pairs one after the other.
    named = "network b loses large packets between node2 and the other nodes"
    until_named(cluster, "network_loses_large_packets", named)
    cluster.execute("node2", "ip", "link", "set", "dev", "net-b", "mtu", "1500")
    until_healthy(cluster)


@pytest.mark.soak
def test_groups_of_a_lost_node_start_elsewhere_although_no_heartbeat_arrives(cluster: Cluster) -> None:
    """A firewall drops UDP 7401 everywhere. Once the coordinator changed again and again, and the lost node was never
    replaced.
    """
    with under_watch(cluster):
        began_s = boot_time_s()
        with dropping(cluster, (PREFERRED_NODE,), "udp dport 7401", "udp dport 9"):  # its own heartbeats still leave
            one, other = cluster.others(PREFERRED_NODE)
            others = f"{one}, {other}"
            named = f"{PREFERRED_NODE} reaches the cluster database, but does not receive the heartbeats of {others}"
            named += f". The heartbeats of {PREFERRED_NODE} reach {others}"
            until_named(cluster, "heartbeats_blocked_one_way", named)
            cluster.until_cluster_had_its_chance(*NODES)
        with dropping(cluster, NODES, "udp dport 7401", "udp dport 7401"):
            # The nodes miss each other one after the other: the status names single paths before it names them all.
            all_blocked = (
                "all nodes reach the cluster database, but no node receives heartbeats of another node: they are "
                "blocked"
            )
            until_named(cluster, "heartbeats_blocked_everywhere", all_blocked)
            cluster.until_cluster_had_its_chance(*NODES)
            assert cluster.owners_since(began_s) == [], "no living node loses its groups"
            began_s = boot_time_s()
            cluster.lab.power_off(PREFERRED_NODE)
            taker = cluster.until_answering(*cluster.others(PREFERRED_NODE))
            assert cluster.owners_since(began_s) == [taker]


def test_group_with_a_duplicate_address_does_not_take_the_clients_when_it_moves(cluster: Cluster) -> None:
    owners = ",".join(cluster.others(PREFERRED_NODE))
    with under_watch(cluster):
        began_s = boot_time_s()
        add = ("add", "twin", "--address", f"{VIRTUAL_IP}/24", "--possible-owner", owners)
        assert "[value_taken" in quorate(cluster.lab, 1, *add).stderr
        outside = quorate(cluster.lab, 1, "resource", "set", "web/address", "address=10.77.8.82")
        assert "[address_on_no_node" in outside.stderr
        # web keeps its address until it restarts. So the configuration shows no conflict.
        cluster.scenario.cli(1, "resource", "set", "web/address", "address=10.77.9.177")
        try:
            added = quorate(cluster.lab, 1, *add, "--timeout", "3s")
            assert f"group web has the virtual IP {VIRTUAL_IP}" in added.stdout + added.stderr
            for _ in range(2):
                before = cluster.read_json("node1", "group", "show", "twin")["owner"]
                quorate(cluster.lab, 1, "group", "move", "twin", "--wait", "--timeout", "2s")
                assert cluster.read_json("node1", "group", "show", "twin")["owner"] != before
            cluster.assert_no_interruption(began_s)
        finally:
            cluster.scenario.cli(1, "remove", "twin", "--yes")
            cluster.scenario.cli(1, "resource", "set", "web/address", f"address={VIRTUAL_IP}")


def test_packets_to_the_heartbeat_port_are_refused_on_another_network(cluster: Cluster) -> None:
    """A client can send to a node's address on another network, through the node's interface for clients."""
    cluster.execute("client", "ip", "route", "add", "10.77.1.1/32", "via", "10.77.9.1")
    send = "import socket; s = socket.socket(type=socket.SOCK_DGRAM); s.settimeout(5); s.connect(('10.77.1.1', 7401))"
    answer = "s.send(b'?'); print(s.recv(1) if not s.send(b'?') else '')"
    refused = f"{send}\ntry:\n  {answer}\nexcept ConnectionRefusedError:\n  print('refused')"
    assert cluster.execute("client", "python3", "-c", refused).strip() == "refused"


@variant
def test_status_names_the_cause_if_a_firewall_keeps_a_node_from_joining(cluster: Cluster) -> None:
    stop(cluster, "node3")
    with dropping(cluster, ("node3",), "udp dport 7401", "udp dport 7401"):
        cluster.run_node("node3")
        told = until_told(cluster, "joining_node_not_heard")
        assert "node3 cannot be admitted: its heartbeats do not reach" in told
        until("its member of the store serves, and counts", lambda: voters_up(cluster) == list(NODES), TIMEOUT_S)
    until_all_vote(cluster)


@pytest.mark.soak
def test_a_machine_that_returns_with_other_addresses_joins_by_itself(cluster: Cluster) -> None:
    stop(cluster, "node3")
    replace_addresses(cluster, "node3", lambda old: f"{old}3")
    cluster.run_node("node3")
    until_all_vote(cluster)
    listed = cluster.read_json("node1", "node", "list")["nodes"]
    assert isinstance(listed, list)
    assert "10.77.1.33" in next(node["addresses"].values() for node in listed if node["name"] == "node3")
    stop(cluster, "node3")
    replace_addresses(cluster, "node3", lambda old: old[:-1])
    cluster.run_node("node3")
    until_all_vote(cluster)


def replace_addresses(cluster: Cluster, node: str, made: Callable[[str], str]) -> None:
    """Give a machine other addresses on the networks of the cluster."""
    for card in ("net-a", "net-b"):
        (old,) = (w for w in cluster.execute(node, "ip", "-4", "-o", "addr", "show", "dev", card).split() if "/24" in w)
        cluster.execute(node, "ip", "addr", "del", old, "dev", card)
        cluster.execute(node, "ip", "addr", "add", f"{made(old.removesuffix('/24'))}/24", "dev", card)


@pytest.mark.soak
@pytest.mark.parametrize(
    "older",
    [pytest.param(True, id="an-older-disk"), pytest.param(False, id="the-same-disks", marks=pytest.mark.soak)],
)
def test_no_acknowledged_change_is_lost_when_all_nodes_lose_power(cluster: Cluster, older: bool) -> None:
    """A member on an older disk is rebuilt before it votes: otherwise it could elect a leader that lacks a write."""
    with under_watch(cluster):
        copy = take_snapshot(cluster, "node3", "store")
        for number in range(5):
            cluster.scenario.cli("node1", "group", "set", GROUP_NAME, f"description=write {number}")
        until_known_as_older(cluster, copy / "node-3", 3, "node1", "node2")
        for node in NODES:
            cluster.lab.power_off(node)
        if older:
            set_back(cluster, "node3", copy, "store")
        for node in ("node3", "node1", "node2"):
            cluster.lab.power_on(node, CLI_ARGV)
        disk = state(cluster, "node3") / "store"
        if older:
            until("the older member is put aside", lambda: bool(list(disk.glob("*.retired-*"))), 2 * TIMEOUT_S)
        until("every node votes", lambda: cluster.scenario.has_voters_up(len(NODES)), 2 * TIMEOUT_S)
        assert "write 4" in cluster.scenario.cli("node3", "group", "show", GROUP_NAME, "--json")
        retired = list(disk.glob("*.retired-*"))
        assert bool(retired) == older, "only an older disk is replaced"
        for directory in retired:
            shutil.rmtree(directory, ignore_errors=True)


@pytest.mark.soak
def test_majority_that_lacks_changes_continues_and_a_snapshot_of_the_changes_is_kept(cluster: Cluster) -> None:
    """Node 1 gets an older disk, node 3 was off during the changes, and node 2, which has them, starts last."""
    with under_watch(cluster):
        stop(cluster, "node3")
        copy = take_snapshot(cluster, "node1")
        for number in range(20):
            cluster.scenario.cli("node1", "group", "set", GROUP_NAME, f"description=lost {number}")
        until_known_as_older(cluster, copy / "store/node-1", 1, "node2")
        until("node2 has copied the changes", lambda: "lost 19" in copied_values(cluster, "node2"), TIMEOUT_S)
        for node in NODES:
            cluster.lab.power_off(node)
        set_back(cluster, "node1", copy)
        for node in ("node1", "node3"):
            cluster.lab.power_on(node, CLI_ARGV)
        until("two nodes vote", lambda: cluster.scenario.has_voters_up(2), 2 * TIMEOUT_S)
        cluster.lab.power_on("node2", CLI_ARGV)
        told = until_told(cluster, "store_member_ahead")
        assert "its disk has changes that the cluster database does not have" in told
        cluster.scenario.cli("node1", "group", "set", GROUP_NAME, "description=after")  # the store accepts changes
        until_told(cluster, "store_went_back", "node1")  # every node knows it, so it becomes an alert
        (kept,) = state(cluster, "node2").glob("copy-r*.tar")
        preview = ("cluster", "restore", f"/var/lib/quorate/{kept.name}", "--dry-run", "--force")
        assert GROUP_NAME in cluster.scenario.cli("node2", *preview), "what only node2 knew can be seen"
        cluster.scenario.cli("node1", "node", "rebuild-member", "node2", "--wait")
        for node in NODES:
            for path in state(cluster, node).glob("copy-r*.tar"):
                path.unlink()
        until_all_vote(cluster)


@pytest.mark.soak
@pytest.mark.parametrize("remembers", [True, False], ids=["node-3-remembers", "node-3-has-saved-nothing"])
def test_members_never_serve_different_data_after_a_power_cut_with_an_older_disk(
    cluster: Cluster, remembers: bool
) -> None:
    """Node 1 died before the newest changes, and node 2 is set back to a snapshot of that time: these two start first.

    The terms of their elections are those in which node 3 wrote its newest entries. So etcd cannot tell the
    two histories apart, and once all three served, each with other data.
    If node 3 lost power before it saved what it had read, only the comparison of the data can find this.
    """
    with under_watch(cluster):
        for number in range(5):
            cluster.scenario.cli("node1", "group", "set", GROUP_NAME, f"description=before {number}")
        cluster.lab.power_off("node1")
        until("node1 is missed", lambda: cluster.states("node3").get("node1") == "down", TIMEOUT_S)
        cluster.lab.power_off("node2")
        copy = take_snapshot(cluster, "node2")
        cluster.lab.power_on("node2", CLI_ARGV)
        until("the database takes changes", lambda: describes(cluster, "node3", "lost"), TIMEOUT_S)
        for number in range(3):  # these changes are newer than the copy of the store
            cluster.scenario.cli("node3", "group", "set", GROUP_NAME, f"description=lost {number}")
        until_known_as_older(cluster, copy / "store/node-2", 2, "node3")
        until("node3 has copied the changes", lambda: "lost 2" in copied_values(cluster, "node3"), TIMEOUT_S)
        retired = previous_members(cluster, "node3")
        for node in ("node2", "node3"):
            cluster.lab.power_off(node)
        with state_directory(cluster.lab, "node3") as directory:
            for name in () if remembers else ("read.json", "seen-members.json", "copy.tar"):
                (directory / name).unlink()
        set_back(cluster, "node2", copy)
        for node in ("node2", "node1"):
            cluster.lab.power_on(node, CLI_ARGV)
        until("two nodes vote", lambda: cluster.scenario.has_voters_up(2), 2 * TIMEOUT_S)
        cluster.lab.power_on("node3", CLI_ARGV)

        def is_replaced() -> bool:
            return previous_members(cluster, "node3") > retired

        def is_refused_by_etcd() -> bool:
            """etcd finds the fork itself if it can compare hashes at its start. A person must then rebuild."""
            return "data inconsistency" in problems(cluster).get("store_member_fails", "")

        if remembers:
            told = until_told(cluster, "store_member_ahead")
            assert "its disk has changes that the cluster database does not have" in told
        else:
            until("the fork is found", lambda: is_replaced() or is_refused_by_etcd(), 2 * TIMEOUT_S)
        cluster.scenario.cli("node1", "group", "start", GROUP_NAME, "--wait")
        if not is_replaced():
            cluster.scenario.cli("node1", "node", "rebuild-member", "node3", "--wait")
        for node in NODES:
            for path in state(cluster, node).glob("copy-r*.tar"):
                path.unlink()
        until_all_vote(cluster)
        assert "before 4" in cluster.scenario.cli("node3", "group", "show", GROUP_NAME, "--json")


@pytest.mark.soak
def test_copy_of_a_machine_is_reported_and_takes_nothing_from_the_original(cluster: Cluster) -> None:
    """The machine of node 2 runs an older copy of node 3 for a while, first with its own addresses, then with those of
    node 3. Such a copy once got a new etcd member, and node 3 had none afterwards.
    """
    with under_watch(cluster):
        cluster.until_answering(PREFERRED_NODE)  # the group may still be moving back after the previous test
        cluster.scenario.cli("node1", "group", "move", GROUP_NAME, "--to", "node3", "--wait")
        stop(cluster, "node2")
        retired = previous_members(cluster, "node3")
        own = take_snapshot(cluster, "node2")
        set_back(cluster, "node2", state(cluster, "node3"))
        cluster.scenario.cli("node1", "group", "set", GROUP_NAME, "description=younger than the copy")
        began_s = boot_time_s()
        cluster.run_node("node2")
        assert "two machines use the identity of node3" in until_told(cluster, "node_claimed_twice")
        replace_addresses(cluster, "node2", lambda old: f"{old[:-1]}3")
        for _ in range(3):
            cluster.until_cluster_had_its_chance("node3", "node1")
            found = problems(cluster)
            assert "node_claimed_twice" in found
            assert not {"store_member_fails", "store_member_older", "store_member_ahead"} & {*found}, (
                "the copy says nothing"
            )
        cluster.lab.power_off("node2")
        set_back(cluster, "node2", own)
        until("the copy is forgotten", lambda: "node_claimed_twice" not in problems(cluster), TIMEOUT_S)
        assert cluster.states("node1").get("node3") == "up"
        assert cluster.owners_since(began_s) == [], "the original keeps its groups"
        assert previous_members(cluster, "node3") == retired, "and its member of the store"


def describes(cluster: Cluster, node: str, text: str) -> bool:
    """Change the description of the group; return False if the store accepts no changes."""
    try:
        cluster.scenario.cli(node, "group", "set", GROUP_NAME, f"description={text}")
    except LabError:
        return False
    return True


def state(cluster: Cluster, node: str) -> Path:
    """Return the directory that is /var/lib/quorate on that machine."""
    return seen_from_here(cluster.lab, node)


def until_known_as_older(cluster: Cluster, copy: Path, member: int, *nodes: str) -> None:
    """Wait until these nodes have stored that the member of a node has a longer log than this copy of its data."""
    copied = read_wal_end(copy)
    assert copied is not None

    def knows_more(node: str) -> bool:
        seen = load_log_positions(state(cluster, node) / "seen-members.json").get(member)
        return seen is not None and copied.is_older_than(seen)

    until(f"{nodes} know of newer data", lambda: all(map(knows_more, nodes)), TIMEOUT_S)


def copied_values(cluster: Cluster, node: str) -> str:
    """Return the content of the store snapshot. A node writes it some seconds after a change."""
    copy = state(cluster, node) / "copy.tar"
    return str(read_archive(copy.read_bytes(), str(copy))) if copy.exists() else ""


def previous_members(cluster: Cluster, node: str) -> set[str]:
    """Return the directories of previous etcd members on that machine."""
    return {path.name for path in (state(cluster, node) / "store").glob("*.retired-*")}


def take_snapshot(cluster: Cluster, node: str, part: str = "") -> Path:
    """Copy the state directory of a machine, or a subdirectory, to this computer. Return the copy.

    The etcd member is paused meanwhile, so that its log and its data file are of the same moment.
    """
    copy, lab = cluster.lab.directory / node / "snapshot", cluster.lab
    shutil.rmtree(copy, ignore_errors=True)
    with state_directory(lab, node) as directory:
        backends.stop(backends.processes_by_role(lab.backend.processes(lab.machine(node))).get("etcd", ()))
        try:
            return Path(shutil.copytree(directory / part, copy))
        finally:
            lab.unfreeze(node)


def set_back(cluster: Cluster, node: str, source: Path, part: str = "") -> None:
    """Replace the content of a machine's state directory, or of a subdirectory, by that of another directory."""
    with state_directory(cluster.lab, node) as directory:
        for item in (directory / part).iterdir():
            shutil.rmtree(item) if item.is_dir() else item.unlink()
        shutil.copytree(source, directory / part, dirs_exist_ok=True)
