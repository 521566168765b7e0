"""The preflight check: whether the nodes could run a resource that does not exist yet."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness
from quorate.schema.resources import NewResource


class ResourcePreflightRequest(Value, frozen=True, kw_only=True):
    """The request to check whether the possible owners could run a new resource."""

    type: str
    """The name of the resource type, such as `ip_address` or `systemd:nginx`."""
    properties: dict[str, PropertyValue] = {}
    """The type-specific properties that the resource would have. The others get their defaults."""
    name: str = ""
    """The name that the resource would have. It may be empty."""
    possible_owners: tuple[str, ...] = ()
    """The names of the nodes to check. Empty means all nodes that are up."""


class PreflightCheckView(Value, frozen=True, kw_only=True):
    """One prerequisite of the resource, and which nodes meet it."""

    code: str
    """A stable identifier, such as `program_installed`. The resource type chooses it."""
    property: str = ""
    """The property that names what the resource needs, or `type`."""
    passed: bool
    """True if no node has a fault."""
    passed_on: tuple[str, ...] = ()
    """The names of the nodes that meet the prerequisite."""
    failed_on: tuple[str, ...] = ()
    """The nodes that found a fault. The fault can be in something that all nodes share, such as a network."""
    is_shared: bool = False
    """True if the check is about something that all nodes share, such as a network."""
    what: str
    """The result as a sentence."""


class ResourcePreflightResponse(Value, frozen=True, kw_only=True):
    """The results of the preflight check for a resource that does not exist yet."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    checks: tuple[PreflightCheckView, ...] = ()
    """One entry for each thing that the resource needs, such as a program or a free address."""
    unreachable: tuple[str, ...] = ()
    """The nodes that are up, but did not respond in time."""


def preflight_request(new: NewResource) -> ResourcePreflightRequest:
    """Build the preflight request for a new resource."""
    return ResourcePreflightRequest(
        type=new.type, properties=new.properties, name=new.name, possible_owners=new.possible_owners
    )
