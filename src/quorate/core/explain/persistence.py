"""Tell people that a Redis keeps its writes only in memory, although its data are meant to survive a power loss."""

from collections.abc import Iterable

from quorate.core.placement.local_state import has_disk, may_get_unknown_disk
from quorate.core.placement.readiness import current_result
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, error
from quorate.model.resources.workload import ResourceSpec
from quorate.model.text.formatting import join_names


def must_keep_data(view: ClusterView, spec: ResourceSpec) -> bool:
    """Return True if a resource has replicas or a disk for its data, and nobody has declared them disposable."""
    if spec.is_replicated:
        return not spec.disposable_data
    is_kept = not spec.disposable_paths and spec.group in view.groups
    return is_kept and (has_disk(view, spec) or may_get_unknown_disk(view, spec))


def persistence_problem(view: ClusterView, spec: ResourceSpec, nodes: Iterable[int]) -> Problem:
    """Return the error that the Redis of a resource has no append-only file on `nodes`."""
    name, names = view.full_name(spec), join_names([node_name(view, node) for node in sorted(nodes)])
    setting = "disposable_data=true" if spec.is_replicated else "disposable_paths=/"
    return error("redis_not_durable", where=f"resource.{name}", resource=name, nodes=names, setting=setting)


def persistence_problems(view: ClusterView) -> list[Problem]:
    """Return the errors about the existing resources, by the nodes' readiness checks."""
    nodes = dict[str, list[int]]()
    for node, known in view.readiness.items():
        for own, result in known.record.resources.items():
            if result.lacks_append_only_file and current_result(view, own, node) is not None:
                nodes.setdefault(own, []).append(node)
    specs = sorted((view.resources[own].record for own in nodes), key=view.full_name)
    return [persistence_problem(view, spec, nodes[spec.id]) for spec in specs if must_keep_data(view, spec)]
