"""The jobs that the REST application runs in a worker process."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Mapping
from typing import Final

from quorate.api.call import ApiCall
from quorate.api.inputs import parse_body, truncate_problems
from quorate.api.openapi.document import build_openapi_document
from quorate.api.routes import ROUTES
from quorate.api.text_views import render_text
from quorate.control.execution.access import Caller
from quorate.control.execution.caller_context import restrict_context
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.context import Context
from quorate.control.execution.executor import DryRunFinished
from quorate.control.execution.read_context import ReadContext
from quorate.control.queries.forecast import preview_change
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, Value, encode, encode_all_fields, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Refused
from quorate.schema import api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import ChangeResponse
from quorate.schema.objects import Freshness
from quorate.schema.previews import Preview

_NO_TIME: Final = Freshness(generation=0, revision=0, age_s=0.0, answered_by="")
_VERBS: Final = {"PUT": "set", "POST": "create", "PATCH": "change", "DELETE": "delete"}
_PATH_VERBS: Final = {api.DESTROY_GROUP.path: "delete", api.MOVE_TO_GROUP.path: "change the group of"}


class RawRequest(LocalValue):
    """An authorized, size-checked request whose body is not parsed yet. `route` is an index into `ROUTES`."""

    route: int
    caller: Caller
    path: Mapping[str, str]
    query: Mapping[str, str]
    body: bytes
    text_width: int | None


def handle_read_request(context: Context, request: RawRequest) -> bytes:
    """Return the response body for a read-only request. May raise Refused or TemporarilyRefused."""
    try:
        result = asyncio.run(_handle(context, request))
    except Refused as refused:
        raise Refused(truncate_problems(refused.problems)) from None
    return encode_all_fields(result) if request.text_width is None else render_text(result, request.text_width)


async def _handle(context: Context, request: RawRequest) -> Value:
    route, caller = ROUTES[request.route], request.caller
    body = parse_body(request.body, route.input_type)
    call = ApiCall(restrict_context(caller, context), caller, request.path, request.query, body, _query_unsupported)
    try:
        return await call.run_idempotently(route.handler)
    except DryRunFinished as seen:
        return build_dry_run_response(
            context, request.route, seen.result, seen.changed_view, has_changes=seen.has_changes
        )


async def _query_unsupported(node: NodeSpec, request: ApiRequest[Value], /, timeout_s: float = 0.0) -> None:
    raise NotImplementedError


def build_dry_run_response(
    context: ReadContext, route_index: int, done: Value, changed_view: ClusterView, *, has_changes: bool
) -> ChangeResponse:
    """Return the response to a dry run. `changed_view` is the cluster state as it would be after the change."""
    assert isinstance(done, ChangeResult)
    route = ROUTES[route_index]
    parts = [part for part in route.path.split("/")[2:] if not part.startswith("{")]
    verb = parts[-1].replace("-", " ") if len(parts) > 1 else _VERBS.get(route.method, route.method)
    verb = _PATH_VERBS.get(route.path, verb)
    found = preview_change(context, changed_view, f"{verb} {done.name}", has_changes=has_changes)
    found = replace(found, digest=_digest(found))
    return ChangeResponse(
        id=done.id,
        name=done.name,
        changed=False,
        outcome="preview",
        warnings=done.warnings,
        preview=found,
        objects=done.objects,
    )


def _digest(preview: Preview) -> str:
    """Hash a dry run's effects, without the explanations and timings, which can differ between runs."""
    steps = tuple(replace(step, why=(), reason_data=(), downtime_ms=0) for step in preview.steps)
    unserved, waiting = (
        tuple(replace(one, why=(), reason_data=()) for one in found) for found in (preview.unserved, preview.waiting)
    )
    effects = replace(preview, as_of=_NO_TIME, steps=steps, unserved=unserved, waiting=waiting)
    return hashlib.sha256(encode(effects)).hexdigest()


def encode_openapi_document() -> bytes:
    """Return the OpenAPI document."""
    from importlib import metadata  # loads 30 modules that the daemon does not need

    return encode(build_openapi_document(metadata.version("quorate")))
