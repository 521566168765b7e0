"""Report the problems of a cluster whose nodes keep running without a majority."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.rules.keep_running import fencing_gaps
from quorate.core.explain.keep_running import why_not_fenced
from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.targets import active_power_off_test, fence_history
from quorate.core.membership.keep_running import relies_on_fencing, unproven_levels
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, Severity, error, warning


def keep_running_problems(view: ClusterView, wall_s: float) -> Iterator[Problem]:
    """Yield the nodes that wait for fencing, the power-off tests, and the devices that cannot be relied on."""
    if is_keep_running_maintenance(view, wall_s):
        yield warning("keep_running_maintenance", where="cluster")
    awaiting = view.authority.awaiting_fencing()
    for node in sorted(view.nodes):
        name, test = node_name(view, node), fence_history(view, node).test
        if active_power_off_test(view, node, wall_s):
            yield warning("power_off_test_running", where=f"node.{name}", node=name)
        elif node in awaiting:
            why = why_not_fenced(view, node, wall_s)
            if any(known.record.owner == node for known in view.assignments.values()):
                yield error("node_awaits_fencing", where=f"node.{name}", node=name, why=why)
            else:
                yield error("idle_node_awaits_fencing", where=f"node.{name}", node=name, why=why)
        elif test is not None and test.state == "failed" and unproven_levels(view, node):
            yield warning("power_off_test_failed", where=f"node.{name}", node=name, why=test.problem)
    if relies_on_fencing(view):
        yield from fencing_gaps(view, Severity.WARNING)
