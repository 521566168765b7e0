"""Parses a configuration file into typed values, and reports all problems with their line numbers."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from typing import Any, Final, get_args, get_origin, get_type_hints

from quorate.api.inputs import parse_fields
from quorate.control.execution.resource_types import EMPTY_TYPE_CATALOG, TypeCatalogue
from quorate.model.base import Value, replace
from quorate.model.common_properties.parsing import find_common_property, value_from_file
from quorate.model.kinds import CLUSTER, KINDS, NETWORK, NODE, RESOURCE, Kind
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.resources.node_overrides import override_property_name
from quorate.model.resources.properties import PropertyDefinition
from quorate.model.text.scalars import scalar_text
from quorate.schema.configuration import (
    Configuration,
    FaultDomainEntry,
    GroupEntry,
    ResourceEntry,
    Settings,
)
from quorate.wire.configuration_file import ParsedConfigurationFile, parse_configuration_file

_ENTRIES: Final = {
    kind.section: get_args(get_type_hints(Configuration)[kind.section])[1] for kind in KINDS if kind.section
}
_KINDS: Final[dict[type[Value], Kind[Any]]] = {
    ResourceEntry: RESOURCE,
    **{_ENTRIES[kind.section]: kind for kind in KINDS if kind.section},
}
_Lookup = Callable[[str], PropertyDefinition | None]


def read_configuration(
    text: str, types: TypeCatalogue = EMPTY_TYPE_CATALOG
) -> tuple[Configuration, ParsedConfigurationFile]:
    """Parse a configuration file. Return the typed configuration, and the raw data with line numbers and errors.

    Invalid objects are omitted, so that the rest can still be checked. Raises Refused if parsing cannot continue.
    """
    content = parse_configuration_file(text)
    if not content.is_whole:
        raise Refused(content.problems)
    reader = _Reader(types)
    data = content.data
    groups = {
        name: replace(
            reader.entry(GroupEntry, {n: v for n, v in entry.items() if n != "resources"}, path) or GroupEntry(),
            resources=reader.entries(ResourceEntry, entry.get("resources"), f"{path}.resources"),
        )
        for name, entry, path in reader.maps(data.get("groups"), "groups")
    }
    sections: dict[str, Any] = {
        **{name: reader.entries(entry, data.get(name), name) for name, entry in _ENTRIES.items() if name != "groups"},
        "groups": groups,
        "fault_domains": reader.entries(FaultDomainEntry, data.get("fault_domains"), "fault_domains"),
        "cluster": reader.settings(data.get("cluster") or {}, "cluster", _common(CLUSTER)),
        **{
            section: {
                name: reader.settings(entry, path, _common(kind))
                for name, entry, path in reader.maps(data.get(section), section)
            }
            for section, kind in (("nodes", NODE), ("networks", NETWORK))
        },
    }
    rest = {name: value for name, value in data.items() if name not in sections}
    labeled = Configuration(
        managed_by=scalar_text(data.get("managed_by") or "")
    )  # keep the label despite unknown sections
    made = replace(reader.entry(Configuration, rest, "") or labeled, **sections)
    content.problems += reader.problems
    return made, content


class _Reader:
    def __init__(self, types: TypeCatalogue) -> None:
        self._find_type = functools.cache(types.find)
        self.problems: list[Problem] = []

    def maps(self, section: object, path: str) -> list[tuple[str, dict[str, Any], str]]:
        """Return (name, settings, path) for each object in a section of the configuration file."""
        if not isinstance(section, dict | None):
            self._expected(path, "the names of objects, each with a colon")
            return []
        found = []
        for name, entry in (section or {}).items():
            if isinstance(entry, dict | None):
                found.append((name, entry or {}, f"{path}.{name}"))
            else:
                self._expected(f"{path}.{name}", "settings, one on each line below its name")
        return found

    def entries[ValueT: Value](self, kind: type[ValueT], section: object, path: str) -> dict[str, ValueT]:
        """Parse a section of the configuration file, and return its valid objects by name."""
        found = ((name, self.entry(kind, entry, place)) for name, entry, place in self.maps(section, path))
        return {name: entry for name, entry in found if entry is not None}

    def entry[ValueT: Value](self, kind: type[ValueT], entry: Mapping[str, Any], path: str) -> ValueT | None:
        """Parse one object of the configuration file. If it is invalid, record the errors and return None.

        If the type `kind` has a `settings` field, all unknown keys are collected in that field.
        """
        own, has_settings = _field_origins(kind), "settings" in kind.__struct_fields__
        fields = {
            name: _as_texts(own.get(name), value) for name, value in entry.items() if name in own or not has_settings
        }
        if has_settings:
            others = {name: value for name, value in entry.items() if name not in own}
            fields["settings"] = self.settings(others, path, _common(_KINDS[kind]))
        if isinstance(names := fields.get("depends_on"), list):  # YAML reads `[address, disk]` as a list
            fields["depends_on"] = " and ".join(f"[{name}]" for name in names)
        if "properties" in own and isinstance(entry.get("properties"), dict):
            manifest = self._find_type(str(fields.get("type")))
            fields["properties"] = self.settings(
                entry["properties"],
                f"{path}.properties",
                lambda name: manifest.find(override_property_name(name)) if manifest is not None else None,
            )
        try:
            return parse_fields({name: value for name, value in fields.items() if value is not None}, kind)
        except Refused as refused:
            self.problems += [replace(one, where=f"{path}.{one.where}".lstrip(".")) for one in refused.problems]
            return None

    def settings(self, given: object, path: str, find: _Lookup) -> Settings:
        """Return settings with the types of their properties. Each value must be a scalar or a list of scalars."""
        if not isinstance(given, dict):
            self._expected(path, "settings, one on each line below its name")
            return {}
        found = Settings()
        for name, value in given.items():
            if isinstance(value, dict) or (isinstance(value, list) and not all(map(_is_scalar, value))):
                self._expected(f"{path}.{name}", "a text, a number, true, false, or a list of them")
            else:
                found[name] = value_from_file(find(name), value)
        return found

    def _expected(self, path: str, expected: str) -> None:
        name = quote_name(path.rpartition(".")[2])
        self.problems.append(error("file_value_unusable", where=path, name=name, expected=expected))


def _common(kind: Kind[Any]) -> _Lookup:
    return functools.partial(find_common_property, kind.schema.settable)


@functools.cache
def _field_origins(kind: type[Value]) -> dict[str, object]:
    """Return `tuple`, `dict` or something else for each field that a file can name."""
    hints = get_type_hints(kind)
    return {name: get_origin(hints[name]) for name in kind.__struct_fields__ if name != "settings"}


def _is_scalar(value: object) -> bool:
    return isinstance(value, str | int | float)


def _as_texts(origin: object, value: Any) -> Any:  # noqa: ANN401 - `parse_fields` checks it
    """Return the value of a field with its scalars as texts, because all fields of entries consist of texts."""
    if isinstance(value, dict):
        return {key: _as_texts(None, item) for key, item in value.items()}
    if isinstance(value, list):
        return [_as_texts(None, item) for item in value]
    if value is None:
        return None
    return [scalar_text(value)] if origin is tuple else scalar_text(value)
