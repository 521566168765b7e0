"""Parses a configuration file into typed values, and reports all problems with their line numbers."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, get_args, get_type_hints

from quorate.api.inputs import parse_fields
from quorate.model.base import Value, replace
from quorate.model.kinds import KINDS
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.schema.configuration import (
    Configuration,
    FaultDomainEntry,
    FenceDeviceEntry,
    GroupEntry,
    ResourceEntry,
    Settings,
)
from quorate.wire.configuration_file import ParsedConfigurationFile, parse_configuration_file

_ENTRIES: Final = {
    kind.section: get_args(get_type_hints(Configuration)[kind.section])[1] for kind in KINDS if kind.section
}


def read_configuration(text: str) -> tuple[Configuration, ParsedConfigurationFile]:
    """Parse a configuration file. Return the typed configuration, and the raw data with line numbers and errors.

    Invalid objects are omitted, so that the rest can still be checked. Raises Refused if parsing cannot continue.
    """
    content = parse_configuration_file(text)
    if not content.is_whole:
        raise Refused(content.problems)
    reader = _Reader()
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
        "cluster": reader.settings(data.get("cluster") or {}, "cluster"),
        **{
            section: {
                name: reader.settings(entry, path) for name, entry, path in reader.maps(data.get(section), section)
            }
            for section in ("nodes", "networks")
        },
    }
    rest = {name: value for name, value in data.items() if name not in sections}
    labeled = Configuration(managed_by=str(data.get("managed_by") or ""))  # keep the label despite unknown sections
    made = replace(reader.entry(Configuration, rest, "") or labeled, **sections)
    content.problems += reader.problems
    return made, content


class _Reader:
    def __init__(self) -> None:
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
        fields = dict(entry)
        if "settings" in kind.__struct_fields__:
            own = set(kind.__struct_fields__) - {"settings"}
            fields = {name: value for name, value in entry.items() if name in own}
            fields["settings"] = self.settings({n: v for n, v in entry.items() if n not in own}, path)
        if kind is FenceDeviceEntry:
            fields = _with_texts(fields)
        if isinstance(names := fields.get("depends_on"), list):  # YAML reads `[address, disk]` as a list
            fields["depends_on"] = " and ".join(f"[{name}]" for name in names)
        if isinstance(fields.get("properties"), dict):
            fields["properties"] = self.settings(fields["properties"], f"{path}.properties")
        try:
            return parse_fields({name: value for name, value in fields.items() if value is not None}, kind)
        except Refused as refused:
            self.problems += [replace(one, where=f"{path}.{one.where}".lstrip(".")) for one in refused.problems]
            return None

    def settings(self, given: object, path: str) -> Settings:
        """Validate and return a mapping of settings. Each value must be a scalar or a list of scalars."""
        if not isinstance(given, dict):
            self._expected(path, "settings, one on each line below its name")
            return {}
        for name, value in given.items():
            items = value if isinstance(value, list) else [value]
            if any(isinstance(item, dict | list) for item in items):
                self._expected(f"{path}.{name}", "a text, a number, true, false, or a list of them")
        return {name: value for name, value in given.items() if not isinstance(value, dict)}

    def _expected(self, path: str, expected: str) -> None:
        name = quote_name(path.rpartition(".")[2])
        self.problems.append(error("file_value_unusable", where=path, name=name, expected=expected))


def _with_texts(device: dict[str, Any]) -> dict[str, Any]:
    """Convert a fence device's plugs and parameters to strings, because users write numbers unquoted."""

    def text(value: object) -> object:
        return (
            str(value).lower() if isinstance(value, bool) else str(value) if isinstance(value, int | float) else value
        )

    tables = (name for name in ("plugs", "parameters") if isinstance(device.get(name), dict))
    return device | {name: {key: text(value) for key, value in device[name].items()} for name in tables}
