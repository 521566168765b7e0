"""The built-in properties of clusters, nodes, groups, resources and networks, with their limits."""

from __future__ import annotations

from typing import Final

from quorate.model.common_properties.builders import PropertySchema
from quorate.model.common_properties.cluster import CLUSTER_PROPERTIES, CLUSTER_SCHEMA
from quorate.model.common_properties.groups import GROUP_PROPERTIES, GROUP_SCHEMA, GROUP_SET_SCHEMA
from quorate.model.common_properties.monitoring import ALERT_RECEIVER_SCHEMA, CHECK_SCHEMA, FENCE_DEVICE_SCHEMA
from quorate.model.common_properties.networks import (
    INTERFACE_PROPERTIES,
    INTERFACE_SCHEMA,
    NETWORK_PROPERTIES,
    NETWORK_SCHEMA,
)
from quorate.model.common_properties.nodes import NODE_PROPERTIES, NODE_SCHEMA
from quorate.model.common_properties.parsing import (
    find_common_property,
    parse_common_properties,
    to_property_values,
    to_record_fields,
)
from quorate.model.common_properties.resources import RESOURCE_PROPERTIES, RESOURCE_SCHEMA, RESOURCE_TYPE_SCHEMA

__all__ = [
    "ALERT_RECEIVER_SCHEMA",
    "CHECK_SCHEMA",
    "CLUSTER_PROPERTIES",
    "CLUSTER_SCHEMA",
    "FENCE_DEVICE_SCHEMA",
    "GROUP_PROPERTIES",
    "GROUP_SCHEMA",
    "GROUP_SET_SCHEMA",
    "INTERFACE_PROPERTIES",
    "INTERFACE_SCHEMA",
    "NETWORK_PROPERTIES",
    "NETWORK_SCHEMA",
    "NODE_PROPERTIES",
    "NODE_SCHEMA",
    "PROPERTY_SCHEMAS",
    "RESOURCE_PROPERTIES",
    "RESOURCE_SCHEMA",
    "RESOURCE_TYPE_SCHEMA",
    "PropertySchema",
    "find_common_property",
    "parse_common_properties",
    "to_property_values",
    "to_record_fields",
]  # fmt: skip

PROPERTY_SCHEMAS: Final[dict[str, PropertySchema]] = {
    kind.name: kind
    for kind in (
        CLUSTER_SCHEMA,
        NODE_SCHEMA,
        GROUP_SCHEMA,
        GROUP_SET_SCHEMA,
        RESOURCE_SCHEMA,
        RESOURCE_TYPE_SCHEMA,
        NETWORK_SCHEMA,
        INTERFACE_SCHEMA,
        CHECK_SCHEMA,
        FENCE_DEVICE_SCHEMA,
        ALERT_RECEIVER_SCHEMA,
    )
}
"""The built-in properties of each kind of cluster object, by the name of the kind."""
