"""Convert per-node property keys between the displayed form, `network@n2`, and the stored form, `network@2`."""

from __future__ import annotations

from collections.abc import Mapping

from quorate.control.execution.lookup import find_node
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, error
from quorate.model.resources.node_overrides import (
    OVERRIDE_SEPARATOR,
    map_override_nodes,
    override_node,
    override_property_name,
)
from quorate.model.resources.properties import PropertyValue


def key_with_node_name(view: ClusterView, key: str) -> str:
    """Replace the node number in a per-node property key by the node's name: `network@2` becomes `network@n2`.

    The key is returned unchanged if there is no such node.
    """
    number = override_node(key)
    known = view.nodes.get(int(number)) if number.isdecimal() else None
    return key if known is None else f"{override_property_name(key)}{OVERRIDE_SEPARATOR}{known.record.name}"


def with_node_names(view: ClusterView, stored: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    """Return stored properties with node names instead of node numbers in their keys."""
    return {key_with_node_name(view, key): value for key, value in stored.items()}


def with_node_numbers(view: ClusterView, named: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    """Return properties with node numbers instead of node names in their keys. Omit values for unknown nodes."""
    return map_override_nodes(named, lambda name: str(node.node) if (node := find_node(view, name, [])) else None)


def with_canonical_node_names(
    view: ClusterView, given: Mapping[str, PropertyValue], problems: list[Problem]
) -> dict[str, PropertyValue]:
    """Return properties with the canonical name of each node in their keys. Add a problem for each unknown node."""
    made = dict[str, PropertyValue]()
    for key, value in given.items():
        where = f"properties.{key}"
        if (
            OVERRIDE_SEPARATOR in key
            and len(problems) <= MAX_REPORTED_PROBLEMS
            and (node := find_node(view, override_node(key), problems, where))
        ):
            key = f"{override_property_name(key)}{OVERRIDE_SEPARATOR}{node.name}"
        if key in made:
            problems.append(error("property_given_twice", where=where, property=key))
        made[key] = value
    return made
