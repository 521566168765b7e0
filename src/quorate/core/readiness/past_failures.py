"""Find the standbys on which a group has failed before. A readiness check cannot find every fault."""

from __future__ import annotations

from quorate.core.group_run.resource_failures import REQUESTED_FAILURE
from quorate.core.placement.readiness import could_own, current_result
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.resources.virtual_ips import VIRTUAL_IP_PROPERTIES
from quorate.model.resources.workload import GroupStatus, ResourceSpec


class PastFailure(LocalValue):
    """The resource failure that caused a group to fail over from a node."""

    resource: ResourceSpec
    detail: str
    at_s: float
    """The Unix time, by the node's clock."""


def past_failures(view: ClusterView, group: str) -> dict[int, PastFailure]:
    """Return the possible owners that a group has left after a failure, and on which nothing has changed since.

    A failure is forgotten when the node restarts, when the resource or one of its files changes, when the group runs
    there again, and when somebody starts the group.
    """
    known = view.assignments.get(group)
    reports = (one for one in view.group_statuses(group) if known is not None and one[0] != known.record.owner)
    return {node: found for node, report in reports if (found := _failure(view, node, report)) is not None}


def _failure(view: ClusterView, node: int, report: GroupStatus) -> PastFailure | None:
    why, group = report.gave_up, report.group
    if why is None or REQUESTED_FAILURE in why.detail or report.clear_failures != view.intent(group).clear_failures:
        return None
    if (member := view.authority.up().get(node)) is None or member.record.incarnation != report.incarnation:
        return None
    spec = view.find_resource(group, why.subject)
    # For a virtual IP or a replica, the status already shows whether the fault still exists.
    if spec is None or spec.type in VIRTUAL_IP_PROPERTIES or spec.is_replicated or spec.id not in report.resources:
        return None
    at_s, result = report.resources[spec.id].failed_at_s, current_result(view, spec.id, node)
    has_new_files = result is not None and any(one.changed_s > at_s for one in (result.items or {}).values())
    has_new_settings = view.resources[spec.id].revision > view.facts[node, group].revision
    if has_new_files or has_new_settings or not could_own(view, group, node):
        return None
    return PastFailure(spec, why.detail, at_s)
