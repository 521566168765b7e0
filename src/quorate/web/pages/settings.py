"""Formats and parses an object's settings for the console, including old and new values in the history."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.common_properties import PROPERTY_SCHEMAS, find_common_property
from quorate.model.common_properties.parsing import split_list
from quorate.model.history.changes import ObjectChange
from quorate.model.resources.node_overrides import OVERRIDE_SEPARATOR, override_node, override_property_name
from quorate.model.resources.properties import PropertyDefinition, PropertyValue, format_property_value
from quorate.model.text.amounts import format_amount
from quorate.model.text.formatting import capitalize_sentence, humanize_identifier
from quorate.output.property_value import value_text
from quorate.schema.properties import PropertyView

TRUE_STRINGS: Final = frozenset(("yes", "true", "on", "1"))
FALSE_STRINGS: Final = frozenset(("no", "false", "off", "0"))
GENERAL_SECTION: Final = "General"
HEALTH_CHECK_SECTION: Final = "Health checks"
_SECTIONS: Final = {
    HEALTH_CHECK_SECTION: "health_check|.*alive_poll|ignored_ports",
    "Readiness and drift": "config_|drift_",
    "Restarts": "restart_|retry_|critical|embedded_",
    "Start and stop": "pending_|deadlock_|stop_|already_|separate_m|.*start(?!$)|.*_wait_|group_dep|.*stagger|drain_"
    "|type_defaults",
    "Placement": "preferred_|priority|.*affinity|spread_|separation_|reads_|sticky|demand|locked_|minimum_|capacity"
    "|instances|needs_",
    "Failover and failback": ".*failback|failover_|required_proof|suspend_|disposable_paths",
    "Replicas": ".*standbys|acceptable_|disposable_data|asynchronous_|never_primary",
    "Heartbeats": "profile|lease_|without_majority|same_|cross_|route_",
    "Nodes that fail": "quarantine_|expulsion_|add_evict",
    "Backups": "backup_|checkpoint_",
    "Drills": "drill_",
    "History and logs": "history_|token_|log_",
}
"""The section headings, each with a pattern for the prefixes of its settings. The rest go under `GENERAL_SECTION`."""
_UNIT_SUFFIX: Final = re.compile(r"_(ms|s|min|h|days|kib|mib|bytes)$")
_UNITS: Final = {"days": "d", "kib": "KiB", "mib": "MiB"}
_LABELS: Final = {
    "add_evict_delay_s": "pause after an eviction",
    "anti_affinity_class_names": "runs apart from",
    "affinity_class_names": "runs with",
    "auto_failback_type": "failback",
    "cluster_enforced_anti_affinity": "anti-affinity is enforced",
    "cluster_group_wait_delay_s": "wait for preferred nodes",
    "cold_start_setting": "when the cluster forms",
    "deadlock_timeout_ms": "timeout of one call",
    "health_check_start_ms": "time allowed for the start",
    "ignore_persistent_state_on_startup": "groups stay offline at the start",
    "is_alive_poll_interval_ms": "interval of thorough checks",
    "looks_alive_poll_interval_ms": "interval of quick checks",
    "pending_timeout_ms": "timeout of start and stop",
    "retry_period_on_failure_ms": "time until the next try",
    "separate_monitor": "own resource host",
    "spread_class_names": "is spread with",
}


class SettingRow(LocalValue):
    """A row of an object's settings table."""

    name: str
    label: str
    value: str
    default: str
    """Empty if the setting has its default value."""
    description: str
    is_read_only: bool


class ValueChanges(LocalValue):
    """The old and new values of one object in an entry of the configuration history."""

    title: str
    action: str
    rows: tuple[tuple[str, str, str], ...]
    """Each setting's label, with its value before and after the change."""


def parse_value(kind: str, text: str) -> PropertyValue:
    """Parse user input as a property value. Empty input gives None, which selects the default.

    Other text that cannot be parsed here, such as `5 s`, is returned unchanged for the daemon to parse or reject.
    """
    if not text.strip():
        return None
    if kind == "strings":
        return [entry.strip() for entry in split_list(text) if entry.strip()]
    if kind == "boolean" and text.casefold() in TRUE_STRINGS | FALSE_STRINGS:
        return text.casefold() in TRUE_STRINGS
    if kind in {"integer", "number"}:
        try:
            return int(text) if kind == "integer" else float(text)
        except ValueError:
            return text
    return text


def format_value(value: PropertyValue, unit: str = "") -> str:
    """Format a value as users type it."""
    if unit and isinstance(value, int | float):
        return format_amount(value, unit)
    return "" if value in (None, "", []) else value_text(value)


def setting_definition(kind: str, name: str) -> PropertyDefinition | None:
    """Return the definition of the setting `name` for an object kind such as "group", or None if unknown."""
    return find_common_property(PROPERTY_SCHEMAS[kind].settable, name) if kind in PROPERTY_SCHEMAS else None


def format_setting(kind: str, name: str, value: PropertyValue) -> str:
    """Format a setting's value as users type it, such as `1 h` or `never`."""
    if (definition := setting_definition(kind, name)) is not None:
        return format_value(format_property_value(definition, value))
    suffix = _UNIT_SUFFIX.search(override_property_name(name))  # a property of a type, whose label drops the unit
    return format_value(value, _UNITS.get(suffix[1], suffix[1]) if suffix else "")


def format_set_command(kind: str, name: str, texts: Mapping[str, str]) -> str:
    """Return the CLI command that sets these properties."""
    about = (name,) if name else ()
    pairs = [f"{key}={text}" for key, text in texts.items()] or ["NAME=VALUE"]
    return shlex.join(("quorate", kind, "set", *about, *pairs))


def label(name: str) -> str:
    """Return a setting's display label. The unit suffix is dropped, because the value shows the unit."""
    if OVERRIDE_SEPARATOR in name:
        return f"{label(override_property_name(name))} on {override_node(name)}"
    return capitalize_sentence(_LABELS.get(name) or humanize_identifier(_UNIT_SUFFIX.sub("", name)))


def section_heading(name: str) -> str:
    """Return the heading of a setting's section."""
    return next((title for title, pattern in _SECTIONS.items() if re.match(pattern, name)), GENERAL_SECTION)


def sort_by_section(settings: Iterable[PropertyView]) -> list[PropertyView]:
    """Return the settings sorted by section."""
    order = (GENERAL_SECTION, *_SECTIONS)
    return sorted(settings, key=lambda one: order.index(section_heading(one.name)))


def setting_row(kind: str, one: PropertyView) -> SettingRow:
    """Return the table row for one setting of an object of this kind."""
    value, default = (format_setting(kind, one.name, value) or "none" for value in (one.effective, one.default))
    return SettingRow(
        one.name, label(one.name), value, default if one.source == "set" else "", one.description, one.read_only
    )


def setting_sections(kind: str, settings: Iterable[PropertyView]) -> dict[str, list[SettingRow]]:
    """Return the writable settings by section, those with non-default values first."""
    sections: dict[str, list[SettingRow]] = {"Changed from the default": []}
    for one in sort_by_section(one for one in settings if not one.read_only):
        title = "Changed from the default" if one.source == "set" else section_heading(one.name)
        sections.setdefault(title, []).append(setting_row(kind, one))
    return {title: rows for title, rows in sections.items() if rows}


def value_changes(objects: Iterable[ObjectChange]) -> tuple[ValueChanges, ...]:
    """Format the old and new values in an entry of the configuration history."""

    def text(one: ObjectChange, name: str, value: PropertyValue) -> str:
        return format_setting(one.kind, name, value) or "none"

    return tuple(
        ValueChanges(
            f"{capitalize_sentence(humanize_identifier(one.kind))} {one.name}",
            one.action,
            tuple(
                (label(it.field.rpartition(".")[2]), text(one, it.field, it.before), text(one, it.field, it.after))
                for it in one.fields
            ),
        )
        for one in objects
    )
