"""Handles node values: the values that a private property has on single nodes, such as `network@n2` (decision 0255).

They stand among the other properties of a resource. People name the node. The cluster database has its number instead,
so that a node can be renamed.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, TypeVar

AT: Final = "@"
V = TypeVar("V")


def property_of(key: str) -> str:
    """Return `network` for `network@n2`, and for `network`."""
    return key.partition(AT)[0]


def node_of(key: str) -> str:
    """Return `n2` for `network@n2`, and an empty text for `network`."""
    return key.partition(AT)[2]


def general_values(values: Mapping[str, V]) -> dict[str, V]:
    """Return the values for the nodes that have no values of their own."""
    return {key: value for key, value in values.items() if AT not in key}


def values_on(values: Mapping[str, V], node: str) -> dict[str, V]:
    """Return the values that a resource has on one node, under the plain names of the properties."""
    own = {property_of(key): value for key, value in values.items() if AT in key and node_of(key) == node}
    return general_values(values) | own


def with_nodes(values: Mapping[str, V], translate: Callable[[str], str | None]) -> dict[str, V]:
    """Return the values with another word for each node. If `translate` returns None, the value is left out."""
    made = general_values(values)
    for key, value in values.items():
        if AT in key and (node := translate(node_of(key))) is not None:
            made[f"{property_of(key)}{AT}{node}"] = value
    return made
