"""The rule that a cluster relies on fencing only while each node has proven fence devices."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.rules.base import Plan
from quorate.core.fencing.targets import proven_levels, untested_devices
from quorate.core.membership.keep_running import relies_on_fencing, unproven_levels
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.problems import Problem, Severity, error


def fencing_gaps(view: ClusterView, severity: Severity = Severity.ERROR) -> list[Problem]:
    """Return a problem for each node without a fence device, and for each level that lacks its power-off test."""
    found = list[Problem]()
    for node in sorted(view.nodes):
        name, unproven = node_name(view, node), unproven_levels(view, node)
        devices = [level[0] for level in unproven] + untested_devices(view, node)
        if not (devices or proven_levels(view, node)):
            found.append(error("node_without_fence_device", where=f"node.{name}", node=name))
        found += (error("fence_device_unproven", where=f"node.{name}", device=one.name, node=name) for one in devices)
    return [replace(problem, severity=severity) for problem in found]


def device_change_problems(plan: Plan, before: FenceDevice | None) -> Iterator[Problem]:
    """Refuse to take a node's last device while the cluster relies on it. Warn if a change needs a new test."""
    if not (relies_on_fencing(plan.view) and relies_on_fencing(plan.wanted)):
        return
    covered = {plug for known in plan.wanted.fence_devices.values() for plug in known.record.plugs}
    for node in sorted(map(int, before.plugs.keys() - covered)) if before is not None else ():
        if node in plan.wanted.nodes:
            yield error("last_fence_device", where="plugs", node=node_name(plan.view, node))
    known = fencing_gaps(plan.view, Severity.WARNING)
    gaps = fencing_gaps(plan.wanted, Severity.WARNING)
    yield from (one for one in gaps if one not in known and one.code == "fence_device_unproven")
