"""Which resource types provide a virtual IP, and which address that is on a node."""

from __future__ import annotations

import functools
import ipaddress
from typing import Final

from quorate.model.resources.node_overrides import effective_values, override_property_name
from quorate.model.resources.workload import ResourceSpec

VIRTUAL_IP_PROPERTIES: Final = {
    "ip_address": "address",
    "ocf:heartbeat:IPaddr": "ip",
    "ocf:heartbeat:IPaddr2": "ip",
    "ocf:heartbeat:IPv6addr": "ipv6addr",
}
"""The resource types that provide a virtual IP, each with the property that holds it."""


def virtual_ip(spec: ResourceSpec, node: int) -> str:
    """Return a resource's virtual IP on `node` in the form of `normal_address`, or "" if it provides none."""
    name = VIRTUAL_IP_PROPERTIES.get(spec.type)
    return normal_address(str(effective_values(spec.properties, str(node)).get(name, ""))) if name else ""


def virtual_ips(spec: ResourceSpec) -> tuple[str, ...]:
    """Return the virtual IPs that a resource has on any node, sorted."""
    name = VIRTUAL_IP_PROPERTIES.get(spec.type)
    values = (value for key, value in spec.properties.items() if override_property_name(key) == name)
    return tuple(sorted({normal_address(str(value)) for value in values} - {""}))


@functools.lru_cache(maxsize=4096)
def normal_address(text: str) -> str:
    """Return an IP address in its shortest form and without a prefix length, or "" if `text` is none."""
    try:
        return str(ipaddress.ip_interface(text).ip)
    except ValueError:
        return ""
