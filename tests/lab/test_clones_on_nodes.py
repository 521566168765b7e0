"""Instances of a program on real nodes. `test_haproxy_recipe.py` has the failures, in the soak."""

from __future__ import annotations

import pytest
from real_nodes.under_watch import Cluster, until

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("haproxy", "procps")]

NODES = ("node1", "node2", "node3")


def test_stopped_instance_is_replaced_and_a_cloned_group_can_run_once_again(three_machines: Cluster) -> None:
    cli = three_machines.scenario.cli

    def running() -> list[str]:
        return [node for node in NODES if three_machines.execute(node, "sh", "-c", "pgrep -xf '/bin/sleep 4343' || :")]

    cli(1, "add", "twins", "--program", "/bin/sleep 4343", "user=nobody", "--instances", "2", "--no-start")
    try:
        cli(1, "group", "start", "twins")
        until("two copies run", lambda: len(running()) == 2)
        first = running()[0]
        cli(1, "group", "stop", f"twins@{first}", "--wait")
        until("the other nodes have the instances", lambda: running() == three_machines.others(first))
        cli(1, "group", "set", "twins", "instances=1")
        until(
            "the group has an owner",
            lambda: [three_machines.read_json("node1", "group", "show", "twins")["owner"]] == running(),
        )
    finally:
        cli(1, "group", "delete", "--stop", "twins", "--yes")
    assert running() == []
