"""The reports of the nodes say what is wrong with the quorum storage or the witness host."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.quorum.light_witness import TieBreakInputs, may_remove_other_vote
from quorate.core.quorum.light_witness_view import has_tie_break_priority
from quorate.core.quorum.quorum_health import quorum_storage_problem
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageKind, QuorumStorageStatus
from quorate.model.quorum.light_witness import WITNESS_ALLOWS_EITHER_NODE, LightWitnessRecord

HOLDS = QuorumStorageStatus(incarnation="1.a", controls_storage=True, runs=True, seen_holder=1)
SEES = QuorumStorageStatus(incarnation="2.a", seen_holder=1)
RUNS = QuorumStorageStatus(incarnation="1.a", runs=True)
UNREACHED = replace(SEES, reached=False, problem="timed out")


@pytest.mark.parametrize(
    ("kind", "first", "second", "problem"),
    [
        ("directory", HOLDS, SEES, ""),
        ("directory", HOLDS, UNREACHED, "node n2 cannot use the quorum storage: timed out"),
        (
            "directory",
            HOLDS,
            replace(SEES, seen_holder=0),
            "node n2 does not see that node n1 controls the quorum storage; it may not be shared",
        ),
        ("witness", RUNS, SEES, ""),
        ("witness", RUNS, UNREACHED, "node n2 does not reach the witness host: timed out"),
        (
            "witness",
            replace(RUNS, runs=False, problem="no space"),
            UNREACHED,
            "the witness host responds, but its etcd member does not run: no space",
        ),
    ],
)
def test_problem_of_the_storage_follows_from_the_reports_of_all_nodes(
    kind: QuorumStorageKind, first: QuorumStorageStatus, second: QuorumStorageStatus, problem: str
) -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_QUORUM, QuorumSpec(kind=kind, path="somewhere"))
    cluster.put(keys.node_status_key(1, "quorum"), first)
    cluster.put(keys.node_status_key(2, "quorum"), second)
    assert quorum_storage_problem(cluster.view) == problem


def test_node_without_groups_lets_the_owner_of_groups_ask_the_witness_first() -> None:
    cluster = Cluster(2)
    assert (has_tie_break_priority(cluster.view, 1, 2), has_tie_break_priority(cluster.view, 2, 1)) == (True, True)
    cluster.group()
    cluster.assigned(2)
    assert (has_tie_break_priority(cluster.view, 1, 2), has_tie_break_priority(cluster.view, 2, 1)) == (False, True)


def test_other_vote_is_removed_only_if_the_witness_certainly_names_this_node() -> None:
    record = LightWitnessRecord(cluster="c", generation=2, holder=1, claim="x")
    now = TieBreakInputs(1, record, seen=2, reached=True, leads=True, silent_s=0.0, head_start=True, voters="both")
    assert may_remove_other_vote(now)
    for other in (
        replace(now, record=None),
        replace(now, record=replace(record, holder=2)),
        replace(now, record=replace(record, holder=WITNESS_ALLOWS_EITHER_NODE)),
        replace(now, doubt=True),
        replace(now, leads=False),
        replace(now, voters="other"),
    ):
        assert not may_remove_other_vote(other), other
