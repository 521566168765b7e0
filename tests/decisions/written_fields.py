"""Common properties as transcripts write them: NAME=VALUE, with `yes`, `no`, `never` and lists with commas."""

from __future__ import annotations

import re
from typing import Any

from quorate.model.common_properties import (
    PropertySchema,
    find_common_property,
    parse_common_properties,
    to_record_fields,
)
from quorate.model.resources.properties import PropertyKind, PropertyValue
from quorate.model.resources.resource_type import UINT32_MAX

UNITS = {"ms": 0.001, "s": 1.0, "min": 60.0, "h": 3600.0}
WORDS: dict[str, PropertyValue] = {"yes": True, "no": False, "never": UINT32_MAX}


def seconds(amount: str, unit: str) -> float:
    return float(amount) * UNITS[unit]


def written_fields(kind: PropertySchema, text: str) -> dict[str, Any]:
    """Return the fields of a record that the text sets. Every NAME=VALUE in the text must be a valid property."""
    values: dict[str, PropertyValue] = {}
    for key, word in re.findall(r"(\w+)=(\S+)", text):
        definition = find_common_property(kind.settable, key)
        assert definition is not None, key
        if definition.kind is PropertyKind.STRINGS:
            values[key] = list(word.split(","))
        elif re.fullmatch(r"-?\d+", word):
            values[key] = int(word)
        else:
            values[key] = WORDS.get(word, float(word) if re.fullmatch(r"[\d.]+", word) else word)
    read, problems = parse_common_properties(kind, values, "properties")
    assert not problems, problems
    return dict(to_record_fields(kind, read))
