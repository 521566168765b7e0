"""Defines what each node reports about the resource types that resources of the cluster use (decision 0165)."""

from __future__ import annotations

from quorate.model.base import Value


class TypesFact(Value, frozen=True, kw_only=True):
    """The report of one node about resource types."""

    unusable: dict[str, str] = {}
    """The types that this node cannot use, each with the reason."""
    versions: dict[str, str] = {}
    """The version of the code of each other type that is not a part of Quorate."""
    found: dict[str, str] = {}
    """What OCF agents say about resources that run on this node although they should not, by the id of the resource."""
