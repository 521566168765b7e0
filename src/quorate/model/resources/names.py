"""Qualified resource names, such as `web/address`. A plain name is unique only in its group."""

from __future__ import annotations


def full_name(group: str, resource: str) -> str:
    """Return the qualified name of a resource, `GROUP/NAME`."""
    return f"{group}/{resource}"
