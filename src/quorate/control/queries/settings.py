"""Format the properties of an object for display: with units, and only those that are not the default."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from quorate.model.resources.properties import PropertyDefinition, PropertyValue, format_property_value
from quorate.schema.objects import SettingView


def view_settings(
    definitions: Iterable[PropertyDefinition],
    values: Mapping[str, PropertyValue],
    defaults: Mapping[str, PropertyValue] | None = None,
    *,
    with_defaults: bool,
) -> tuple[SettingView, ...]:
    """Format an object's non-default properties for display, or all of them if `with_defaults` is set.

    `defaults` overrides the default values in `definitions`.
    """
    return tuple(
        SettingView(name=one.name, value=format_property_value(one, value))
        for one in definitions
        if (value := values.get(one.name, one.default)) != (defaults or {}).get(one.name, one.default) or with_defaults
    )
