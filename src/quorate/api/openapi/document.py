"""Generates the OpenAPI document from the route table and the request and response types."""

from __future__ import annotations

import ast
import functools
import inspect
import itertools
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

import msgspec

from quorate.api.openapi.descriptions import (
    API_DESCRIPTION,
    ERROR_RESPONSES,
    OPENAPI_TAGS,
    REQUEST_EXAMPLES,
    tag_for_path,
)
from quorate.api.query_parameters import QUERY_PARAMETERS
from quorate.api.routes import ROUTES, Route
from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue
from quorate.model.security.users import Role
from quorate.schema import api
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.events import Event
from quorate.schema.problems import ProblemDocument

Json = dict[str, Any]

_REFERENCES: Final = "#/components/schemas/"
_FOR_DEVELOPERS: Final = re.compile(
    r"\s*\((?:behaviours|design|decision)[^)]*\)|\s*(?:See behaviours|Raises? |May raise )[^.]*\."
)
"""Matches references to internal documents, and sentences about exceptions."""


@functools.cache
def build_openapi_document(version: str) -> Json:
    """Return the OpenAPI document for all routes.

    This takes 0.1 s, so do not call it in the event loop.
    """
    paths: dict[str, Json] = {}
    for route in ROUTES:
        paths.setdefault(route.path, {})[route.method.lower()] = _operation(route)
    paths[api.WATCH_EVENTS.path] = {"get": _EVENTS}
    return {
        "openapi": "3.1.0",
        "info": {"title": "Quorate", "version": version, "description": API_DESCRIPTION, "license": _LICENSE},
        "servers": [{"url": "/", "description": "Every node offers the same API."}],
        "security": [{"certificate": []}],
        "tags": [{"name": tag.name, "description": tag.description} for tag in OPENAPI_TAGS],
        "paths": paths,
        "components": {
            "schemas": _schemas(),
            "responses": {response.name: _failure(response.description) for response in ERROR_RESPONSES.values()},
            "securitySchemes": {
                "certificate": {"type": "mutualTLS", "description": "The certificate of a user or a node."}
            },
        },
    }


_LICENSE: Final = {"name": "Apache 2.0", "identifier": "Apache-2.0"}


def _operation(route: Route) -> Json:
    summary, _, description = public_description(route.handler.__doc__).partition(". ")
    operation: Json = {
        "operationId": getattr(route.handler, "__name__", route.path),
        "tags": [tag_for_path(route.path)],
        "summary": summary.rstrip("."),
        "x-role": route.role.name.lower(),
        "parameters": [*([_NAME] if "{name}" in route.path else []), *map(_query_parameter, route.query)],
        "responses": {str(status): response for status, response in _responses(route)},
    }
    if description:
        operation["description"] = description
    if route.role is Role.NOBODY:
        operation["security"] = []
    if route.input_type is not NoInput:
        required = any(field.required for field in msgspec.structs.fields(route.input_type))
        operation["requestBody"] = {"required": required, "content": _json_of(route.input_type)}
    return operation


_NAME: Final[Json] = {
    "name": "name",
    "in": "path",
    "required": True,
    "description": "The name or the id of the object.",
    "schema": {"type": "string", "minLength": 1},
}


def _query_parameter(name: str) -> Json:
    known = QUERY_PARAMETERS[name]
    found = {"name": name, "in": "query", "description": known.meaning, "schema": dict(known.schema)}
    return found | ({"required": True} if known.required else {})


def _responses(route: Route) -> Iterator[tuple[int, Json]]:
    response = _json_of(route.response_type)
    if route.response_type is ChangeResponse:
        yield 200, {"description": "The change is done, or nothing had to be changed.", "content": response}
        yield 202, {"description": "The operation has started, but has not finished yet.", "content": response}
    else:
        yield 200, {"description": "The response.", "content": response}
    refers = "{name}" in route.path or bool(route.query) or route.input_type is not NoInput
    for status, known in ERROR_RESPONSES.items():
        if (refers or not known.if_names) and (route.changes or not known.if_changes):
            yield status, {"$ref": f"#/components/responses/{known.name}"}


def _json_of(kind: type[Value]) -> Json:
    return {"application/json": {"schema": {"$ref": f"{_REFERENCES}{kind.__name__}"}}}


def _failure(description: str) -> Json:
    return {"description": description, "content": _json_of(ProblemDocument)}


_SENT_EVENT: Final[Json] = {
    "type": "object",
    "description": "One server-sent event. `data` contains an `Event` as JSON.",
    "required": ["id", "event", "data"],
    "properties": {
        "id": {"type": "string"},
        "event": {"type": "string", "description": "The kind of the event."},
        "data": {
            "type": "string",
            "contentMediaType": "application/json",
            "contentSchema": {"$ref": f"{_REFERENCES}{Event.__name__}"},
        },
    },
}

_EVENTS: Final[Json] = {
    "operationId": "watch_events",
    "tags": ["events"],
    "summary": "Send events as they happen, as server-sent events",
    "x-role": "viewer",
    "parameters": [
        *map(_query_parameter, api.WATCH_EVENTS.query),
        {
            "name": "Last-Event-ID",
            "in": "header",
            "description": "The id of the last event that the client has received. The stream continues after it.",
            "schema": {"type": "string"},
        },
    ],
    "responses": {
        "200": {"description": "The events.", "content": {"text/event-stream": {"schema": _SENT_EVENT}}},
        **{
            str(status): {"$ref": f"#/components/responses/{ERROR_RESPONSES[status].name}"}
            for status in (403, 422, 500)
        },
    },
}


def _schemas() -> Json:
    inputs = [route.input_type for route in ROUTES if route.input_type is not NoInput]
    outputs: list[type[Value]] = [ProblemDocument, Event, *(route.response_type for route in ROUTES)]
    sent, received = _schemas_of(inputs), _schemas_of(outputs)
    for name, schema in sent.items():
        if name not in received and "properties" in schema:
            schema["additionalProperties"] = False
    for name, schema in received.items():
        if name not in sent and "properties" in schema:
            # A response contains every field, including those with default values.
            schema["required"] = list(schema["properties"])
            for found in schema["properties"].values():
                found.pop("default", None)
    schemas = sent | received
    kinds = {kind.__name__: kind for kind in Value.__subclasses__()}
    for name, schema in schemas.items():
        schema["description"] = public_description(schema.get("description"))
        for field, text in field_descriptions(kinds[name]).items() if name in kinds else ():
            encoded = kinds[name].__struct_encode_fields__[kinds[name].__struct_fields__.index(field)]
            schema["properties"][encoded]["description"] = text
    schemas = _with_named_value(schemas)
    for kind, example in REQUEST_EXAMPLES.items():
        schemas[kind.__name__]["examples"] = [msgspec.to_builtins(example)]
    return schemas


def _schemas_of(kinds: Iterable[type[Value]]) -> Json:
    _, found = msgspec.json.schema_components(tuple(dict.fromkeys(kinds)), ref_template=f"{_REFERENCES}{{name}}")
    return found


def _with_named_value(schemas: Json) -> Json:
    """Return `schemas` with each inline copy of the `PropertyValue` schema replaced by a `$ref`."""
    value = msgspec.json.schema(PropertyValue)

    def named(part: object) -> Any:  # noqa: ANN401 - JSON is what it is
        if isinstance(part, dict):
            is_value = part.get("anyOf") == value["anyOf"]
            kept = {key: named(inner) for key, inner in part.items() if not is_value or key != "anyOf"}
            return {"$ref": f"{_REFERENCES}PropertyValue"} | kept if is_value else kept
        return [named(inner) for inner in part] if isinstance(part, list) else part

    found: Json = named(schemas)
    return found | {"PropertyValue": value | {"description": "The value of a property. null means the default."}}


def public_description(text: str | None) -> str:
    """Return a docstring as one paragraph, without the parts that are only for Quorate's developers."""
    return _FOR_DEVELOPERS.sub("", " ".join((text or "").split())).strip()


def field_descriptions(kind: type[Value]) -> Mapping[str, str]:
    """Return the docstring of each field that has one.

    Python does not keep attribute docstrings, so they are read from the source file.
    """
    return _classes(inspect.getfile(kind)).get(kind.__name__, {})


@functools.cache
def _classes(path: str) -> Mapping[str, Mapping[str, str]]:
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
