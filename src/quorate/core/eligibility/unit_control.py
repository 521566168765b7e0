"""Decide from all nodes' reports whether a node may run a group's systemd units."""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.clones import instance_node
from quorate.model.resources.units import UnitState, unit_name_of_type
from quorate.model.resources.workload import Assignment, Reason, ResourceSpec


def systemd_unit_names(members: Iterable[ResourceSpec]) -> tuple[str, ...]:
    """Return the names of the systemd units that the resources `members` run."""
    return tuple(unit for spec in members if (unit := unit_name_of_type(spec.type)))


def missing_unit_reason(view: ClusterView, node: int, units: Iterable[str]) -> Reason | None:
    """Return a reason that names the first of the systemd `units` that is missing or unusable on `node`, or None."""
    known = view.units.get(node)
    unit = next((one for one in units if known is not None and known.record.units.get(one) == "missing"), None)
    if known is None or unit is None:
        return None
    if why := known.record.unusable.get(unit):
        return Reason(code="unit_unusable", node=node, subject=unit, detail=why)
    return Reason(code="unit_missing", node=node, subject=unit)


def kill_unsafe_reason(view: ClusterView, spec: ResourceSpec) -> str:
    """Return why killing a resource's systemd unit is not enough to stop it safely; empty if it is enough."""
    unit = unit_name_of_type(spec.type)
    reports = view.units.values() if unit else ()
    return next((why for known in reports if (why := known.record.needs_stop.get(unit))), "")


def uncontrolled_unit_reason(view: ClusterView, assignment: Assignment, units: Iterable[str]) -> Reason | None:
    """Return a reason if a live node could run one of the systemd `units` outside the cluster's control, or None.

    A unit that is already running on the group's owner does not count. For a clone instance, only the instance's own
    node is checked.
    """
    owner = assignment.owner
    for unit in units:
        for node in [owner] if instance_node(assignment.group) else sorted(view.authority.up()):
            state = unit_state(view, node, unit)
            if node == owner and state == "missing":
                return Reason(code="unit_missing", node=node, subject=unit)
            if state not in {"controlled", "running" if node == owner else "missing"}:
                return Reason(code="unit_not_controlled", node=node, subject=unit, detail=state or "not reported")
    return None


def unit_state(view: ClusterView, node: int, unit: str) -> UnitState | None:
    """Return the state of a systemd unit on a node; None if the node has not reported it since it last joined."""
    known, member = view.units.get(node), view.authority.members.get(node)
    if known is None or member is None or known.record.incarnation != member.record.incarnation:
        return None
    return known.record.units.get(unit)
