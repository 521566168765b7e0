"""No lease expires when the daemon or etcd restarts, although no other node can renew it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest
from real_nodes.forcing import TIMEOUT_S
from real_nodes.made_labs import namespaced, on_loopback, quorate_output, run_program
from real_nodes.under_watch import Cluster, until
from real_nodes.witness_hosts import Witness

from quorate.core.authority.single_node_lease import SINGLE_NODE_LEASE_S
from quorate.lab.scenario import Scenario
from quorate.runtime.clock import boot_time_s

pytestmark = [pytest.mark.etcd, pytest.mark.soak]

REPLACE_KEYS = ("cluster", "replace-keys", "--wait")


@contextlib.contextmanager
def keeping_lease(cluster: Cluster, node: str = "node1") -> Iterator[None]:
    """Check that the lease lasts through this block, and until a later renewal."""
    before = cluster.lease(node)
    yield
    later_s = boot_time_s() + SINGLE_NODE_LEASE_S
    until("the lease is renewed", lambda: cluster.lease(node).lease_until_s > later_s, TIMEOUT_S)
    after = cluster.lease(node)
    assert (after.incarnation_hash, after.suspended_s) == (before.incarnation_hash, before.suspended_s)


@pytest.mark.parametrize("loss", ["eviction", "power-loss-beside-a-witness"])
def test_node_that_is_alone_keeps_its_lease_through_restarts_and_new_keys(loss: str) -> None:
    with on_loopback("d-alone", 2) as lab, contextlib.ExitStack() as leaving:
        cluster = Cluster(Scenario(lab, lambda _: None))
        cluster.scenario.bring_up()
        run_program(lab, "kept", "/bin/sleep 86391.5", "--preferred", "node1")
        with keeping_lease(cluster):
            if loss == "eviction":
                quorate_output(lab, 1, "node", "evict", "node2", "--wait")
            else:
                leaving.callback((witness := Witness(lab)).stop)
                witness.get_vote()
                lab.power_off(2)
                cluster.until_state("node2", "down", "node1")
            quorate_output(lab, 1, *REPLACE_KEYS)
        for roles in (["daemon"], ["etcd"], ["daemon", "etcd"]):
            with keeping_lease(cluster):
                lab.kill(1, roles)


@pytest.mark.root
def test_new_keys_end_no_lease_if_only_the_quorum_storage_votes() -> None:
    with namespaced("d-alone2", 2, quorum="directory") as two:
        two.cli(1, "quorum", "set", "disk_only", "--wait")
        with keeping_lease(Cluster(two), "node1"), keeping_lease(Cluster(two), "node2"):
            quorate_output(two.lab, 1, *REPLACE_KEYS)
