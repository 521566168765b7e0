"""The dialogs that add a resource to a group, and that change a resource.

The dialogs omit secret settings, so that no browser stores them. Users set secrets with the CLI.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from urllib.parse import quote

from quorate.model.resources.node_overrides import OVERRIDE_SEPARATOR, override_property_name
from quorate.model.resources.properties import PropertyValue
from quorate.schema import api
from quorate.schema.objects import ResourceView
from quorate.schema.properties import PropertyView
from quorate.schema.resource_types import TypePropertyView, TypeView
from quorate.schema.resources import NewResource, ResourceChange
from quorate.web.pages.dialog import (
    SETTING_FIELD_PREFIX,
    Dialog,
    Form,
    FormField,
    changed_settings,
    setting_field,
    setting_field_texts,
)
from quorate.web.pages.settings import format_value, label, parse_value

DEPENDS_ON_HINT = "such as [address] and [disk]; empty: nothing"
POSSIBLE_OWNERS_HINT = "such as n1, n2; empty: all nodes"
NODE_VALUES_HINT = "such as network@n2=eth1 network@n3=bond0; empty: all nodes have the same settings"
MAIN_SECTION, PLACEMENT_SECTION, OTHER_SECTION = "Main settings", "Dependencies and nodes", "Further settings"


def new_resource_dialog(here: str, group: str, types: tuple[str, ...], chosen: TypeView | None, form: Form) -> Dialog:
    """Return the dialog that adds a resource to a group. `chosen` is the resource type, if already known."""
    name, needs, type_name = form.get("name", ""), form.get("depends_on", ""), form.get("type", "")
    given: dict[str, PropertyValue] = {
        key: value for key, value in _entered_values(chosen, form, {}).items() if value is not None
    }
    depends = ("--depends-on", needs) if needs else ()
    argv = ("quorate", "resource", "create", name, "--group", group, "--type", type_name, *_options(given), *depends)
    fields = (
        FormField("name", "Name", name),
        FormField(
            "type",
            "Type",
            type_name,
            hint="such as ip_address, systemd:nginx or ocf:heartbeat:nginx",
            suggestions=types,
        ),
        FormField("depends_on", "Depends on", needs, hint=DEPENDS_ON_HINT),
        *_fields(chosen, form, {}),
    )
    return Dialog(
        title="Add {}",
        name=name or "a resource",
        request=api.CREATE_RESOURCE(
            body=NewResource(name=name, group=group, type=type_name, properties=given, depends_on=needs)
        ),
        url_path=here,
        return_path=f"/groups/{quote(group)}",
        command=shlex.join(argv),
        section="groups",
        fields=fields,
    )


def change_resource_dialog(
    here: str, resource: ResourceView, chosen: TypeView | None, common: Sequence[PropertyView], form: Form
) -> Dialog:
    """Return the dialog that changes a resource. `chosen` is the resource type, or None if not installed here.

    `common` holds the settings that every resource has. Of these, only the health check settings are shown.
    """
    checks = [one for one in common if one.name.startswith("health_check")]
    texts = setting_field_texts("resource", checks, form)
    changed = changed_settings("resource", checks, texts)
    current = resource.properties
    given = {
        one.name: parse_value(one.kind, text)
        for one in _editable_properties(chosen)
        if (text := _text(one, form, current)) != _text(one, {}, current)
    }
    node_values = form.get("node_values", _node_text(current))
    given |= _changed_node_values(chosen, node_values, current)
    needs = form.get("depends_on", resource.depends_on)
    owners = tuple(filter(None, (name.strip() for name in _owners(resource, form).split(","))))
    depends = ("--depends-on", needs) if needs != resource.depends_on else ()
    only_on = [word for name in owners for word in ("--possible-owner", name)]
    fields = _fields(chosen, form, current)
    changes_owners = owners != resource.possible_owners
    argv = (
        "quorate",
        "resource",
        "set",
        resource.full_name,
        *(f"{key}={text}" for key, text in changed.items()),
        *_options(given),
        *depends,
    )
    return Dialog(
        title="Change {}",
        name=resource.name,
        request=api.CHANGE_RESOURCE(
            resource.full_name,
            body=ResourceChange(
                properties=given,
                common={one.name: parse_value(one.kind, texts[one.name]) for one in checks if one.name in changed},
                depends_on=needs if depends else None,
                possible_owners=owners if changes_owners else None,
            ),
        ),
        url_path=here,
        return_path=f"/resources/{quote(resource.full_name, safe='')}",
        command=shlex.join((*argv, *(only_on if changes_owners else ()))),
        section="groups",
        fields=(
            *(one for one in fields if one.section == MAIN_SECTION),
            *(setting_field("resource", one, texts[one.name]) for one in checks),
            FormField("depends_on", "Depends on", needs, hint=DEPENDS_ON_HINT, section=PLACEMENT_SECTION),
            FormField(
                "possible_owners",
                "Nodes that can run it",
                ", ".join(owners),
                hint=POSSIBLE_OWNERS_HINT,
                section=PLACEMENT_SECTION,
            ),
            FormField(
                "node_values",
                "Values for single nodes",
                node_values,
                hint=NODE_VALUES_HINT,
                is_long=True,
                section=PLACEMENT_SECTION,
            ),
            *(one for one in fields if one.section != MAIN_SECTION),
        ),
    )


def _node_text(current: Mapping[str, PropertyValue]) -> str:
    return shlex.join(
        f"{key}={format_value(value)}" for key, value in sorted(current.items()) if OVERRIDE_SEPARATOR in key
    )


def _changed_node_values(
    chosen: TypeView | None, text: str, current: Mapping[str, PropertyValue]
) -> dict[str, PropertyValue]:
    """Return the NAME@NODE=VALUE overrides in `text` that differ from `current`. None marks a removed one."""
    try:
        words = shlex.split(text)
    except ValueError:  # the user is still typing a quoted value
        words = text.split()
    typed = {key: value for key, _, value in (word.partition("=") for word in words)}
    previous = {key: format_value(value) for key, value in current.items() if OVERRIDE_SEPARATOR in key}
    kinds = {one.name: one.kind for one in _editable_properties(chosen)}
    return {
        key if OVERRIDE_SEPARATOR in key else key + OVERRIDE_SEPARATOR: parse_value(
            kinds.get(override_property_name(key), ""), typed.get(key, "")
        )
        for key in previous | typed
        if typed.get(key) != previous.get(key)
    }


def _owners(resource: ResourceView, form: Form) -> str:
    return form.get("possible_owners", ",".join(resource.possible_owners))


def _editable_properties(chosen: TypeView | None) -> list[TypePropertyView]:
    found = [one for one in chosen.properties if not one.secret] if chosen is not None else []
    return sorted(found, key=lambda one: not one.required)


def _text(one: TypePropertyView, form: Form, current: Mapping[str, PropertyValue]) -> str:
    return form.get(SETTING_FIELD_PREFIX + one.name, format_value(current.get(one.name), one.unit))


def _entered_values(
    chosen: TypeView | None, form: Form, current: Mapping[str, PropertyValue]
) -> dict[str, PropertyValue]:
    """Return the property values entered in the form. An empty field gives None, which selects the default."""
    return {one.name: parse_value(one.kind, _text(one, form, current)) for one in _editable_properties(chosen)}


def _options(given: Mapping[str, PropertyValue]) -> tuple[str, ...]:
    return tuple(word for key, value in given.items() for word in ("--set", f"{key}={format_value(value)}"))


def _fields(chosen: TypeView | None, form: Form, current: Mapping[str, PropertyValue]) -> tuple[FormField, ...]:
    made = []
    for one in _editable_properties(chosen):
        choices = one.choices or (("yes", "no") if one.kind == "boolean" else ())
        default = "needed" if one.required else f"default: {format_value(one.default, one.unit) or 'none'}"
        values = (("", "default"), *((value, value) for value in choices)) if choices else ()
        commas = "; commas separate the entries" if one.kind == "strings" else ""
        text, hint = _text(one, form, current), f"{one.description}{commas}; {default}"
        is_long = one.name.startswith("command") or one.kind == "strings"
        section = MAIN_SECTION if one.required or current.get(one.name, one.default) != one.default else OTHER_SECTION
        made.append(
            FormField(
                SETTING_FIELD_PREFIX + one.name, label(one.name), text, values, hint, is_long=is_long, section=section
            )
        )
    return tuple(made)
