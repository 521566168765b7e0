"""Warn that systemd units managed by the cluster stay blocked on a machine that leaves it (decision 0207)."""

from __future__ import annotations

from quorate.core.eligibility.unit_control import units_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, warning
from quorate.model.text.formatting import join_names


def blocked_unit_warnings(view: ClusterView, machines: str) -> list[Problem]:
    """Warn that the cluster's systemd units, if any, stay blocked from starting on `machines`, which are leaving."""
    units = sorted(units_of(known.record for known in view.stored_resources.values()))
    return [warning("units_stay_blocked", where="node", machines=machines, units=join_names(units))] if units else []
