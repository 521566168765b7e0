"""Test the restart policy alone: its rules hold for every sequence of failures."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.core.group_run.resource_tracker import ResourceTracker
from quorate.core.group_run.restart_policy import (
    RestartCounts,
    apply_restart_policy,
    counts_after_online,
    counts_after_restart,
    requires_failover,
    restart_delay_s,
)
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.resources.workload import ResourceSpec, ResourceStatus


def spec(**fields: object) -> ResourceSpec:
    return ResourceSpec(id="a", name="a", type="t", group="g", **fields)


@given(
    st.lists(st.tuples(st.floats(0.0, 5.0), st.booleans(), st.booleans()), max_size=60),
    st.integers(0, 4),
    st.sampled_from([0, 500, 3_000]),
    st.integers(0, 2),
)
def test_resource_never_restarts_more_often_than_its_threshold_allows(
    history: list[tuple[float, bool, bool]], threshold: int, period_ms: int, action: int
) -> None:
    """In each step time passes, the node is paused or not, and a restart that is due succeeds or fails."""
    rules = spec(
        restart_action=action,
        restart_threshold=threshold,
        restart_period_ms=period_ms,
        restart_delay_ms=100,
        retry_period_on_failure_ms=max(period_ms, 4_000),
    )
    counts, now = RestartCounts(), 0.0
    decided: list[float] = []
    for passed, paused, works in history:
        now += passed
        before = counts
        counts = apply_restart_policy(counts, rules, "failed", now, paused=paused)
        if len(before.restarts) < len(counts.restarts) or (counts.restart_at is not None and before.restart_at is None):
            assert action != 0
            assert not paused
        if before.restart_at is None and counts.restart_at is not None and not counts.no_restart_reason:
            decided.append(now)
        if paused and before.restart_at is not None and counts.restart_at is None and not before.no_restart_reason:
            decided.pop()  # the restart did not take place
        if action and not paused:
            assert (counts.restart_at, counts.retry_at) != (None, None), "a failed resource is never given up"
        assert len(counts.restarts) <= threshold
        window = [at for at in decided if period_ms == 0 or now - at < period_ms / 1000]
        assert len(window) <= threshold
        if counts.restart_at is not None and now >= counts.restart_at and not paused:
            counts = counts_after_restart(counts, now)
            if works:
                counts = counts_after_online(counts)
    if action != 2:
        assert not requires_failover(counts, rules, "failed")


@pytest.mark.parametrize(
    ("first_ms", "factor", "timeout_ms", "delays"),
    [
        (0, 2.0, 30_000, [0.0, 0.5, 1.0, 2.0, 4.0, 8.0, 16.0, 30.0, 30.0]),
        (0, 1.0, 30_000, [0.0, 0.5, 0.5]),
        (0, 2.0, 0, [0.0, 0.0, 0.0]),
        (500, 1.0, 0, [0.5, 0.5, 0.5]),
        (500, 2.0, 300_000, [0.5, 1.0, 2.0, 4.0]),
        (500, 10.0, 2_000, [0.5, 2.0, 2.0]),
        (500, 3.0, 100, [0.5, 0.5]),
    ],
)
def test_restart_delay_grows_up_to_its_limit_and_is_never_below_its_first_value(
    first_ms: int, factor: float, timeout_ms: int, delays: list[float]
) -> None:
    rules = spec(restart_delay_ms=first_ms, restart_backoff_factor=factor, restart_delay_limit_ms=timeout_ms)
    assert [restart_delay_s(rules, before) for before in range(len(delays))] == delays


def test_restart_delay_is_correct_after_ten_million_restarts() -> None:
    assert restart_delay_s(spec(restart_backoff_factor=1.0), 10_000_000) == 0.5
    assert (
        restart_delay_s(spec(restart_backoff_factor=100.0, restart_delay_limit_ms=UINT32_MAX), 10_000)
        == UINT32_MAX / 1000
    )


def test_unlimited_restart_threshold_remembers_at_most_10000_restarts() -> None:
    rules, counts = spec(restart_threshold=UINT32_MAX, restart_period_ms=0, restart_delay_limit_ms=0), RestartCounts()
    counts = RestartCounts(restarts=tuple(float(n) for n in range(10_000)))
    counts = apply_restart_policy(counts, rules, "failed", 10_000.0, paused=False)
    assert (len(counts.restarts), counts.restart_at) == (10_000, 10_000.0)


def test_transient_failures_use_up_no_restart_unless_restarts_are_forbidden() -> None:
    counts = RestartCounts()
    for now in range(0, 120, 10):
        counts = apply_restart_policy(counts, spec(), "failed", now, paused=False, is_transient=True)
        assert (counts.restart_at, counts.restarts) == (now, ())
        counts = counts_after_online(counts_after_restart(counts, now))
    rules = spec(restart_threshold=0)
    assert requires_failover(
        apply_restart_policy(counts, rules, "failed", 200.0, paused=False, is_transient=True), rules, "failed"
    )


def test_group_leaves_a_node_on_which_transient_failures_never_end() -> None:
    counts = RestartCounts()
    for now in range(0, 230, 10):
        counts = counts_after_online(
            counts_after_restart(
                apply_restart_policy(counts, spec(), "failed", now, paused=False, is_transient=True), now
            )
        )
    assert requires_failover(
        apply_restart_policy(counts, spec(), "failed", 230.0, paused=False, is_transient=True), spec(), "failed"
    )


@pytest.mark.parametrize(
    ("ago_s", "restart_at", "retry_at"),
    [(-50.0, None, 485.0), (500.0, None, 485.0), (700.0, None, 35.0), (901.0, 5.0, None)],
)
def test_restarts_keep_their_age_when_the_daemon_restarts(
    ago_s: float, restart_at: float | None, retry_at: float | None
) -> None:
    """Otherwise, after each upgrade, the failures of months ago would delay the next restart by up to ten minutes."""
    tracker = ResourceTracker()
    tracker.restore(ResourceStatus(state="online", restarts=3, retries=4, failed_at_s=9000.0 - ago_s), 5.0, 9000.0)
    counts = apply_restart_policy(tracker.counts, spec(), "failed", 5.0, paused=False)
    assert (counts.restart_at, counts.retry_at) == (restart_at, retry_at)
