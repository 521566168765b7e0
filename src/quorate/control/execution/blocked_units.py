"""Warn that a machine that leaves the cluster still cannot start cluster-managed units."""

from __future__ import annotations

from quorate.core.eligibility.unit_control import systemd_unit_names
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, warning
from quorate.model.text.formatting import join_names


def blocked_unit_warnings(view: ClusterView, machines: str) -> list[Problem]:
    """Return a warning that the cluster-managed systemd units cannot start on `machines` after they leave."""
    units = sorted(systemd_unit_names(known.record for known in view.stored_resources.values()))
    return [warning("units_stay_blocked", where="node", machines=machines, units=join_names(units))] if units else []
