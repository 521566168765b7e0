"""The built-in properties of clusters, nodes, groups, resources and networks, with their limits (behaviours 05)."""

from __future__ import annotations

from typing import Final

from quorate.model.common_properties.builders import PropertyClass
from quorate.model.common_properties.cluster import CLUSTER, CLUSTER_PROPERTIES
from quorate.model.common_properties.groups import GROUP, GROUP_PROPERTIES, SET
from quorate.model.common_properties.networks import INTERFACE, INTERFACE_PROPERTIES, NETWORK, NETWORK_PROPERTIES
from quorate.model.common_properties.nodes import NODE, NODE_PROPERTIES
from quorate.model.common_properties.parsing import fields_of, find_common, parse_common, record_problems, values_of
from quorate.model.common_properties.resources import RESOURCE, RESOURCE_PROPERTIES, RESOURCE_TYPE

__all__ = [
    "CLASSES", "CLUSTER", "CLUSTER_PROPERTIES", "GROUP", "GROUP_PROPERTIES", "INTERFACE", "INTERFACE_PROPERTIES",
    "NETWORK", "NETWORK_PROPERTIES", "NODE", "NODE_PROPERTIES", "RESOURCE", "RESOURCE_PROPERTIES", "RESOURCE_TYPE",
    "SET", "PropertyClass", "fields_of", "find_common", "parse_common", "record_problems", "values_of",
]  # fmt: skip

CLASSES: Final[dict[str, PropertyClass]] = {
    kind.name: kind for kind in (CLUSTER, NODE, GROUP, SET, RESOURCE, RESOURCE_TYPE, NETWORK, INTERFACE)
}
"""The built-in properties of each kind of cluster object, by the name of the kind."""
