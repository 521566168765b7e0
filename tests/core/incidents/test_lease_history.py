"""When a lease expires, the node says what was late: heartbeats, its own processes, or the cluster database."""

from __future__ import annotations

import dataclasses

import pytest
from in_memory.small_views import Cluster
from in_memory.task_context import REPORT

from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.incidents.lease_history import LeaseHistory, describe_lease_expiry

LAPSED_AT = REPORT.lease_until


def cause(
    node: int, silent: tuple[int, ...], *, renewed_at: float = 0.0, read_s: float = 0.0, stall_s: float = 0.0
) -> str:
    view = Cluster().view
    history = LeaseHistory(node, view)
    assert history.add_report(REPORT, REPORT.now, 100.0) is None
    history.begin_renewal(2.0)  # an earlier trouble, which acknowledgements have ended
    if renewed_at:
        history.begin_renewal(renewed_at)
    heard = tuple(
        PeerObservation(Peer(n, f"{n}.a"), 1, up=True, acting=False, silent=n in silent, at=LAPSED_AT - 1.3)
        for n in {1, 2, 3} - {node}
    )
    report = dataclasses.replace(
        REPORT, now=LAPSED_AT, lapsed_at=LAPSED_AT, heard=heard, stalled_at=stall_s and LAPSED_AT, stalled_s=stall_s
    )
    expiry = history.add_report(report, LAPSED_AT + read_s, 200.0 + read_s)
    assert expiry is not None
    assert expiry.at_s == 200.0
    assert history.add_report(report, LAPSED_AT + 5.0, 205.0) is None, "one expiry is reported once"
    return describe_lease_expiry(view, node, expiry)


@pytest.mark.parametrize(
    ("node", "silent", "heartbeats"),
    [
        (2, (1, 3), "no heartbeat of n1 arrived for 1.3 s"),
        (1, (2, 3), "no heartbeat of n2 and n3 arrived for 1.3 s"),
        (2, (3,), "the coordinator n1 did not acknowledge its heartbeats"),
        (1, (), "its heartbeats were not acknowledged"),
    ],
)
def test_expiry_names_only_the_heartbeats_that_the_lease_needs(
    node: int, silent: tuple[int, ...], heartbeats: str
) -> None:
    assert cause(node, silent, renewed_at=8.2) == f"{heartbeats}, and the cluster database did not respond for 0.8 s"


def test_late_daemon_is_not_mistaken_for_a_slow_cluster_database() -> None:
    assert cause(2, (1,), renewed_at=8.2, read_s=2.0).endswith("and its daemon was 2.0 s late")
    assert cause(2, (1,)).endswith("and its daemon requested no renewal from the cluster database")


def test_stalled_sentinel_is_not_mistaken_for_a_network_outage() -> None:
    assert cause(2, (1, 3), stall_s=3.0) == "its sentinel did not run for 3.0 s"


def test_samples_do_not_call_a_node_silent_because_its_previous_incarnation_is() -> None:
    heard = tuple(
        PeerObservation(Peer(node, incarnation), 1, up=True, acting=False, silent=age_s > 0, at=REPORT.now - age_s)
        for node, incarnation, age_s in ((2, "2.b", 0.0), (2, "2.a", 30.0), (3, "3.b", 0.5), (3, "3.a", 20.0))
    )
    history = LeaseHistory(1, Cluster().view)
    history.add_report(dataclasses.replace(REPORT, heard=heard), REPORT.now, 100.0)
    (sample,) = history.samples(REPORT.now)["reports"]
    assert sample.endswith("read after 0, node 3 silent for 500")
