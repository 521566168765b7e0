"""Move a group to the node whose existing data an administrator has chosen to adopt (decision 0250)."""

from __future__ import annotations

from quorate.core.failover.decision import DecisionResult, assignment_result, stop_assignment
from quorate.core.failover.replica_reports import replicated_resource
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.state import PlacementState
from quorate.core.view.decision_time import DecisionTime
from quorate.model.resources.workload import Assignment, GroupSpec, Reason


def move_to_adopted_data(
    placement_state: PlacementState, group: GroupSpec, current: Assignment, decision_time: DecisionTime
) -> DecisionResult | None:
    """Move a group to the node whose existing data an administrator chose to adopt, once that node is ready.

    Return None if no adoption affects the group.
    """
    spec = replicated_resource(placement_state.view, group.id)
    known = placement_state.view.replication.get(spec.id) if spec is not None else None
    if (
        spec is None
        or known is None
        or (known.record.adoption is None and current.owner not in known.record.incomplete)
    ):
        return None
    node = known.record.durability[-1].primary
    if known.record.adoption is not None:
        return DecisionResult(waits=(Reason(code="data_not_adopted", node=node, subject=spec.name),))
    why = Reason(code="data_adopted", node=node, subject=spec.name)
    against = (
        Reason(code="locked_from_moving")
        if group.locked_from_moving
        else placement_violation(placement_state, group, node)
    )
    if against is not None:
        return DecisionResult(waits=(why, against))
    return assignment_result(stop_assignment(current, node, "data_found", (why,), decision_time), current.owner, node)
