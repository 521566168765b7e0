"""Decide if a node may run the systemd units of a group, by what all nodes report about these units (decision 0162)."""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.cluster_view import ClusterView
from quorate.model.resources.units import UnitState, unit_of
from quorate.model.resources.workload import Reason, ResourceSpec


def units_of(members: Iterable[ResourceSpec]) -> tuple[str, ...]:
    """Return the systemd units of these resources."""
    return tuple(unit for spec in members if (unit := unit_of(spec.type)))


def missing_unit(view: ClusterView, node: int, units: Iterable[str]) -> Reason | None:
    """Return a reason with the first unit that the node reports as missing. Return None if it reports none."""
    known = view.units.get(node)
    reported = known.record.units if known is not None else {}
    return next(
        (Reason(code="unit_missing", node=node, subject=u) for u in units if reported.get(u) == "missing"), None
    )


def uncontrolled_unit(view: ClusterView, owner: int, units: Iterable[str]) -> Reason | None:
    """Return a reason with the first unit that might still run outside of the cluster on a node that is up.

    Return None if the owner may start all units. On the owner itself, a unit may still run: its resource host then
    handles it as `already_running_action` says.
    """
    for unit in units:
        for node in sorted(view.authority.up()):
            state = unit_state(view, node, unit)
            if node == owner and state == "missing":
                return Reason(code="unit_missing", node=node, subject=unit)
            if state not in {"controlled", "running" if node == owner else "missing"}:
                return Reason(code="unit_not_controlled", node=node, subject=unit, detail=state or "not reported")
    return None


def unit_state(view: ClusterView, node: int, unit: str) -> UnitState | None:
    """Return what the present incarnation of a node reports about a unit. Return None before its report."""
    known, member = view.units.get(node), view.authority.members.get(node)
    if known is None or member is None or known.record.incarnation != member.record.incarnation:
        return None
    return known.record.units.get(unit)
