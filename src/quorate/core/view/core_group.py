"""Find the virtual IPs and DNS names at which clients reach the cluster itself.

These are resources of the built-in core group. The cluster property `address` sets the main virtual IP.
"""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.workload import CORE_ADDRESS_RESOURCE_ID, CORE_GROUP_ID


def cluster_address(view: ClusterView) -> str:
    """Return the cluster's virtual IP (the cluster property `address`); an empty string if there is none."""
    known = view.resources.get(CORE_ADDRESS_RESOURCE_ID)
    return str(known.record.properties.get("address", "")) if known is not None else ""


def cluster_addresses(view: ClusterView) -> tuple[str, ...]:
    """Return all virtual IPs at which clients reach the cluster itself."""
    return _values(view, "ip_address", "address")


def cluster_dns_names(view: ClusterView) -> tuple[str, ...]:
    """Return all DNS names at which clients reach the cluster itself."""
    return _values(view, "network_name", "name")


def _values(view: ClusterView, type_name: str, property_name: str) -> tuple[str, ...]:
    members = sorted(view.resources_of.get(CORE_GROUP_ID, {}).values(), key=lambda spec: spec.id)
    found = (str(spec.properties.get(property_name, "")) for spec in members if spec.type == type_name)
    return tuple(dict.fromkeys(value for value in found if value))
