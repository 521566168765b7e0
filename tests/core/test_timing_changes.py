"""The etcd members take new timings one by one, and measured pauses become advice on the lease."""

from __future__ import annotations

import itertools
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from in_memory.small_views import Cluster
from in_memory.task_context import REPORT

from quorate.core.authority.expiry_reports import ExpiryReports
from quorate.core.authority.messages import Peer, PeerObservation, SentinelReport
from quorate.core.authority.step_context import with_lease_times
from quorate.core.authority.timings import DEFAULT_TIMINGS, WIDE_TIMINGS, Timings
from quorate.core.incidents.lease_expiry import LEASE_REGAIN_REPORT_DELAY_S, LeaseExpiryTracker, suspension_downtime_s
from quorate.core.incidents.lease_history import LeaseHistory
from quorate.core.timings.member_timings import is_profile_applied, must_restart_member
from quorate.core.timings.suspend_limits import suspend_obstacle, with_node_liveness
from quorate.core.timings.timing_advice import max_takeover_delay_s, short_lease_warnings
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.cluster.lease_expiry import (
    MAX_RECORDED_LEASE_EXPIRIES,
    NODE_PAUSE_RETENTION_S,
    LeaseExpiryStatus,
    LeaseGapReport,
)
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec, ProfileName
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.quorum.store_member import EtcdMemberStatus

WALL_S = 1e9


def changing(previous: ProfileName, new: ProfileName, lease: Timings, *elections_ms: int) -> Cluster:
    """Return voters whose members run with these election timeouts, and whose records have the times of `lease`."""
    cluster = Cluster(len(elections_ms))
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", profile=new, settled_profile=previous))
    for node, found_ms in enumerate(elections_ms, 1):
        cluster.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}", votes=1))
        cluster.put(
            keys.member_key(node), with_lease_times(cluster.view.authority.members[node].record, lease.lease_times)
        )
        cluster.put(
            keys.node_status_key(node, "store"),
            EtcdMemberStatus(node=node, incarnation=f"{node}.a", election_ms=found_ms),
        )
    return cluster


@pytest.mark.parametrize(
    ("lease", "elections_ms", "restarting"),
    [
        pytest.param(DEFAULT_TIMINGS, (270, 270, 270), [], id="the lease must grow first"),
        pytest.param(WIDE_TIMINGS, (270, 270, 270), [1], id="one at a time"),
        pytest.param(WIDE_TIMINGS, (0, 270, 270), [], id="the first one is starting"),
        pytest.param(WIDE_TIMINGS, (1000, 270, 270), [2], id="the next one"),
        pytest.param(WIDE_TIMINGS, (270, 270), [], id="no majority without it"),
    ],
)
def test_members_restart_one_by_one(lease: Timings, elections_ms: tuple[int, ...], restarting: list[int]) -> None:
    view = changing("default", "wide", lease, *elections_ms).view
    assert [node for node in view.nodes if must_restart_member(view, node)] == restarting


def test_lease_shrinks_only_after_all_members_have_the_quicker_timings() -> None:
    assert not is_profile_applied(changing("wide", "default", WIDE_TIMINGS, 270, 270, 1000).view)
    assert is_profile_applied(changing("wide", "default", WIDE_TIMINGS, 270, 270, 270).view)


@pytest.mark.parametrize(
    ("spec", "bound_s"),
    [
        (QuorumSpec(model="node_and_disk_majority", kind="witness"), 2.17),
        (QuorumSpec(model="light_witness", kind="share"), 4.51),
        (QuorumSpec(model="node_and_disk_majority", kind="directory"), 5.30),
    ],
)
def test_takeover_bound_of_two_nodes_includes_the_start_of_a_member(spec: QuorumSpec, bound_s: float) -> None:
    cluster = changing("default", "default", DEFAULT_TIMINGS, 270, 270)
    cluster.put(keys.SPEC_QUORUM, spec)
    assert max_takeover_delay_s(cluster.view, DEFAULT_TIMINGS) == pytest.approx(bound_s, abs=0.01)


def with_groups() -> Cluster:
    """Return a cluster whose node 2 owns one group that can be suspended, and one that cannot."""
    cluster = changing("default", "default", DEFAULT_TIMINGS, 270, 270, 270)
    for group in ("calm", "strict"):
        cluster.group(group)
        cluster.resource(f"{group}-program", group, can_be_suspended=group == "calm")
        cluster.assigned(2, group)
    return cluster


def test_node_that_hears_a_suspended_node_knows_which_groups_are_frozen() -> None:
    view = with_groups().view
    view.observed = with_node_liveness(
        view, 1, replace(REPORT, heard=(PeerObservation(Peer(2, "2.a"), 1, True, False, False, suspended=True),))
    )
    assert (set(view.observed.suspended_nodes), set(view.observed.suspended_groups)) == ({2}, {"calm"})
    assert suspend_obstacle(view, "strict") == "the type of resource strict-program does not allow it"


def written(cluster: Cluster, lapses: LeaseExpiryTracker, now: float) -> LeaseExpiryStatus:
    status = lapses.status(now, WALL_S + now)
    assert status is not None
    cluster.put(keys.node_status_key(2, "lapses"), status)
    assert lapses.status(now, WALL_S + now) is None
    return status


@pytest.mark.parametrize(("packets", "outage_s"), [((7, 7), 4.0), ((7, 9), 4.0), ((7, 90), 2.6)])
def test_node_reports_an_outages_length_and_advises_a_lease_for_its_killed_group(
    packets: tuple[int, int], outage_s: float
) -> None:
    """If packets still arrive, the clients were served until the lease ended. A few come from the switch itself."""
    cluster = with_groups()
    lapses = LeaseExpiryTracker(2, cluster.view, iter(packets).__next__)
    other = PeerObservation(Peer(1, "1.a"), 1, True, True, True, boot_id="b", at=7.6)
    lapses.handle_report(replace(REPORT, now=7.9, heard=(other,)), WALL_S + 7.9)
    lapsed = replace(REPORT, now=9.0, lapsed_at=9.0, lease_until=9.0, suspended=("calm",), heard=(other,))
    lapses.handle_report(lapsed, WALL_S + 9.0)
    assert lapses.status(10.0, WALL_S + 10.0) is None
    back = replace(REPORT, now=11.6, lapsed_at=9.0, lease_until=13.0, heard=(other._replace(silent=False, at=11.6),))
    lapses.handle_report(back, WALL_S + 11.6)
    cluster.group("new")  # it arrives after the resumption, so it was neither frozen nor killed
    cluster.resource("new-program", "new")
    cluster.assigned(2, "new")
    resumption = written(cluster, lapses, 11.6 + LEASE_REGAIN_REPORT_DELAY_S).resumption
    assert resumption is not None
    assert (resumption.frozen, resumption.killed, resumption.suspended_ms) == (("calm",), ("strict",), 2600)
    assert suspension_downtime_s(resumption) == outage_s
    (advice,) = short_lease_warnings(cluster.view, DEFAULT_TIMINGS, WALL_S + 20)
    assert advice.what == "node n2 heard no other node for 4.0 s (once in 30 days); a lease of 6 s would outlast that"


@pytest.mark.parametrize(("stalled_at", "stalled_s", "outage_s"), [(11.5, 3.8, 3.9), (11.5, 1.0, 2.6), (5.0, 3.8, 2.6)])
def test_outage_counts_from_the_start_of_the_stall_during_which_the_lease_expired(
    stalled_at: float, stalled_s: float, outage_s: float
) -> None:
    cluster = with_groups()
    lapses = LeaseExpiryTracker(2, cluster.view, int)
    lapsed = replace(REPORT, now=11.5, lapsed_at=9.0, lease_until=9.0, stalled_at=stalled_at, stalled_s=stalled_s)
    lapses.handle_report(lapsed, WALL_S + 11.5)
    lapses.handle_report(replace(lapsed, now=11.6, lease_until=13.0), WALL_S + 11.6)
    resumption = written(cluster, lapses, 11.6 + LEASE_REGAIN_REPORT_DELAY_S).resumption
    assert resumption is not None
    assert (suspension_downtime_s(resumption), resumption.silent_ms) == (outage_s, 0)


def with_second_expiry(cluster: Cluster, expires_at: float) -> LeaseExpiryTracker:
    """The lease is lost from 9 to 60 s, and again from `expires_at`. Nothing is stored in between."""
    lapses = LeaseExpiryTracker(2, cluster.view, int)
    first = replace(REPORT, incarnation="2.a", now=9.0, lapsed_at=9.0, lease_until=9.0, suspended=("calm",))
    lapses.handle_report(first, WALL_S + 9.0)
    lapses.handle_report(replace(first, now=60.0, lease_until=expires_at, suspended=None), WALL_S + 60.0)
    lapses.status(expires_at - 0.1, WALL_S + expires_at - 0.1)
    second = replace(first, now=expires_at, lapsed_at=expires_at, lease_until=expires_at)
    lapses.handle_report(second, WALL_S + expires_at)
    assert lapses.status(62.9, WALL_S + 62.9) is None
    return lapses


@pytest.mark.parametrize("expires_at", [pytest.param(60.3, id="not due"), pytest.param(62.0, id="not stored")])
def test_second_expiry_does_not_hide_the_period_that_the_node_has_not_reported_yet(expires_at: float) -> None:
    cluster = with_groups()
    lapses = with_second_expiry(cluster, expires_at)
    back = replace(REPORT, incarnation="2.a", now=63.0, lapsed_at=expires_at, lease_until=65.0)
    lapses.handle_report(back, WALL_S + 63.0)
    reports = [written(cluster, lapses, now).resumption for now in (63.0, 63.0 + LEASE_REGAIN_REPORT_DELAY_S)]
    assert [(one.suspended_ms, one.ago_ms, one.frozen) for one in reports if one] == [
        (51_000, 3000, ("calm",)),
        (round(1000 * (63.0 - expires_at)), 500, ("calm",)),
    ]


@given(st.lists(st.tuples(st.integers(1, 20), st.integers(1, 20), st.booleans()), max_size=MAX_RECORDED_LEASE_EXPIRIES))
def test_each_period_without_a_lease_is_stored_once_and_in_order(periods: list[tuple[int, int, bool]]) -> None:
    """A period is: tenths of a second without a lease, tenths with one, and whether writes succeed meanwhile."""
    cluster, stored, tenths = with_groups(), dict[float, int](), 10
    lapses, report = LeaseExpiryTracker(2, cluster.view, int), replace(REPORT, incarnation="2.a")
    for without, with_lease, is_writable in (*periods, (0, 30, True)):
        lapsed_at = tenths / 10 if without else report.lapsed_at
        for step in range(without + with_lease):
            now, tenths = tenths / 10, tenths + 1
            report = replace(report, now=now, lapsed_at=lapsed_at, lease_until=lapsed_at if step < without else now + 1)
            lapses.handle_report(report, WALL_S + now)
            if (status := lapses.status(now, WALL_S + now)) is not None and is_writable:
                cluster.put(keys.node_status_key(2, "lapses"), status)
                assert status.resumption is not None
                assert status.resumption.at_s not in stored
                stored[status.resumption.at_s] = status.resumption.suspended_ms
    assert list(stored.values()) == [100 * without for without, _, _ in periods]


def test_period_of_an_ended_incarnation_is_not_reported_after_its_groups_have_failed_over() -> None:
    """Such a late report would replace the downtime of the failover with that of the earlier suspension."""
    lapses = with_second_expiry(with_groups(), 62.0)
    lapses.handle_report(replace(REPORT, incarnation="2.b", now=70.0, lapsed_at=62.0, lease_until=72.0), WALL_S + 70.0)
    assert lapses.status(71.0, WALL_S + 71.0) is None


def test_daemon_that_starts_after_the_expiry_still_reports_the_interrupted_groups() -> None:
    cluster = Cluster()
    cluster.view = ClusterView()
    lapses = LeaseExpiryTracker(2, cluster.view, int)
    lapses.handle_report(replace(REPORT, now=9.4, lapsed_at=9.0, lease_until=9.0, suspended=("calm",)), WALL_S + 9.4)
    lapses.handle_report(replace(REPORT, now=9.6, lapsed_at=9.0, lease_until=11.0), WALL_S + 9.6)
    cluster.member(2)
    for group, at_s in (("calm", 1.0), ("strict", 1.0), ("new", 9.8)):
        cluster.group(group)
        cluster.resource(f"{group}-program", group)
        cluster.assigned(2, group, at_s=WALL_S + at_s)
    resumption = written(cluster, lapses, 9.6 + LEASE_REGAIN_REPORT_DELAY_S).resumption
    assert resumption is not None
    assert (resumption.frozen, resumption.killed) == (("calm",), ("strict",))


def first_report_after_an_outage(now: float) -> SentinelReport:
    """Return what a daemon gets if it connects at `now`. The lease was lost from 9.0 to 11.6 s."""
    silent = PeerObservation(Peer(1, "1.a"), 1, True, True, True, boot_id="b", at=7.6)
    lapsed = replace(REPORT, incarnation="2.a", lapsed_at=9.0, lease_until=9.0, heard=(silent,))
    heard = replace(lapsed, heard=(silent._replace(silent=False),))
    kept = ExpiryReports()
    for report in (
        replace(lapsed, now=3.0, lapsed_at=3.0, lease_until=3.0, suspended=()),  # an earlier expiry
        replace(heard, now=4.0, lapsed_at=3.0),
        replace(lapsed, now=9.0, suspended=("calm", "strict")),
        replace(lapsed, now=10.0, suspended=("calm",)),
        replace(heard, now=11.2, suspended=("calm",)),
        replace(heard, now=11.4, suspended=("calm",)),
        replace(heard, now=11.6, lease_until=13.0),
        last := replace(heard, now=now, lease_until=now + 1),
    ):
        kept.add(report)
    return replace(last, expiry_reports=kept.recent(now))


def started_daemon(cluster: Cluster, now: float, wall_s: float) -> LeaseExpiryTracker:
    lapses, report = LeaseExpiryTracker(2, cluster.view, int), first_report_after_an_outage(now)
    if (expiry := LeaseHistory(2, cluster.view).add_report(report, now, wall_s, DEFAULT_TIMINGS.lease_s)) is not None:
        lapses.add_expiry(expiry)
    lapses.handle_report(report, wall_s)
    return lapses


def test_daemon_that_starts_after_the_outage_reports_it_unless_a_previous_daemon_has() -> None:
    cluster = with_groups()
    status = written(cluster, started_daemon(cluster, 14.0, WALL_S + 14.0), 14.0)
    assert status.resumption == LeaseGapReport(
        at_s=WALL_S + 11.6, ago_ms=2400, suspended_ms=2600, since_heard_ms=4000, silent_ms=3600,
        frozen=("calm",), killed=("strict",),
    )  # fmt: skip
    assert [(one.at_s, one.silent_nodes, one.has_daemon_restarted) for one in status.expiries] == [
        (WALL_S + 9.0, (1,), True)
    ]
    assert started_daemon(cluster, 20.0, WALL_S + 20.003).status(20.0, WALL_S + 20.003) is None
    stepped_s = WALL_S + 5000.0
    assert started_daemon(cluster, 100.0, stepped_s).status(100.0, stepped_s) is None


def test_packets_that_arrive_while_a_new_daemon_reads_about_the_outage_do_not_shorten_it() -> None:
    cluster = with_groups()
    lapses = LeaseExpiryTracker(2, cluster.view, itertools.count(step=100).__next__)
    lapses.handle_report(first_report_after_an_outage(14.0), WALL_S + 14.0)
    resumption = written(cluster, lapses, 14.0).resumption
    assert resumption is not None
    assert resumption.since_heard_ms == 4000


def test_suspended_group_is_reported_even_if_it_has_moved_away_since() -> None:
    cluster = with_groups()
    lapses = started_daemon(cluster, 14.0, WALL_S + 14.0)
    cluster.member(1)
    cluster.assigned(1, "calm", at_s=WALL_S + 13.0)
    resumption = written(cluster, lapses, 14.0).resumption
    assert resumption is not None
    assert (resumption.frozen, resumption.killed) == (("calm",), ("strict",))


@pytest.mark.parametrize(("stalled_at", "advised"), [(0.0, "heard no other node for 4.0 s"), (9.0, "stalled")])
def test_node_that_had_to_kill_all_its_groups_advises_a_lease(stalled_at: float, advised: str) -> None:
    """A machine that stalled has heard nobody either, but there was no network outage."""
    cluster = with_groups()
    lapses, other = (
        LeaseExpiryTracker(2, cluster.view, int),
        PeerObservation(Peer(1, "1.a"), 1, True, True, True, boot_id="b", at=7.6),
    )
    lapses.handle_report(replace(REPORT, now=7.0, incarnation="2.a"), WALL_S)
    lapsed = replace(REPORT, incarnation="2.a", lapsed_at=9.0, stalled_at=stalled_at, stalled_s=2.0, heard=(other,))
    lapses.handle_report(replace(lapsed, now=9.0, lease_until=9.0), WALL_S + 9.0)
    lapses.handle_report(replace(lapsed, now=9.2, lease_until=0.0, incarnation="2.b"), WALL_S + 9.2)
    back = replace(lapsed, now=11.6, incarnation="2.b", lease_until=13.0, heard=(other._replace(silent=False),))
    lapses.handle_report(back, WALL_S + 11.6)
    written(cluster, lapses, 11.6 + LEASE_REGAIN_REPORT_DELAY_S)
    (advice,) = short_lease_warnings(cluster.view, DEFAULT_TIMINGS, WALL_S + 20)
    assert advised in advice.what


def test_stalls_are_advice_until_the_lease_is_longer_or_30_days_have_passed() -> None:
    cluster = with_groups()
    lapses = LeaseExpiryTracker(2, cluster.view, int)
    for at, stalled_s in enumerate((0.0, 2.4, 0.5, 2.0)):
        lapses.handle_report(replace(REPORT, stalled_at=float(at), stalled_s=stalled_s), WALL_S + at)
    written(cluster, lapses, 5.0)
    (advice,) = short_lease_warnings(cluster.view, DEFAULT_TIMINGS, WALL_S + 20)
    assert advice.what.startswith("node n2 stalled for 2.4 s (the longest of 2 times in 30 days); a lease of 4 s")
    assert short_lease_warnings(cluster.view, WIDE_TIMINGS, WALL_S + 20) == []
    assert short_lease_warnings(cluster.view, DEFAULT_TIMINGS, WALL_S + 20 + NODE_PAUSE_RETENTION_S) == []
