"""The address ranges from which a default fabric prefix is chosen."""

from __future__ import annotations

from ipaddress import IPv4Network
from typing import Final

SHARED_ADDRESS_SPACE: Final = IPv4Network("100.64.0.0/10")
"""RFC 6598. LANs do not use it, but Tailscale claims all of it."""
FABRIC_RANGES: Final = (SHARED_ADDRESS_SPACE, IPv4Network("198.18.0.0/15"))
"""Best first. The second range is reserved for benchmarks (RFC 2544)."""
