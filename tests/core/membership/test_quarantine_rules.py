"""Test the quarantine: which failures count, when and for how long a node is kept out, and which node never is."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as some
from in_memory.small_views import Cluster

from quorate.core.membership.admission_rules import (
    admission_obstacle,
    is_quarantine_overridden,
    nodes_barred_from_joining,
)
from quorate.core.membership.quarantine import (
    SharedOutageTracker,
    failure_count_transaction,
    has_uncounted_failure,
    node_failure_history,
    quarantine_of,
)
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.membership import JoinRequest, MemberRecord, NodeFailureHistory, StopProof
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.records import KeyUnchanged

HOUR_S = 3600.0


def made(nodes: int = 3, *, threshold: int = 3, duration_s: int = 7200) -> Cluster:
    cluster = Cluster(nodes)
    spec = ClusterSpec(
        name="alpha",
        id="x",
        quarantine_threshold=threshold,
        quarantine_duration_s=duration_s,
        expulsion_limit=0,
    )
    cluster.put(keys.SPEC_CLUSTER, spec)
    return cluster


def end(cluster: Cluster, node: int, life: str, proof: StopProof = "lease_over") -> None:
    record = MemberRecord(node=node, state="down", incarnation=f"{node}.{life}", proof=proof)
    cluster.put(keys.member_key(node), record)


def count(cluster: Cluster, wall_s: float) -> int:
    """Count failures as the coordinator does at that time. Return how many records it writes."""
    guards, writes = failure_count_transaction(cluster.view, wall_s, SharedOutageTracker())
    for write in writes:
        cluster.put(write.key, decode(write.value, NodeFailureHistory))
    assert bool(guards) == bool(writes)
    return len(writes)


def fail(cluster: Cluster, node: int, *times: float) -> None:
    for number, at in enumerate(times):
        end(cluster, node, f"life{at}.{number}")
        count(cluster, at)


def test_node_that_fails_too_often_within_an_hour_is_quarantined_for_the_duration() -> None:
    cluster = made()
    fail(cluster, 3, 0.0, 1000.0)
    assert quarantine_of(cluster.view, 3, 1000.0) is None
    fail(cluster, 3, 3500.0)
    found = quarantine_of(cluster.view, 3, 3500.0)
    assert found is not None
    assert (found.failures, found.until_s) == (3, 3500.0 + 7200.0)
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.z"))
    for wall_s, out in ((3500.0, True), (10_699.0, True), (10_700.0, False), (1e9, False)):
        assert (nodes_barred_from_joining(cluster.view, wall_s) == {3}) is out
    reason = admission_obstacle(cluster.view, 3, 3500.0)
    assert reason is not None
    assert (reason.code, reason.detail) == ("node_quarantined", "3")


def test_quarantine_follows_the_threshold_and_the_duration_that_are_set() -> None:
    cluster = made(threshold=5, duration_s=60)
    fail(cluster, 3, 1.0, 2.0, 3.0, 4.0)
    assert nodes_barred_from_joining(cluster.view, 4.0) == set()
    fail(cluster, 3, 5.0)
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.z"))
    assert [nodes_barred_from_joining(cluster.view, wall_s) for wall_s in (5.0, 64.0, 65.0)] == [{3}, {3}, set()]


def test_node_is_not_quarantined_if_its_failures_are_further_apart() -> None:
    cluster = made()
    fail(cluster, 3, 0.0, 1800.0, 3600.0, 5400.0, 7200.0)
    assert quarantine_of(cluster.view, 3, 7200.0) is None


def test_failure_of_a_node_is_counted_only_once() -> None:
    cluster = made()
    end(cluster, 3, "a")
    guards, _ = failure_count_transaction(cluster.view, 5.0, SharedOutageTracker())
    assert KeyUnchanged(keys.member_key(3), cluster.view.authority.members[3].revision) in guards
    assert keys.COORDINATOR in {guard.key for guard in guards}
    assert count(cluster, 5.0) == 1
    assert count(cluster, 6.0) == 0
    assert node_failure_history(cluster.view, 3).failures == (5.0,)


def test_failed_node_is_not_admitted_before_its_failure_is_counted() -> None:
    """The next incarnation would overwrite the record that shows the failure."""
    cluster = made()
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b"))
    end(cluster, 3, "a")
    assert has_uncounted_failure(cluster.view, 3)
    assert nodes_barred_from_joining(cluster.view, 0.0) == {3}
    count(cluster, 0.0)
    assert nodes_barred_from_joining(cluster.view, 0.0) == frozenset()


def test_clean_stop_does_not_count_as_a_failure() -> None:
    cluster = made()
    for life in "abcdef":
        end(cluster, 3, life, proof="released")
        assert count(cluster, 1.0) == 0
    assert nodes_barred_from_joining(cluster.view, 1.0) == frozenset()


def test_quarantine_threshold_0_disables_the_quarantine() -> None:
    cluster = made(threshold=0)
    fail(cluster, 3, *map(float, range(10)))
    assert node_failure_history(cluster.view, 3) == NodeFailureHistory()
    assert quarantine_of(cluster.view, 3, 10.0) is None


def test_quarantine_ends_immediately_when_the_failures_are_cleared() -> None:
    cluster = made()
    fail(cluster, 3, 1.0, 2.0, 3.0)
    kept = node_failure_history(cluster.view, 3)
    cluster.put(f"{keys.NODE_FAILURES}3", NodeFailureHistory(last_counted=kept.last_counted))
    assert quarantine_of(cluster.view, 3, 3.0) is None
    assert count(cluster, 4.0) == 0, "what was cleared is not counted again"


def test_quarantined_node_is_admitted_if_the_quorum_needs_it() -> None:
    cluster = made()
    fail(cluster, 3, 1.0, 2.0, 3.0)
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.z"))
    assert nodes_barred_from_joining(cluster.view, 3.0) == {3}
    end(cluster, 2, "x", proof="released")
    assert is_quarantine_overridden(cluster.view, 3, 0.0)
    assert nodes_barred_from_joining(cluster.view, 3.0) == frozenset()


def test_node_of_a_two_node_cluster_is_never_kept_out() -> None:
    cluster = made(2)
    fail(cluster, 2, 1.0, 2.0, 3.0)
    cluster.put(keys.join_request_key(2), JoinRequest(node=2, incarnation="2.z"))
    assert nodes_barred_from_joining(cluster.view, 3.0) == frozenset()


@given(
    failures=some.lists(some.floats(0, 20_000), min_size=1, max_size=12),
    threshold=some.integers(1, 5),
    duration_s=some.integers(0, 10_000),
    wall_s=some.floats(0, 40_000),
)
def test_node_is_quarantined_only_after_enough_failures_and_not_for_too_long(
    failures: list[float], threshold: int, duration_s: int, wall_s: float
) -> None:
    cluster = made(threshold=threshold, duration_s=duration_s)
    fail(cluster, 3, *sorted(failures))
    found = quarantine_of(cluster.view, 3, wall_s)
    newest = max(failures)
    near = [at for at in failures if newest - at < HOUR_S]
    if found is None:
        assert len(near) < threshold or wall_s >= newest + duration_s or wall_s < newest - 300.0
    else:
        assert found.failures == len(near) >= threshold
        assert wall_s < found.until_s == newest + duration_s
