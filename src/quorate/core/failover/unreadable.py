"""Keep a group out of all decisions while a record about it cannot be decoded.

The cache lacks such a record, or has an older value. A transaction that guards it would never commit, and would take
the decisions about other groups with it. The cluster does not overwrite it by itself: it may say that the group
runs somewhere. An administrator's `group start` or `group stop` restores an assignment.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.failover.decision import DecisionResult
from quorate.core.fencing.required_proof import meets_proof_level, proof_level_on
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import Assignment, Reason


def unreadable_record_wait(view: ClusterView, group: str, nodes: Iterable[int] = ()) -> DecisionResult | None:
    """Return a wait if a record of the group, of its owners or of `nodes` is unreadable; otherwise None.

    All instances of a cloned group wait together, because their number is unknown.
    """
    if not view.corrupt and not view.authority.corrupt:
        return None
    group = strip_instance_suffix(group)
    owners = (view.assignments[own].record.owner for own in view.assigned_ids(group))
    needed = {
        *(prefix + group for prefix in (keys.SPEC_GROUP, keys.INTENT_GROUP, keys.ASSIGNMENT)),
        *(keys.REPLICATION + resource for resource in view.resources_of.get(group, ())),
        *map(keys.member_key, (*owners, *nodes)),
    }
    found = sorted(key for key in view.corrupt | view.authority.corrupt if strip_instance_suffix(key) in needed)
    return DecisionResult(waits=(Reason(code="record_unreadable", subject=found[0]),)) if found else None


def without_unreadable(view: ClusterView, result: DecisionResult) -> DecisionResult:
    """Return `result`, or a wait if one of its decisions, such as a preemption, depends on an unreadable record."""
    waits = (unreadable_record_wait(view, one.assignment.group, one.guarded_nodes) for one in result.decisions)
    return next(filter(None, waits), result)


def unreadable_assignments(view: ClusterView, group: str) -> list[str]:
    """Return the ids of the group and of its instances whose assignments cannot be decoded."""
    found = (key.removeprefix(keys.ASSIGNMENT) for key in view.corrupt if key.startswith(keys.ASSIGNMENT))
    return sorted(own for own in found if strip_instance_suffix(own) == group)


def unreported_owners(view: ClusterView, group: str, restored: Assignment | None) -> list[int]:
    """Return the lost nodes that may run the group, although `restored` names another one.

    An owner reports its assignment a moment after it has begun to start the group, and can be lost in between.
    """
    if group in view.assignments:
        return []  # the cache has the last readable assignment
    found = []
    for node, known in sorted(view.authority.members.items()):
        member, level = known.record, proof_level_on(view, group, node)
        is_lost = member.suspicion is not None if member.state == "up" else not meets_proof_level(member.proof, level)
        if is_lost and (restored is None or restored.owner != node):
            found.append(node)
    return found


def restored_assignment(view: ClusterView, group: str, wall_s: float) -> Assignment | None:
    """Return an assignment for the node that was the last to have the group; None if no node has had it.

    Every owner reports the number of its assignment, so only the node with the highest one can run the group. If that
    node is lost, the usual failover follows, with the proof that the group requires.
    """
    owners = [(status.number, node, status.incarnation) for node, status in view.group_statuses(group)]
    if (cached := view.assignments.get(group)) is not None:
        owners.append((cached.record.number, cached.record.owner, cached.record.incarnation))
    if not owners:
        return None
    _, owner, incarnation = max(owners)
    number = view.position.revision + 1  # it exceeds all earlier numbers, also those that nobody has reported
    return Assignment(group=group, owner=owner, incarnation=incarnation, number=number, cause="created", at_s=wall_s)
