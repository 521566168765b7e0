"""`quorate fence test --power-off` on two real nodes, with the agent fence_redfish."""

from __future__ import annotations

import pytest
from real_nodes.fenced_clusters import fenced_cluster
from real_nodes.made_labs import voters_up

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("fence-agents"), pytest.mark.timeout(600)]


@pytest.mark.soak
def test_command_waits_for_the_vote_of_a_node_that_boots_within_its_lease() -> None:
    with fenced_cluster("fast-boot", 2) as cluster:
        cluster.scenario.cli(1, "cluster", "set", "lease_ms=12000")
        cluster.prove_devices()  # the second test needs the vote of the node that was tested first
        assert voters_up(cluster.lab, on=2) == ["node1", "node2"]
