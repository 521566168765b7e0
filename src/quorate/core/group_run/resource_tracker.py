"""Track the runtime state of one resource on its owner node, and the command in progress."""

from __future__ import annotations

from quorate.core.group_run import restart_policy
from quorate.core.group_run.ports import KnownPorts
from quorate.core.group_run.restart_policy import RestartCounts
from quorate.model.base import MutableState, field, replace
from quorate.model.resources.health_check import HealthCheckResult
from quorate.model.resources.probation import (
    MAX_KNOWN_GOOD_DIGESTS,
    health_check_digest,
    is_known_good_digest,
    settings_digest,
)
from quorate.model.resources.workload import (
    EMPTY_RESOURCE_FLAGS,
    FAILED_STATES,
    MIN_SERVING_RUN_S,
    STOPPED_STATES,
    TRANSITIONAL_STATES,
    Reason,
    ResourceFlags,
    ResourceSpec,
    ResourceState,
    ResourceStatus,
)

_CHECK_SEPARATOR = "-"
"""Occurs only in the id of a passed health check, never in the digest of a spec."""


class ResourceTracker(MutableState):
    """The runtime state, failure counts and pending command of one resource on the node that owns it."""

    state: ResourceState = "offline"
    known: bool = True
    """False from a lost connection to the resource host until it has reported the resource's state again."""
    detail: str = ""
    requested_state: str = ""
    counts: RestartCounts = field(default_factory=RestartCounts)
    failures: int = 0
    """Failures since the fail counts were last cleared, including failed restarts and first starts."""
    last_failure: str = ""
    """The description of the newest failure, which is kept after the resource is online again."""
    changed: bool = False
    """True if the state has changed since the last status report, so that the next needs a new timestamp."""
    has_new_failure: bool = False
    changed_at_s: float = 0.0
    failed_at_s: float = 0.0
    retry_at_s: float = 0.0
    flags: ResourceFlags = EMPTY_RESOURCE_FLAGS
    failing: str = ""
    """Why the resource is being terminated as failed; empty if it is not."""
    failing_permanently: bool = False
    is_spare: bool = False
    """True if the resource cannot run on this node, and the group uses an alternative instead."""
    withdrawn: Reason | None = None
    last_fail_request: str = ""
    """Id of the last executed user request to fail or restart the resource."""
    embedded_at: float | None = None
    """When the resource was last terminated because something inside it failed; None if never."""
    starting_digest: str = ""
    """Digest of the spec with which this node last brought the resource online."""
    proven_digests: tuple[str, ...] = ()
    failed_while_proven: bool = False
    """True if the resource failed with settings that had worked before, and has not been online since."""
    digest: str = ""
    proven_checks: tuple[str, ...] = ()
    check_id: str = ""
    check_counts_at: float = 0.0
    """A failed health check has no effect before this time. Infinite while failures are expected."""
    check_is_current_at: float = 0.0
    """Before this time, the result of the health check may be older than the last change in the group."""
    _passed_before_change: bool = False
    _group_digest: str = ""
    _digest_of: ResourceSpec | None = None
    retry_noted: float | None = None
    """The retry time for which `retry_at_s` was computed. Cached, because the wall-clock conversion jitters."""
    restart_noted: float | None = None
    """The restart time for which `restart_at_s` was computed."""
    restart_at_s: float = 0.0
    ports: KnownPorts = field(default_factory=KnownPorts)
    start_ms: int = 0
    stop_ms: int = 0
    starting_since: float | None = None
    """When the owner told the host to start the resource; None if the host is not starting it."""
    stopping_since: float | None = None
    """When the owner told the host to stop the resource gracefully; None if the host is not doing so."""
    serves_from: float | None = None
    """When the current run has lasted long enough to count as working; None if the resource is not online."""
    brief_runs: int = 0
    """How many runs in a row have failed before that."""

    def set_state(self, state: ResourceState, detail: str, flags: ResourceFlags = EMPTY_RESOURCE_FLAGS) -> None:
        """Record the resource's new state. Call this when its managing process reports a state or exits."""
        self.flags = flags
        if self.failing and state in STOPPED_STATES:
            state, detail = ("failed", self.failing) if state == "offline" else (state, detail)
            if self.failing_permanently:
                self.counts = replace(self.counts, no_restart_reason="exhausted")
            self.failing, self.failing_permanently = "", False
        if state in FAILED_STATES and (self.requested_state == "online" or self.state not in FAILED_STATES):
            self.has_new_failure = True
            self.last_failure = detail
            self.failures += state == "failed"
            self.failed_while_proven |= self.starting_digest in self.proven_digests
        if state == "online":
            self.failed_while_proven = False
            self.counts = restart_policy.counts_after_online(self.counts)
        self.changed = self.changed or state != self.state
        self.state, self.detail, self.requested_state, self.known = state, detail, "", True

    def fail(self, why: str, *, permanently: bool = False) -> None:
        """Record that the resource is being killed because of the failure `why`. It will stop in state `failed`."""
        self.failing, self.failing_permanently, self.requested_state = why, permanently, "offline"

    def update_spec(self, spec: ResourceSpec, proven_anywhere: frozenset[str]) -> None:
        """Record the resource's current spec, and whether the resource has ever been online with that spec.

        `proven_anywhere` holds the digests of all specs with which the resource has been online on any node.
        """
        if self._digest_of is not spec:
            self._digest_of, self.digest, self.check_id = spec, settings_digest(spec), health_check_digest(spec)
        shown = (self.starting_digest or self.digest) if self.state == "online" else ""
        if shown in self.proven_digests and spec.tries_values:
            shown = self.digest  # it keeps running, perhaps for months, with a change that every node has tried
        if not shown and self.digest in proven_anywhere:
            shown = self.digest  # the current owner keeps the digest, because the node that reported it may be evicted
        if not shown and not self.proven_digests:  # keep the evidence that it has ever worked
            shown = min((one for one in proven_anywhere if _CHECK_SEPARATOR not in one), default="")
        if shown and shown not in self.proven_digests:
            self.proven_digests = (shown, *self.proven_digests)[:MAX_KNOWN_GOOD_DIGESTS]

    def record_check_pass(
        self, spec: ResourceSpec, group_digest: str, proven_anywhere: frozenset[str], now: float
    ) -> None:
        """Record whether the resource's health check has ever passed with the group's current configuration.

        `group_digest` is a hash of that configuration, which includes all resources that the check might use.
        """
        passes = self.check is not None and self.check.state == "passing"
        if self._group_digest not in {"", group_digest}:
            one_try_ms = spec.health_check_interval_ms + spec.health_check_timeout_ms
            until_failed_ms = spec.health_check_failures * one_try_ms + spec.health_check_timeout_ms
            self.check_is_current_at, self._passed_before_change = now + until_failed_ms / 1000, passes
        self._group_digest = group_digest
        if self.check is None or (passes and not self._passed_before_change):
            self.check_is_current_at = 0.0
        has_passed = (passes and now >= self.check_is_current_at) or self._check_proof in proven_anywhere
        if has_passed and not self.check_is_proven:
            self.proven_checks = (self._check_proof, *self.proven_checks)[:MAX_KNOWN_GOOD_DIGESTS]

    @property
    def effective_digest(self) -> str:
        """The hash of the spec that the running resource was started with; if it is stopped, of its current spec."""
        return self.digest if self.known and self.state in STOPPED_STATES else self.starting_digest or self.digest

    @property
    def check(self) -> HealthCheckResult | None:
        """The last result of the health check; None if it has not run since its definition last changed."""
        result = self.flags.check
        return result if result is not None and result.check_id == self.check_id else None

    @property
    def check_is_proven(self) -> bool:
        """True if the current health check has passed at least once on some node."""
        return self._check_proof in self.proven_checks

    @property
    def _check_proof(self) -> str:
        return f"{self.check_id}{_CHECK_SEPARATOR}{self._group_digest}"

    @property
    def on_probation(self) -> bool:
        """True if the resource has never been online with its current spec."""
        return not is_known_good_digest(self.digest, self.proven_digests)

    @property
    def must_not_fence_node(self) -> bool:
        """True if the resource never came online with its spec. A failed stop then does not lead to fencing."""
        return (self.starting_digest or self.digest) not in self.proven_digests

    def reset_to_offline(self) -> None:
        """Reset a failed resource to the state `offline`, and cancel any scheduled restart."""
        if self.state in FAILED_STATES:
            self.state, self.changed = "offline", True
        self.counts = RestartCounts(restarts=self.counts.restarts)

    def record_durations(self, now: float) -> None:
        """Record how long the resource took to start or stop, if that operation has just completed."""
        if self.requested_state or self.state in TRANSITIONAL_STATES:
            return
        if self.starting_since is not None and self.state == "online":
            self.start_ms = _elapsed_ms(self.starting_since, now) or self.start_ms
        if self.stopping_since is not None and self.state == "offline":
            self.stop_ms = _elapsed_ms(self.stopping_since, now) or self.stop_ms
        self.starting_since = self.stopping_since = None

    def record_run_length(self, now: float) -> None:
        """Count the runs that fail right after their start."""
        if self.serves_from is not None and now >= self.serves_from:
            self.brief_runs = 0
        elif self.serves_from is not None and self.state in FAILED_STATES:
            self.brief_runs += 1
        if self.state != "online":
            self.serves_from = None
        elif self.serves_from is None:
            self.serves_from = now + MIN_SERVING_RUN_S

    @property
    def is_crash_looping(self) -> bool:
        """True if the resource has failed right after its start, and so has its restart."""
        return self.brief_runs > 1

    def clear_counts(self) -> None:
        """Clear the fail and restart counts, after a change of owner or a start request."""
        self.reset_to_offline()
        self.counts, self.failures = RestartCounts(), 0

    def restore(self, known: ResourceStatus, now: float, wall_s: float) -> None:
        """Restore the resource's state from its last stored status, after a daemon restart.

        The status has no times of restarts, so all of them get the time of the last failure.
        """
        failed_at = now - known.last_failure_age_s(wall_s)
        retry_at = now + max(known.retry_at_s - max(wall_s, known.failed_at_s), 0.0) if known.retry_at_s else None
        self.counts = RestartCounts(
            restarts=(failed_at,) * known.restarts,
            no_restart_reason="exhausted" if known.exhausted and known.state in FAILED_STATES else "",
            retry_at=retry_at,
            retries=known.retries,
            started_at=failed_at,
        )
        self.retry_noted, self.retry_at_s = retry_at, known.retry_at_s
        self.failures, self.last_failure = known.failures, known.last_failure
        self.changed_at_s, self.failed_at_s = known.changed_at_s, known.failed_at_s
        self.last_fail_request, self.proven_digests = known.fail_request, known.proven_digests
        self.proven_checks, self.starting_digest = known.proven_checks, known.started_with
        self.start_ms, self.stop_ms = known.start_ms, known.stop_ms
        self.ports = KnownPorts.of(known)

    def status(self, now: float, wall_s: float) -> ResourceStatus:
        """Return the resource's status. State changes and failures since the last call get the timestamp `wall_s`."""
        if self.changed:
            self.changed, self.changed_at_s = False, round(wall_s, 3)
        if self.has_new_failure:
            self.has_new_failure, self.failed_at_s = False, round(wall_s, 3)
        if self.counts.retry_at != self.retry_noted:
            self.retry_noted = self.counts.retry_at
            self.retry_at_s = round(wall_s + self.retry_noted - now, 1) if self.retry_noted is not None else 0.0
        if self.counts.restart_at != self.restart_noted:
            due = self.restart_noted = self.counts.restart_at
            self.restart_at_s = round(wall_s + due - now, 1) if due is not None and due > now else 0.0
        status = ResourceStatus(
            state=self.state,
            detail=self.detail,
            withdrawn=self.withdrawn,
            restarts=len(self.counts.restarts),
            restart_at_s=self.restart_at_s,
            failures=self.failures,
            exhausted=self.counts.no_restart_reason in {"exhausted", "cannot"},
            retries=self.counts.retries,
            retry_at_s=self.retry_at_s,
            changed_at_s=self.changed_at_s,
            last_failure=self.last_failure,
            failed_at_s=self.failed_at_s,
            fail_request=self.last_fail_request,
            flags=replace(self.flags, check=self.flags.check if self.check_id else None, processes=None),
            ports=self.ports.ports,
            ports_node=self.ports.node,
            ports_digest=self.ports.digest,
            missing_ports=self.ports.missing,
            hang=self.flags.processes.hang if self.flags.processes is not None else "",
            proven_digests=self.proven_digests,
            started_with="" if self.known and self.state in STOPPED_STATES else self.starting_digest,
            proven_checks=self.proven_checks,
            check_is_proven=self.check_is_proven,
            start_ms=self.start_ms,
            stop_ms=self.stop_ms,
            is_crash_looping=self.is_crash_looping,
        )
        return _as_spare(status) if self.is_spare else status


def _as_spare(status: ResourceStatus) -> ResourceStatus:
    why = f" ({status.last_failure})" if status.last_failure else ""
    quiet = ResourceStatus(state="offline", detail=f"an alternative is used on this node{why}", is_spare=True)
    return replace(
        quiet,
        fail_request=status.fail_request,
        proven_digests=status.proven_digests,
        ports=status.ports,
        ports_node=status.ports_node,
        ports_digest=status.ports_digest,
        start_ms=status.start_ms,
        stop_ms=status.stop_ms,
    )


def _elapsed_ms(since: float, now: float) -> int:
    return max(1, round(1000 * (now - since))) if now > since else 0
