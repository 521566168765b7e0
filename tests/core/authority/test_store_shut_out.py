"""Test rule 4 beside a light witness: a voter that is down may be alive and go on alone. Nobody else can exclude that.

Example: node 2 is declared down while its member still votes, because its sentinel was stopped or its processes were
just restarted. Then node 2 is cut off before it is admitted. The witness record says *both*, so node 2 gets the record,
removes node 1's vote and forms the cluster. Node 1 would have gone on as well, with node 3's acknowledgements. The
groups would have had two owners.
"""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.authority.admission import AdmissionController
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.compose_order import MembershipOperations, build_sentinel_order
from quorate.core.authority.coordinator_handover import CoordinatorHandover
from quorate.core.authority.failure_detection import FailureDetector
from quorate.core.authority.messages import SentinelReport
from quorate.core.authority.step_context import StepContext
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model import keys
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QuorumSpec

LIGHT = QuorumSpec(model="light_witness", kind="share", path="/mnt/w")


def three(quorum: QuorumSpec, *, pending: int = 0) -> Cluster:
    """Return a cluster in which nodes 1 and 2 vote, node 3 does not, and node 1 is the coordinator."""
    cluster = Cluster(3)
    for node in (1, 2, 3):
        spec = NodeSpec(node=node, name=f"n{node}", votes=int(node < 3), vote_pending=node == pending)
        cluster.put(f"{keys.SPEC_NODE}{node}", spec)
    cluster.put(keys.SPEC_QUORUM, quorum)
    return cluster


def holds_without_store(cluster: Cluster) -> bool:
    """Return True if the sentinel's order lets node 1 act as coordinator by the acknowledgements of all nodes."""
    report = SentinelReport(
        serial=1, now=9.0, incarnation="1.a", lease_until=99.0, ended="", released_epoch=0, acting=True, heard=()
    )
    context = StepContext(1, FAST_TIMINGS, 9.0, cluster.view.authority, report, "1.a", frozenset())
    duties = MembershipOperations(
        FailureDetector(), AdmissionController(), ClusterFormation(9.0), CoordinatorHandover()
    )
    return build_sentinel_order(
        context, duties, serial=1, up=True, leads=True, leaving=False, keeps_running=False
    ).votes_block


@pytest.mark.parametrize(
    ("quorum", "holds"),
    [
        (QuorumSpec(), True),
        (LIGHT, False),
        (QuorumSpec(model="node_majority", kind="share", path="/mnt/w"), False),
    ],
    ids=["no witness", "a light witness", "one whose record is not closed yet"],
)
def test_acknowledgements_do_not_suffice_beside_a_light_witness_if_a_voter_is_down(
    quorum: QuorumSpec, holds: bool
) -> None:
    cluster = three(quorum)
    assert holds_without_store(cluster), "everybody is up, and is asked"
    cluster.member(2, up=False)
    assert holds_without_store(cluster) is holds


def test_pending_vote_of_a_lost_node_counts_as_a_vote_beside_a_light_witness() -> None:
    cluster = three(LIGHT, pending=2)
    cluster.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", votes=0, vote_pending=True))
    cluster.member(2, up=False)
    assert not holds_without_store(cluster)
    cluster.put(f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="n2", votes=0))
    assert holds_without_store(cluster), "its vote has gone, and the record names who took it"


def test_light_witness_does_not_change_which_nodes_block_a_majority() -> None:
    """Formation (rule 13) uses `votes_block`. So a light witness does not make it easier to form a cluster."""
    cluster = three(LIGHT)
    cluster.member(2, up=False)
    assert cluster.view.authority.blocks_majority({1, 3})
    assert not cluster.view.authority.is_needed_for_quorum({1, 3})
