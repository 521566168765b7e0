"""Per-node overrides of a resource's properties, such as `network@n2` (decision 0255).

They are stored among the resource's other properties. Users give the node's name, but the store has its number, so that
a node can be renamed.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, TypeVar

AT: Final = "@"
V = TypeVar("V")


def property_of(key: str) -> str:
    """Return the property name in a per-node override key: `network` for both `network@n2` and `network`."""
    return key.partition(AT)[0]


def node_of(key: str) -> str:
    """Return the node in a per-node override key: `n2` for `network@n2`, and "" for `network`."""
    return key.partition(AT)[2]


def general_values(values: Mapping[str, V]) -> dict[str, V]:
    """Return a resource's property values without the per-node overrides."""
    return {key: value for key, value in values.items() if AT not in key}


def values_on(values: Mapping[str, V], node: str) -> dict[str, V]:
    """Return a resource's effective property values on one node, with that node's overrides applied."""
    own = {property_of(key): value for key, value in values.items() if AT in key and node_of(key) == node}
    return general_values(values) | own


def translate_nodes(values: Mapping[str, V], translate: Callable[[str], str | None]) -> dict[str, V]:
    """Map the node in each `property@node` key through `translate`. Drop the overrides for which it returns None."""
    translated = general_values(values)
    for key, value in values.items():
        if AT in key and (node := translate(node_of(key))) is not None:
            translated[f"{property_of(key)}{AT}{node}"] = value
    return translated
