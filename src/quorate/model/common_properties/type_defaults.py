"""The timeouts and check intervals that administrators have set for resource types.

The cluster property `type_defaults` holds them, each as `TYPE.PROPERTY=MILLISECONDS`.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.model.common_properties.parsing import parse_common_properties
from quorate.model.common_properties.resources import RESOURCE_TYPE_SCHEMA
from quorate.model.problems import Problem, error, quote_name
from quorate.model.resources.properties import PropertyValue

_ENTRY: Final = re.compile(rf"(\S+)\.({'|'.join(one.name for one in RESOURCE_TYPE_SCHEMA.settable)})=([0-9]{{1,10}})")


def timeouts_set_for(entries: Iterable[str], type_name: str) -> dict[str, int]:
    """Return the values that are set for one type, by property name."""
    matches = filter(None, map(_ENTRY.fullmatch, entries))
    return {found[2]: int(found[3]) for found in matches if found[1] == type_name}


def with_timeouts(entries: Iterable[str], type_name: str, values: Mapping[str, PropertyValue]) -> list[str]:
    """Return the entries with these valid values of one type. None removes a value."""
    new = {f"{type_name}.{name}": value for name, value in values.items()}
    kept = (one for one in entries if one.rpartition("=")[0] not in new)
    return sorted((*kept, *(f"{key}={value}" for key, value in new.items() if value is not None)))


def type_default_problems(entries: tuple[str, ...]) -> list[Problem]:
    """Return the problems of entries that are malformed, repeated or out of range."""
    where, problems = "properties.type_defaults", list[Problem]()
    for entry in entries:
        if found := _ENTRY.fullmatch(entry):
            problems += parse_common_properties(RESOURCE_TYPE_SCHEMA, {found[2]: int(found[3])}, where)[1]
        else:
            form = "TYPE.PROPERTY=MILLISECONDS, such as systemd:nginx.pending_timeout_ms=60000"
            problems.append(
                error("property_form", where=where, property="type_defaults", value=quote_name(entry), form=form)
            )
    counts = Counter(one.rpartition("=")[0] for one in entries)
    return problems + [error("property_given_twice", where=where, property=key) for key in counts if counts[key] > 1]
