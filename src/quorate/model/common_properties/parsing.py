"""Look up and validate the built-in properties of cluster objects, such as nodes and groups.

This module also converts property values to and from the fields of stored records.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from quorate.model.base import Value
from quorate.model.common_properties.builders import PropertySchema
from quorate.model.problems import Problem, error, quote_name, suggest_name
from quorate.model.resources.properties import (
    PropertyDefinition,
    PropertyForm,
    PropertyKind,
    PropertyValue,
    check_property_count,
    check_property_value,
    parse_property_value,
)
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.text.scalars import guess_scalar, parse_number, scalar_text

_WITH_MAINTENANCE = ("cluster", "node", "group", "resource")


def find_common_property(definitions: tuple[PropertyDefinition, ...], name: str) -> PropertyDefinition | None:
    """Find a property by its name or its Windows failover cluster alias, ignoring case and treating `-` as `_`."""
    folded = name.casefold().replace("-", "_")
    return next((d for d in definitions if folded in (d.name, d.reference_alias.casefold()) and folded), None)


def parse_common_properties(
    kind: PropertySchema, given: Mapping[str, PropertyValue], where: str
) -> tuple[dict[str, PropertyValue], list[Problem]]:
    """Validate user-supplied property values. Return the valid ones by canonical name, and all problems.

    None selects a property's default. An enum value may be a name, or the number that Windows Server Failover
    Clustering uses.
    """
    if too_many := check_property_count(given, len(kind.settable), kind.name, where):
        return {}, [too_many]
    values: dict[str, PropertyValue] = {}
    problems, seen = list[Problem](), dict[str, str]()
    for name, value in given.items():
        definition = find_common_property(kind.settable, name)
        if definition is None:
            problems.append(_not_settable(kind, name, f"{where}.{name}"))
        elif seen.setdefault(definition.name, name) != name:
            problems.append(error("property_given_twice", where=f"{where}.{name}", property=definition.name))
        elif value is None and definition.required:
            place, example = f"{where}.{name}", definition.example
            problems.append(
                error("setting_required", where=place, property=name, words=definition.words, example=example)
            )
        elif value is None:
            values[definition.name] = definition.default
        elif faults := check_property_value(definition, new := _normalize_value(definition, value), f"{where}.{name}"):
            problems += faults
        else:
            values[definition.name] = new
    return values, problems


def _normalize_value(definition: PropertyDefinition, value: PropertyValue) -> PropertyValue:
    """Convert a Windows failover cluster enum number to its name, or parse an amount such as `5s`."""
    numbers = {str(number): choice for number, choice in enumerate(definition.choices) if definition.reference_alias}
    return numbers.get(str(value), parse_property_value(definition, value))


def _not_settable(kind: PropertySchema, name: str, where: str) -> Problem:
    shown = find_common_property(kind.read_only, name)
    if shown is not None:
        return error("property_read_only", where=where, property=shown.name, words=shown.words)
    similar = suggest_name(name, [d.name for d in kind.settable])
    if name.casefold().replace("-", "_") in {"maintenance", "maintenance_mode"} and kind.name in _WITH_MAINTENANCE:
        similar = f"the command quorate {kind.name} maintenance"
    return error("property_unknown", where=where, similar=similar, property=quote_name(name), kind=kind.name)


def to_record_fields(kind: PropertySchema, values: Mapping[str, PropertyValue]) -> dict[str, Any]:
    """Convert validated values, keyed by their canonical names, to record fields."""
    definitions = {d.name: d for d in kind.settable}
    return {name: _as_field(definitions[name], value) for name, value in values.items()}


def to_property_values(record: Value, definitions: tuple[PropertyDefinition, ...]) -> dict[str, PropertyValue]:
    """Return a record's property values in user-facing form."""
    return {d.name: _as_value(d, getattr(record, d.name)) for d in definitions}


def _as_field(definition: PropertyDefinition, value: PropertyValue) -> object:
    if definition.default == UINT32_MAX and value == UINT32_MAX:
        return None
    if not isinstance(value, list):
        return value
    if definition.form is not PropertyForm.QUANTITY:
        return tuple(dict.fromkeys(str(entry) for entry in value))
    parts = [str(entry).partition("=") for entry in value]
    return {name.strip(): int(amount) for name, _, amount in parts}


def _as_value(definition: PropertyDefinition, field: Any) -> PropertyValue:  # noqa: ANN401 - of any record
    match field:
        case None:
            return definition.default
        case dict():
            return [f"{name}={amount}" for name, amount in sorted(field.items())]
        case tuple():
            return list(field)
        case _:
            return field  # type: ignore[no-any-return]


_NUMBER = re.compile(r"-?\d+(\.\d+)?")
_BOOLEANS = dict.fromkeys(("true", "yes", "on", "1"), True) | dict.fromkeys(("false", "no", "off", "0"), False)


def value_from_text(definition: PropertyDefinition | None, text: str) -> PropertyValue:
    """Convert a value from a command line to the type of its property. "" becomes None; an invalid one stays text."""
    if text == "":
        return None
    if definition is None:
        return guess_scalar(text)
    match definition.kind:
        case PropertyKind.STRING:
            return text
        case PropertyKind.STRINGS:
            return [*split_list(text)]
        case PropertyKind.INTEGER:
            return int(text) if re.fullmatch(r"-?\d+", text) else text
        case PropertyKind.NUMBER:
            return float(text) if _NUMBER.fullmatch(text) else text
        case PropertyKind.BOOLEAN:
            return _BOOLEANS.get(text.casefold(), text)


def value_from_file(definition: PropertyDefinition | None, value: PropertyValue) -> PropertyValue:
    """Convert a value from a configuration file to the type of its property. An invalid one stays as it is.

    The definition decides, and not how the value looks: `user: 1000` is a text, and `wait_for_ready: no` a boolean.
    """
    if definition is None or value is None:
        return value
    if isinstance(value, list):
        return [scalar_text(item) for item in value] if definition.kind is PropertyKind.STRINGS else value
    text = scalar_text(value)
    match definition.kind:
        case PropertyKind.STRING:
            return text
        case PropertyKind.STRINGS:
            return [text] if text else []
        case PropertyKind.INTEGER | PropertyKind.NUMBER:
            return text if (number := parse_number(text)) is None else number
        case PropertyKind.BOOLEAN:
            return _BOOLEANS.get(text.casefold(), value)


def split_list(text: str) -> list[str]:
    """Split a comma-separated list, as typed by the user or formatted by `value_text`."""
    return [entry.replace("\\,", ",") for entry in re.split(r"(?<!\\),", text)]
