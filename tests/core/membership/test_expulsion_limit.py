"""Test the expulsion limit: which losses count, from records alone, and what is suspended when the limit is reached."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.explain.group import explain_group
from quorate.core.fencing.targets import fence_targets
from quorate.core.membership.expulsion_limit import node_down_rate_limit, remaining_expulsions
from quorate.core.membership.quarantine import SharedOutageTracker, failure_count_transaction
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import decode, replace
from quorate.model.cluster.fencing import FenceDevice, FenceHistory, PowerOffTest
from quorate.model.cluster.membership import (
    JoinRequest,
    MemberRecord,
    NodeFailureHistory,
    PowerOffAttestation,
    StopProof,
    SuspicionRecord,
)
from quorate.model.cluster.nodes import ClusterSpec


def made(nodes: int = 5, *, limit: int = 2, released_s: float = 0.0) -> Cluster:
    cluster = Cluster(nodes)
    released(cluster, released_s, limit)
    return cluster


def released(cluster: Cluster, at_s: float, limit: int = 2) -> None:
    spec = ClusterSpec(name="alpha", id="x", expulsion_limit=limit, expulsion_period_s=600)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(**{**_fields(spec), "failover_resumed_at_s": at_s}))


def _fields(spec: ClusterSpec) -> dict[str, object]:
    return {name: getattr(spec, name) for name in spec.__struct_fields__}


def lose(cluster: Cluster, node: int, proof: StopProof = "lease_over") -> None:
    cluster.put(keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a", proof=proof))


def count(cluster: Cluster, wall_s: float) -> None:
    """Write the records of a coordinator, as a new coordinator would find them."""
    _, writes = failure_count_transaction(cluster.view, wall_s, SharedOutageTracker())
    for write in writes:
        number = int(write.key.removeprefix(keys.NODE_FAILURES))
        known = cluster.view.node_failures.get(number)
        previous = known.record.expulsions if known is not None else ()
        back = b'"expulsions"' not in write.value
        made = NodeFailureHistory(
            last_counted=f"{number}.a", failures=(wall_s,), expulsions=previous if back else (*previous, wall_s)
        )
        cluster.put(write.key, made)


def test_lost_node_counts_against_the_expulsion_limit_until_the_period_is_over() -> None:
    cluster = made()
    assert remaining_expulsions(cluster.view, 1000.0) == 2
    lose(cluster, 5)
    assert remaining_expulsions(cluster.view, 1000.0) == 1, "declared, and written by nobody yet"
    count(cluster, 1000.0)
    assert remaining_expulsions(cluster.view, 1000.0) == 1
    lose(cluster, 4, "ended")
    count(cluster, 1100.0)
    found = node_down_rate_limit(cluster.view, 1599.0)
    assert found is not None
    assert (found.remaining_expulsions, found.used, found.until_s) == (0, 2, 1600.0)
    assert remaining_expulsions(cluster.view, 1601.0) == 1
    assert remaining_expulsions(cluster.view, 1701.0) == 2


def test_clean_stop_or_absent_node_that_is_back_does_not_count_as_an_expulsion() -> None:
    cluster = made()
    lose(cluster, 5, "released")
    cluster.put(keys.join_request_key(4), JoinRequest(node=4, incarnation="4.b"))
    lose(cluster, 4)
    assert remaining_expulsions(cluster.view, 1000.0) == 2
    count(cluster, 1000.0)
    assert remaining_expulsions(cluster.view, 1000.0) == 2
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b"))
    lose(cluster, 3, "ended")  # the node stopped itself and is back immediately: this counts
    assert remaining_expulsions(cluster.view, 1000.0) == 1


def test_power_off_test_counts_neither_as_an_expulsion_nor_toward_a_quarantine() -> None:
    cluster = made()
    requested = PowerOffTest(id="t", by=1, level="pdu", at_s=990.0)
    for node, test in ((4, requested), (5, replace(requested, state="running"))):
        cluster.put(keys.fencing_history_key(node), FenceHistory(test=test))
        lose(cluster, node, "fenced")
    _, writes = failure_count_transaction(cluster.view, 1000.0, SharedOutageTracker())
    assert [decode(write.value, NodeFailureHistory) for write in writes] == [
        NodeFailureHistory(last_counted="4.a", failures=(1000.0,), expulsions=(1000.0,)),  # it failed before its test
        NodeFailureHistory(last_counted="5.a"),
    ]


def test_operator_can_reset_the_expulsion_limit_and_0_means_no_limit() -> None:
    cluster = made()
    for node in (4, 5):
        lose(cluster, node)
    count(cluster, 1000.0)
    assert remaining_expulsions(cluster.view, 1001.0) == 0
    released(cluster, 1002.0)
    assert remaining_expulsions(cluster.view, 1003.0) == 2
    released(cluster, 0.0, limit=0)
    assert remaining_expulsions(cluster.view, 1003.0) is None


def test_no_more_nodes_are_fenced_than_the_expulsion_limit_allows() -> None:
    cluster = made()
    plugs = {str(node): "7" for node in range(1, 6)}
    cluster.put(keys.SPEC_FENCE_DEVICE + "pdu", FenceDevice(name="pdu", agent="fence_ipdu", plugs=plugs))
    said = PowerOffAttestation(kind="fenced", by="pdu", at="now")
    for node in (3, 4, 5):
        suspicion = SuspicionRecord(id=f"m{node}", author=1, epoch=1, attestation=said if node == 3 else None)
        cluster.put(
            keys.member_key(node), MemberRecord(node=node, state="up", incarnation=f"{node}.a", suspicion=suspicion)
        )
    cluster.view.authority.expulsions_left = 2
    assert [target.node for target in fence_targets(cluster.view, 1, leads=True)] == [4]
    cluster.view.authority.expulsions_left = None
    assert [target.node for target in fence_targets(cluster.view, 1, leads=True)] == [4, 5]


def test_explanation_says_that_failover_is_suspended_by_the_expulsion_limit() -> None:
    cluster = made()
    cluster.group()
    cluster.resource("r")
    cluster.assigned(3)
    suspicion = SuspicionRecord(id="m", author=1, epoch=1)
    cluster.put(keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.a", suspicion=suspicion))
    cluster.view.authority.expulsions_left = 0
    told = explain_group(cluster.view, "g", DecisionTime(1000.0))
    assert any("failover is suspended" in why for why in told.why_not_running)
    assert any("quorate cluster resume-failover" in remedy for remedy in told.what_would_help)
