"""The JSON schemas of requests and responses, with the docstrings of their classes and fields as descriptions."""

from __future__ import annotations

import ast
import functools
import inspect
import itertools
import re
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import Any, Final, get_args

import msgspec

from quorate.api.openapi.descriptions import REQUEST_EXAMPLES
from quorate.model.base import Value
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.common_properties import CLUSTER_PROPERTIES, NODE_PROPERTIES
from quorate.model.resources.properties import PropertyValue

Json = dict[str, Any]

_REFERENCES: Final = "#/components/schemas/"
_FOR_DEVELOPERS: Final = re.compile(
    r"\s*\((?:design|decision)[^)]*\)|\s*(?:Raises? |May raise )[^.]*\."
    r"|\s*\([^()]*`[a-z_]+(?:\.[a-z_]+)+`\)"
)
"""Matches references to internal documents and modules, and sentences about exceptions."""
_RECORDS_OF_PROPERTIES: Final = {ClusterSpec: CLUSTER_PROPERTIES, NodeSpec: NODE_PROPERTIES}
"""The records whose fields are properties, which have their descriptions already."""


def reference_to(kind: type[Value]) -> Json:
    """Return the `$ref` to the schema of a class."""
    return {"$ref": f"{_REFERENCES}{kind.__name__}"}


def build_schemas(inputs: Collection[type[Value]], outputs: Collection[type[Value]]) -> Json:
    """Return the schemas of these request and response classes and of all that they contain, by class name.

    Raise TypeError if two classes have the same name.
    """
    classes = _classes_by_name([*inputs, *outputs])
    sent, received = _schemas_of(inputs), _schemas_of(outputs)
    schemas = dict(sorted((sent | received).items()))
    for name, kind in classes.items():
        schema = schemas[name]
        schema["description"] = public_description(kind.__doc__)
        described = _field_descriptions(kind)
        for field, encoded in zip(kind.__struct_fields__, kind.__struct_encode_fields__, strict=True):
            if field in described:
                schema["properties"][encoded]["description"] = described[field]
        if name not in received:
            schema["additionalProperties"] = False
        elif name not in sent:
            # A response contains every field, including those with default values.
            schema["required"] = list(schema["properties"])
            for found in schema["properties"].values():
                found.pop("default", None)
        if kind in REQUEST_EXAMPLES:
            schema["examples"] = [msgspec.to_builtins(REQUEST_EXAMPLES[kind])]
    value = msgspec.json.schema(PropertyValue)
    found = {name: _for_generators(schema, value) for name, schema in schemas.items()}
    return found | {"PropertyValue": value | {"description": "The value of a property. null means the default."}}


def _classes_by_name(hints: Iterable[object]) -> dict[str, type[Value]]:
    found: dict[str, type[Value]] = {}
    pending = list(hints)
    for hint in pending:
        if not (inspect.isclass(hint) and issubclass(hint, Value)):
            pending += get_args(hint)
        elif hint.__name__ not in found:
            found[hint.__name__] = hint
            pending += (field.type for field in msgspec.structs.fields(hint))
        elif (other := found[hint.__name__]) is not hint:
            raise TypeError(f"{other.__module__} and {hint.__module__} both have a class {hint.__name__}; rename one")
    return found


def _schemas_of(kinds: Iterable[type[Value]]) -> Json:
    _, found = msgspec.json.schema_components(tuple(dict.fromkeys(kinds)), ref_template=f"{_REFERENCES}{{name}}")
    return found


def _for_generators(part: object, property_value: Json) -> Any:  # noqa: ANN401 - JSON is what it is
    """Give each enum its type, and replace each inline copy of the `PropertyValue` schema by a `$ref`."""
    if isinstance(part, list):
        return [_for_generators(inner, property_value) for inner in part]
    if not isinstance(part, dict):
        return part
    made = {key: _for_generators(inner, property_value) for key, inner in part.items()}
    if made.get("anyOf") == property_value["anyOf"]:
        del made["anyOf"]
        return {"$ref": f"{_REFERENCES}PropertyValue"} | made
    is_string_enum = isinstance(values := made.get("enum"), list) and all(isinstance(one, str) for one in values)
    return {"type": "string"} | made if is_string_enum else made


def public_description(text: str | None) -> str:
    """Return a docstring as one paragraph in the words of JSON, without the parts for Quorate's developers."""
    public = _FOR_DEVELOPERS.sub("", " ".join((text or "").split())).strip()
    return re.sub(r"\bNone\b(?! of)", "`null`", public)


def _field_descriptions(kind: type[Value]) -> Mapping[str, str]:
    """Return the description of each field that has one, including inherited fields."""
    found = {one.name: f"The property `{one.name}`: {one.words}." for one in _RECORDS_OF_PROPERTIES.get(kind, ())}
    for base in reversed(kind.__mro__):
        if issubclass(base, Value):
            found |= _docstrings_in_file(inspect.getfile(base)).get(base.__name__, {})
    return found


@functools.cache
def _docstrings_in_file(path: str) -> Mapping[str, Mapping[str, str]]:
    """Return the docstrings of fields by class. Python does not keep them, so they are read from the source."""
    tree = ast.parse(Path(path).read_text())
    return {part.name: _field_docstrings(part) for part in tree.body if isinstance(part, ast.ClassDef)}


def _field_docstrings(found: ast.ClassDef) -> Mapping[str, str]:
    return {
        part.target.id: public_description(following.value.value)
        for part, following in itertools.pairwise(found.body)
        if isinstance(part, ast.AnnAssign) and isinstance(part.target, ast.Name)
        if isinstance(following, ast.Expr) and isinstance(following.value, ast.Constant)
        if isinstance(following.value.value, str)
    }
