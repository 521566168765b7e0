"""The published OpenAPI document is current and valid, and says what each field means and which values it has."""

from __future__ import annotations

import functools
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from typing import Any, Final

import msgspec
import pytest
from pages.openapi_file import FILE, text

from quorate.api.openapi.schemas import Json, build_schemas
from quorate.model.base import Value

TIME_NAME: Final = re.compile(r"(.*_)?(at|since|until|time|expires|began|ended|ends)(_s|_us)?")
TIME_WORDS: Final = re.compile(r"^When |^The (time (when|at which)|moment)|(Unix|wall) time")
NOT_TIMES: Final = {
    *("ConfigurationDiff.since", "ConfigurationDiff.until"),  # revisions
    "LogFile.size_bytes",  # a position in a log
    "OperationList.ended",  # a list of operations
    *("GroupSetRequest.startup_setting", "GroupSetView.startup_setting"),  # a condition
}
CHOICE_NAME: Final = re.compile(
    r"(.*_)?(action|area|cause|distance|failback|kind|method|mode|model|outcome|profile|proof|result|role|severity"
    r"|state|step|use|verb)"
)
OPEN_SETS: Final = {
    *("AlertView.kind", "Event.kind"),  # codes of the catalogue of messages
    *("AuditRecord.kind", "AuditRecord.verb", "ObjectChange.kind"),  # the history keeps those of all versions
    *("ControlVerbRequest.verb", "ControlVerbResult.verb"),  # the authors of types choose them
    *("AlertView.next_step", "GroupView.cause", "JobRunView.result", "PastChange.result"),  # sentences
}


@functools.cache
def document() -> Json:
    found: Json = json.loads(text())
    return found


def schemas() -> Json:
    found: Json = document()["components"]["schemas"]
    return found


def fields() -> Iterator[tuple[str, str, Json]]:
    """Yield the full name, the name and the schema of each field."""
    for name, schema in schemas().items():
        for field, found in schema.get("properties", {}).items():
            yield f"{name}.{field}", field, found


def values_of(key: str, schema: Json) -> list[Any]:
    """Return the values of a keyword in a field's schema and in its alternatives."""
    named = schemas()[schema["$ref"].rpartition("/")[2]] if "$ref" in schema else {}
    return [one[key] for one in (schema, named, *schema.get("anyOf", ())) if key in one]


def says_more_than(name: str, description: str) -> bool:
    return bool(set(re.findall(r"[a-z]+", description.lower())) - {"the", "a", "an", "of", *name.split("_")})


def test_published_openapi_document_is_current() -> None:
    is_current = FILE.read_text() == text()  # pytest would take minutes to show the difference
    assert is_current, "run scripts/openapi"


@pytest.mark.slow
def test_published_openapi_document_is_valid() -> None:
    argv = (sys.executable, "-m", "openapi_spec_validator", str(FILE))
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr)[:2000]


def test_every_reference_leads_to_a_schema() -> None:
    assert set(re.findall(r'"#/components/schemas/([^"]*)"', text())) == set(schemas())


def test_every_schema_and_field_is_described() -> None:
    missing = [name for name, schema in schemas().items() if not schema.get("description")]
    missing += [full for full, name, schema in fields() if not says_more_than(name, schema.get("description", ""))]
    assert missing == [], "write a docstring below each: its meaning, its unit, and what empty or None means"


def test_every_parameter_is_described() -> None:
    operations = (one for path in document()["paths"].values() for one in path.values())
    parameters = (parameter for one in operations for parameter in one["parameters"])
    assert {one["name"] for one in parameters if not says_more_than(one["name"], one.get("description", ""))} == set()


def test_every_time_has_a_format() -> None:
    without = {
        full
        for full, name, schema in fields()
        if TIME_NAME.fullmatch(name) or TIME_WORDS.search(schema.get("description", ""))
        if not values_of("format", schema)
    }
    assert without == NOT_TIMES, "give each time a type of quorate.model.formats"


def test_every_closed_set_of_strings_is_an_enum() -> None:
    without = {
        full
        for full, name, schema in fields()
        if CHOICE_NAME.fullmatch(name) and "string" in values_of("type", schema) and not values_of("enum", schema)
    }
    assert without == OPEN_SETS, "use a Literal, or one_of of quorate.model.formats"


def test_two_classes_with_one_name_are_refused_also_in_a_request_and_a_response() -> None:
    sent, received = (msgspec.defstruct("Check", [("passed", kind)], bases=(Value,)) for kind in (bool, str))
    response = msgspec.defstruct("Checks", [("checks", list[received] | None)], bases=(Value,))
    assert issubclass(sent, Value)
    assert issubclass(response, Value)
    with pytest.raises(TypeError, match="both have a class Check;"):
        build_schemas([sent], [response])
