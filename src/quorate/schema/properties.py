"""API requests and responses for the properties of the cluster and its objects."""

from __future__ import annotations

from typing import Annotated, Literal, TypeAlias

from quorate.model.base import Value
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.model.formats import one_of
from quorate.model.resources.properties import PropertyKind, PropertyValue
from quorate.schema.objects import Freshness

ValueSource = Literal["set", "shown", "default", "type", "cluster", "profile", "nodes", "resources"]
PropertyKindName: TypeAlias = Annotated[str, one_of(*(kind.value for kind in PropertyKind))]
ObjectKindName: TypeAlias = Annotated[str, one_of(*PROPERTY_SCHEMAS)]


class PropertyView(Value, frozen=True, kw_only=True):
    """Shows a property of an object: its value, and which values are allowed."""

    name: str
    """The name with which requests and configuration files set the property."""
    alias: str = ""
    """The name that WSFC uses for this property."""
    value: PropertyValue
    """The object's own value. It can stand for an inherited one, which `effective` then shows."""
    effective: PropertyValue
    """The value that the cluster uses.

    If the object has no value of its own, the effective value comes from elsewhere.
    """
    source: ValueSource
    """Where the effective value comes from.

    `set` means that the value is set on this object. `shown` means that the property is read-only. The other sources
    are `default`, `type`, `cluster`, `profile`, `nodes` and `resources`.
    """
    kind: PropertyKindName
    """The JSON type of the value. `strings` is a list."""
    unit: str = ""
    """The unit of a number, such as `ms`. Empty if it has none."""
    minimum: float | None = None
    """The lowest allowed number. None if there is no limit."""
    maximum: float | None = None
    """The highest allowed number. None if there is no limit."""
    choices: tuple[str, ...] = ()
    """The allowed values. Empty if the property is not limited to a list."""
    default: PropertyValue = None
    """The value that a new object has."""
    read_only: bool = False
    """True if the property cannot be set."""
    description: str
    """What the property means, as a short phrase."""


class ObjectProperties(Value, frozen=True, kw_only=True):
    """Lists all properties of one object."""

    kind: ObjectKindName
    """The kind of the object. `set` is a group set, and `type` is a resource type."""
    name: str
    """The name of the object. Empty if there is no object of this kind: the properties then have their defaults."""
    properties: tuple[PropertyView, ...]
    """The settable properties, followed by the read-only ones."""


class PropertyList(Value, frozen=True, kw_only=True):
    """Lists objects with all their properties."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    objects: tuple[ObjectProperties, ...]
    """The objects that the parameters `kind` and `object` select. Without them, all objects."""


class ObjectPropertiesRequest(Value, frozen=True, kw_only=True):
    """The properties that the caller wants to set on one object."""

    kind: ObjectKindName
    """The kind of the object. `set` is a group set, and `type` is a resource type."""
    name: str = ""
    """The name of the object. Empty for the cluster."""
    properties: dict[str, PropertyValue] = {}
    """The new values by name. None resets a property. For a resource, common and type-specific ones can be mixed."""


class SetPropertiesRequest(Value, frozen=True, kw_only=True):
    """The request to set properties of several objects. Either all properties are set or none."""

    objects: tuple[ObjectPropertiesRequest, ...] = ()
    """The objects to change, each with its new values."""
