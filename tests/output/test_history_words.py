"""Each entry of the history is a sentence."""

from __future__ import annotations

import datetime as dt
from typing import Any

import pytest

from quorate.model.cluster.enrolment import AuditRecord
from quorate.output.changes import change_entry
from quorate.output.times import DisplayClock
from quorate.schema.history import PastChange


@pytest.mark.parametrize(
    ("fields", "sentence"),
    [
        ({"verb": "adopt"}, "root replaced the data of db"),
        ({"verb": "begin-maintenance"}, "root began the maintenance of db"),
        ({"verb": "change", "objects": ("db",), "detail": "create group db, online group db"}, "root added service db"),
        ({"verb": "change", "objects": ("a",), "detail": "move group a, move group b c"}, "root moved a and b c"),
        (
            {"verb": "change", "objects": ("a",), "detail": "set node a, pause node a"},
            "root made 2 changes, titled 'db'",
        ),
        ({"verb": "of-a-later-version"}, "root ran of-a-later-version on db"),
    ],
)
def test_entry_names_who_did_what(fields: dict[str, Any], sentence: str) -> None:
    record = AuditRecord(at="", author="root", kind="group", object_id="1", object_name="db", **fields)
    clock = DisplayClock(dt.datetime(2026, 1, 1, tzinfo=dt.UTC), "UTC")
    assert change_entry(clock, PastChange(id="1", revision=1, record=record)).what == sentence
