"""A node without a lease freezes its groups (design §4 rule 15), and then waits for the other nodes (rule 16)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from in_memory.small_views import Cluster
from in_memory.task_context import REPORT

from quorate.core.authority.lease import (
    FreezeGroups,
    KillFrozenGroups,
    Lease,
    LeasePhase,
    PublishLeaseExpiry,
    StopAllResources,
    ThawGroups,
)
from quorate.core.authority.messages import Peer, PeerObservation, RenewLease, SentinelDesiredState
from quorate.core.authority.step_context import StepContext
from quorate.core.authority.suspension import FREEZE_TIMEOUT_S, IDLE_NODE_LEASE_GRACE_S, SuspendLimitsByGroup
from quorate.core.authority.suspicion_delay import SuspicionDelay
from quorate.core.authority.timings import DEFAULT_TIMINGS, MAX_SUSPICION_DELAY_S

L, G = DEFAULT_TIMINGS.lease_s, DEFAULT_TIMINGS.ending_s
END = 1.0 + L
LIMITS = {"long": 60.0, "short": 5.0, "never": 0.0}
FROZEN = frozenset({"long", "short"})


def granted(limits: SuspendLimitsByGroup | None = LIMITS) -> Lease:
    lease = Lease(1, replace(DEFAULT_TIMINGS, hang_limit_s=1000.0), 0.0)
    lease.apply_order(SentinelDesiredState(serial=1, incarnation="1.a", up=True, epoch=4, coordinator=2), 0.0)
    lease.limits = limits
    renew(lease, 1.0)
    return lease


def renew(lease: Lease, since: float, later_s: float = 0.0) -> tuple[object, ...]:
    return lease.renew(RenewLease("1.a", 0, since), since + later_s)


def suspended() -> Lease:
    lease = granted()
    lease.tick(END)
    assert lease.confirm_frozen(FROZEN, END + 0.01) == ()
    return lease


def test_node_freezes_the_groups_that_allow_it_and_confirms_no_end() -> None:
    lease = granted()
    assert lease.tick(END) == (FreezeGroups(FROZEN, END + 0.25 * G, END + 0.75 * G),)
    assert not lease.is_safe(END), "the watchdog gets no signal before the kernel has confirmed the freeze"
    lease.confirm_frozen(FROZEN, END + 0.01)
    assert (lease.is_safe(END + 1), lease.is_valid(END + 1), lease.ended) == (True, False, "")
    assert lease.state() is None, "no upgrade in place begins"


@pytest.mark.parametrize("limits", [None, {"never": 0.0}])
@pytest.mark.parametrize("late_s", [0.0, G / 2])
def test_incarnation_ends_if_nothing_may_be_frozen(limits: SuspendLimitsByGroup | None, late_s: float) -> None:
    assert granted(limits).tick(END + late_s) == (StopAllResources("1.a", "the lease expired"),)


def test_sentinel_that_is_too_late_to_freeze_ends_the_incarnation_and_says_why() -> None:
    reason = "the lease expired, and this machine was too slow to freeze the resource hosts"
    assert granted().tick(END + G / 2) == (StopAllResources("1.a", reason),)


def test_node_resumes_only_after_the_freeze_and_with_half_a_lease_left() -> None:
    lease = granted()
    lease.tick(END)
    assert renew(lease, END + 0.001) == ()
    lease.confirm_frozen(FROZEN, END + 0.01)
    assert renew(lease, 4.0, later_s=0.6 * L) == ()
    assert renew(lease, 5.0) == (PublishLeaseExpiry("1.a", 5.0 + L, G), ThawGroups(5.0 + L))
    assert lease.is_valid(5.0)


def test_each_group_is_killed_at_its_limit_and_the_incarnation_ends_with_the_last() -> None:
    lease = suspended()
    assert lease.deadline() == END + 5.0
    assert lease.tick(END + 5.0) == (KillFrozenGroups(frozenset({"long"})),)
    assert renew(lease, END + 5.001) == (), "the killed group may still exist"
    lease.confirm_frozen(frozenset({"long"}), END + 5.01)
    assert lease.tick(END + 60.0) == (StopAllResources("1.a", "no group may stay suspended any longer"),)
    assert renew(lease, END + 60.1) == ()


def test_incarnation_ends_if_the_kernel_does_not_confirm_the_freeze() -> None:
    lease = granted()
    lease.tick(END)
    assert lease.tick(END + FREEZE_TIMEOUT_S) == (
        StopAllResources("1.a", "something was neither frozen nor killed in time"),
    )


def test_suspended_node_that_must_leave_kills_without_thawing() -> None:
    lease = suspended()
    assert lease.apply_order(replace(lease.order, serial=2, end_all=True), 4.0) == (
        StopAllResources("1.a", "ordered by the daemon"),
    )
    assert (lease.confirm_frozen(FROZEN, 4.1), renew(lease, 4.2)) == ((), ())


def test_node_without_groups_keeps_its_incarnation_for_a_minute() -> None:
    lease = granted({})
    lease.tick(END)
    lease.confirm_frozen(frozenset(), END)
    assert (lease.tick(END + IDLE_NODE_LEASE_GRACE_S - 1), lease.phase) == ((), LeasePhase.SUSPENDED)
    assert lease.tick(END + IDLE_NODE_LEASE_GRACE_S) == (
        StopAllResources("1.a", "no group may stay suspended any longer"),
    )


class Observer:
    """Node 1 of three, which asks at given times which nodes count as silent."""

    def __init__(self) -> None:
        self.patience, self.view = SuspicionDelay(), Cluster().view.authority

    def silent(self, now: float, *, lapsed_at: float = 0.0, has_lease: bool = True, **states: str) -> set[int]:
        heard = tuple(
            PeerObservation(
                Peer(int(name[1]), f"{name[1]}.a"), 1, True, False, state == "silent", suspended=state == "suspended"
            )
            for name, state in states.items()
        )
        silent, until = tuple(one.peer for one in heard if one.silent), now + L if has_lease else lapsed_at
        report = replace(REPORT, now=now, lease_until=until, lapsed_at=lapsed_at, heard=heard, silent=silent)
        report = replace(report, acting=has_lease)
        return {
            peer.node
            for peer in self.patience.unreachable_peers(StepContext(1, DEFAULT_TIMINGS, now, self.view, report, "1.a"))
        }

    def after_silence(self, lapsed_at: float, back_at: float) -> set[int]:
        self.silent(lapsed_at, lapsed_at=lapsed_at, has_lease=False, n2="silent", n3="silent")
        return self.silent(back_at, lapsed_at=lapsed_at, n2="heard", n3="silent")


@pytest.mark.parametrize(("without_s", "pause_s"), [(3.0, 3.0), (50.0, MAX_SUSPICION_DELAY_S)])
def test_node_waits_for_a_late_link_as_long_as_it_had_no_lease(without_s: float, pause_s: float) -> None:
    one, back_at = Observer(), 10.0 + without_s
    assert one.after_silence(10.0, back_at) == set()
    assert one.silent(back_at + pause_s - 0.1, lapsed_at=10.0, n2="heard", n3="silent") == set()
    assert one.silent(back_at + pause_s, lapsed_at=10.0, n2="heard", n3="silent") == {3}


def test_repeated_network_outages_do_not_prevent_a_takeover() -> None:
    one = Observer()
    assert one.after_silence(10.0, 13.0) == set()
    assert one.after_silence(15.0, 18.0) == {3}


def test_nobody_waits_if_a_witness_has_replaced_the_silent_node() -> None:
    one = Observer()
    one.silent(10.0, lapsed_at=10.0, has_lease=False, n2="silent")
    assert one.silent(13.0, lapsed_at=10.0, n2="silent") == {2}


def test_node_that_is_heard_but_stays_suspended_counts_as_silent() -> None:
    one = Observer()
    assert one.silent(10.0, n2="suspended") == set()
    assert one.silent(10.01 + 2 * DEFAULT_TIMINGS.suspicion_s, n2="suspended") == {2}


def test_suspended_node_gets_its_time_only_when_the_coordinator_can_acknowledge_it() -> None:
    """A new coordinator suspected all nodes that had waited for it, and so kept their leases from them."""
    one = Observer()
    for now in (10.0, 12.0):
        one.silent(now, has_lease=False, n2="suspended")
    assert one.silent(12.1, n2="suspended") == set()
