"""Debounce the results of a node check (such as a gateway ping), and decide when to write them to etcd.

A node writes its result whenever the result changes. If the check fails on another node, this node repeats the check
and writes a passing result again.
"""

from __future__ import annotations

from quorate.core.eligibility.checks import node_check_report
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.cluster.checks import CheckReport, CheckSpec, CheckState


class CheckEvaluator:
    """Derives the state of one node check (such as a gateway ping) from its successive runs on this node."""

    def __init__(self, view: ClusterView, spec: CheckSpec, node: int, incarnation: str) -> None:
        self._view, self._spec, self._node, self._incarnation = view, spec, node, incarnation
        known = node_check_report(view, spec.name, node)
        self._result = known.record if known is not None else None  # in case only the daemon has restarted
        self._failures = 0
        self._good_since_s: float | None = None
        self._began_at_revision = 0

    @property
    def has_just_failed(self) -> bool:
        """True if the last run has failed."""
        return self._failures > 0

    def needs_recheck(self) -> bool:
        """Return True if the check should run again now: it passed here, but has since failed on another node."""
        passes = self._result is not None and self._result.state == "passed"
        return passes and self._last_peer_failure_revision() > self._began_at_revision

    def begin_attempt(self) -> None:
        """Record the current etcd revision, which tells other nodes when this run of the node check began."""
        self._began_at_revision = self._view.position.revision

    def end_attempt(self, problem: str, now_s: float, wall_s: float) -> None:
        """Record the outcome of one run of the node check. `problem` is empty on success."""
        self._failures = self._failures + 1 if problem else 0
        self._good_since_s = None if problem else now_s if self._good_since_s is None else self._good_since_s
        last, state = self._result, self._state(now_s)
        if state is None:
            return
        if last is None or last.state != state:
            since = (last.failing_since_revision if last is not None else 0) or self._view.position.revision
            last = CheckReport(incarnation=self._incarnation, state=state, at_s=wall_s)
            if state != "passed":
                error = problem or (self._result.problem if self._result is not None else "")
                last = replace(last, problem=error, failing_since_revision=since)
        self._result = replace(last, tried_at_revision=0 if problem else self._began_at_revision)

    def _state(self, now_s: float) -> CheckState | None:
        spec, last = self._spec, self._result
        if self._good_since_s is None:
            return "failed" if self._failures >= spec.failures else last.state if last is not None else None
        # After a common failure, all nodes must be recovering before the first one has passed and attracts groups.
        recovery_s = max(spec.recovery_ms, 2 * (spec.interval_ms + spec.timeout_ms)) / 1000
        has_passed = last is None or last.state == "passed" or now_s - self._good_since_s >= recovery_s
        return "passed" if has_passed else "recovering"

    def report_to_write(self) -> CheckReport | None:
        """Return the node check's result if it must be written to etcd now; otherwise None."""
        own, known = self._result, node_check_report(self._view, self._spec.name, self._node)
        if own is None or known is None or known.record.state != own.state:
            return own
        asked, told = self._last_peer_failure_revision(), known.record.tried_at_revision
        if own.state != "passed" or not asked:
            return None
        return own if own.tried_at_revision >= asked > told or told > own.tried_at_revision == 0 else None

    def _last_peer_failure_revision(self) -> int:
        name = self._spec.name
        failed = (
            node
            for node, one in self._view.check_reports.get(name.casefold(), {}).items()
            if one.record.state == "failed"
        )
        valid = (node_check_report(self._view, name, node) for node in failed if node != self._node)
        return max((known.revision for known in valid if known is not None), default=0)
