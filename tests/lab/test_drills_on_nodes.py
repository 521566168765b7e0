"""Drills on real nodes: a program crashes, and a node loses the others. Both leave nothing behind."""

from __future__ import annotations

from typing import Any

import pytest
from in_soak import variant
from real_nodes.under_watch import Cluster, under_watch, until

pytestmark = [pytest.mark.root, pytest.mark.etcd]


def drills(cluster: Cluster) -> list[dict[str, Any]]:
    found = cluster.read_json("node1", "drill", "list")["drills"]
    assert isinstance(found, list)
    return found


@variant
def test_isolated_node_returns_by_itself_after_its_group_has_moved(three_machines: Cluster) -> None:
    cluster = three_machines
    with under_watch(cluster):
        cluster.scenario.cli(1, "drill", "crash", "server", "--wait")
        cluster.scenario.cli(1, "drill", "isolate", "node2", "--wait", "--timeout", "100")
        until("the filter is gone", lambda: not cluster.execute("node2", "nft", "list tables ip").count("drill"))
    isolation, crash = drills(cluster)
    assert [(one["state"], [g["group"] for g in one["groups"]]) for one in (isolation, crash)] == [
        ("succeeded", ["web"]),
        ("succeeded", ["web"]),
    ]
    found = cluster.read_json("node1", "group", "availability")["groups"]
    assert isinstance(found, list)
    causes = {one["cause"]: one["total_s"] for one in found[0]["interruptions"]}
    assert causes.keys() >= {"node_failure", "resource_failure"}
