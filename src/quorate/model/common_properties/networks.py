"""The built-in properties of networks and network interfaces, based on `NetworkSpec`."""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model.cluster.topology import MAX_NETWORK_METRIC, NetworkSpec
from quorate.model.common_properties.builders import (
    DESCRIPTION_PROPERTY,
    ID_PROPERTY,
    NAME_PROPERTY,
    STATE_PROPERTY,
    PropertySchema,
    read_only_property,
    settable_property,
)

network_property: Final = partial(settable_property, NetworkSpec)

# fmt: off
NETWORK_PROPERTIES: Final = (
    DESCRIPTION_PROPERTY,
    network_property("role", "Role", "who may use it: none (0), cluster (1), client (2), both (3)"),
    network_property("metric", "Metric",
        "networks with a lower metric are used first; a value turns auto_metric off", 1, MAX_NETWORK_METRIC),
    network_property("auto_metric", "AutoMetric", "the cluster chooses the metric"),
)
# fmt: on

INTERFACE_PROPERTIES: Final = (DESCRIPTION_PROPERTY,)

NETWORK_SCHEMA: Final = PropertySchema(
    "network",
    NETWORK_PROPERTIES,
    (
        ID_PROPERTY,
        NAME_PROPERTY,
        STATE_PROPERTY,
        read_only_property("address", "Address", "first subnet"),
        read_only_property("address_mask", "AddressMask", "subnet mask of the first subnet"),
        read_only_property("prefixes", "", "all subnets"),
        read_only_property("ipv4_addresses", "IPv4Addresses", "IPv4 subnets"),
        read_only_property("ipv4_prefix_lengths", "IPv4PrefixLengths", "prefix lengths of the IPv4 subnets"),
        read_only_property("ipv6_addresses", "IPv6Addresses", "IPv6 subnets"),
        read_only_property("ipv6_prefix_lengths", "IPv6PrefixLengths", "prefix lengths of the IPv6 subnets"),
        read_only_property("characteristics", "Characteristics", "always 0: none is defined"),
        read_only_property("flags", "Flags", "always 0: none is defined"),
    ),
)

INTERFACE_SCHEMA: Final = PropertySchema(
    "interface",
    INTERFACE_PROPERTIES,
    (
        ID_PROPERTY,
        read_only_property("name", "Name", "derived from the names of the node and the network card"),
        STATE_PROPERTY,
        read_only_property("node", "Node", "node of the interface"),
        read_only_property("network", "Network", "network of the interface"),
        read_only_property("adapter", "Adapter", "network card"),
        read_only_property("adapter_id", "AdapterId", "identifier that is derived from the hardware address"),
        read_only_property("address", "Address", "address at which other nodes reach the interface"),
        read_only_property("ipv4_addresses", "IPv4Addresses", "all IPv4 addresses"),
        read_only_property("ipv6_addresses", "IPv6Addresses", "all IPv6 addresses"),
        read_only_property(
            "dhcp_enabled", "DhcpEnabled", "always 0: the cluster does not know how the network card gets its address"
        ),
    ),
)
