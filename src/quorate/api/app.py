"""The REST application: parses requests, checks roles, and turns errors into `{"problems": [...]}`."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import traceback
from collections.abc import AsyncIterator, Callable, Coroutine
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import quote, unquote

from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse, Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from quorate.api.call import SINGLE_CHANGE_HANDLERS, STRANDED_PAIR_HANDLERS, ApiCall, NodeQuerier
from quorate.api.caller_limits import CallerLimiter, CancelOnDisconnect
from quorate.api.forwarding import Forwarder, forwarded_caller
from quorate.api.inputs import (
    parse_body,
    parse_flag_parameter,
    parse_limit_parameter,
    parse_seconds_parameter,
    truncate_problems,
)
from quorate.api.metrics import METRICS_CONTENT_TYPE, render_metrics
from quorate.api.query_parameters import check_query
from quorate.api.routes import MAX_BODY_BYTES, MAX_UNPRIVILEGED_BODY_BYTES, METRICS_PATH, OPENAPI_PATH, ROUTES, Route
from quorate.api.sign_in import SessionManager
from quorate.api.stream import stream_changes, stream_events
from quorate.api.text_views import check_text_list_size, render_text, requested_text_width
from quorate.api.worker_jobs import RawRequest, build_dry_run_response, encode_openapi_document, handle_read_request
from quorate.control.cluster.scrapers import record_scrape
from quorate.control.events.stream import EventContext
from quorate.control.execution.access import ANONYMOUS_CALLER, Caller, behind_sudo, require_role
from quorate.control.execution.caller_context import restrict_context
from quorate.control.execution.executor import ChangeOutcomeUnknown, DryRunFinished, TemporarilyRefused
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.control.execution.names import unknown_value_error
from quorate.control.execution.read_context import cluster_not_formed_error, freeze_context
from quorate.control.execution.resource_types import retry_with_types_loaded
from quorate.control.execution.wait import (
    until_node_restarted,
    until_node_stopped,
    wait_for,
    wait_for_heartbeats_to_stop,
)
from quorate.control.execution.worker_context import worker_context, worker_for_caller
from quorate.control.groups.control_verbs import find_control_target, find_reload_target
from quorate.control.queries.stale_data import CACHE_STALE_AFTER_S
from quorate.model.base import Value, decode, encode_all_fields, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.messages.catalogue import http_status
from quorate.model.messages.events import EVENTS
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error, quote_name
from quorate.model.security.users import Role
from quorate.ports.worker import Worker
from quorate.runtime.routes import Route as StarletteRoute
from quorate.runtime.threads import in_thread
from quorate.schema import api, internal_api
from quorate.schema.api_operation import SUDO_USER_HEADER, ApiOperation, ApiRequest, NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.problems import ProblemDocument
from quorate.schema.properties import PropertyList
from quorate.schema.users import SignInRequest
from quorate.wire.request_body import receive_body

log = logging.getLogger("quorate.api")

NODE_QUERY_TIMEOUT_S: Final = 2.0
"""Timeout in seconds for querying another node while handling a request."""

DRY_RUN_RECHECK_TIMEOUT_S: Final = 15.0
"""Timeout for recomputing the preview for `if_preview`. Clients give up after 20 s and expect no change."""

MAX_SIMULTANEOUS_JOINS: Final = 4
REJECTED_JOIN_DELAY_S: Final = 0.1
"""Delay after a rejected join, in seconds. With MAX_SIMULTANEOUS_JOINS, it limits lookups of invalid tokens to 40
per second. A valid token is not delayed."""

MAX_URL_BYTES: Final = 16 << 10
"""Maximum size of path plus query. The longest reason takes 12,000 bytes when percent-encoded."""

MAX_REJECTION_LOG_CHARS: Final = 400

SCRAPE_HEADER: Final = "x-prometheus-scrape-timeout-seconds"
"""Prometheus and compatible agents send this header. A person who looks at the metrics once does not."""

_NO_STORE: Final = {"cache-control": "no-store"}

Endpoint = Callable[[Request], Coroutine[Any, Any, Response]]


def build_app(context: EventContext, forwarder: Forwarder) -> Starlette:
    """Return the REST application of one node."""
    join_slots, sign_ins, limits = asyncio.Semaphore(MAX_SIMULTANEOUS_JOINS), SessionManager(context), CallerLimiter()

    def starlette_route(method: str, path: str, endpoint: Endpoint, role: Role = Role.VIEWER) -> StarletteRoute:
        return StarletteRoute(path, _EndpointWrapper(path, role, endpoint, sign_ins, limits), methods=[method])

    def served(operation: ApiOperation[Any, Value], endpoint: Endpoint) -> StarletteRoute:
        return starlette_route(operation.method, operation.path, endpoint, operation.role)

    routes = [
        starlette_route(
            route.method, route.path, _make_endpoint(context, forwarder, route, join_slots), route.preview_role
        )
        for route in ROUTES
    ]
    routes.append(served(api.WATCH_EVENTS, _events_endpoint(context)))
    routes.append(starlette_route("GET", OPENAPI_PATH, _openapi_endpoint(context)))
    routes.append(starlette_route("GET", METRICS_PATH, _metrics_endpoint(context)))
    routes.append(served(internal_api.SIGN_IN, _sign_in_endpoint(sign_ins)))
    routes.append(served(internal_api.SIGN_OUT, _sign_out_endpoint(sign_ins)))
    app = Starlette(routes=routes, exception_handlers={HTTPException: _no_route})
    app.router.redirect_slashes = False  # a redirect would be a response without a problem list
    return app


def authenticated_caller(request: Request) -> Caller:
    """Return the caller that the server authenticated when the connection was opened."""
    caller = request.scope.get("state", {}).get("caller", ANONYMOUS_CALLER)
    return caller if isinstance(caller, Caller) else ANONYMOUS_CALLER


def _make_endpoint(
    context: EventContext, forwarder: Forwarder, route: Route, join_slots: asyncio.Semaphore
) -> Endpoint:
    async def endpoint(request: Request) -> Response:
        caller = authenticated_caller(request)
        # Any node can serve a preview, because it changes nothing. Previews are never forwarded, so that no other node
        # executes one by mistake.
        is_preview = "preview" in route.query and parse_flag_parameter(request.query_params.get("preview"), "preview")
        require_role(caller, route.preview_role if is_preview else route.role)
        departure: CancelOnDisconnect = request.state.departure
        if is_preview or route.role is Role.VIEWER:
            departure.allow()
        check_query(request.query_params, route.query)
        if route.needs_store and context.view.cluster is None:
            raise cluster_not_formed_error(context)  # an empty response would mean that the cluster has no objects
        text_width = _text_width(context, route, request)
        data = await _receive_body(request, route.body_limit(caller.role))
        if data:  # a caller can hold back the bodies of many requests, and then send them together
            await request.state.share.wait_for_turn()
        is_stranded = route.handler in STRANDED_PAIR_HANDLERS and context.stranded_pair() is not None
        if route.runs_in_worker(caller.role, request.query_params) and not is_stranded:
            return await _respond_in_worker(context, route, request, data, text_width)
        limited, query_node = restrict_context(caller, context), _node_querier(forwarder, caller)
        checks_preview = bool(request.query_params.get("if_preview")) and not is_preview
        if route.operation.runs_on_named_node and not caller.is_forwarded and not is_preview:
            if checks_preview:  # the target node does not know which preview the caller saw
                await _check_preview(
                    route, ApiCall(limited, caller, request.path_params, {}, NoInput(), query_node), request
                )
                checks_preview = False
            forwarded = await _forward_to_node(context, forwarder, request, route, data, caller)
            if forwarded is not None:
                return forwarded
        # Decode and encode large bodies in a thread. The event loop must not block: a stalled daemon is killed.
        large = route.max_body_bytes > MAX_BODY_BYTES
        body = (
            await in_thread(parse_body, data, route.input_type, is_large=True)
            if large
            else parse_body(data, route.input_type)
        )
        call = ApiCall(limited, caller, request.path_params, request.query_params, body, query_node)
        if is_stranded and "follow" not in call.query:
            query = {name: value for name, value in call.query.items() if name != "change_id"}
            call, checks_preview = replace(call, query=query), False  # both need the cluster database
        if route.handler in SINGLE_CHANGE_HANDLERS:
            call = replace(call, on_committed=departure.allow)  # the rest of the request only waits

        async def handler(call: ApiCall[Any]) -> Value:
            if checks_preview and call.committed is None:  # a committed change is not checked again
                await _check_preview(route, call, request)
            return await route.handler(call)

        try:
            async with _limit_joins(request, route, join_slots):
                one_change = route.handler in SINGLE_CHANGE_HANDLERS and not checks_preview
                result = await retry_with_types_loaded(
                    limited.types, lambda: call.run_idempotently(handler, makes_one_change=one_change)
                )
        except DryRunFinished as previewed:
            result = await _compute_preview(call, route, previewed)
        context.note("trace", "request", method=request.method, path=request.scope["path"], author=call.author)
        if text_width is not None:
            text = await in_thread(render_text, result, text_width)
            return _mark_stale(context, PlainTextResponse(text, headers=_NO_STORE))
        pending = isinstance(result, ChangeResponse) and result.outcome in {"accepted", "pending"} and result.changed
        large = large or isinstance(result, PropertyList)  # megabytes in a large cluster
        content = await in_thread(encode_all_fields, result) if large else encode_all_fields(result)
        return _mark_stale(context, _json_response(content, 202 if pending else 200))

    return endpoint


def _text_width(context: EventContext, route: Route, request: Request) -> int | None:
    """Return the line width that the Accept header requests for plain text, or None for JSON. May raise Refused."""
    text_width = None if route.changes else requested_text_width(request.headers.get("accept", ""))
    if text_width is not None:
        if route.operation.runs_on_named_node:  # the request may be forwarded, and the other node responds with JSON
            raise Refused([error("view_without_text", where="accept")])
        check_text_list_size(route.path, context.view, parse_limit_parameter(request.query_params.get("limit")))
    return text_width


async def _respond_in_worker(
    context: EventContext, route: Route, request: Request, data: bytes, text_width: int | None
) -> Response:
    caller = authenticated_caller(request)
    raw = RawRequest(ROUTES.index(route), caller, request.path_params, dict(request.query_params), data, text_width)
    content = await _worker_for(route, caller, context).run(handle_read_request, worker_context(context), raw)
    context.note("trace", "request", method=request.method, path=request.scope["path"], author=caller.name)
    response = _json_response(content, 200) if text_width is None else PlainTextResponse(content, headers=_NO_STORE)
    return _mark_stale(context, response)


def _worker_for(route: Route, caller: Caller, context: EventContext) -> Worker:
    """Choose the worker process for a request. Forecasts and configuration diffs are slow, so they have their own."""
    if route.operation is api.FORECAST:
        return context.workers["forecast" if caller.role > Role.VIEWER else "viewer-forecast"]
    if route.operation is api.COMPARE_CONFIGURATION and caller.role is Role.ADMINISTRATOR:
        return context.workers["plans"]
    return worker_for_caller(caller, context)


def _mark_stale(context: EventContext, response: Response) -> Response:
    if (age_s := context.cache_age_s()) >= CACHE_STALE_AFTER_S:
        response.headers["quorate-outdated-s"] = f"{age_s:.0f}"
    return response


@contextlib.asynccontextmanager
async def _limit_joins(request: Request, route: Route, join_slots: asyncio.Semaphore) -> AsyncIterator[None]:
    """Limit the number of concurrent requests to join the cluster, and delay the response to a rejected one.

    Anyone can send such a request without a certificate, and each costs a read from the cluster database.
    """
    if route.role or not route.changes:
        yield
        return
    async with join_slots:
        if await request.is_disconnected():
            raise ClientDisconnect
        try:
            yield
        except Refused:
            await asyncio.sleep(REJECTED_JOIN_DELAY_S)
            raise


async def _check_preview(route: Route, call: ApiCall[Any], request: Request) -> None:
    """Run the request as a dry run. Raise Refused unless the result matches the preview hash in `if_preview`."""
    try:
        await route.handler(replace(call, query={**request.query_params, "preview": "true"}))
    except DryRunFinished as previewed:
        try:
            async with asyncio.timeout(DRY_RUN_RECHECK_TIMEOUT_S):
                now = (await _compute_preview(call, route, previewed)).preview
        except TimeoutError:
            raise Refused(
                [error("preview_late", where="if_preview", seconds=f"{DRY_RUN_RECHECK_TIMEOUT_S:g}")]
            ) from None
        if now is not None and now.digest == request.query_params["if_preview"]:
            return
    raise Refused([error("preview_outdated", where="if_preview")])


async def _compute_preview(call: ApiCall[Any], route: Route, seen: DryRunFinished) -> ChangeResponse:
    current, index = freeze_context(call.context), ROUTES.index(route)
    return await call.worker.run(
        build_dry_run_response, current, index, seen.result, seen.changed_view, has_changes=seen.has_changes
    )


def _node_querier(forwarder: Forwarder, caller: Caller) -> NodeQuerier:
    """Return a function that queries other nodes, with a short timeout in case a node is unreachable."""

    async def query_node[ResponseT: Value](
        node: NodeSpec, request: ApiRequest[ResponseT], timeout_s: float = NODE_QUERY_TIMEOUT_S
    ) -> ResponseT | None:
        try:
            async with asyncio.timeout(timeout_s):
                return await forwarder.query(node, request, caller)
        except TimeoutError:
            return None

    return query_node


async def _forward_to_node(
    context: EventContext, forwarder: Forwarder, request: Request, route: Route, data: bytes, caller: Caller
) -> Response | None:
    """Forward the request to the node in the URL, or to the owner of the resource in it, and return the response.

    Return None if that is the local node. Raises Refused if the cluster has no such node or resource.
    """
    name, resource = request.path_params["name"], ""
    if route.operation in {api.CONTROL_RESOURCE, api.RELOAD_RESOURCE}:
        is_reload = route.operation is api.RELOAD_RESOURCE
        spec, owner = find_reload_target(context.view, name) if is_reload else await find_control_target(context, name)
        name, resource = str(owner), quote(spec.id, safe="")
    node = find_or_refuse(find_node, context.view, name)
    if node.node == context.node:
        return None
    wait_s = parse_seconds_parameter(request.query_params.get("wait_s"), "wait_s")
    reason = request.query_params.get("reason", "")
    # Keep caller-supplied text out of the path, so that the caller cannot choose the route on the other node.
    target = route.path.format(name=resource or node.node) + (f"?reason={quote(reason)}" if reason else "")
    member = context.view.authority.members.get(node.node)
    previous = member.record.incarnation if member is not None else ""
    try:
        status, body = await forwarder.forward(node, route.method, target, data, caller)
    except TemporarilyRefused:
        if node.node in context.view.authority.up():
            raise
        raise Refused([error("node_down", where="node", node=node.name)]) from None
    if status >= 300 or wait_s is None or resource:
        return _json_response(body, status)
    clock = asyncio.get_running_loop()
    began_s = clock.time()
    if route.restarts_node:
        outcome = await wait_for(context, until_node_restarted(node.node, previous), wait_s)
    else:
        outcome = await wait_for(context, until_node_stopped(node.node), wait_s)
        if outcome == "done":
            outcome = await wait_for_heartbeats_to_stop(context, node.node, wait_s - (clock.time() - began_s))
    return _json_response(
        encode_all_fields(replace(decode(body, ChangeResponse, "response"), outcome=outcome)),
        200 if outcome == "done" else 202,
    )


def _events_endpoint(context: EventContext) -> Endpoint:
    async def endpoint(request: Request) -> Response:
        check_query(request.query_params, api.WATCH_EVENTS.query)
        if parse_flag_parameter(request.query_params.get("changes"), "changes"):
            stream = stream_changes(context.events)
        else:
            after = request.headers.get("last-event-id") or request.query_params.get("after")
            kinds = frozenset(filter(None, request.query_params.get("kinds", "").split(",")))
            known = {code.partition(".")[0] for code in EVENTS}
            if unknown := sorted(kinds - known)[:MAX_REPORTED_PROBLEMS]:
                raise Refused([unknown_value_error("kind of event", kind, known, "kinds") for kind in unknown])
            idle_s = parse_seconds_parameter(request.query_params.get("idle_s"), "idle_s")
            stream = stream_events(context.events, after, kinds, idle_s)
        return StreamingResponse(request.state.share.paced(stream), media_type="text/event-stream", headers=_NO_STORE)

    return endpoint


def _metrics_endpoint(context: EventContext) -> Endpoint:
    async def endpoint(request: Request) -> Response:
        check_query(request.query_params, ())
        if SCRAPE_HEADER in request.headers:
            await record_scrape(context, authenticated_caller(request).key, request.scope["server"][1])
        return Response(await render_metrics(context), headers={"content-type": METRICS_CONTENT_TYPE, **_NO_STORE})

    return endpoint


def _openapi_endpoint(context: EventContext) -> Endpoint:
    async def endpoint(request: Request) -> Response:
        return _json_response(
            await worker_for_caller(authenticated_caller(request), context).run(encode_openapi_document), 200
        )

    return endpoint


async def _receive_body(request: Request, max_bytes: int) -> bytes:
    data = await receive_body(request.stream(), max_bytes)
    if data is None:
        raise Refused([error("body_too_large", maximum=max_bytes)])
    return data


def _sign_in_endpoint(sign_ins: SessionManager) -> Endpoint:

    async def endpoint(request: Request) -> Response:
        if not authenticated_caller(request).is_console:
            raise Refused([error("only_for_console", where="session")])
        body = parse_body(await _receive_body(request, MAX_UNPRIVILEGED_BODY_BYTES), SignInRequest)
        return _json_response(encode_all_fields(await sign_ins.sign_in(body)), 200)

    return endpoint


def _sign_out_endpoint(sign_ins: SessionManager) -> Endpoint:
    async def endpoint(request: Request) -> Response:
        await sign_ins.sign_out(request)
        return Response(status_code=204)

    return endpoint


class _EndpointWrapper:
    """An ASGI wrapper that identifies the caller, applies rate limits and turns exceptions into responses.

    A web console request runs as the signed-in user. A request that another node forwards runs as the original caller.
    Forwarding is allowed only for routes that target a specific node.
    """

    def __init__(
        self, pattern: str, lowest_role: Role, endpoint: Endpoint, sign_ins: SessionManager, limits: CallerLimiter
    ) -> None:
        self._pattern, self._endpoint, self._sign_ins, self._limits = pattern, endpoint, sign_ins, limits
        self._lowest_role = lowest_role

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        with contextlib.ExitStack() as until_sent:
            response = await self._respond(Request(scope, receive, send), until_sent)
            await response(scope, receive, send)

    async def _checked(self, request: Request) -> Response:
        require_role(authenticated_caller(request), self._lowest_role)
        if len(request.scope["path"]) + len(request.scope["query_string"]) > MAX_URL_BYTES:
            raise Refused([error("url_too_long", maximum=MAX_URL_BYTES)])
        return await self._endpoint(request)

    async def _respond(self, request: Request, until_sent: contextlib.ExitStack) -> Response:
        pattern, sign_ins = self._pattern, self._sign_ins
        try:
            _require_same_origin(request)
            if authenticated_caller(request).is_console and (user := sign_ins.caller(request)) is not None:
                request.scope["state"]["caller"] = user
            elif (forwarded := forwarded_caller(authenticated_caller(request), request.headers)) is not None:
                request.scope["state"]["caller"] = forwarded
                if pattern not in _FORWARDED_PATHS:
                    raise Refused([error("not_forwardable")])  # noqa: TRY301 - it is answered like all refusals
            elif sudo_user := unquote(request.headers.get(SUDO_USER_HEADER, "")):
                request.scope["state"]["caller"] = behind_sudo(authenticated_caller(request), sudo_user)
            share = request.state.share = until_sent.enter_context(self._limits.admit(authenticated_caller(request)))
            if pattern == api.CREATE_SIGN_IN_LINK.path:
                sign_ins.count_link(authenticated_caller(request))
            request.state.departure = departure = CancelOnDisconnect(
                request.scope["state"].get("closed") or asyncio.Event()
            )
            if only_reads := request.method in {"GET", "HEAD"}:
                departure.allow()
            return await departure.run(share.run(lambda: self._checked(request), only_reads=only_reads))
        except Refused as refused:
            traceback.clear_frames(refused.__traceback__)  # they would keep the input alive until the next GC run
            status = http_status(problem.code for problem in refused.problems)
            is_logged = refused.problems[0].code == "sign_in_refused"  # already logged, with the browser's address
            if (status == HTTPStatus.FORBIDDEN and not is_logged) or pattern in _JOIN_PATHS:
                _log_refusal(request, refused)
            return _problem_response(refused.problems, status)
        except TemporarilyRefused as problem:
            return _problem_response(problem.problems, 503)
        except ChangeOutcomeUnknown as problem:
            return _problem_response(problem.problems, 504)
        except ClientDisconnect:
            return Response(status_code=499)
        except Exception:
            # On an internal error, tell the caller that the outcome is unknown, and log the cause.
            log.exception("%s %s", request.method, pattern)  # the actual path can contain caller-supplied text
            return _problem_response((_INTERNAL_ERROR,), 500)


_JOIN_PATHS: Final = {internal_api.JOIN_AS_NODE.path, internal_api.JOIN_AS_WITNESS.path}
_FORWARDED_PATHS: Final = {route.path for route in ROUTES if route.operation.runs_on_named_node}


def _log_refusal(request: Request, refused: Refused) -> None:
    """Log who sent an unauthorized request, because nothing else records it."""
    who = authenticated_caller(request).name or "a caller without a known certificate"
    where = request.client.host if request.client else "this machine"
    text = f"refused {request.method} {request.scope['path'][:200]} by {who} from {where}: {refused.problems[0].what}"
    log.warning("%s", text[:MAX_REJECTION_LOG_CHARS])


_INTERNAL_ERROR: Final = error("internal_fault")


async def _no_route(request: Request, problem: Exception) -> Response:
    assert isinstance(problem, HTTPException)
    found = error(
        "route_unknown", method=request.method, path=quote_name(request.scope["path"]), problem=problem.detail
    )
    return _problem_response((found,), problem.status_code)


def _problem_response(problems: tuple[Problem, ...], status: int) -> Response:
    return _json_response(encode_all_fields(ProblemDocument(problems=truncate_problems(problems))), status)


def _json_response(data: bytes, status: int) -> Response:
    return Response(data, status, media_type="application/json", headers=_NO_STORE)


# CSRF protection: rejects cross-site requests from browsers. A browser sends the administrator's client certificate
# with every request to a node, even if another site starts the request. It reports that site in the `Origin` or
# `Sec-Fetch-Site` header, which no page can forge. Other clients send neither header. TLS proves that the name in
# `Host` belongs to this server.
def _require_same_origin(request: Request) -> None:
    """Raise Refused if this is a cross-site request from a browser."""
    own = f"{request.scope['scheme']}://{request.headers.get('host', '')}".casefold()
    origins = [origin for origin in request.headers.getlist("origin") if origin.casefold() != own]
    sites = [site for site in request.headers.getlist("sec-fetch-site") if site not in {"same-origin", "none"}]
    if origins or sites:
        raise Refused([error("foreign_page", where="header", sites=", ".join([*origins, *sites]))])
