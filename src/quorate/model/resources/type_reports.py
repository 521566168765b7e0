"""A node's status report on which resource types it can use."""

from __future__ import annotations

from quorate.model.base import Value


class ResourceTypesStatus(Value, frozen=True, kw_only=True):
    """A node's report of which resource types it cannot use, and which versions of custom types it has."""

    unusable: dict[str, str] = {}
    """The types that this node cannot use, each with the reason."""
    versions: dict[str, str] = {}
    """The code version of each usable custom type."""
    received: dict[str, str] = {}
    """The version of each registered type, as this node knew it when it made this report."""
    stop_timeouts_ms: dict[str, int] = {}
    """The default stop timeout of each OCF agent whose `stop` must run after its processes were killed."""
    found: dict[str, str] = {}
    """What OCF agents say about resources that run on this node although they should not, by the id of the resource."""
