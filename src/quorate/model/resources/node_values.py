"""Node values: per-node overrides of private properties, such as `network@n2` (decision 0255).

They are stored among a resource's other properties. Users give the node's name, but the store has its number, so that a
node can be renamed.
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
    """Return `n2` for `network@n2`, and "" for `network`."""
    return key.partition(AT)[2]


def general_values(values: Mapping[str, V]) -> dict[str, V]:
    """Return the values without per-node overrides."""
    return {key: value for key, value in values.items() if AT not in key}


def values_on(values: Mapping[str, V], node: str) -> dict[str, V]:
    """Return the values that a resource has on one node, under the plain names of the properties."""
    own = {property_of(key): value for key, value in values.items() if AT in key and node_of(key) == node}
    return general_values(values) | own


def translate_nodes(values: Mapping[str, V], translate: Callable[[str], str | None]) -> dict[str, V]:
    """Return the values with the node in each key translated. Drop those for which `translate` returns None."""
    translated = general_values(values)
    for key, value in values.items():
        if AT in key and (node := translate(node_of(key))) is not None:
            translated[f"{property_of(key)}{AT}{node}"] = value
    return translated
