"""When a lease expires, the node says what was late: heartbeats, its own processes, or the cluster database."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

import pytest
from in_memory.small_views import Cluster
from in_memory.task_context import REPORT
from simulator.recovery.site import Reader

from quorate.control.queries.incidents import show_incident
from quorate.core.authority.messages import Peer, PeerObservation, SentinelReport
from quorate.core.incidents.lease_history import LeaseHistory, describe_lease_expiry
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.cluster.lease_expiry import LeaseExpiry, LeaseExpiryStatus
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord, SuspicionRecord
from quorate.model.monitoring.incident import Incident

LAPSED_AT, LEASE_S = REPORT.lease_until, 1.4


def cause(
    node: int,
    silent: tuple[int, ...],
    *renewals: tuple[float, float | None],
    read_s: float = 0.0,
    hung_s: float = 0.0,
    stall_s: float = 0.0,
    paused_s: float = 0.0,
    lease_s: float = LEASE_S,
    change: Callable[[ClusterView], object] = id,
    view: ClusterView | None = None,
) -> str:
    """Return the cause of an expiry.

    Each renewal has the seconds before the expiry at which it is sent, and its latency. The daemon reads nothing
    from `hung_s` before the expiry until `read_s` after it. `change` changes the cache just before the expiry.
    """
    view = view or Cluster().view
    history, lapsed_at = LeaseHistory(node, view), 100 + LAPSED_AT

    def add(report: SentinelReport) -> LeaseExpiry | None:
        read_at = report.now if report.now < lapsed_at - hung_s else max(report.now, lapsed_at + read_s)
        return history.add_report(report, read_at, 200.0 + read_at - lapsed_at, lease_s)

    history.begin_renewal(lapsed_at - lease_s - 1)  # an earlier trouble, which acknowledgements have ended
    for before_s, latency_s in renewals:
        history.begin_renewal(lapsed_at - before_s).response_at = latency_s and lapsed_at - before_s + latency_s
    for tenths in range(round(10 * lease_s), 0, -1):
        assert add(dataclasses.replace(REPORT, now=lapsed_at - tenths / 10)) is None
    change(view)
    heard = tuple(
        PeerObservation(Peer(n, f"{n}.a"), 1, up=True, acting=False, silent=n in silent, at=lapsed_at - 1.3)
        for n in {1, 2, 3} - {node}
    )
    report = dataclasses.replace(
        REPORT, now=lapsed_at, lapsed_at=lapsed_at, heard=heard, stalled_at=stall_s and lapsed_at, stalled_s=stall_s
    )
    expiry = add(dataclasses.replace(report, paused_s=paused_s))
    assert expiry is not None
    assert expiry.at_s == 200.0
    assert add(dataclasses.replace(report, now=lapsed_at + 5.0)) is None, "one expiry is reported once"
    return describe_lease_expiry(view, node, expiry)


def put(key: str, record: Value) -> Callable[[ClusterView], object]:
    return lambda view: view.authority.update_key(key, encode(record), 10_000)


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
    assert cause(node, silent, (0.8, None)) == f"{heartbeats}, and the cluster database did not respond for 0.8 s"


def test_late_daemon_is_not_mistaken_for_a_slow_cluster_database() -> None:
    assert cause(2, (1,), (1.2, None), hung_s=1.05, read_s=1.0).endswith("and its daemon was 2.0 s late")
    assert cause(2, (1,)).endswith("and its daemon requested no renewal from the cluster database")


def test_daemon_that_is_late_only_after_the_expiry_is_no_cause() -> None:
    assert cause(2, (1,), (1.2, None), read_s=0.4).endswith("did not respond for 1.2 s")


def test_prompt_response_does_not_hide_the_wait_after_it() -> None:
    assert cause(2, (1,), (1.2, 0.004), (1.1, None), (0.5, None)).endswith("did not respond for 1.1 s")


def test_slow_renewal_counts_although_the_last_lease_began_with_it() -> None:
    assert cause(2, (1,), (1.401, 1.1), (0.2, None)).endswith("did not respond for 1.1 s")


def test_daemon_that_has_not_read_the_cluster_database_yet_names_all_silent_nodes() -> None:
    found = cause(2, (1, 3), view=ClusterView())
    assert found.startswith("no heartbeat of node 1 and node 3 arrived for 1.3 s, and its daemon requested no renewal")


def test_daemon_that_starts_after_the_expiry_names_its_restart() -> None:
    """A hung daemon is killed before the lease expires. Its successor gave no cause at all."""
    heard = tuple(
        PeerObservation(Peer(node, f"{node}.a"), 1, up=True, acting=False, silent=True, at=LAPSED_AT + at_s)
        for node, at_s in ((1, -1.3), (3, 0.1))
    )
    report = dataclasses.replace(REPORT, now=LAPSED_AT + 0.5, lapsed_at=LAPSED_AT, heard=heard)
    report = dataclasses.replace(report, stalled_at=LAPSED_AT + 0.4, stalled_s=0.3)  # too late to be the cause
    expiry = LeaseHistory(2, ClusterView()).add_report(report, report.now, 200.5, LEASE_S)
    assert expiry is not None
    found = describe_lease_expiry(Cluster().view, 2, expiry)
    assert expiry.at_s == 200.0
    assert (
        found == "no heartbeat of n1 arrived for 1.3 s, and the rest of the cause was lost in a restart of its daemon"
    )
    renewed = dataclasses.replace(report, lease_until=LAPSED_AT + 1.5)
    assert LeaseHistory(2, ClusterView()).add_report(renewed, report.now, 200.5, LEASE_S) is None


def test_long_lease_is_measured_as_a_whole() -> None:
    failures = ((11.7 - number / 20, None) for number in range(230))
    assert cause(2, (1,), *failures, lease_s=12.0, hung_s=0.9).endswith("did not respond for 11.7 s")


def test_node_that_may_not_renew_blames_neither_its_daemon_nor_the_cluster_database() -> None:
    suspicion = SuspicionRecord(id="s", author=1, epoch=1, must_leave=True)
    expel = put(keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.a", suspicion=suspicion))
    assert cause(2, (), change=expel).endswith("listed it as suspected or down")
    assert cause(2, (), (1.2, 0.004)).endswith("listed it as suspected or down")


@pytest.mark.parametrize("latency_s", [0.03, 0.2])
def test_response_that_comes_too_late_for_a_renewal_is_no_refusal(latency_s: float) -> None:
    assert "suspected" not in cause(2, (1,), (0.04, latency_s))


def test_lost_coordinator_is_named_although_it_has_a_successor() -> None:
    take_over = put(keys.COORDINATOR, CoordinatorRecord(node=3, epoch=9))
    assert cause(2, (1,), change=take_over).startswith("no heartbeat of n1 arrived")


def test_node_that_is_up_alone_misses_no_acknowledgements() -> None:
    def leave(view: ClusterView) -> None:
        for node in (2, 3):
            put(keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a"))(view)

    assert cause(1, (2, 3), (4.8, None), lease_s=5.0, change=leave) == "the cluster database did not respond for 4.8 s"


def test_stalled_sentinel_is_not_mistaken_for_a_network_outage() -> None:
    assert cause(2, (1, 3), stall_s=3.0) == "its sentinel did not run for 3.0 s"


def test_samples_do_not_call_a_node_silent_because_its_previous_incarnation_is() -> None:
    heard = tuple(
        PeerObservation(Peer(node, incarnation), 1, up=True, acting=False, silent=age_s > 0, at=REPORT.now - age_s)
        for node, incarnation, age_s in ((2, "2.b", 0.0), (2, "2.a", 30.0), (3, "3.b", 0.5), (3, "3.a", 20.0))
    )
    history = LeaseHistory(1, Cluster().view)
    history.add_report(dataclasses.replace(REPORT, heard=heard), REPORT.now, 100.0, LEASE_S)
    (sample,) = history.samples(REPORT.now)["reports"]
    assert sample.endswith("read after 0, node 3 silent for 500")


def test_pause_of_the_machine_is_the_whole_cause() -> None:
    assert cause(2, (1, 3), (0.8, None), paused_s=8.04) == "its machine was paused for about 8.0 s"


@pytest.mark.parametrize("at_s", [1000.2, 1060.2], ids=["wall clock lags", "wall clock was stepped"])
def test_incident_names_a_pause_that_ended_long_after_the_takeover(at_s: float) -> None:
    cluster = Cluster()
    incident = Incident(id="7", cause="node_lost", nodes=(2,), summary="", began_s=1000.0, duration_ms=2000)
    cluster.put(keys.INCIDENT + "7", incident)
    expiry = LeaseExpiry(at_s=at_s, coordinator=1, paused_ms=60_000)
    cluster.put(keys.node_status_key(2, "lapses"), LeaseExpiryStatus(expiries=(expiry,)))
    (entry,) = show_incident(Reader(1, cluster.view, 2000.0), "7").timeline
    assert (entry.at_ms, entry.what) == (200, "loses its lease, because its machine was paused for about 60.0 s")
