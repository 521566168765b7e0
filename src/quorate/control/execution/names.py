"""Validate the names of nodes, groups, resources and networks, and build name-related problems (design §5).

Names are compared case-insensitively.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.model.problems import MAX_DISPLAYED_NAME_LENGTH, Problem, error, quote_name, suggest_name
from quorate.model.resources.agents import unsupported_agent_reason
from quorate.model.resources.units import unit_name_of_type
from quorate.model.text.formatting import humanize_identifier

MAX_NAME_CHARS: Final = 63
"""The maximum length of a name. DNS labels have the same limit."""

_FORM: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9 ._-]*[A-Za-z0-9])?")
_HOST_FORM: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?")


def name_problems(name: str, where: str, *, host: bool = False) -> list[Problem]:
    """Validate the characters and length of a name. With `host`, it must be a valid host name label."""
    form = _HOST_FORM if host else _FORM
    if form.fullmatch(name) and len(name) <= MAX_NAME_CHARS:
        return []
    allowed = "letters, digits and hyphens" if host else "letters, digits, spaces, and . _ -"
    return [error("name_form", where=where, name=quote_name(name), maximum=MAX_NAME_CHARS, allowed=allowed)]


def unknown_name_error(kind: str, name: str, known: Iterable[str], where: str) -> Problem:
    """Build the error for an object name that does not exist. It suggests the closest existing name."""
    names = sorted(known)
    similar, shown = suggest_name(name, names), first_names(names)
    return error(
        "name_unknown", where=where, similar=similar, kind=humanize_identifier(kind), name=quote_name(name), known=shown
    )


def ambiguous_name_error(name: str, candidates: Iterable[str], where: str) -> Problem:
    """Build the error for a resource name that exists in several groups."""
    return error("name_ambiguous", where=where, name=quote_name(name), candidates=first_names(sorted(candidates)))


def first_names(names: list[str]) -> str:
    """List the first ten names, and count the rest."""
    return (", ".join(names[:10]) or "none") + (f" and {len(names) - 10} more" if len(names) > 10 else "")


def unknown_value_error(kind: str, name: str, known: Iterable[str], where: str) -> Problem:
    """Build the error for a request value that is not among the `known` choices, such as a role or a field.

    Unlike an unknown object name, this makes the request invalid (HTTP status 422).
    """
    names = sorted(known)
    shown = ", ".join(names) or "none"
    return error(
        "input_unknown",
        where=where[:MAX_DISPLAYED_NAME_LENGTH],
        similar=suggest_name(name, names),
        kind=kind,
        name=quote_name(name),
        known=shown,
    )


def unusable_type_error(types: TypeCatalogue, name: str, where: str) -> Problem:
    """Build the error for a resource type that is unknown, or whose code is missing or faulty on this node."""
    if ":" in name or name in types.names():
        installed = types.search("")
        is_refused = name in installed or unit_name_of_type(name) or unsupported_agent_reason(name.rpartition(":")[2])
        similar = "" if is_refused else suggest_name(name, installed)
        return error(
            "type_unusable", where=where, similar=similar, type=quote_name(name), reason=types.why_unusable(name)
        )
    return unknown_value_error("resource type", name, types.names(), where)


def name_in_use_error(kind: str, name: str, where: str, option: str = "") -> Problem:
    """Build the error for a name that another object already uses. `option` sets a name that was not typed."""
    steps = f"choose another name with {option}" if option else "choose another name"
    return error("name_in_use", where=where, kind=humanize_identifier(kind), name=quote_name(name), steps=steps)
