"""Prepare and evaluate the preflight check in which each node tests a resource's new properties."""

from __future__ import annotations

from collections.abc import Mapping

from quorate.control.groups.resource_definition import merged_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, error, has_errors, warning
from quorate.model.resources.node_check import VALID_PROPERTIES_CHECK_CODE, PreflightResult
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import (
    Manifest,
    check_properties,
    parse_type_properties,
    resolve_properties,
)
from quorate.model.resources.workload import ResourceSpec
from quorate.model.text.formatting import join_names


def properties_for_preflight(
    manifest: Manifest, given: Mapping[str, PropertyValue], current: ResourceSpec | None
) -> dict[str, PropertyValue] | None:
    """Return the properties that the nodes should test: the current ones, updated with `given`, without secrets.

    Return None if there is nothing to test, because the merged properties are invalid or unchanged.
    """
    previous = current.properties if current is not None else {}
    secrets = {one.name for one in manifest.properties if one.secret}
    merged = merged_properties(manifest, previous, parse_type_properties(manifest, given))
    values = {name: value for name, value in merged.items() if name not in secrets}
    if (current is not None and values == previous) or has_errors(check_properties(manifest, values)):
        return None
    return resolve_properties(manifest, values)


def preflight_problems(
    view: ClusterView, manifest: Manifest, responses: Mapping[int, PreflightResult | None], *, is_new: bool
) -> list[Problem]:
    """Convert the nodes' preflight results for a resource's properties into problems.

    None in `responses` stands for a node that did not respond. For a new resource (`is_new`), such nodes are ignored,
    because the resource's first start reveals any fault anyway.
    """
    nodes_by_reason = dict[str, list[str]]()
    for node, response in responses.items():
        for check in response.checks if response is not None else ():
            if check.code == VALID_PROPERTIES_CHECK_CODE and not check.passed:
                nodes_by_reason.setdefault(check.reason, []).append(node_name(view, node))
    name, override = manifest.display_name, "--ignore-agent"
    problems = [
        error(
            "nodes_refuse_values", where="properties", override=override, type=name, nodes=join_names(nodes), reason=why
        )
        for why, nodes in nodes_by_reason.items()
    ]
    silent = [] if is_new else [node for node, answer in responses.items() if answer is None]
    if slow := [node_name(view, node) for node in silent if node in view.authority.up()]:
        problems.append(error("values_tried_too_slowly", where="properties", override=override, nodes=join_names(slow)))
    if down := [node_name(view, node) for node in silent if node not in view.authority.up()]:
        problems.append(warning("values_not_tried", where="properties", nodes=join_names(down)))
    return problems
