"""The preflight check: whether the nodes could run a resource that does not exist yet."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness
from quorate.schema.resources import NewResource


class ResourcePreflightRequest(Value, frozen=True, kw_only=True):
    """The request to check whether the possible owners could run a new resource."""

    type: str
    properties: dict[str, PropertyValue] = {}
    name: str = ""
    possible_owners: tuple[str, ...] = ()


class PreflightCheckView(Value, frozen=True, kw_only=True):
    """One prerequisite of the resource, and which nodes meet it."""

    code: str
    """A stable identifier, such as `program_installed`. The resource type chooses it."""
    property: str = ""
    """The property that names what the resource needs, or `type`."""
    passed: bool
    """True if no node has a fault."""
    passed_on: tuple[str, ...] = ()
    failed_on: tuple[str, ...] = ()
    """The nodes that found a fault. The fault can be in something that all nodes share, such as a network."""
    is_shared: bool = False
    """True if the check is about something that all nodes share, such as a network."""
    what: str
    """The result as a sentence."""


class ResourcePreflightResponse(Value, frozen=True, kw_only=True):
    """The results of the preflight check for a resource that does not exist yet."""

    as_of: Freshness
    checks: tuple[PreflightCheckView, ...] = ()
    unreachable: tuple[str, ...] = ()
    """The nodes that are up, but did not respond in time."""


def preflight_request(new: NewResource) -> ResourcePreflightRequest:
    """Build the preflight request for a new resource."""
    return ResourcePreflightRequest(
        type=new.type, properties=new.properties, name=new.name, possible_owners=new.possible_owners
    )
