"""Converts property values from the command line to the type of the property.

A value that cannot be converted is sent as text. The cluster then reports all invalid values in one response.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final, NoReturn

from quorate.cli.session import Session, parse_pairs
from quorate.model.common_properties import PROPERTY_SCHEMAS, find_common_property
from quorate.model.common_properties.parsing import value_from_text
from quorate.model.problems import Refused, error
from quorate.model.resources.node_overrides import override_property_name
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind, PropertyValue
from quorate.schema import api
from quorate.schema.changes import PropertyChange
lazy from quorate.cli.secret_files import read_secret_entries

PropertyLookup = Callable[[str], PropertyDefinition | None]
CHANGE_OPERATIONS: Final = {
    "cluster": api.CHANGE_CLUSTER,
    "node": api.CHANGE_NODE,
    "group": api.CHANGE_GROUP,
    "network": api.CHANGE_NETWORK,
    "interface": api.CHANGE_INTERFACE,
}


def parse_properties(option: str, given: Iterable[str], find: PropertyLookup) -> dict[str, PropertyValue]:
    """Parse `NAME=VALUE` arguments into typed property values. `find` looks up a property's definition.

    `NAME=` yields None, which means the default. Raise Refused for secret properties, as command lines are public.
    """
    texts = parse_pairs(option, given)
    known = {name: find(override_property_name(name)) for name in texts}
    secret = [
        override_property_name(name)
        for name, found in known.items()
        if texts[name] and found is not None and found.secret
    ]
    if secret:
        raise Refused([error("secret_in_arguments", property=name) for name in secret])
    return {name: value_from_text(known[name], text) for name, text in texts.items()}


def change_properties(session: Session, kind: str, option: str, given: Iterable[str], name: str = "") -> NoReturn:
    """Set properties of an object from the `NAME=VALUE` strings in `given`, print the result, and exit.

    `kind` is the object's class, such as `group`. `option` names the command-line parameter in error messages.
    """
    values = parse_properties(option, given, lambda key: find_common_property(PROPERTY_SCHEMAS[kind].settable, key))
    session.finish(session.change(CHANGE_OPERATIONS[kind](name, body=PropertyChange(properties=values))), "changed")


def read_secret_properties(given: Iterable[str], find: PropertyLookup) -> dict[str, PropertyValue]:
    """Read secret property values from the files in `NAME=FILE` arguments.

    A string property gets the first line of its file, and a list property gets every entry.
    """
    made: dict[str, PropertyValue] = {}
    for name, path in parse_pairs("--secret-file", given).items():
        lines, found = read_secret_entries(name, path), find(name)
        is_list = found is not None and found.kind is PropertyKind.STRINGS
        if found is not None and found.form is PropertyForm.KEY_AND_CERTIFICATES:
            _require_usable_certificate(path, "\n".join((*lines, "")))
        made[name] = [*lines] if is_list else lines[0]
    return made


def _require_usable_certificate(path: str, pem: str) -> None:
    """Raise Refused for a certificate that the nodes would not use. The cluster itself checks only its form."""
    from quorate.resources.redis.server_certificate import UnusableCertificate, check_certificate

    try:
        check_certificate(pem)
    except UnusableCertificate as problem:
        raise Refused([error("server_certificate_unusable", file=path, why=problem)]) from None


def given_options(**options: PropertyValue | tuple[str, ...]) -> dict[str, PropertyValue]:
    """Return the options of a command that were given, as the properties of the same names."""
    given = {name: value for name, value in options.items() if value not in (None, ())}
    return {name: [*value] if isinstance(value, tuple) else value for name, value in given.items()}
