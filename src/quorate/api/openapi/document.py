"""Generates the OpenAPI document from the route table and the request and response types."""

from __future__ import annotations

import functools
from collections.abc import Iterator
from typing import Final

import msgspec

from quorate.api.openapi.descriptions import (
    API_DESCRIPTION,
    ERROR_RESPONSES,
    OPENAPI_TAGS,
    tag_for_path,
)
from quorate.api.openapi.schemas import Json, build_schemas, public_description, reference_to
from quorate.api.query_parameters import QUERY_PARAMETERS
from quorate.api.routes import ROUTES, Route
from quorate.model.base import Value
from quorate.model.security.users import Role
from quorate.schema import api
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.events import Event, StoreChange
from quorate.schema.problems import ProblemDocument


@functools.cache
def build_openapi_document(version: str) -> Json:
    """Return the OpenAPI document for all routes.

    This is slow, so do not call it in the event loop.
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
    return {"application/json": {"schema": reference_to(kind)}}


def _failure(description: str) -> Json:
    return {"description": description, "content": _json_of(ProblemDocument)}


_SENT_EVENT: Final[Json] = {
    "type": "object",
    "description": "One server-sent event.",
    "required": ["event", "data"],
    "properties": {
        "id": {"type": "string", "description": "The id of the event. The event `changed` has none."},
        "event": {"type": "string", "description": "The kind of the event."},
        "data": {
            "type": "string",
            "description": "An `Event` as JSON. For the event `changed`, a `StoreChange`.",
            "contentMediaType": "application/json",
            "contentSchema": {"anyOf": [reference_to(Event), reference_to(StoreChange)]},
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
            for status in (403, 422, 429, 500)
        },
    },
}


def _schemas() -> Json:
    inputs = [route.input_type for route in ROUTES if route.input_type is not NoInput]
    outputs: list[type[Value]] = [ProblemDocument, Event, StoreChange, *(route.response_type for route in ROUTES)]
    return build_schemas(inputs, outputs)
