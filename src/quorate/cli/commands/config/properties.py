"""The commands `quorate config show` and `quorate config set`, for the properties of all objects."""

from __future__ import annotations

from functools import partial

import click

from quorate.cli.property_values import parse_properties
from quorate.cli.resource_settings import make_resource_property_lookup
from quorate.cli.session import Session, ignore_agent_option, modifying_command, read_only_command
from quorate.model.common_properties import PROPERTY_SCHEMAS, find_common_property
from quorate.model.problems import Refused, error
from quorate.model.resources.properties import PropertyDefinition, PropertyValue, format_property_value
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.text.amounts import format_amount
from quorate.output.page import Page, Section, Table
from quorate.output.property_value import value_text
from quorate.schema import api
from quorate.schema.properties import (
    ObjectProperties,
    ObjectPropertiesRequest,
    PropertyList,
    PropertyView,
    SetPropertiesRequest,
)


@click.command()
@click.argument("kind", required=False, type=click.Choice(PROPERTY_SCHEMAS), metavar="[CLASS]")
@click.argument("name", default="", metavar="[NAME]")
@click.option("--wsfc", is_flag=True, help="Show plain numbers, and the names of Windows Server Failover Clustering.")
@read_only_command
def show(session: Session, kind: str | None, name: str, wsfc: bool) -> None:
    r"""Show the properties of the cluster and its objects.

    CLASS is cluster, node, group, set (group sets), resource, type (resource types), network or interface. Without
    CLASS, all objects are shown. Without NAME, all objects of the class are shown. If there are none, the defaults are
    shown.

    For each property, the table shows the value that is set, the value in use if it is different, and the source of the
    value. The table also shows which values are allowed.

    \b
    Example:
      quorate config show group web
    """
    found = session.call(api.LIST_PROPERTIES(kind=kind or "", object=name or ""))
    session.show(found, lambda found: format_properties(found, wsfc=wsfc))


@click.command("set")
@click.argument("words", nargs=-1, required=True, metavar="CLASS/NAME PROPERTY=VALUE... ...")
@ignore_agent_option
@modifying_command
def set_properties(session: Session, words: tuple[str, ...], ignore_agent: bool) -> None:
    r"""Change properties of several objects together.

    To name an object, write CLASS/NAME. Write the new values of its properties after it, as PROPERTY=VALUE. CLASS
    is one of those in `quorate config show`. For the cluster itself, write `cluster` without a name. `PROPERTY=`
    restores the default. If one value is invalid, nothing is changed.

    \b
    Example:
      quorate config set group/web priority=3000 resource/web/site restart_threshold=1
    """
    asked: list[tuple[str, str, list[str]]] = []
    for word in words:
        if "=" not in word:
            kind, _, name = word.partition("/")
            asked.append((kind, name, []))
        elif not asked:
            raise Refused([error("no_object_given", where=word.partition("=")[0])])
        else:
            asked[-1][2].append(word)
    if empty := [f"{kind}/{name}" if name else kind for kind, name, given in asked if not given]:
        raise Refused([error("object_without_values", objects=", ".join(empty))])
    requests = tuple(
        ObjectPropertiesRequest(kind=k, name=n, properties=_values(session, k, n, given)) for k, n, given in asked
    )
    changed = session.change(api.SET_PROPERTIES(body=SetPropertiesRequest(objects=requests), ignore_agent=ignore_agent))
    session.finish(changed, "changed")


def _values(session: Session, kind: str, name: str, given: list[str]) -> dict[str, PropertyValue]:
    settable = PROPERTY_SCHEMAS[kind].settable if kind in PROPERTY_SCHEMAS else ()
    private = kind == "resource" and any(
        find_common_property(settable, word.partition("=")[0]) is None for word in given
    )
    of_type = make_resource_property_lookup(session, name) if private else lambda _: None

    def find(wanted: str) -> PropertyDefinition | None:
        return find_common_property(settable, wanted) or of_type(wanted)

    return parse_properties("PROPERTY=VALUE", given, find)


def format_properties(found: PropertyList, *, wsfc: bool) -> Page:
    """Format one table per object. With `wsfc`, also show each property's name in Windows Server clusters."""
    return Page(
        tuple(
            Section(
                heading=f"{one.kind} {one.name}" if one.name else f"Defaults of a new {one.kind}",
                table=_wsfc_table(one) if wsfc else _table(one),
            )
            for one in found.objects
        )
    )


def _table(one: ObjectProperties) -> Table:
    rows = []
    for entry in one.properties:
        definition = find_common_property(PROPERTY_SCHEMAS[one.kind].settable, entry.name)
        text = partial(_text, definition)
        allowed = [*entry.choices, *(word for _, word in (definition.named_numbers if definition else ()))]
        low, high = entry.minimum, entry.maximum
        if low is not None and high is not None and high - low >= len(allowed):
            first, last = format_amount(low, entry.unit), format_amount(high, entry.unit)
            allowed.insert(0, f"{first} or more" if high == UINT32_MAX else f"{first} to {last}")
        effective = "" if entry.effective == entry.value else text(entry.effective)
        if entry.name != "display_name":  # the name of a type in WSFC
            rows.append((entry.name, text(entry.value), effective, entry.source, " | ".join(allowed)))
    return Table(("property", "value", "value in use", "source", "allowed"), tuple(rows))


def _text(definition: PropertyDefinition | None, value: PropertyValue) -> str:
    return value_text(format_property_value(definition, value) if definition is not None else value)


def _wsfc_table(one: ObjectProperties) -> Table:
    rows = []
    for entry in one.properties:
        effective = "" if entry.effective == entry.value else value_text(entry.effective)
        rows.append(
            (
                entry.name,
                value_text(entry.value),
                effective,
                entry.source,
                entry.unit,
                _format_range(entry),
                entry.alias,
            )
        )
    return Table(("property", "value", "value in use", "source", "unit", "range", "name in WSFC"), tuple(rows))


def _format_range(entry: PropertyView) -> str:
    if entry.choices or entry.minimum is None or entry.maximum is None:
        return ", ".join(entry.choices)
    return f"{entry.minimum:.0f}–{entry.maximum:.0f}"
