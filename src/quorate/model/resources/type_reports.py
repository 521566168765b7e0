"""Defines what each node reports about the resource types that are registered or in use (decisions 0165, 0231)."""

from __future__ import annotations

from quorate.model.base import Value


class TypesStatus(Value, frozen=True, kw_only=True):
    """The report of one node about resource types."""

    unusable: dict[str, str] = {}
    """The types that this node cannot use, each with the reason."""
    versions: dict[str, str] = {}
    """The version of the code of each other type that is not a part of Quorate."""
    received: dict[str, str] = {}
    """The version of each registered type, as this node knew it when it made this report."""
    found: dict[str, str] = {}
    """What OCF agents say about resources that run on this node although they should not, by the id of the resource."""
