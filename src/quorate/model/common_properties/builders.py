"""Helpers for defining the built-in ("common") properties of cluster objects."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal, get_args, get_origin

from quorate.model.base import LocalValue, Value, field_types_and_defaults
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import (
    PropertyApplyMode,
    PropertyDefinition,
    PropertyForm,
    PropertyKind,
    PropertyValue,
)
from quorate.model.resources.resource_type import UINT32_MAX


class PropertySchema(LocalValue):
    """The settable and read-only properties of one kind of cluster object, such as a node or a group.

    The names in `settable` are field names of the object's record. `read_only` values are derived from other records.
    """

    name: str
    settable: tuple[PropertyDefinition, ...]
    read_only: tuple[PropertyDefinition, ...] = ()

    def limits(self, name: str) -> tuple[int, int]:
        """Return the minimum and the maximum of a settable number."""
        (found,) = (one for one in self.settable if one.name == name)
        return int(found.minimum or 0), int(found.maximum or 0)


def settable_property(
    record: type[Value],
    name: str,
    alias: str,
    description: str,
    low: int | None = None,
    high: int | None = None,
    unit: str = "",
    *,
    form: PropertyForm = PropertyForm.ANY,
    path_use: PathUse | None = None,
    set_by_type: bool = False,
    named: Mapping[int, str] | None = None,
) -> PropertyDefinition:
    """Define a settable property, with the type and default of the field `name` in the class `record`.

    If `set_by_type` is True, each resource type sets its own default. `alias` is the property's name in Windows Server
    Failover Clustering (WSFC).
    """
    annotation, field = field_types_and_defaults(record)[name]
    kind, default = _kind_and_default(field)
    return PropertyDefinition(
        name=name,
        reference_alias=alias,
        kind=kind,
        words=description,
        minimum=low,
        maximum=high,
        choices=get_args(annotation) if get_origin(annotation) is Literal else (),
        default=None if set_by_type else default,
        unit=unit,
        form=PropertyForm.QUANTITY if isinstance(field, dict) else form,
        path_use=path_use,
        named_numbers=tuple((named or {}).items()),
    )


def _kind_and_default(field: object) -> tuple[PropertyKind, PropertyValue]:
    match field:
        case None:
            return PropertyKind.INTEGER, UINT32_MAX
        case bool():
            return PropertyKind.BOOLEAN, field
        case int():
            return PropertyKind.INTEGER, field
        case float():
            return PropertyKind.NUMBER, field
        case str():
            return PropertyKind.STRING, field
        case _:
            return PropertyKind.STRINGS, []


def read_only_property(name: str, alias: str, description: str) -> PropertyDefinition:
    """Return the definition of a read-only property."""
    return PropertyDefinition(
        name=name,
        reference_alias=alias,
        kind=PropertyKind.STRING,
        words=description,
        read_only=True,
        takes_effect=PropertyApplyMode.AT_ONCE,
    )


DESCRIPTION_PROPERTY: Final = PropertyDefinition(
    name="description", reference_alias="Description", kind=PropertyKind.STRING, words="a comment", default=""
)
ID_PROPERTY: Final = read_only_property("id", "Id", "identifier that never changes")
NAME_PROPERTY: Final = read_only_property("name", "Name", "to change it, use the command rename")
STATE_PROPERTY: Final = read_only_property("state", "State", "current state")
