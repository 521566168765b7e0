"""A cluster that is renamed, stopped and destroyed, on real nodes; the state that its machines report afterwards.

The tests depend on each other: each one begins with the two nodes as the previous test has left them.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest
from real_nodes.made_labs import node_states, quorate, quorate_output, run_program, shown
from real_nodes.shared_clusters import SHARED
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0


@pytest.fixture(scope="module")
def lab(two_nodes: Lab) -> Iterator[Lab]:
    """Two nodes that vote. No other file can use this cluster afterwards, because the tests destroy it."""
    quorate_output(two_nodes, 1, "quorum", "set", "node_majority", "--wait", "--timeout", "40")
    yield two_nodes
    SHARED.close()


def values(lab: Lab) -> list[int]:
    return [json.loads(quorate_output(lab, number, "node", "state", "--json"))["value"] for number in (1, 2)]


def test_machine_of_a_running_node_reports_its_state_and_cannot_be_cleaned_up(lab: Lab) -> None:
    assert values(lab) == [19, 19]
    assert "running" in quorate_output(lab, 2, "node", "state")
    refused = quorate(lab, 2, "node", "cleanup", "--yes")
    assert refused.returncode == 2
    assert "node_runs" in refused.stderr


def test_cluster_and_node_can_be_renamed_while_groups_run(lab: Lab) -> None:
    run_program(lab, "app", "/bin/sleep 86396.5", "--preferred", "node2")
    quorate_output(lab, 1, "config", "rename", "node", "node2", "annex")
    quorate_output(lab, 1, "config", "rename", "cluster", "omega")
    assert node_states(lab) == {"node1": "up", "annex": "up"}
    told = json.loads(quorate_output(lab, 2, "status", "--json"))
    assert (told["name"], told["as_of"]["answered_by"], told["groups"][0]["owner"]) == ("omega", "annex", "annex")
    here = json.loads(quorate_output(lab, 2, "node", "state", "--json"))
    assert (here["node"], here["cluster"]) == ("annex", "omega")
    quorate_output(lab, 1, "group", "move", "app", "--to", "node1", "--wait")
    quorate_output(lab, 1, "group", "move", "app", "--to", "ANNEX", "--wait")  # names ignore case
    # Its certificate has the name with which the node joined. Node 1 still accepts it, and forwards requests to it.
    quorate_output(lab, 1, "node", "stop", "annex", "--wait")
    lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(2))
    until("both nodes are up", lambda: node_states(lab) == {"node1": "up", "annex": "up"}, TIMEOUT_S)


def test_cluster_stop_ends_every_node_and_groups_return_after_the_next_start(lab: Lab) -> None:
    quorate_output(lab, 2, "cluster", "stop", "--wait")
    until("both have ended", lambda: values(lab) == [3, 3], TIMEOUT_S)
    assert lab.backend.processes(lab.machine(1)) == lab.backend.processes(lab.machine(2)) == []
    logs = [(lab.directory / f"node{n}/root/var/log/quorate/service.log").read_text() for n in (1, 2)]
    assert all("could not leave in time" not in log for log in logs), "both could write that they left"
    for number in (1, 2):
        lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(number))
    until(
        "what was online is online again",
        lambda: shown(lab, "group", "show", "app").get("state") == "online",
        TIMEOUT_S,
    )
    until("both nodes are up", lambda: node_states(lab) == {"node1": "up", "annex": "up"}, TIMEOUT_S)


def test_cluster_destroy_leaves_every_machine_without_a_cluster(lab: Lab) -> None:
    assert "destruction_not_confirmed" in quorate(lab, 1, "cluster", "destroy").stderr
    assert node_states(lab) == {"node1": "up", "annex": "up"}
    quorate_output(lab, 1, "cluster", "destroy", "--yes", "--wait", "--reason", "moved out")
    until("both machines are nothing", lambda: values(lab) == [1, 1], TIMEOUT_S)
    assert lab.backend.processes(lab.machine(1)) == lab.backend.processes(lab.machine(2)) == []
    kept = lab.directory / "node2/root/var/lib/quorate.retired-node-2/identity.json"
    assert kept.exists()
    assert str(kept.parent) in quorate_output(lab, 2, "node", "state")


def test_cleanup_turns_a_stopped_node_into_a_machine_without_a_cluster(lab: Lab) -> None:
    address = f"a={lab.machine(1).loopback_address}/8"
    quorate_output(lab, 1, "cluster", "create", "new", "--node-name", "n1", "--no-fabric", "--network", address)
    assert values(lab) == [3, 1]
    refused = quorate(lab, 1, "node", "cleanup")
    assert refused.returncode == 2
    assert "cleanup_not_confirmed" in refused.stderr
    assert values(lab) == [3, 1]
    assert "quorate.retired-node-1.2" in quorate_output(lab, 1, "node", "cleanup", "--yes"), (
        "an older one is there already"
    )
    assert values(lab) == [1, 1]
    assert quorate_output(lab, 1, "node", "cleanup", "--yes") == "no change needed\n"
