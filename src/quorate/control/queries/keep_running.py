"""Report the problems of a cluster whose nodes keep running without a majority (decisions 0470 and 0471)."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.rules.keep_running import fencing_gaps
from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.targets import active_power_off_test, fence_history, fence_levels
from quorate.core.membership.keep_running import relies_on_fencing, unproven_levels
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, Severity, error, warning


def keep_running_problems(view: ClusterView, wall_s: float) -> Iterator[Problem]:
    """Yield the nodes that wait for fencing, the power-off tests, and the devices that cannot be relied on."""
    if in_maintenance := is_keep_running_maintenance(view, wall_s):
        yield warning("keep_running_maintenance", where="cluster")
    awaiting = view.authority.awaiting_fencing()
    for node in sorted(view.nodes):
        name, test = node_name(view, node), fence_history(view, node).test
        if active_power_off_test(view, node, wall_s):
            yield warning("power_off_test_running", where=f"node.{name}", node=name)
        elif node in awaiting:
            why = "the maintenance suspends fencing" if in_maintenance else _why_not_fenced(view, node)
            yield error("node_awaits_fencing", where=f"node.{name}", node=name, why=why)
        elif test is not None and test.state == "failed" and unproven_levels(view, node):
            yield warning("power_off_test_failed", where=f"node.{name}", node=name, why=test.problem)
    if relies_on_fencing(view):
        yield from fencing_gaps(view, Severity.WARNING)


def _why_not_fenced(view: ClusterView, node: int) -> str:
    if not fence_levels(view, node):
        return "it has no fence device that has passed a power-off test"
    last = fence_history(view, node).attempts[-1:]
    if last and not last[0].succeeded:
        return f"the last call of {last[0].device} has failed ({last[0].detail})"
    return "no fence device has confirmed that yet"
