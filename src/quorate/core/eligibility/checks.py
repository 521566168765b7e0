"""Evaluate node checks (such as a gateway ping) and node labels for the placement of a group.

A label is a hard constraint. A check only ranks the nodes, so it can never leave a group without a node.
"""

from __future__ import annotations

from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.checks import CheckReport
from quorate.model.resources.workload import GroupSpec, Reason


def missing_label_reason(view: ClusterView, labels: tuple[str, ...], node: int) -> Reason | None:
    """Return a reason that names the first of `labels` that the node lacks; None if it has all."""
    known = view.nodes.get(node)
    current = {label.casefold() for label in known.record.labels} if known is not None else set[str]()
    lacking = next((label for label in labels if label.casefold() not in current), None)
    return None if lacking is None else Reason(code="label_missing", node=node, subject=lacking)


def node_check_report(view: ClusterView, check: str, node: int) -> Versioned[CheckReport] | None:
    """Return a live node's result for a node check; None if there is none, or it is stale."""
    spec, member = view.checks.get(check.casefold()), view.authority.members.get(node)
    known = view.check_reports.get(check.casefold(), {}).get(node)
    if spec is None or member is None or known is None or known.revision < spec.revision:
        return None
    return known if (member.record.state, member.record.incarnation) == ("up", known.record.incarnation) else None


def failed_check_reports(view: ClusterView, group: GroupSpec, node: int) -> dict[str, Versioned[CheckReport]]:
    """Return the failed results on `node` of the node checks that the group requires, by check name."""
    found = ((check, node_check_report(view, check, node)) for check in group.needs_checks)
    return {check: known for check, known in found if known is not None and known.record.state == "failed"}


def node_check_obstacle(view: ClusterView, group: GroupSpec, node: int) -> Reason | None:
    """Return the most severe reason why `node` does not pass the group's node checks; None if it passes all."""
    return max(_obstacles(view, group, node), key=lambda reason: reason.code == "check_failed", default=None)


def _obstacles(view: ClusterView, group: GroupSpec, node: int) -> list[Reason]:
    found: list[Reason] = []
    for check in group.needs_checks:
        known = node_check_report(view, check, node)
        if known is None:
            found.append(Reason(code="check_awaited", node=node, subject=check))
        elif known.record.state == "recovering":
            found.append(Reason(code="check_recovering", node=node, subject=check))
        elif known.record.state == "failed":
            found.append(Reason(code="check_failed", node=node, subject=check, detail=known.record.problem))
    return found


def checks_fixed_by_move(
    view: ClusterView, group: GroupSpec, node: int, other: int, *, recovering: bool = False
) -> list[Reason]:
    """Return the health checks that fail on `node` but pass on the node `other`.

    Return [] if moving to `other` would break another check. If `recovering` is True, recovering counts as failing.
    """
    codes = {"check_failed", "check_recovering"} if recovering else {"check_failed"}
    failed = {one.subject: one for one in _obstacles(view, group, node) if one.code in codes}
    lacking = {one.subject for one in _obstacles(view, group, other)}
    return [why for check, why in failed.items() if check not in lacking] if lacking <= failed.keys() else []


def has_passed_since_failure(view: ClusterView, gain: Reason, other: int) -> bool:
    """Return True if node `other` has passed a health check since the check failed on the node `gain.node`."""
    failed, passed = (node_check_report(view, gain.subject, node) for node in (gain.node, other))
    return failed is not None and passed is not None and passed.record.tried_at_revision >= failed.revision


def node_check_penalty(view: ClusterView, group: GroupSpec, node: int) -> int:
    """Return a node's placement penalty for the node health checks that the group requires.

    Each failed check adds 2. Recovering or unreported checks add 1 in total. Unreported checks are ignored on the
    group's owner, or else the first node to report after a cold start would get all groups.
    """
    codes, known = [one.code for one in _obstacles(view, group, node)], view.assignments.get(group.id)
    is_owner = known is not None and known.record.owner == node
    return 2 * codes.count("check_failed") + (
        "check_recovering" in codes or ("check_awaited" in codes and not is_owner)
    )


def groups_requiring_check(view: ClusterView, check: str) -> tuple[str, ...]:
    """Return the sorted names of the groups that require the node check `check`."""
    specs = (known.record for known in view.stored_groups.values())
    return tuple(sorted({one.name for one in specs if check.casefold() in map(str.casefold, one.needs_checks)}))
