"""The page about resources describes every common property with its correct name, range and default."""

from __future__ import annotations

from pathlib import Path
from typing import get_args

from quorate.control.queries.failures import ResourceFlagName
from quorate.model.common_properties import RESOURCE_PROPERTIES
from quorate.model.resources.resource_type import UINT32_MAX

PAGE = (Path(__file__).parents[2] / "docs/reference/resources.md").read_text()


def test_every_common_property_of_resources_is_documented_correctly() -> None:
    rows = [
        [cell.strip() for cell in line.strip("|").split("|")] for line in PAGE.splitlines() if line.startswith("| `")
    ]
    described = {row[0].strip("`"): row for row in rows}
    for definition in RESOURCE_PROPERTIES:
        row = described[definition.name]
        assert row[1:3] == [definition.reference_alias, definition.unit], definition.name
        if definition.default is not None:
            assert row[4] == str(definition.default), definition.name
        if definition.minimum is not None:
            maximum = "all-ones" if definition.maximum == UINT32_MAX else f"{definition.maximum:g}"
            assert row[3] == f"{definition.minimum:g}–{maximum}", definition.name


def test_every_flag_of_a_resource_is_documented() -> None:
    assert [flag for flag in get_args(ResourceFlagName) if f"| `{flag}` |" not in PAGE] == []
