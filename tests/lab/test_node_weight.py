"""A node with weight 0, on real nodes with a real etcd: it has no vote, but runs groups."""

from __future__ import annotations

import pytest
from real_nodes.made_labs import node_states, quorate, quorate_output, run_program, shown, voters_up
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0


@pytest.mark.soak
def test_node_with_weight_0_has_no_vote_but_runs_groups(three_nodes: Lab) -> None:
    lab = three_nodes
    quorate_output(lab, 1, "node", "set", "node3", "weight=0", "--wait")
    assert shown(lab, "status")["store"]["voters"] == ["node1", "node2"]
    assert "never (weight 0)" in quorate_output(lab, 1, "node", "show", "node3")
    run_program(lab, "app", "/bin/sleep 86396.5", "--preferred", "node3")
    group = shown(lab, "group", "show", "app")
    assert (group["owner"], group["state"]) == ("node3", "online")

    lab.power_off(3)
    until(
        "the group has left", lambda: shown(lab, "group", "show", "app").get("owner") in {"node1", "node2"}, TIMEOUT_S
    )
    assert shown(lab, "status")["store"]["majority"] == 2
    assert voters_up(lab) == ["node1", "node2"], "the loss cost no vote"
    lab.power_on(3, CLI_ARGV)

    done = quorate(lab, 1, "node", "set", "node3", "weight=2", "wieght=0")
    assert done.returncode == 2
    assert "property_range" in done.stderr
    assert "property_unknown" in done.stderr

    until("node3 is back", lambda: node_states(lab).get("node3") == "up", TIMEOUT_S)
    quorate_output(lab, 1, "node", "set", "node3", "weight=1")
    until("node3 votes again", lambda: voters_up(lab) == ["node1", "node2", "node3"], TIMEOUT_S)
