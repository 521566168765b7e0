"""Tell people that a service keeps its data on one node, and what they can do about it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator

from quorate.core.placement.filters import allowed_nodes
from quorate.core.placement.local_state import StrandedState, describe_paths, stranded_state
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, error
from quorate.model.resources.local_state import StatePath, summarize_paths
from quorate.model.resources.workload import GroupSpec, ResourceSpec


def possible_owners(view: ClusterView, group: str) -> frozenset[int]:
    """Return the nodes that all resources of a group allow."""
    allowed = allowed_nodes(view.resources_of.get(group, {}))
    return frozenset(view.nodes) if allowed is None else allowed


def _disposable_setting(spec: ResourceSpec, paths: Iterable[StatePath]) -> str:
    named = (*spec.disposable_paths, *summarize_paths(one.path for one in paths))
    return shlex.quote(f"disposable_paths={','.join(named)}")


def refusal(view: ClusterView, spec: ResourceSpec, paths: tuple[StatePath, ...]) -> Problem:
    """Return the error that refuses a resource because it would keep its data in `paths` of its owner."""
    name, setting = view.full_name(spec), _disposable_setting(spec, paths)
    return error(
        "local_state_refused", where=f"resource.{name}", resource=name, paths=describe_paths(paths), setting=setting
    )


def _problem(view: ClusterView, group: GroupSpec, found: StrandedState) -> Problem:
    node, is_excluded = node_name(view, found.node), found.node in view.nodes.keys() - possible_owners(view, group.id)
    return error(
        "group_has_local_state",
        where=f"group.{group.name}",
        group=group.name,
        node=node,
        resource=view.full_name(found.resource),
        paths=describe_paths(found.paths),
        setting=_disposable_setting(found.resource, found.paths),
        steps=f"make {node} a possible owner again, and start the group there; or " if is_excluded else "",
    )


def group_state_problems(view: ClusterView, group: GroupSpec) -> Iterator[Problem]:
    """Yield an error for each resource whose data keep its group off other possible owners."""
    for found in stranded_state(view, group):
        if possible_owners(view, group.id) != {found.node}:
            yield _problem(view, group, found)


def local_state_problems(view: ClusterView) -> list[Problem]:
    """Return the errors about all groups that cannot leave the node with their data."""
    groups = {view.resources[own].record.group for own in view.local_state.keys() & view.resources.keys()}
    specs = sorted((view.groups[own].record for own in groups & view.groups.keys()), key=lambda one: one.name)
    return [problem for spec in specs for problem in group_state_problems(view, spec)]
