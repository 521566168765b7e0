"""A virtual node finds its pauses with the hypervisor's clock, and takes them off its lease (design §4, rule 19)."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.core.authority.clock_gap import ClockGap, ClockOffset, compare_offsets
from quorate.core.authority.lease import Lease, PublishLeaseExpiry
from quorate.core.authority.messages import Acknowledgement, Peer, RenewLease, SentinelDesiredState
from quorate.core.authority.timings import MAX_CLOCK_DRIFT, effective_timings

ME, COORDINATOR = Peer(1, "1.a"), Peer(2, "2.a")


def gaps(phase_s, step_s, *, rate=1.0, is_rtc=True):
    """Read a clock ten times a second for 20 s. It jumps after 10 s. Return the gaps, by the time since then."""
    known, found = None, {}
    for tick in range(200):
        now = tick / 10
        shown_s = phase_s + rate * now + step_s * (tick >= 100)
        low, high = (math.floor(shown_s), math.floor(shown_s) + 1) if is_rtc else (shown_s, shown_s)
        known, gap = compare_offsets(known, ClockOffset(low - now, high - now, now))
        if gap is not None:
            found[(tick - 100) / 10] = gap
    return found


PHASES = st.floats(0.0, 1.0)


@given(PHASES, st.floats(-3600.0, 0.04), st.floats(1 - MAX_CLOCK_DRIFT, 1 + MAX_CLOCK_DRIFT), st.booleans())
def test_drift_tiny_steps_and_a_clock_that_is_set_back_are_no_gap(phase_s, step_s, rate, is_rtc):
    assert not gaps(phase_s, step_s, rate=rate, is_rtc=is_rtc)


@given(PHASES, st.floats(1.3, 3600.0), st.booleans())
def test_long_pause_is_found_by_the_first_reading_and_only_once(phase_s, pause_s, is_rtc):
    found = gaps(phase_s, pause_s, is_rtc=is_rtc)
    assert list(found) == [0.0]
    assert found[0.0].min_s <= pause_s <= found[0.0].max_s <= found[0.0].min_s + (1.15 if is_rtc else 0.01)


@given(PHASES, st.floats(0.3, 1.0))
def test_rtc_shows_a_short_pause_at_its_next_second(phase_s, pause_s):
    ((after_s, gap),) = gaps(phase_s, pause_s).items()
    assert after_s <= 1.1 - pause_s
    assert gap.min_s <= pause_s <= gap.max_s


def leased(lease_ms=0, coordinator=2):
    """Return a lease that was renewed at 10 s."""
    lease = Lease(1, effective_timings("default", lease_ms=lease_ms), 0.0)
    lease.apply_order(SentinelDesiredState(1, "1.a", up=True, epoch=4, coordinator=coordinator), 1.0)
    lease.renew(RenewLease("1.a", 4, 10.0), 10.0)
    return lease


@pytest.mark.parametrize(
    ("lease_ms", "gap", "until", "ending_s"),
    [
        (30_000, ClockGap(20.0, 20.0), 20.0, 0.2),
        (30_000, ClockGap(39.5, 40.5), 10.1, 0.1),
        (0, ClockGap(0.1, 1.2), 10.7, 0.2),
        (0, ClockGap(0.8, 1.9), 10.1, 0.1),
    ],
)
def test_gap_shortens_the_lease_and_leaves_at_least_a_grace_within_the_self_fencing_time(
    lease_ms, gap, until, ending_s
):
    assert leased(lease_ms).handle_gap(gap, 10.0) == (
        PublishLeaseExpiry("1.a", pytest.approx(until), pytest.approx(ending_s)),
    )


def test_further_gaps_do_not_extend_the_grace():
    lease = leased()
    for now in (10.0, 10.05, 10.09):
        lease.handle_gap(ClockGap(5.0, 5.0), now)
    assert not lease.is_valid(10.11)


def test_only_a_renewal_that_was_requested_after_the_gap_counts():
    lease = leased()
    lease.handle_gap(ClockGap(5.0, 5.0), 10.1)
    assert lease.renew(RenewLease("1.a", 0, 10.09), 10.11) == ()
    assert lease.handle_acknowledgement(Acknowledgement(COORDINATOR, ME, 4, 10.09), 10.11) == ()
    assert lease.state() is None, "a new program would not know that the lease is in doubt"
    assert lease.renew(RenewLease("1.a", 0, 10.1), 10.11) == (PublishLeaseExpiry("1.a", 11.5, 0.2),)
    assert lease.paused_s == 0.0


def test_role_of_the_coordinator_has_no_grace():
    lease = leased(coordinator=1)
    assert lease.acting(10.0)
    lease.handle_gap(ClockGap(0.4, 1.5), 10.0)
    assert not lease.acting(10.0)


@pytest.mark.parametrize("is_daemon_first", [False, True])
def test_lease_that_is_revoked_after_a_pause_counts_as_expired(is_daemon_first):
    lease = leased()
    steps = [lambda: lease.handle_gap(ClockGap(7.5, 8.5), 10.0), lambda: lease.revoke("down", 10.0)]
    for step in reversed(steps) if is_daemon_first else steps:
        step()
    assert (lease.lapsed_at, lease.paused_s) == (10.0, 8.0)


def test_notice_about_the_previous_incarnation_is_ignored():
    lease = leased()
    assert lease.handle_down_notice(0.9, 10.1) == ()
    assert lease.handle_down_notice(10.0, 10.1)
    assert lease.revoked
