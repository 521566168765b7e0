"""Commits several API requests as one transaction, with one dry run for all of them.

Each request in the batch is validated as if it were sent alone, but sees the writes of the requests before it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Final, Protocol, override
from urllib.parse import unquote
from uuid import UUID

from quorate.api.call import SINGLE_CHANGE_HANDLERS, ApiCall, Command, ConditionFactory, StartedIds, until_committed
from quorate.api.inputs import parse_fields
from quorate.control.execution.access import require_role
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit_record
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.lookup import find_group, find_resource
from quorate.control.execution.wait import WaitCondition, all_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, Value, replace
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error, quote_name
from quorate.model.security.users import Role
from quorate.model.text.formatting import pluralize
from quorate.schema import api
from quorate.schema.changes import BatchRequest, ChangeRequest, ChangeResponse

MAX_CHANGES_PER_BATCH: Final = 100
"""etcd allows 2,048 operations per transaction."""
MAX_BATCH_TITLE_CHARS: Final = 200
_MISSING: Final = frozenset({"name_unknown", "dependency_in_other_group"})


class BatchableRoute(Protocol):
    """The attributes of an API route that are needed to run its requests in a batch."""

    @property
    def method(self) -> str:
        """The HTTP method."""
        ...

    @property
    def path(self) -> str:
        """The path, with `{name}` as the placeholder for an object's name."""
        ...

    @property
    def query(self) -> tuple[str, ...]:
        """The names of the query parameters."""
        ...

    @property
    def role(self) -> Role:
        """The user role that this route requires."""
        ...

    @property
    def preview_role(self) -> Role:
        """The user role that a dry run on this route requires."""
        ...

    @property
    def handler(self) -> Callable[[Any], Awaitable[Value]]:
        """The route's request handler."""
        ...

    @property
    def input_type(self) -> type[Value]:
        """The type of the request body."""
        ...


class _BatchItem(LocalValue):
    command: Command
    until: ConditionFactory | None
    steady: StartedIds | None
    id: str
    group: str = ""


class _BatchedCall(ApiCall[Any]):
    parts: list[_BatchItem] = []

    @override
    async def run_change(
        self, command: Command, until: ConditionFactory | None = until_committed, *, steady: StartedIds | None = None
    ) -> ChangeResponse:
        """Add the command to the batch instead of committing it, and return a placeholder response."""
        self.parts.append(_BatchItem(command, until, steady, str(UUID(bytes=self.context.entropy(16), version=4))))
        return ChangeResponse(id="", name="", changed=False, outcome="accepted")


def batch_handler(routes: Iterable[BatchableRoute]) -> Callable[[ApiCall[BatchRequest]], Awaitable[ChangeResponse]]:
    """Return the API handler that commits several requests to `routes` in one transaction."""
    known = tuple(route for route in routes if route.handler in SINGLE_CHANGE_HANDLERS)

    async def several_changes(call: ApiCall[BatchRequest]) -> ChangeResponse:
        """Apply several changes atomically, with one preview and one entry in the history."""
        wanted, problems, parts = call.body.changes, list[Problem](), list[_BatchItem]()
        changed = set[str]()
        if not 1 <= len(wanted) <= MAX_CHANGES_PER_BATCH:
            raise Refused([error("change_count", where="changes", given=len(wanted), maximum=MAX_CHANGES_PER_BATCH)])
        routed = [_route_of(known, request) for request in wanted]
        _require_roles(call, [route for route, _ in routed])
        for number, (request, (route, path)) in enumerate(zip(wanted, routed, strict=True)):
            await asyncio.sleep(0)  # do not block the event loop for a hundred changes
            try:
                _require_untouched_resource(call.context.view, request, changed)
                parts += await _collect(call, route, path, request)
            except Refused as refused:
                problems += _with_change_index(number, refused.problems)
        if problems:
            raise Refused(problems)
        done = list[ChangeResult]()
        return await call.run_change(
            lambda view, change_context: _combine_transactions(view, change_context, parts, call.body.title, done),
            lambda view, _: _all_met(view, parts, done),
            steady=lambda _: _started(call.context.view, parts, done),
        )

    return several_changes


def _require_untouched_resource(view: ClusterView, request: ChangeRequest, changed: set[str]) -> None:
    """Raise Refused if the request sets properties of a resource that the same batch has already changed.

    The new properties would be validated against stale ones. `changed` holds the IDs of the resources changed so far.
    """
    kind, *names = [unquote(part).casefold() for part in request.path.split("/", 4)[2:4]] or [""]
    spec = find_resource(view, names[0], []) if kind == "resources" and names else None
    # An unknown name may refer to a resource that an earlier request creates, renames or moves.
    is_touched = spec.id in changed if spec is not None else bool(changed)
    if request.method == "PATCH" and kind in {"resources", "properties"} and is_touched:
        method, path = quote_name(request.method), quote_name(request.path)
        raise Refused([error("change_not_combinable", where="path", method=method, path=path)])
    if kind in {"resources", "properties"}:
        changed.add(spec.id if spec is not None else "")


def _route_of(known: Iterable[BatchableRoute], request: ChangeRequest) -> tuple[BatchableRoute | None, dict[str, str]]:
    for route in known:
        if route.method == request.method and (names := _match_path(route.path, request.path)) is not None:
            return route, names
    return None, {}


def _require_roles(call: ApiCall[BatchRequest], routes: Iterable[BatchableRoute | None]) -> None:
    """Raise Refused, listing each request of the batch for which the caller lacks the required role."""
    problems = list[Problem]()
    for number, route in enumerate(routes):
        try:
            if route is not None:
                require_role(call.caller, route.preview_role if call.is_preview else route.role)
        except Refused as refused:
            problems += _with_change_index(number, refused.problems)
    if problems:
        raise Refused(problems)


async def _collect(
    call: ApiCall[BatchRequest], route: BatchableRoute | None, path: dict[str, str], request: ChangeRequest
) -> list[_BatchItem]:
    if route is None:
        raise Refused(
            [
                error(
                    "change_not_combinable",
                    where="path",
                    method=quote_name(request.method),
                    path=quote_name(request.path),
                )
            ]
        )
    passed = {"reason", "preview", "ignore_agent"}.intersection(route.query)
    query = {name: value for name, value in call.query.items() if name in passed}
    body = parse_fields(request.body, route.input_type)
    batched = _BatchedCall(call.context, call.caller, path, query, body, call.query_node)
    await route.handler(batched)
    group = next(iter(path.values()), "") if route.path.startswith(api.SHOW_GROUP.path) else ""
    return [replace(part, group=group) for part in batched.parts]


def _match_path(pattern: str, path: str) -> dict[str, str] | None:
    wanted = pattern.split("/")
    given = path.split("/", len(wanted))
    if len(wanted) != len(given):
        return None
    pairs = list(zip(wanted, given, strict=True))
    if any(one != other for one, other in pairs if not one.startswith("{")):
        return None
    return {one.strip("{}"): unquote(other) for one, other in pairs if one.startswith("{")}


def _combine_transactions(
    view: ClusterView, change_context: ChangeContext, parts: list[_BatchItem], title: str, done: list[ChangeResult]
) -> Transaction[ChangeResult]:
    combined, problems = TransactionBuilder(view.copy_with_writes(()), owns_view=True), list[Problem]()
    done.clear()
    for number, part in enumerate(parts):
        if number - len(done) >= MAX_REPORTED_PROBLEMS:  # each unknown name costs a search for a similar one
            problems.append(error("more_problems", more="perhaps more problems"))
            break
        try:
            change = part.command(combined.view, replace(change_context, id=part.id))
            combined.add(change)
            done.append(change.result)
        except Refused as refused:
            # After a rejected change, later ones may lack the object that it would have created.
            problems += _with_change_index(
                number, (one for one in refused.problems if not problems or one.code not in _MISSING)
            )
    if problems:
        raise Refused(problems)
    first, name = done[0], title[:MAX_BATCH_TITLE_CHARS] or pluralize(len(parts), "change")
    result = replace(
        first,
        name=name,
        changed=bool(combined.writes),
        warnings=tuple(warning for one in done for warning in one.warnings),
    )
    change = combined.build(result)
    if not combined.writes:
        return change
    names = tuple(dict.fromkeys(one.name for one in done))
    return with_audit_record(
        change,
        change_context,
        verb="change",
        kind="cluster",
        object_id=first.id,
        object_name=name,
        detail=", ".join(f"{one.verb} {one.kind} {one.object_name}" for one in combined.records),
        objects=names,
    )


def _with_change_index(number: int, problems: Iterable[Problem]) -> list[Problem]:
    return [replace(one, where=f"changes.{number}.{one.where}".rstrip(".")) for one in problems]


def _with_results(
    view: ClusterView, parts: list[_BatchItem], done: list[ChangeResult]
) -> list[tuple[_BatchItem, ChangeResult]] | None:
    """Pair the changes of a batch with their results. Return None if a change cannot be tracked.

    `done` holds the result of each change in `parts`. Results are missing if the client resent a batch that was already
    committed. Then only changes to groups can be tracked.
    """
    if len(done) != len(parts):
        parts = [part for part in parts if part.until not in {None, until_committed}]
        groups = [find_group(view, part.group, []) for part in parts]
        done = [ChangeResult(id=group.id, name=group.name) for group in groups if group is not None]
    return list(zip(parts, done, strict=True)) if len(done) == len(parts) else None


def _all_met(view: ClusterView, parts: list[_BatchItem], done: list[ChangeResult]) -> WaitCondition:
    """Return a wait condition that is met when every change in a batch has taken effect."""
    if (tracked := _with_results(view, parts, done)) is None:
        return lambda _: "pending"
    return all_of([part.until(view, one) for part, one in tracked if part.until is not None])


def _started(view: ClusterView, parts: list[_BatchItem], done: list[ChangeResult]) -> set[str]:
    return {own for part, one in _with_results(view, parts, done) or () if part.steady for own in part.steady(one)}
