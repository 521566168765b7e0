"""Decide when a failed resource is started again on the same node.

A failed resource is first restarted quickly, up to its restart threshold. These restarts are suspended while the node
is paused. They are skipped if the resource reports that it cannot start.

A threshold of n allows n restarts in any restart period, so failure n + 1 exceeds it. With a period of 0, a restart
counts for ever. Then `restart_action` decides: 1 leaves the resource failed, and 2 fails its group over. 0 disables
restarts. A resource that cannot start on this node asks for a failover at once. One that cannot start anywhere
never does.

Once the quick restarts are used up or skipped, the resource is retried indefinitely with exponential backoff. The delay
doubles from 30 s up to `retry_period_on_failure_ms`. Disabling restarts also disables retries.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import LocalValue, replace
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.resources.workload import ResourceSpec

NoRestartReason = Literal["", "exhausted", "paused", "cannot"]
FailedState = Literal["failed", "cannot_here", "cannot_anywhere"]

SECOND_RESTART_DELAY_MS: Final = 500.0
"""The delay before a resource's second restart, if the first restart was immediate.

One restart often fixes a crash, but a database that needs time must not use up its restarts within a second."""
FIRST_RETRY_DELAY_S: Final = 30.0
"""The delay before the first retry of a failed resource that has used up its restarts."""
RETRY_BACKOFF_RESET_S: Final = 600.0
"""The retry backoff is reset once a resource has worked for this long."""
MAX_TRANSIENT_FAILURES: Final = 20
TRANSIENT_FAILURE_WINDOW_S: Final = 900.0
"""Window for transient failures. Beyond the maximum, they are ordinary ones: the node may be the cause."""
MAX_RECORDED_RESTARTS: Final = 10_000
"""The maximum number of restart times that are stored. A higher restart threshold is never reached."""


class RestartCounts(LocalValue):
    """The past and scheduled restarts of one resource on one node. Times are seconds on the node's clock."""

    restarts: tuple[float, ...] = ()
    """The times of the resource's restarts within the restart period."""
    restart_at: float | None = None
    no_restart_reason: NoRestartReason = ""
    retry_at: float | None = None
    retries: int = 0
    """Retries since the restarts were used up. Not reset by a start, because the resource may fail again soon."""
    started_at: float = 0.0
    """When the last restart or retry of the resource was requested."""
    transient: tuple[float, ...] = ()
    """The times of recent restarts after transient failures."""


def apply_restart_policy(
    counts: RestartCounts,
    spec: ResourceSpec,
    failure: FailedState,
    now: float,
    *,
    paused: bool,
    is_transient: bool = False,
) -> RestartCounts:
    """Apply the restart policy to a failed resource: return its counters with the next restart or retry time."""
    if counts.no_restart_reason == "paused" and not paused:
        counts = replace(counts, no_restart_reason="")
    if counts.no_restart_reason == "cannot" and failure == "failed":
        counts = replace(counts, no_restart_reason="", retry_at=None)  # the resource could be started after all
    if counts.restart_at is not None:
        if counts.no_restart_reason or not paused:
            return counts  # the restart is made now, or after the pause if it is a late retry
        # the node is paused, so this restart is not made and does not count
        counts = replace(counts, restart_at=None, restarts=counts.restarts[:-1])
    if not counts.no_restart_reason and now - counts.started_at >= RETRY_BACKOFF_RESET_S:
        counts = replace(counts, retries=0)
    if failure != "failed" and not counts.no_restart_reason:
        counts = replace(counts, no_restart_reason="cannot")
    if counts.no_restart_reason == "paused":
        return counts
    if counts.no_restart_reason:
        return _decide_late_retry(counts, spec, now, paused=paused)
    if is_transient and spec.restart_action and spec.restart_threshold and not paused:
        recent = tuple(at for at in counts.transient if now - at < TRANSIENT_FAILURE_WINDOW_S)
        if len(recent) < MAX_TRANSIENT_FAILURES:
            return replace(counts, restart_at=now + restart_delay_s(spec, 0), transient=(*recent, now))
    return _after_new_failure(counts, spec, now, paused=paused)


def _after_new_failure(counts: RestartCounts, spec: ResourceSpec, now: float, *, paused: bool) -> RestartCounts:
    period_s = spec.restart_period_ms / 1000
    restarts = tuple(at for at in counts.restarts if period_s == 0 or now - at < period_s)
    counts = replace(counts, restarts=restarts)
    if spec.restart_action == 0:
        return replace(counts, no_restart_reason="exhausted")
    if paused:
        return replace(counts, no_restart_reason="paused")
    if len(restarts) < spec.restart_threshold:
        again = now + restart_delay_s(spec, len(restarts))
        return replace(counts, restarts=(*restarts, now)[-MAX_RECORDED_RESTARTS:], restart_at=again)
    return _decide_late_retry(replace(counts, no_restart_reason="exhausted"), spec, now, paused=False)


def _decide_late_retry(counts: RestartCounts, spec: ResourceSpec, now: float, *, paused: bool) -> RestartCounts:
    if counts.retry_at is not None:
        due = now >= counts.retry_at and not paused
        return replace(counts, retry_at=None, restart_at=now, retries=counts.retries + 1) if due else counts
    if spec.restart_action == 0 or spec.retry_period_on_failure_ms == UINT32_MAX:
        return counts
    return replace(counts, retry_at=now + retry_backoff_s(spec, counts.retries))


def retry_backoff_s(spec: ResourceSpec, before: int) -> float:
    """Return the backoff in seconds before the next retry. `before` is the number of earlier retries."""
    return min(FIRST_RETRY_DELAY_S * 2.0 ** min(before, 32), spec.retry_period_on_failure_ms / 1000)


def restart_delay_s(spec: ResourceSpec, before: int) -> float:
    """Return the seconds to wait before the next restart. `before` is the number of recent restarts."""
    delay_ms = float(spec.restart_delay_ms)
    max_ms = max(delay_ms, spec.restart_delay_limit_ms)
    if not delay_ms and before:
        delay_ms, before = min(SECOND_RESTART_DELAY_MS, max_ms), before - 1
    for _ in range(before if spec.restart_backoff_factor > 1 else 0):
        delay_ms *= spec.restart_backoff_factor
        if delay_ms >= max_ms:
            return max_ms / 1000
    return delay_ms / 1000


def counts_after_restart(counts: RestartCounts, now: float) -> RestartCounts:
    """Return the restart counters, updated for a restart or retry that was just requested."""
    return replace(counts, restart_at=None, started_at=now)


def shift_restart_times(counts: RestartCounts, waited_s: float, now: float) -> RestartCounts:
    """Return the restart counters with all restart times shifted forward by `waited_s`.

    Time spent waiting for a start then does not count toward the restart period. Otherwise a slow resource would never
    reach its restart threshold, and its group would never fail over.
    """
    return replace(counts, restarts=tuple(min(at + waited_s, now) for at in counts.restarts))


def counts_after_online(counts: RestartCounts) -> RestartCounts:
    """Return the restart counters for a resource that came online: nothing is scheduled, the history is kept."""
    return RestartCounts(
        restarts=counts.restarts, retries=counts.retries, started_at=counts.started_at, transient=counts.transient
    )


def requires_failover(counts: RestartCounts, spec: ResourceSpec, failure: FailedState) -> bool:
    """Return True if the resource's restart policy calls for a failover after this failure."""
    if failure == "cannot_here":
        return True
    return failure == "failed" and spec.restart_action == 2 and counts.no_restart_reason in {"exhausted", "paused"}
