"""A resource that does not stop, on real nodes: its group waits, is ended by force, or its node is admitted anew."""

from __future__ import annotations

from pathlib import Path

import pytest
from real_nodes.made_labs import quorate, quorate_output, shown
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0
TYPE = "misbehaving_types:WillNotEnd"


@pytest.fixture(scope="module")
def lab(three_nodes: Lab) -> Lab:
    """Three nodes that vote, and a group whose resource does not stop while a file exists."""
    quorate_output(three_nodes, 1, "group", "create", "app", "--preferred", "node2,node3")
    words = ("--group", "app", "--type", TYPE, "--set", f"obstacle={obstacle(three_nodes)}")
    quorate_output(three_nodes, 1, "resource", "create", "part", *words)
    quorate_output(three_nodes, 1, "group", "start", "app", "--wait")
    return three_nodes


def obstacle(lab: Lab) -> Path:
    return lab.directory / "obstacle"


def stands(lab: Lab, owner: str) -> bool:
    group = shown(lab, "group", "show", "app")
    return (group.get("owner"), group.get("state"), group.get("moving_to")) == (owner, "online", "")


def test_group_does_not_move_until_its_resource_can_stop(lab: Lab) -> None:
    assert shown(lab, "resource", "show", "part")["common"]["stop_failure_action"] == "hold", "so says its type"
    obstacle(lab).touch()
    moved = quorate(lab, 1, "group", "move", "app", "--to", "node3", "--wait")
    assert moved.returncode != 0
    assert "does not stop" in moved.stderr
    assert shown(lab, "group", "show", "app")["owner"] == "node2"
    assert "resource_does_not_stop" in quorate_output(lab, 1, "status")
    assert "made up its mind" in quorate_output(lab, 1, "explain", "group", "app")
    obstacle(lab).unlink()
    until("it has moved", lambda: stands(lab, "node3"), TIMEOUT_S)


def test_blocked_move_completes_when_the_stop_failure_action_becomes_end(lab: Lab) -> None:
    obstacle(lab).touch()
    assert quorate(lab, 1, "group", "move", "app", "--to", "node2", "--wait").returncode != 0
    quorate_output(lab, 1, "resource", "set", "part", "--stop-failure-action", "end")
    until("it has moved", lambda: stands(lab, "node2"), TIMEOUT_S)
    obstacle(lab).unlink()


def test_stop_failure_action_fence_moves_the_group_and_readmits_its_node(lab: Lab) -> None:
    quorate_output(lab, 1, "resource", "set", "part", "--stop-failure-action", "fence")
    previous = shown(lab, "node", "show", "node2")["incarnation"]
    obstacle(lab).touch()
    quorate_output(lab, 1, "group", "move", "app", "--to", "node3")
    until(
        "it runs elsewhere",
        lambda: not stands(lab, "node2") and any(stands(lab, f"node{n}") for n in (1, 3)),
        TIMEOUT_S,
    )
    obstacle(lab).unlink()
    until("node2 is back", lambda: shown(lab, "node", "show", "node2").get("state") == "up", TIMEOUT_S)
    assert shown(lab, "node", "show", "node2")["incarnation"] != previous
