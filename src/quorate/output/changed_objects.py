"""Formats configuration differences: each object with its previous and new values."""

from __future__ import annotations

import json
from collections.abc import Iterable

from quorate.model.history.changes import ObjectChange
from quorate.model.text.formatting import humanize_identifier
from quorate.output.page import Section, Table


def changed_object_sections(objects: Iterable[ObjectChange]) -> list[Section]:
    """Return one section for each object, with a table of its changed fields."""
    return [
        Section(
            heading=f"{humanize_identifier(one.kind)} {one.name}: {one.action}",
            table=Table(("field", "before", "after"), rows) if (rows := _rows(one)) else None,
        )
        for one in objects
    ]


def _rows(one: ObjectChange) -> tuple[tuple[str, str, str], ...]:
    return tuple((field.field, _value(field.before), _value(field.after)) for field in one.fields)


def _value(value: object) -> str:
    if value is None:
        return "-"
    if isinstance(value, list) and all(isinstance(entry, str) for entry in value):
        return ", ".join(value) or '""'
    return value if isinstance(value, str) and value else json.dumps(value)
