"""The page of one resource."""

from __future__ import annotations

from quorate.model.base import LocalValue
from quorate.output.badges import Badge, resource_badge
from quorate.output.changes import ActivityEntry, change_entries
from quorate.output.cluster_summary import ClusterSummary
from quorate.schema.dependencies import OfflineImpactView
from quorate.schema.explanations import ResourceExplanation
from quorate.schema.history import PastChanges
from quorate.schema.objects import ResourceView
from quorate.web.pages.problem_panel import LogExcerpt, ProblemPanel, resource_panel
from quorate.web.pages.settings import format_value, label


class ResourcePage(LocalValue):
    """The content of a resource's page."""

    resource: ResourceView
    type: str
    badge: Badge
    explanation: ResourceExplanation
    problem_panel: ProblemPanel | None
    settings: tuple[tuple[str, str], ...]
    impact: OfflineImpactView
    history: tuple[ActivityEntry, ...]


def resource_page(
    summary: ClusterSummary,
    resource: ResourceView,
    found: ResourceExplanation,
    impact: OfflineImpactView,
    changes: PastChanges,
    log: LogExcerpt | None,
) -> ResourcePage:
    """Return the content of a resource's page."""
    sign = resource_badge(resource.state, resource.desired_state)
    return ResourcePage(
        resource=resource,
        type=resource.type,
        badge=("old", f"was {sign[1]}") if summary.is_stale and resource.state != "suspended" else sign,
        explanation=found,
        settings=_non_default_settings(resource),
        problem_panel=resource_panel(resource, found, log),
        impact=impact,
        history=change_entries(summary.clock, changes),
    )


def _non_default_settings(resource: ResourceView) -> tuple[tuple[str, str], ...]:
    shown = [(label(one.name), format_value(one.value) or "none") for one in resource.settings]
    return (*shown, *((label(name), "secret, is set") for name in resource.secrets))
