"""The name of a resource is unique only in its group. Elsewhere, `web/address` names the resource (decision 0245)."""

from __future__ import annotations


def full_name(group: str, resource: str) -> str:
    """Return the name of a resource with the name of its group."""
    return f"{group}/{resource}"
