"""Defines and parses the command-line options that set the properties of a resource."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import click

from quorate.cli.property_values import parse_properties, read_secret_properties
from quorate.cli.session import Session
from quorate.model.common_properties import RESOURCE_PROPERTIES, find_common_property
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyDefinition, PropertyKind, PropertyValue
from quorate.schema import api

HEALTH_CHECK_HELP: Final = (
    "Health check of the service: http://ADDRESS:PORT/PATH, tcp://ADDRESS:PORT or command:/PATH ARGUMENTS."
)


def common_property_options(function: Callable[..., None]) -> Callable[..., None]:
    """Add an option for each property that all resources have, such as `--restart-delay-ms`.

    All of these options except `--health-check` are hidden from the help text.
    """
    for definition in reversed(RESOURCE_PROPERTIES):
        names = {f"--{definition.name.replace('_', '-')}", f"--{definition.reference_alias}"} - {"--"}
        words = HEALTH_CHECK_HELP if definition.name == "health_check" else definition.words
        is_hidden = definition.name != "health_check"
        option = click.option(*sorted(names), definition.name, metavar="CHECK", help=words, hidden=is_hidden)
        function = option(function)
    return function


def make_type_property_lookup(session: Session, type_name: str) -> Callable[[str], PropertyDefinition | None]:
    """Return a function that looks up a resource type's property definitions by name.

    Ask the cluster for the definitions first, because importing the type locally is slow. If the type is unknown, the
    returned function always returns None.
    """
    try:
        shown = session.call(api.SHOW_TYPE(type_name))
    except Refused:
        from quorate.node.daemon.resource_types import InstalledTypes

        manifest = InstalledTypes().find(type_name)
        return manifest.find if manifest is not None else lambda _: None
    known = {
        name.casefold(): PropertyDefinition(name=one.name, kind=PropertyKind(one.kind), words="", secret=one.secret)
        for one in shown.properties
        for name in (one.reference_alias, one.name)
    }
    known.pop("", None)
    return lambda name: known.get(name.casefold())


def make_resource_property_lookup(session: Session, name: str) -> Callable[[str], PropertyDefinition | None]:
    """Return a function that looks up a property definition by name, for the type of the resource `name`.

    If the resource does not exist, the returned function always returns None.
    """
    try:
        current = session.call(api.SHOW_RESOURCE(name))
    except Refused:
        return lambda _: None  # the request that sets the properties reports this error together with all other errors
    return make_type_property_lookup(session, current.type)


def parse_resource_properties(
    given: tuple[str, ...],
    secrets: tuple[str, ...],
    options: dict[str, str | None],
    find: Callable[[str], PropertyDefinition | None],
) -> tuple[dict[str, PropertyValue], dict[str, PropertyValue]]:
    """Parse a resource's property arguments. Return the type-specific values and the common values.

    `given` holds `NAME=VALUE` strings, and `secrets` holds `NAME=FILE` strings. `options` holds the values of options
    such as `--health-check`. Raise Refused if an argument is invalid.
    """

    def find_shared(name: str) -> PropertyDefinition | None:
        return find_common_property(RESOURCE_PROPERTIES, name) if find(name) is None else None

    shared = [word for word in given if find_shared(word.partition("=")[0])]
    private = parse_properties("--set", [word for word in given if word not in shared], find)
    shared += [f"{name}={text}" for name, text in options.items() if text is not None]
    common = parse_properties("--set", shared, lambda name: find_common_property(RESOURCE_PROPERTIES, name))
    return private | read_secret_properties(secrets, find), common
