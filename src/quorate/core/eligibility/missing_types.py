"""Check whether a node has the resource types that a group needs, and find version skew.

Different versions do not prevent a move, because a type is upgraded node by node.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.model.resources.workload import Reason, ResourceSpec


def possibly_missing_types(view: ClusterView, members: Iterable[ResourceSpec]) -> tuple[str, ...]:
    """Return the types of the resources `members` that are custom, or that some node has reported as unusable."""
    missing = {name for known in view.types.values() for name in known.record.unusable} | view.registered_types.keys()
    return tuple(spec.type for spec in members if spec.type in missing) if missing else ()


def missing_type_reason(view: ClusterView, node: int, types: Iterable[str]) -> Reason | None:
    """Return why `node` cannot use one of the resource `types`, or None if it has reported none as unusable."""
    unusable = resource_types_report(view, node).unusable
    return next(
        (Reason(code="type_missing", node=node, subject=one, detail=unusable[one]) for one in types if one in unusable),
        None,
    )


def unreported_type_reason(view: ClusterView, node: int, types: Iterable[str]) -> Reason | None:
    """Return a reason to reject `node` if it has not yet reported on one of the custom resource `types`; else None.

    Each node reports which types it can use shortly after it joins the cluster.
    """
    report = resource_types_report(view, node)
    for name in types:
        if name in view.registered_types and name not in report.received and name not in report.versions:
            return Reason(code="type_awaited", node=node, subject=name)
    return None


def resource_types_report(view: ClusterView, node: int) -> ResourceTypesStatus:
    """Return a node's last report on which resource types it can use."""
    known = view.types.get(node)
    return known.record if known is not None else ResourceTypesStatus()


def is_type_on_any_node(view: ClusterView, name: str) -> bool:
    """Return True if at least one node that is up can use this resource type."""
    return any(name in view.types[node].record.versions for node in view.types.keys() & view.authority.up())


def type_version_skew(view: ClusterView) -> dict[str, str]:
    """Map each resource type whose version differs between live nodes to a text such as `1 on n1; 2 on n2`."""
    found: dict[str, dict[str, list[str]]] = {}
    for node in sorted(view.types.keys() & view.authority.up() & view.nodes.keys()):
        for name, version in view.types[node].record.versions.items():
            found.setdefault(name, {}).setdefault(version, []).append(view.nodes[node].record.name)
    return {
        name: "; ".join(f"{version} on {', '.join(nodes)}" for version, nodes in versions.items())
        for name, versions in sorted(found.items())
        if len(versions) > 1
    }
