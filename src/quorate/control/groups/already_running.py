"""Refuse to create a resource, such as a virtual machine, that is already running on the wrong node.

Before a start, only the owner checks whether the resource runs, so the cluster would start a second copy. To prevent
this, all nodes are probed before the resource is created.
"""

from __future__ import annotations

from quorate.control.execution.group_state import get_group_assignment
from quorate.core.placement.choose import choose_node
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue
from quorate.model.problems import Problem, error
from quorate.model.resources.workload import GroupSpec
from quorate.model.text.formatting import join_names


class RunningProbeResult(LocalValue):
    """The nodes on which a new resource is already running, and the nodes that are up but did not respond."""

    found_on: tuple[str, ...] = ()
    unresponsive: tuple[str, ...] = ()


def already_running_problems(
    view: ClusterView, group: GroupSpec, owners: tuple[int, ...], running_on: RunningProbeResult
) -> list[Problem]:
    """Return a problem if a new resource may already run on a node other than the one that will start it.

    `running_on` is the result of probing the nodes. `owners` are the possible owners of the resource.
    """
    if running_on.unresponsive:
        return [error("may_run_already", nodes=join_names(running_on.unresponsive))]
    if not running_on.found_on or running_on.found_on == (_certain_owner(view, group, owners),):
        return []
    return [error("runs_already", where="possible_owners", nodes=join_names(running_on.found_on))]


def _certain_owner(view: ClusterView, group: GroupSpec, owners: tuple[int, ...]) -> str:
    assignment = get_group_assignment(view, group.id)
    node = assignment.owner if assignment is not None else next(iter(group.preferred_owners), 0)
    others = frozenset(view.nodes) - {node} if assignment is not None else frozenset[int]()
    best, _ = choose_node(view, group, "place", without=others, runs=True)
    stays = view.intent(group.id).move is None and (not owners or node in owners)
    return node_name(view, node) if stays and best is not None and best.node == node else ""
