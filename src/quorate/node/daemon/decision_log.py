"""Write the daemon's decisions, and the resources' log messages, to the daemon's log."""

from __future__ import annotations

from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.workload import Assignment
from quorate.node.log import log
from quorate.runtime.clock import boot_time_s

MIN_LOG_REPEAT_INTERVAL_S: Final = 1.0
"""The minimum interval between two log lines about the same decision."""

DEBUG_LEVEL_DECISIONS: Final = frozenset({"renew by reading"})
"""Decisions that are made all the time. They are logged only at the level `debug`."""


class DecisionLog:
    """Writes the daemon's decisions to its log."""

    def __init__(self, view: ClusterView) -> None:
        self._view = view
        self._logged_at: dict[tuple[int, str, int, str], float] = {}

    def log_rule(self, rule: int, branch: str, node: int, detail: str) -> None:
        """Log a membership or lease decision with its rule number in design §4.

        The same decision is logged at most once a second, because some are repeated at every retry.
        """
        now_s, key = boot_time_s(), (rule, branch, node, detail)
        self._logged_at = {known: at for known, at in self._logged_at.items() if now_s - at < MIN_LOG_REPEAT_INTERVAL_S}
        if key in self._logged_at:
            return
        self._logged_at[key] = now_s
        (log.debug if branch in DEBUG_LEVEL_DECISIONS else log.info)(
            "authority", rule=rule, branch=branch, node=node, detail=detail
        )

    def log_assignment(self, assignment: Assignment) -> None:
        """Log the coordinator's decision to assign a group to a node."""
        log.info(
            "assignment",
            group=assignment.group,
            group_name=self._group_name(assignment.group),
            owner=assignment.owner,
            to=assignment.to,
            phase=assignment.phase,
            cause=assignment.cause,
            number=assignment.number,
            operation=assignment.operation,
        )

    def log_group_state(self, group: str, *, online: bool) -> None:
        """Log that a group on this node has come online, has gone offline, or is changing state."""
        offline = online and not self._view.intent(group).persistent_state
        event = "group offline" if offline else "group online" if online else "group changing"
        log.info(event, group=group, group_name=self._group_name(group), operation=self._operation(group))

    def resource(self, log_resource: str, level: str, text: str) -> None:
        """Write a log message from a resource to the daemon's log."""
        known = self._view.resources.get(log_resource)
        name, type_name = (known.record.name, known.record.type) if known else ("", "")
        operation = self._operation(known.record.group) if known else ""
        log.info(
            "resource",
            resource=log_resource,
            resource_name=name,
            type=type_name,
            level=level,
            text=text,
            operation=operation,
        )

    def _operation(self, group: str) -> str:
        known = self._view.assignments.get(group)
        return known.record.operation if known is not None else ""

    def _group_name(self, group: str) -> str:
        known = self._view.groups.get(group)
        return known.record.name if known else ""
