"""A cluster that has permanently lost its majority continues with one node's data. Returning nodes get these data."""

from __future__ import annotations

import json

import pytest
from real_nodes.made_labs import namespaced, quorate, seen_from_here, voters_up
from real_nodes.under_watch import Cluster

from quorate.lab import backends, failover_phases
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, Scenario
from quorate.runtime.clock import boot_time_s

pytestmark = [pytest.mark.root, pytest.mark.etcd]


@pytest.fixture(scope="module")
def three(three_machines: Cluster) -> Scenario:
    """Three nodes that vote, before and after each test."""
    return three_machines.scenario


def start(scenario: Scenario, *words: str) -> tuple[int, str]:
    """Run `cluster start` on node1; return its exit status and its standard error."""
    line = (*CLI_ARGV, "cluster", "start", *words)
    done = backends.run(scenario.lab.backend, scenario.lab.machine(1), line, timeout_s=90.0, capture=True)
    return done.returncode, done.stderr


def is_said_to_be_forced(scenario: Scenario) -> bool:
    """Return True if the status reports that the quorum was forced."""
    return "quorum_forced" in str(scenario.cli_json("status")["problems"])


@pytest.mark.soak
def test_force_quorum_starts_one_node_without_the_other_and_the_quorum_storage() -> None:
    """A temporary member starts empty, and must be told of all members, also of the quorum resource."""
    with namespaced("d-forced2", 2, quorum="directory") as two:
        lab = two.lab
        lab.power_off(2)
        two.cli(1, "group", "create", "last-acknowledged")
        lab.power_off(1)
        lab.power_on(1, program=None)
        lab.set_storage(1, available=False)
        words = ("--force-quorum", "--without", "node2", "--without", "quorum", "--cluster", "d-forced2")
        status, said = start(two, *words)
        assert status == 0, said
        lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(1))
        two.wait_until("node1 is up alone", lambda: two.has_voters_up(1), 60.0)
        assert "last-acknowledged" in str(two.cli_json("group", "list"))
        assert two.cli_json("quorum", "show")["model"] == "node_majority"


@pytest.mark.soak
def test_force_quorum_with_a_light_witness_is_refused_without_its_record() -> None:
    """Node2 went on alone and failed. The older data of node1 become those of the cluster, also for node2."""
    with namespaced("d-forced3", 2, quorum="share") as two:
        lab = two.lab
        lab.power_off(1)
        two.wait_until("node2 goes on alone", lambda: two.has_voters_up(1))
        two.cli(2, "group", "create", "lost-with-node2")
        lab.power_off(2)
        lab.power_on(1, program=None)
        lab.set_storage(1, available=False)
        words = ("--force-quorum", "--without", "node2", "--cluster", "d-forced3")
        status, said = start(two, *words)
        assert (status, "light_witness" in said) == (2, True), said
        lab.set_storage(1, available=True)
        status, said = start(two, *words)
        assert status == 0, said
        status, said = start(two, *words)  # as after an interruption: the command continues where it stopped
        assert status == 0, said
        lab.power_on(2, CLI_ARGV)  # the record named this node before
        lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(1))
        two.wait_until("both vote", lambda: two.has_voters_up(2), 60.0)
        assert two.cli_json("quorum", "show")["model"] == "light_witness"
        for node in (1, 2):
            assert "lost-with-node2" not in two.cli(node, "group", "list")


@pytest.mark.soak
def test_lost_nodes_that_have_formed_their_own_cluster_give_it_up_when_they_meet_the_forced_one() -> None:
    with namespaced("d-forced4", 3) as three:
        lab, cluster = three.lab, Cluster(three)
        three.create_group(failback=False)
        lab.power_off(1)
        lab.power_on(1, program=None)
        lab.partition(1, "others")
        words = ("--force-quorum", "--without", "node2", "--without", "node3", "--cluster", lab.plan.name)
        status, said = start(three, *words)
        assert status == 0, said
        for node in ("node3", "node2") * 3:  # their revisions and the numbers of their assignments get ahead
            three.cli(2, "group", "move", GROUP_NAME, "--to", node, "--wait")
        three.cli(2, "group", "create", "abandoned")
        cluster.run_node("node1")
        three.wait_until("node1 runs the group, too", lambda: cluster.is_active_on("node1"), 60.0)
        lab.heal()
        cluster.until_ended("node2")
        three.wait_until("all three vote", lambda: three.has_voters_up(3), 60.0)
        for node in ("node3", "node2"):
            assert "abandoned" not in three.cli(node, "group", "list")
            three.cli(1, "group", "move", GROUP_NAME, "--to", node, "--wait")
            assert cluster.is_active_on(node)


@pytest.mark.timeout(180)
def test_force_quorum_keeps_the_last_acknowledged_change_and_lost_nodes_rejoin(three: Scenario) -> None:
    lab = three.lab
    forced = ("--force-quorum", "--without", "node2", "--without", "node3", "--cluster", lab.plan.name)
    status, said = start(three, *forced)
    assert (status, "node_runs" in said) == (2, True)
    lab.power_off(2)
    three.cli(1, "group", "create", "last-acknowledged")  # acknowledged by node1 and node3; node1 may not know that yet
    lab.power_off(3)
    lab.power_off(1)
    lab.power_on(1, program=None)
    for words, code in (
        ((), "--force-quorum"),
        (("--force-quorum", "--without", "node2"), "voter_not_named"),
        (("--force-quorum", "--without", "node2", "--without", "nobody"), "name_unknown"),
        (("--force-quorum", "--without", "node2", "--without", "node3", "--cluster", "other"), "not the name"),
    ):
        status, said = start(three, *words)
        assert (status, code in said) == (2, True), said
    status, said = start(three, *forced)
    assert status == 0, said
    lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(1))
    three.wait_until("node1 is up alone", lambda: voters_up(lab) == ["node1"], 60.0)
    assert "last-acknowledged" in str(three.cli_json("group", "list"))
    shown = three.cli_json("quorum", "show")
    assert (shown["forced"], shown["needed"]) == (True, 1)
    assert is_said_to_be_forced(three)
    for node in (2, 3):
        lab.power_on(node, program=CLI_ARGV)
    three.wait_until("all three vote", lambda: three.has_voters_up(3), 60.0)
    three.wait_until("nothing is forced any more", lambda: not is_said_to_be_forced(three), 20.0)
    for node in (2, 3):
        kept = sorted(path.name for path in (seen_from_here(lab, node) / "store").iterdir())
        assert kept == [f"node-{node}", f"node-{node}.retired-1"]
        assert "last-acknowledged" in three.cli(node, "group", "list")


@pytest.mark.soak
def test_node_with_prevent_quorum_joins_a_cluster_but_never_forms_one(three: Scenario) -> None:
    lab = three.lab
    for node in (1, 2, 3):
        lab.power_off(node)
    began_s = boot_time_s()
    for node in (2, 3):  # these two would be a majority
        lab.power_on(node, program=None)
        line = (*CLI_ARGV, "node", "run", "--prevent-quorum")
        backends.start(lab.backend, lab.machine(node), line, lab.bootstrap(lambda _: None).log_path(lab.machine(node)))

    def waiting() -> set[str]:
        entries = failover_phases.read_logs(lab.directory, began_s)
        return {entry.machine for entry in entries if "--prevent-quorum" in str(entry.fields.get("detail"))}

    def hear(nodes: str) -> bool:
        text = f"the etcd member of {nodes} does not run, or has no majority"
        return all(text in quorate(lab, node, "status", "--json").stdout for node in (2, 3))

    three.wait_until("both have decided to wait", lambda: waiting() == {"node2", "node3"})
    three.wait_until("they hear each other", lambda: hear("node2, node3"))
    assert not any(_runs(lab, node, "etcd") for node in (2, 3))
    lab.power_on(1, program=CLI_ARGV)
    three.wait_until("node1 has started its member", lambda: _runs(lab, 1, "etcd"))
    three.wait_until("they hear node1", lambda: hear("node1, node2, node3"))
    assert not any(_runs(lab, node, "etcd") for node in (2, 3)), "one vote of three is no active cluster"
    lab.power_off(3)
    lab.power_on(3, program=CLI_ARGV)
    three.wait_until("all three vote", lambda: three.has_voters_up(3), 60.0)
    assert json.loads(three.cli(2, "quorum", "show", "--json"))["prevented"]


def _runs(lab: Lab, node: int, role: str) -> bool:
    return role in backends.processes_by_role(lab.backend.processes(lab.machine(node)))
