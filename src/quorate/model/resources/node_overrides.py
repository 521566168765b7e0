"""Per-node overrides of a resource's properties: `network@n2` sets `network` on node n2.

Overrides are stored with the resource's other properties. The stored key has the node's number instead of its name, so
that the node can be renamed.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

OVERRIDE_SEPARATOR: Final = "@"


def override_property_name(key: str) -> str:
    """Return the property name in a per-node override key: `network` for both `network@n2` and `network`."""
    return key.partition(OVERRIDE_SEPARATOR)[0]


def override_node(key: str) -> str:
    """Return the node in a per-node override key: `n2` for `network@n2`, and "" for `network`."""
    return key.partition(OVERRIDE_SEPARATOR)[2]


def without_overrides[V](values: Mapping[str, V]) -> dict[str, V]:
    """Return a resource's property values without the per-node overrides."""
    return {key: value for key, value in values.items() if OVERRIDE_SEPARATOR not in key}


def effective_values[V](values: Mapping[str, V], node: str) -> dict[str, V]:
    """Return a resource's effective property values on one node, with that node's overrides applied."""
    own = {
        override_property_name(key): value
        for key, value in values.items()
        if OVERRIDE_SEPARATOR in key and override_node(key) == node
    }
    return without_overrides(values) | own


def map_override_nodes[V](values: Mapping[str, V], translate: Callable[[str], str | None]) -> dict[str, V]:
    """Map the node in each `property@node` key through `translate`. Drop the overrides for which it returns None."""
    translated = without_overrides(values)
    for key, value in values.items():
        if OVERRIDE_SEPARATOR in key and (node := translate(override_node(key))) is not None:
            translated[f"{override_property_name(key)}{OVERRIDE_SEPARATOR}{node}"] = value
    return translated
