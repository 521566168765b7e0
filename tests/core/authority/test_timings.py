"""Test that the three profiles are valid and have the published takeover bounds, and that bad timings are refused."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.core.authority.timings import (
    DEFAULT_TIMINGS,
    FAST_TIMINGS,
    MAX_CLOCK_DRIFT,
    PROFILES,
    WIDE_TIMINGS,
    Timings,
)


@pytest.mark.parametrize("name", PROFILES)
def test_every_profile_has_valid_timings(name: str) -> None:
    assert PROFILES[name].problems() == ()


@pytest.mark.parametrize(("timings", "about_s"), [(DEFAULT_TIMINGS, 2.4), (FAST_TIMINGS, 0.95), (WIDE_TIMINGS, 9.0)])
def test_takeover_bound_of_each_profile_is_near_the_published_value(timings: Timings, about_s: float) -> None:
    """The table of design section 4 says *about*: within 15 %, without commits and the start of resources."""
    assert timings.takeover_bound_s == pytest.approx(about_s, rel=0.15)
    assert timings.declaration_wait_s > timings.lease_s + timings.ending_s


@given(st.sampled_from(sorted(PROFILES)), st.floats(-MAX_CLOCK_DRIFT, MAX_CLOCK_DRIFT), st.floats(-0.01, 0.01))
def test_wait_before_a_takeover_outlasts_the_lease_even_if_clocks_drift(name: str, fast: float, slow: float) -> None:
    """The coordinator's clock may be fast and the marked node's clock slow. Even then the resources have ended."""
    timings = PROFILES[name]
    waited_in_true_time_s = timings.declaration_wait_s / (1 + fast)
    ended_in_true_time_s = (timings.lease_s + timings.ending_s) / (1 - slow)
    assert waited_in_true_time_s >= ended_in_true_time_s * (1 - 1e-12)


def test_lease_too_short_for_a_split_vote_is_refused_with_the_shortest_valid_one() -> None:
    (problem,) = replace(DEFAULT_TIMINGS, lease_s=1.2, store_election_s=0.27).problems()
    assert "1200 ms" in problem
    assert "1280 ms" in problem


def test_shortest_valid_lease_is_accepted() -> None:
    minimum = 4 * DEFAULT_TIMINGS.store_election_s + DEFAULT_TIMINGS.heartbeat_s + 0.1
    assert replace(DEFAULT_TIMINGS, lease_s=minimum).problems() == ()


def test_suspicion_time_shorter_than_two_heartbeats_is_refused() -> None:
    (problem,) = replace(DEFAULT_TIMINGS, suspicion_s=0.19).problems()
    assert "two heartbeats" in problem


def test_lease_that_is_not_longer_than_the_suspicion_time_is_refused() -> None:
    (problem,) = replace(DEFAULT_TIMINGS, suspicion_s=DEFAULT_TIMINGS.lease_s).problems()
    assert "not longer than the suspicion time" in problem


def test_all_problems_of_timings_are_reported_together() -> None:
    assert len(Timings(1.0, 1.0, 1.0, 0.2, 0.1, 1.0).problems()) == 3
