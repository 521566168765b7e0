"""Stored names and defaults mean what they meant in every release.

Records omit their defaults, so a changed default changes stored data. A new field with a default changes nothing.
"""

import json
from functools import cache
from pathlib import Path

import pytest
from frozen.records import place_of
from frozen.shapes import REQUIRED, differences, shapes

pytestmark = pytest.mark.slow

RELEASES = sorted((Path(__file__).parent / "releases").iterdir())
EXPLAINED = {
    "the settings with which PostgreSQL started: .working.* is gone": "test_postgresql_fallback.py",
    "the settings with which PostgreSQL started: .refused.* is gone": "test_postgresql_fallback.py",
    "*.release had default 2, and has default 3": "the nodes of 1.0.0 always wrote their release, which was 3",
}
"""Patterns of differences that harm no data, each with the test of its migration, or the reason why it needs none."""

today = cache(shapes)


def of_release(release):
    return differences(json.loads((release / "shapes.json").read_text()), today())


@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_stored_names_and_defaults_are_those_of_the_release(release):
    found = "".join(f"{line}\n" for line in of_release(release) if not place_of(line, EXPLAINED))
    assert not found, (
        f"{found}Keep the stored name with field(name=...). Keep the default, and write the new value into new records."
        " If you renamed a class, tell tests/helpers/frozen/records.py. A migration goes into EXPLAINED with its test"
    )


def test_only_real_differences_are_explained():
    assert EXPLAINED.keys() <= {place_of(line, EXPLAINED) for release in RELEASES for line in of_release(release)}


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({"a: .x": ["default 2", "int"]}, ["a: .x had default 1, and has default 2"]),
        ({"a: .y": ["default 1", "int"]}, ["a: .x is gone"]),
        ({"a: .x": ["default 1", "str"]}, ["a: .x refuses int"]),
        ({"a: .x": ["default 1", "int"], "a: .y": [REQUIRED, "int"]}, ["a: .y is new, and has no default"]),
        ({"a: .x": ["default 1", "float"], "a: .y": ["default null", "object"], "a: .y.z": [REQUIRED, "int"]}, []),
    ],
)
def test_each_kind_of_difference_is_noticed(changed, expected):
    assert differences({"a: .x": ["default 1", "int"]}, changed) == expected
