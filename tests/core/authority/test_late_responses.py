"""Test rule 5: a response about an earlier suspicion begins no wait, because heartbeats were acknowledged since."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.authority import purposes
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.failure_detection import FailureDetector
from quorate.core.authority.messages import Peer, SentinelReport
from quorate.core.authority.step_context import ResponseOutcome, StepContext
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model.records import CommitResult


def step_of(cluster: Cluster, node: int, now: float) -> StepContext:
    """Return the context of a node whose sentinel hears nobody, and has confirmed its order."""
    report = SentinelReport(
        serial=1, now=now, incarnation="", lease_until=0.0, ended="", released_epoch=0, acting=False
    )
    return StepContext(node, FAST_TIMINGS, now, cluster.view.authority, report, f"{node}.a", frozenset())


def success(cluster: Cluster) -> ResponseOutcome:
    return ResponseOutcome(1.0, CommitResult(cluster.view.position, succeeded=True))


def test_coordinator_records_a_new_suspicion_although_the_previous_one_is_confirmed_late() -> None:
    cluster, detector, peer = Cluster(3), FailureDetector(), Peer(2, "2.a")

    def requests_at(now: float) -> list[purposes.Purpose]:
        context = step_of(cluster, 1, now)
        detector.record_order(1, context)
        detector.advance(context, frozenset({peer}), takeover=False)
        return [request.purpose for request in context.requests]

    detector.start(peer, step_of(cluster, 1, 1.0))
    assert requests_at(1.0) == [purposes.SuspectNode(2)]
    detector.drop_obsolete(step_of(cluster, 1, 2.0), silent=frozenset())
    detector.start(peer, step_of(cluster, 1, 3.0))
    detector.handle_outcome(purposes.SuspectNode(2), success(cluster), 3.0)
    assert requests_at(9.0) == [purposes.SuspectNode(2)]


def test_forming_node_records_a_new_suspicion_although_the_previous_one_is_confirmed_late() -> None:
    cluster, formation, suspect = Cluster(2), ClusterFormation(0.0), purposes.SuspectOldCoordinator("1.a")
    cluster.member(2, up=False)

    def requests_at(now: float) -> list[purposes.Purpose]:
        context = step_of(cluster, 2, now)
        formation.step(context, "boot")
        formation.record_order(1, context)
        formation.step(context, "boot")
        return [request.purpose for request in context.requests]

    assert requests_at(1.0) == [suspect]
    formation.reset(2.0)  # the coordinator was heard
    formation.handle_outcome(suspect, success(cluster), 3.0)
    assert requests_at(9.0) == [suspect]
