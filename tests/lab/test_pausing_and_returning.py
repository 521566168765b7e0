"""Real nodes that are paused, restarted or without a majority: what they keep, and when they wait.

The tests share one cluster: each one begins and ends with two nodes that are up and vote.
"""

from __future__ import annotations

import time

import pytest
from real_nodes.made_labs import node_states, quorate, quorate_output, run_program, shown, voters_up
from real_nodes.under_watch import until
from test_loopback_cluster import sleepers

from quorate.lab import failover_phases
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.runtime.clock import boot_time_s

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0
SLEEPER = "/bin/sleep 86395.5"
WATCHED_S = 4.0
"""Several times as long as a node needs to form or join a cluster with these timings."""


@pytest.fixture(scope="module")
def lab(two_nodes: Lab) -> Lab:
    """Two nodes that vote, and a group on node 2."""
    run_program(two_nodes, "app", SLEEPER, "--preferred", "node2,node1")
    return two_nodes


def group(lab: Lab, asked: int) -> tuple[str, str]:
    found = shown(lab, "group", "show", "app", on=asked)
    return found["state"], found["owner"]


def restart(lab: Lab, number: int) -> None:
    quorate_output(lab, number, "node", "stop", f"node{number}", "--wait")
    lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(number))


def test_paused_node_keeps_its_group_and_vote_and_stays_paused_after_a_restart(lab: Lab) -> None:
    assert group(lab, 1) == ("online", "node2")
    quorate_output(lab, 1, "node", "pause", "node2")
    assert group(lab, 2) == ("online", "node2")
    # With two voters every change needs both votes. The paused node also responds, and has the new data.
    quorate_output(lab, 1, "group", "create", "later")
    assert voters_up(lab) == ["node1", "node2"]
    until("it has the change", lambda: quorate(lab, 2, "group", "show", "later").returncode == 0, TIMEOUT_S)
    quorate_output(lab, 2, "group", "delete", "later")
    began_s = boot_time_s()
    restart(lab, 2)
    until("it is back, and paused", lambda: node_states(lab, 1).get("node2") == "paused", TIMEOUT_S)
    until("it votes again", lambda: voters_up(lab) == ["node1", "node2"], TIMEOUT_S)
    assert group(lab, 1) == ("online", "node1"), "nothing comes to node2"
    onlines = [
        entry.machine for entry in failover_phases.read_logs(lab.directory, began_s) if entry.event == "group online"
    ]
    assert onlines == ["node1"], "alone of two, node1 went on: node2 took its vote along"
    refused = quorate(lab, 1, "group", "move", "app", "--to", "node2")
    assert refused.returncode == 2
    assert "node2 is paused" in refused.stderr
    quorate_output(lab, 1, "node", "resume", "node2")
    assert node_states(lab, 2) == {"node1": "up", "node2": "up"}
    quorate_output(lab, 1, "group", "move", "app", "--to", "node2", "--wait")


def test_without_a_majority_a_node_stops_its_groups_and_keeps_trying(lab: Lab) -> None:
    assert len(sleepers(lab, 2, SLEEPER)) == 1
    lab.power_off(1)
    until("one vote of two is no majority: the group ends", lambda: sleepers(lab, 2, SLEEPER) == [], TIMEOUT_S)
    lab.power_off(2)
    lab.power_on(1, CLI_ARGV)

    def no_cluster() -> bool:
        return "cluster_not_formed" in quorate(lab, 1, "node", "list", "--json").stdout

    until("it runs, and says that it has no cluster", no_cluster, TIMEOUT_S)
    end = time.monotonic() + WATCHED_S
    while time.monotonic() < end:
        assert no_cluster(), "one vote of two is no majority"
    lab.power_on(2, CLI_ARGV)
    until("they have formed", lambda: node_states(lab, 1) == {"node1": "up", "node2": "up"}, TIMEOUT_S)
