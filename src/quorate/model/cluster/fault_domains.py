"""Fault domains: sites, racks and chassis, whose nodes can fail together.

Each node's spec names the node's fault domains. The records in this module only add descriptions, and list fault
domains that have no nodes.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

FaultDomainKind = Literal["site", "rack", "chassis"]
FAULT_DOMAIN_KINDS: Final[tuple[FaultDomainKind, ...]] = ("site", "rack", "chassis")
"""The kinds of fault domains, the largest first. Each one can contain the next one."""


class FaultDomain(Value, frozen=True, kw_only=True):
    """A site, a rack or a chassis."""

    name: str
    kind: FaultDomainKind
    parent: str = ""
    """The name of the fault domain that contains this one. Empty for a site, and for a rack without a site."""
    description: str = ""
    location: str = ""
    """The physical location, such as an address or a room number."""


class FaultDomainTree(Value, frozen=True, kw_only=True):
    """The fault domains that administrators have created or described."""

    domains: dict[str, FaultDomain] = {}
    """The fault domains by their names in lower case."""
