"""Defines the common properties of networks and network interfaces (behaviours 05 §6 and §7).

`NetworkSpec` has the types and defaults of these properties.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model.common_properties.defining import DESCRIPTION, ID, NAME, STATE, PropertyClass, property_of, shown
from quorate.model.topology import MAX_METRIC, NetworkSpec

settable: Final = partial(property_of, NetworkSpec)

# fmt: off
NETWORK_PROPERTIES: Final = (
    DESCRIPTION,
    settable("role", "Role", "who may use it: none (0), cluster (1), client (2), both (3)"),
    settable("metric", "Metric",
        "networks with a lower metric are used first; a value turns auto_metric off", 1, MAX_METRIC),
    settable("auto_metric", "AutoMetric", "the cluster chooses the metric"),
)
# fmt: on

INTERFACE_PROPERTIES: Final = (DESCRIPTION,)

NETWORK: Final = PropertyClass(
    "network",
    NETWORK_PROPERTIES,
    (
        ID,
        NAME,
        STATE,
        shown("address", "Address", "first subnet"),
        shown("address_mask", "AddressMask", "subnet mask of the first subnet"),
        shown("prefixes", "", "all subnets"),
        shown("ipv4_addresses", "IPv4Addresses", "IPv4 subnets"),
        shown("ipv4_prefix_lengths", "IPv4PrefixLengths", "prefix lengths of the IPv4 subnets"),
        shown("ipv6_addresses", "IPv6Addresses", "IPv6 subnets"),
        shown("ipv6_prefix_lengths", "IPv6PrefixLengths", "prefix lengths of the IPv6 subnets"),
        shown("characteristics", "Characteristics", "always 0: none is defined"),
        shown("flags", "Flags", "always 0: none is defined"),
    ),
)

INTERFACE: Final = PropertyClass(
    "interface",
    INTERFACE_PROPERTIES,
    (
        ID,
        shown("name", "Name", "derived from the names of the node and the network card"),
        STATE,
        shown("node", "Node", "node of the interface"),
        shown("network", "Network", "network of the interface"),
        shown("adapter", "Adapter", "network card"),
        shown("adapter_id", "AdapterId", "identifier that is derived from the hardware address"),
        shown("address", "Address", "address at which other nodes reach the interface"),
        shown("ipv4_addresses", "IPv4Addresses", "all IPv4 addresses"),
        shown("ipv6_addresses", "IPv6Addresses", "all IPv6 addresses"),
        shown(
            "dhcp_enabled", "DhcpEnabled", "always 0: the cluster does not know how the network card gets its address"
        ),
    ),
)
