"""API requests and responses for the properties of the cluster and its objects."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness


class PropertyView(Value, frozen=True, kw_only=True):
    """Shows a property of an object: its value, and which values are allowed."""

    name: str
    alias: str = ""
    """The name that WSFC uses for this property."""
    value: PropertyValue
    effective: PropertyValue
    """The value that the cluster uses.

    If the object has no value of its own, the effective value comes from elsewhere.
    """
    source: str
    """Where the effective value comes from.

    `set` means that the value is set on this object. `shown` means that the property is read-only. The other sources
    are `default`, `type`, `cluster`, `profile`, `nodes` and `resources`.
    """
    kind: str
    unit: str = ""
    minimum: float | None = None
    maximum: float | None = None
    choices: tuple[str, ...] = ()
    default: PropertyValue = None
    read_only: bool = False
    description: str


class ObjectProperties(Value, frozen=True, kw_only=True):
    """Lists all properties of one object."""

    kind: str
    name: str
    """Empty if there is no object of this kind. The properties then have the values that a new object would have."""
    properties: tuple[PropertyView, ...]


class PropertyList(Value, frozen=True, kw_only=True):
    """Lists objects with all their properties."""

    as_of: Freshness
    objects: tuple[ObjectProperties, ...]


class ObjectPropertiesRequest(Value, frozen=True, kw_only=True):
    """The properties that the caller wants to set on one object.

    `name` is empty for the cluster. For a resource, `properties` can mix common and type-specific properties.
    """

    kind: str
    name: str = ""
    properties: dict[str, PropertyValue] = {}


class SetPropertiesRequest(Value, frozen=True, kw_only=True):
    """The request to set properties of several objects. Either all properties are set or none."""

    objects: tuple[ObjectPropertiesRequest, ...] = ()
