"""A cluster that has declared down as many nodes as it may: failover is suspended until an operator resumes it."""

from __future__ import annotations

import pytest
from real_nodes.made_labs import on_loopback, quorate_output, shown, voters_up
from real_nodes.under_watch import Cluster, until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV, Scenario

pytestmark = pytest.mark.etcd

TIMEOUT_S = 90.0


def problems(lab: Lab) -> set[str]:
    return {problem["code"] for problem in shown(lab, "status").get("problems", ())}


@pytest.mark.soak
def test_reached_expulsion_limit_is_reported_and_an_operator_can_resume_failover() -> None:
    with on_loopback("d-radius", 5) as lab:
        lab.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        until("all vote", lambda: len(voters_up(lab)) == 5, TIMEOUT_S)
        quorate_output(lab, 1, "cluster", "set", "expulsion_limit=1")
        lab.power_off(5)
        until("node5 is out", lambda: shown(lab, "node", "show", "node5").get("state") == "down", TIMEOUT_S)
        until("the cluster says so", lambda: "failover_suspended" in problems(lab), TIMEOUT_S)
        lab.power_off(4)
        until("node4 is suspected", lambda: shown(lab, "node", "show", "node4").get("suspected") is True, TIMEOUT_S)
        Cluster(Scenario(lab, print)).until_cluster_had_its_chance("node1", "node2", "node3")
        assert shown(lab, "node", "show", "node4").get("state") == "up", "without the limit it would be out by now"
        quorate_output(lab, 1, "cluster", "resume-failover", "--reason", "two plugs pulled")
        until("node4 is out", lambda: shown(lab, "node", "show", "node4").get("state") == "down", TIMEOUT_S)
