"""Nodes stop cleanly, one after the other, and only some return.

These are the distinct cases of `tests/core/quorum/test_orders_of_stops.py`, on real nodes.
"""

from __future__ import annotations

import contextlib

import pytest
from promises import check_nothing_lost
from real_nodes.forcing import TIMEOUT_S, force_as_told, shut_down, start, stop_node, until_status_says, until_voting
from real_nodes.made_labs import group_names, namespaced, on_loopback, quorate_output, seen_from_here, shown, voters_up
from real_nodes.under_watch import Cluster, until
from real_nodes.witness_hosts import Witness

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario
from quorate.runtime.clock import boot_time_s
from quorate.wire.backup_archive import read_archive

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]


def change_and_shut_down(lab: Lab, *order: int) -> None:
    """Let each node make a change that the nodes before it lack."""
    for node in order:
        quorate_output(lab, node, "group", "create", f"by-{node}")
        shut_down(lab, node)


def check_changes(lab: Lab, node: int, *authors: int) -> None:
    found = {name for name in group_names(shown(lab, "group", "list", on=node)) if name.startswith("by-")}
    check_nothing_lost({f"by-{author}" for author in authors} - found)
    assert len(found) == len(authors)


def until_served(cluster: Cluster, *nodes: str) -> None:
    until("the group runs", lambda: any(map(cluster.is_active_on, nodes)), TIMEOUT_S)
    cluster.scenario.record_path.unlink(missing_ok=True)
    with run_prober(cluster.lab, PROBE_TARGET, cluster.scenario.record_path):
        cluster.until_answering(*nodes)


def test_two_of_three_go_on_with_the_newest_data_and_the_last_voter_rejoins() -> None:
    with namespaced("d-stops1", 3) as three:
        lab, cluster = three.lab, Cluster(three)
        three.create_group(failback=False)
        change_and_shut_down(lab, 1, 2)
        three.cli(3, "group", "create", "by-3")
        copy = seen_from_here(lab, 3) / "copy.tar"
        until("node3 has a local copy", copy.exists, TIMEOUT_S)
        until("node3 has copied it", lambda: "by-3" in str(read_archive(copy.read_bytes(), "").entries), TIMEOUT_S)
        shut_down(lab, 3)
        start(lab, 1, 2)
        until_status_says(lab, 2, "waits for node3, which had the only vote")
        force_as_told(lab, asked=1, on=2)
        until_voting(lab, 1, 2)
        until_served(cluster, "node1", "node2")
        until_status_says(lab, 1, "forced the quorum")
        began_s = boot_time_s()
        start(lab, 3)
        until_voting(lab, 1, 2, 3)
        assert cluster.owners_since(began_s) == []
        until_status_says(lab, 1, "the cluster database lacks changes that node3 had read")
        lab.power_off(2)  # the new members must have all data themselves
        cluster.until_state("node2", "down", "node1")
        until_served(cluster, "node1", "node3")
        for node in (1, 3):
            check_changes(lab, node, 1, 2)


def test_first_of_three_goes_on_alone_and_the_last_voter_returns_behind_a_partition() -> None:
    with namespaced("d-stops2", 3) as three:
        lab, cluster = three.lab, Cluster(three)
        three.create_group(failback=False)
        change_and_shut_down(lab, 1, 2, 3)
        start(lab, 1)
        force_as_told(lab, asked=1, on=1)
        until_served(cluster, "node1")
        start(lab, 2)  # it knows only node3 as a voter
        until_voting(lab, 1, 2)
        lab.power_on(3, program=None)
        lab.partition(3, "others")
        line = (*CLI_ARGV, "node", "run", "--prevent-quorum")
        backends.start(lab.backend, lab.machine(3), line, lab.bootstrap(lambda _: None).log_path(lab.machine(3)))
        until_status_says(lab, 3, "The node has no lease")
        cluster.until_cluster_had_its_chance("node1", "node2")
        assert not cluster.is_active_on("node3")
        stop_node(lab, 3)
        cluster.run_node("node3")  # against the warning: it cannot tell a partition from nodes that are off
        until("node3 runs the group, too", lambda: cluster.is_active_on("node3"), TIMEOUT_S)
        lab.heal()
        cluster.until_ended("node3")
        until_voting(lab, 1, 2, 3)
        check_changes(lab, 3, 1)
        three.cli(1, "group", "move", GROUP_NAME, "--to", "node3", "--wait")
        until_served(cluster, "node3")


def test_node_finds_the_only_voter_although_the_vote_has_moved_while_it_was_off() -> None:
    with namespaced("d-stops3", 3) as three:
        lab = three.lab
        change_and_shut_down(lab, 1, 2, 3)
        start(lab, 1, 3)
        until_voting(lab, 1, 3)
        shut_down(lab, 3)
        start(lab, 2)
        until_voting(lab, 1, 2)
        check_changes(lab, 2, 1, 2, 3)


@pytest.mark.parametrize("quorum", ["", "share"], ids=["no-witness", "light-witness"])
def test_first_of_two_goes_on_without_a_vote_and_the_last_voter_rejoins(quorum: str) -> None:
    with namespaced("d-stops4", 2, quorum=quorum) as two:
        lab, cluster = two.lab, Cluster(two)
        two.create_group(failback=False)
        change_and_shut_down(lab, 1, 2)
        start(lab, 1)
        until_status_says(lab, 1, "waits for node2, which had the only vote")
        force_as_told(lab, asked=1, on=1)
        until_served(cluster, "node1")
        began_s = boot_time_s()
        lab.power_on(2, program=None)
        if quorum:
            lab.partition(2, "others")
        cluster.run_node("node2")
        if quorum:  # the record of the witness names node1
            until_status_says(lab, 2, "Or continue without node1")
            lab.heal()
        until_voting(lab, 1, 2)
        assert cluster.owners_since(began_s) == []
        check_changes(lab, 2, 1)


def test_first_of_two_needs_no_command_with_the_quorum_storage_and_one_without_it() -> None:
    with namespaced("d-stops5", 2, quorum="directory") as two:
        lab = two.lab
        change_and_shut_down(lab, 1, 2)
        start(lab, 1)
        until_voting(lab, 1)
        check_changes(lab, 1, 1, 2)
        shut_down(lab, 1)
        lab.power_on(2, program=None)
        lab.set_storage(2, available=False)
        Cluster(two).run_node("node2")
        force_as_told(lab, asked=2, on=2)
        until_voting(lab, 2)
        start(lab, 1)  # with the storage, it has a majority of the previous votes
        until_voting(lab, 1, 2)
        check_changes(lab, 1, 1, 2)


def test_first_of_two_needs_no_command_with_the_witness_host_and_one_without_it() -> None:
    with on_loopback("d-stops6", 2) as lab, contextlib.ExitStack() as leaving:
        Scenario(lab, lambda _: None).bring_up()
        witness = Witness(lab)
        leaving.callback(witness.stop)
        witness.get_vote()
        change_and_shut_down(lab, 1, 2)
        start(lab, 1)
        until_voting(lab, 1)
        check_changes(lab, 1, 1, 2)
        shut_down(lab, 1)
        witness.stop()
        start(lab, 2)
        force_as_told(lab, asked=2, on=2)
        until_voting(lab, 2)
        witness.start()
        start(lab, 1)  # with the witness host, it has a majority of the previous votes
        until_voting(lab, 1, 2)
        check_changes(lab, 1, 1, 2)
        witness.use()


def reboot_one_by_one(lab: Lab) -> None:
    """Reboot node1 and node2 cleanly. The other node must accept a change each time."""
    for node, other in ((1, 2), (2, 1)):
        shut_down(lab, node)
        quorate_output(lab, other, "group", "create", f"by-{other}")
        start(lab, node)
        until_voting(lab, 1, 2)


def test_two_nodes_reboot_one_by_one_while_their_witness_host_is_down() -> None:
    with on_loopback("d-stops7", 2) as lab, contextlib.ExitStack() as leaving:
        Scenario(lab, lambda _: None).bring_up()
        witness = Witness(lab)
        leaving.callback(witness.stop)
        witness.get_vote()
        witness.stop()
        until("the witness is missed", lambda: "witness host" not in voters_up(lab, 1), TIMEOUT_S)
        reboot_one_by_one(lab)
        witness.start()
        until("the witness votes again", lambda: "witness host" in voters_up(lab, 1), TIMEOUT_S)
        lab.power_off(1)
        until("node1 is missed", lambda: set(voters_up(lab, 2)) == {"node2", "witness host"}, TIMEOUT_S)
        check_changes(lab, 2, 1, 2)


def test_two_nodes_reboot_one_by_one_while_the_third_is_down() -> None:
    with on_loopback("d-stops8", 3) as lab:
        Scenario(lab, lambda _: None).bring_up()
        until_voting(lab, 1, 2, 3)
        lab.power_off(3)
        until("node3 is missed", lambda: set(voters_up(lab, 1)) == {"node1", "node2"}, TIMEOUT_S)
        reboot_one_by_one(lab)
        start(lab, 3)
        until_voting(lab, 1, 2, 3)
        check_changes(lab, 3, 1, 2)
