"""Show the properties of an object, each with its configured value, effective value and source.

Records do not say whether a value was set explicitly. So the source is inferred by comparing the value with the
built-in default and with the resource type's default.
"""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.common_properties import PROPERTY_SCHEMAS, to_property_values
from quorate.model.resources.properties import PropertyDefinition, PropertyValue
from quorate.schema.properties import ObjectProperties, PropertyView, ValueSource

EffectiveValues = dict[str, tuple[PropertyValue, ValueSource]]
"""Property values that an object inherits, as (value, source) by property name. The source is e.g. "cluster"."""


def object_properties(
    kind: str, name: str, record: Value | None, inherited: EffectiveValues, computed: dict[str, PropertyValue]
) -> ObjectProperties:
    """Return all properties of a cluster object, each with its value, effective value and source.

    `record` has the stored values, or is None to show the defaults. `inherited` maps a property to its effective value
    and source. `computed` has the values that do not come from `record`.
    """
    defined = PROPERTY_SCHEMAS[kind]
    made = []
    defaults = {definition.name: definition.default for definition in defined.settable}
    in_record = tuple(definition for definition in defined.settable if definition.name not in computed)
    values = (to_property_values(record, in_record) if record is not None else defaults) | computed
    for definition in defined.settable:
        value = values[definition.name]
        source: ValueSource = "default" if value == definition.default else "set"
        made.append(_view(definition, value, *inherited.get(definition.name, (value, source))))
    made += [_view(d, computed.get(d.name), computed.get(d.name), "shown") for d in defined.read_only]
    return ObjectProperties(kind=kind, name=name, properties=tuple(made))


def _view(
    definition: PropertyDefinition, value: PropertyValue, effective: PropertyValue, source: ValueSource
) -> PropertyView:
    return PropertyView(
        name=definition.name,
        alias=definition.reference_alias,
        value=value,
        effective=effective,
        source=source,
        kind=definition.kind.value,
        unit=definition.unit,
        minimum=definition.minimum,
        maximum=definition.maximum,
        choices=definition.choices,
        default=definition.default,
        read_only=definition.read_only,
        description=definition.words,
    )
