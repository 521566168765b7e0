"""Translate the nodes in node values between the names that people use and the numbers that are stored."""

from __future__ import annotations

from collections.abc import Mapping

from quorate.control.execution.lookup import find_node
from quorate.core.cluster_view import ClusterView
from quorate.model.problems import MAX_PROBLEMS, Problem, error
from quorate.model.resources.node_values import AT, node_of, property_of, with_nodes
from quorate.model.resources.properties import PropertyValue


def named_key(view: ClusterView, key: str) -> str:
    """Return `network@n2` for `network@2`. The number of a node that was removed stays."""
    number = node_of(key)
    known = view.nodes.get(int(number)) if number.isdecimal() else None
    return key if known is None else f"{property_of(key)}{AT}{known.record.name}"


def with_node_names(view: ClusterView, stored: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    """Return stored properties as people see them."""
    return {named_key(view, key): value for key, value in stored.items()}


def with_node_numbers(view: ClusterView, named: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    """Return properties as they are stored. Values of unknown nodes are left out."""
    return with_nodes(named, lambda name: str(node.node) if (node := find_node(view, name, [])) else None)


def with_known_nodes(
    view: ClusterView, given: Mapping[str, PropertyValue], problems: list[Problem]
) -> dict[str, PropertyValue]:
    """Return given properties with the exact name of each node. Add a problem for each unknown node."""
    made = dict[str, PropertyValue]()
    for key, value in given.items():
        where = f"properties.{key}"
        if AT in key and len(problems) <= MAX_PROBLEMS and (node := find_node(view, node_of(key), problems, where)):
            key = f"{property_of(key)}{AT}{node.name}"
        if key in made:
            problems.append(error("property_given_twice", where=where, property=key))
        made[key] = value
    return made
