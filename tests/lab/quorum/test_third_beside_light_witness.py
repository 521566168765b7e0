"""A third real node in a cluster of two voters and a light witness: it replaces a voter that stops.

The tests depend on each other: each one begins with the nodes that the previous test has left.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from real_nodes.made_labs import node_states, on_loopback, quorate, quorate_output, shown
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Two nodes that vote with a light witness, and a third node that joined later."""
    with on_loopback("d-third", 3) as made:
        recipe = made.bootstrap(lambda _: None, CLI_ARGV)
        first, second, third = made.plan.node_machines
        recipe.create(first)
        recipe.run(first)
        recipe.run_with_retries(first, "cluster", "set", "add_evict_delay_s=0")
        recipe.join(second, recipe.token(first))
        recipe.run(second)
        recipe.set_up_light_witness(first)
        recipe.join(third, recipe.token(first))
        recipe.run(third)
        until("three are up", lambda: up(made) == ["node1", "node2", "node3"], TIMEOUT_S)
        yield made


def up(lab: Lab) -> list[str]:
    return [name for name, state in node_states(lab).items() if state == "up"]


def quorum(lab: Lab) -> dict[str, Any]:
    return shown(lab, "quorum", "show")


def voting(lab: Lab) -> list[str]:
    """Return the voters; empty while the votes or the record change."""
    found = quorum(lab)
    return [voter["name"] for voter in found["voters"] if voter["votes"]] if found.get("settled") else []


def either(lab: Lab, *names: str) -> None:
    """Wait until these two nodes vote and either of them may go on alone."""
    until(f"{names} vote", lambda: voting(lab) == [*names] and quorum(lab)["further_losses"] == 1, TIMEOUT_S)


@pytest.mark.soak
def test_third_node_has_no_vote_and_the_member_of_a_voter_can_be_rebuilt(lab: Lab) -> None:
    either(lab, "node1", "node2")
    assert "quorate quorum set node_majority" in str(quorum(lab)["sentences"])
    assert "member_serves" in quorate(lab, 1, "node", "rebuild-member", "node2").stderr
    quorate_output(lab, 1, "node", "rebuild-member", "node2", "--force", "--wait", "--timeout", "50")
    either(lab, "node1", "node2")


@pytest.mark.soak
def test_third_node_replaces_a_stopped_voter_and_keeps_the_vote(lab: Lab) -> None:
    quorate_output(lab, 1, "node", "stop", "node2", "--wait")
    either(lab, "node1", "node3")
    lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(2))
    until("node2 is up", lambda: "node2" in up(lab), TIMEOUT_S)
    either(lab, "node1", "node3")


@pytest.mark.soak
def test_free_node_replaces_a_lost_voter_which_can_then_be_evicted(lab: Lab) -> None:
    lab.power_off(3)
    either(lab, "node1", "node2")
    quorate_output(lab, 1, "node", "evict", "node3", "--wait")
    either(lab, "node1", "node2")


@pytest.mark.soak
def test_last_node_with_a_light_witness_can_restart_alone(lab: Lab) -> None:
    if "node3" in up(lab):  # the previous test has evicted it, if it ran
        quorate_output(lab, 1, "node", "evict", "node3", "--wait")
    either(lab, "node1", "node2")
    quorate_output(lab, 1, "node", "evict", "node2", "--wait")
    until("node1 votes alone", lambda: voting(lab) == ["node1"], TIMEOUT_S)
    assert (quorum(lab)["holder"], quorum(lab)["further_losses"]) == ("node1", 0)
    assert "last_node" in quorate(lab, 1, "node", "evict", "node1", "--force").stderr
    lab.power_off(1)
    lab.power_on(1, CLI_ARGV)
    until("node1 votes alone again", lambda: voting(lab) == ["node1"] and up(lab) == ["node1"], TIMEOUT_S)
    quorate_output(lab, 1, "group", "create", "after")
