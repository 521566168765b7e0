"""Keep a group out of all decisions while a record about it cannot be decoded.

The cache lacks such a record, or has an older value. A transaction that guards it would never commit, and would take
the decisions about other groups with it. Overwriting it is no remedy: it may say that the group runs somewhere.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.failover.decision import DecisionResult
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import Reason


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
