"""API requests and responses for fault domains."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.fault_domains import FaultDomainKind


class NewFaultDomain(Value, frozen=True, kw_only=True):
    """The request to create a site, a rack or a chassis."""

    name: str
    """The name, unique among all fault domains."""
    kind: FaultDomainKind | None = None
    """If it is not given, the parent decides: a rack in a site, a chassis in a rack, and a site without a parent."""
    parent: str = ""
    """The name of the fault domain that contains the new one."""
    description: str = ""
    """Free text for administrators."""
    location: str = ""
    """Where the fault domain is, such as a room. Free text for administrators."""


class FaultDomainChange(Value, frozen=True, kw_only=True):
    """The request to rename, move or describe a fault domain. Fields that are not given stay unchanged."""

    name: str | None = None
    """The new name, unique among all fault domains."""
    parent: str | None = None
    """The name of the fault domain that will contain this one. Its nodes move with it."""
    description: str | None = None
    """Free text for administrators."""
    location: str | None = None
    """Where the fault domain is, such as a room. Free text for administrators."""


class FaultDomainView(Value, frozen=True, kw_only=True):
    """A fault domain: a site, a rack or a chassis."""

    name: str
    """The name, unique among all fault domains."""
    kind: FaultDomainKind
    """A site can contain racks, and a rack can contain chassis."""
    parent: str = ""
    """The name of the fault domain that contains this one. Empty if there is none."""
    description: str = ""
    """Free text for administrators."""
    location: str = ""
    """Where the fault domain is, such as a room. Free text for administrators."""
    nodes: tuple[str, ...] = ()
    """The nodes that are directly in this fault domain, and not in one of its children."""


class FaultDomainList(Value, frozen=True, kw_only=True):
    """All fault domains (sites, racks and chassis), with parents before their children."""

    domains: tuple[FaultDomainView, ...]
    """The complete tree. In a request, it replaces the current one, and nodes that it omits get no fault domain."""
