"""A real node that fails again and again: quarantined, then admitted by a command or because the quorum needs it."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from real_nodes.made_labs import quorate, quorate_output, shown
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.etcd, pytest.mark.soak]

TIMEOUT_S = 60.0


@pytest.fixture(scope="module")
def lab(three_nodes: Lab) -> Iterator[Lab]:
    """Three nodes that vote. A node is quarantined after two failures."""
    quorate_output(three_nodes, 1, "cluster", "set", "QuarantineThreshold=2", "QuarantineDuration=600")
    yield three_nodes
    quorate_output(three_nodes, 1, "cluster", "set", "QuarantineThreshold=3", "QuarantineDuration=7200")


def state(lab: Lab, name: str) -> str:
    nodes = shown(lab, "status").get("nodes", ())
    return next((str(node["state"]) for node in nodes if node["name"] == name), "")


def fail(lab: Lab, number: int) -> None:
    lab.power_off(number)
    until("it is out", lambda: state(lab, f"node{number}") in {"down", "in_quarantine"}, TIMEOUT_S)
    lab.power_on(number, CLI_ARGV)


def test_node_that_fails_too_often_is_quarantined_until_an_operator_clears_it(lab: Lab) -> None:
    before = shown(lab, "status")
    fail(lab, 3)
    until("once is forgiven", lambda: state(lab, "node3") == "up", TIMEOUT_S)
    after = shown(lab, "status")
    led = (before["coordinator"], before["epoch"])
    assert (after["coordinator"], after["epoch"]) == led, "it joined whom it found: nothing was formed anew"
    fail(lab, 3)
    until("it runs, and asks to be let in", lambda: quorate(lab, 3, "node", "list").returncode == 0, TIMEOUT_S)
    node = shown(lab, "node", "show", "node3", on=3)  # the node itself knows the reason
    assert (node["state"], node["failures"]) == ("in_quarantine", 2)
    assert node["quarantined_until"].endswith("Z")
    problems = shown(lab, "status")["problems"]
    (told,) = [problem for problem in problems if problem["code"] == "node_quarantined"]
    assert "failed 2 times within an hour and is in quarantine until" in told["what"]
    quorate_output(lab, 1, "node", "resume", "--from-quarantine", "node3", "--reason", "new power supply")
    until("it is let in", lambda: state(lab, "node3") == "up", TIMEOUT_S)


def test_quarantined_node_is_admitted_when_the_quorum_needs_it(lab: Lab) -> None:
    fail(lab, 3)
    until("it is let in", lambda: state(lab, "node3") == "up", TIMEOUT_S)
    fail(lab, 3)
    until("it runs", lambda: quorate(lab, 3, "node", "list").returncode == 0, TIMEOUT_S)
    assert state(lab, "node3") == "in_quarantine"
    lab.power_off(2)
    until("two are up again", lambda: state(lab, "node3") == "up", TIMEOUT_S)
    lab.power_on(2, CLI_ARGV)
    until("the other one is back", lambda: state(lab, "node2") == "up", TIMEOUT_S)
