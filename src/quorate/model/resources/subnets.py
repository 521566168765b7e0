"""Detect the reserved addresses of a subnet."""

from __future__ import annotations

import ipaddress


def describe_reserved_address(address: str, subnet: str) -> str:
    """Describe an address if it is its subnet's network or broadcast address; otherwise return "".

    `subnet` is any address in the subnet, with a prefix length or mask. Invalid input also gives "".
    """
    try:
        own, network = ipaddress.ip_address(address), ipaddress.ip_network(subnet, strict=False)
    except ValueError:
        return ""
    if network.num_addresses <= 2:
        return ""
    if own == network.network_address:
        return f"the network address of {network}"
    return f"the broadcast address of {network}" if own.version == 4 and own == network.broadcast_address else ""
