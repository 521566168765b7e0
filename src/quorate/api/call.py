"""`ApiCall`, the request object that API handlers receive, and functions that build common handlers."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Final, Protocol

from quorate.api.failure_reasons import failure_reasons, pending_reasons
from quorate.api.inputs import parse_flag_parameter, parse_limit_parameter, parse_seconds_parameter
from quorate.api.local_state import LocalStateCheck
from quorate.api.node_prerequisites import PrerequisiteCheck
from quorate.control.execution.access import Caller
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.context import Context
from quorate.control.execution.executor import (
    CommittedChange,
    DryRunFinished,
    TemporarilyRefused,
    WriteCheck,
    commit_command,
    new_change_context,
)
from quorate.control.execution.idempotency import check_new_change_id, find_committed_change, is_recent_change_id
from quorate.control.execution.lookup import parse_uint
from quorate.control.execution.names import unknown_name_error
from quorate.control.execution.pagination import PageRequest
from quorate.control.execution.read_context import ReadContext, run_in_thread
from quorate.control.execution.stable_start import wait_for_new_health_checks, wait_until_stable
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.control.execution.worker_context import worker_for_caller
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, Value, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Refused, error, quote_name
from quorate.model.records import Write
from quorate.ports.worker import Worker
from quorate.schema.api_operation import WRITE_QUERY_PARAMETERS, ApiRequest, NoInput
from quorate.schema.changes import ChangeOutcome, ChangeResponse

Command = Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]]
ConditionFactory = Callable[[ClusterView, ChangeResult], WaitCondition]
"""Returns the condition that is met when a change has taken effect."""
StartedIds = Callable[[ChangeResult], set[str]]
"""Returns the ids of the groups or resources that a change starts."""


class NodeQuerier(Protocol):
    """Queries another node."""

    def __call__[ResponseT: Value](
        self, node: NodeSpec, request: ApiRequest[ResponseT], /, timeout_s: float = ...
    ) -> Awaitable[ResponseT | None]:
        """Return the other node's response, or None on timeout or error. The default timeout is short."""
        ...


def changed_object(done: ChangeResult) -> set[str]:
    """Return the id of the one group or resource that a change starts."""
    return {done.id}


def until_committed(view: ClusterView, done: ChangeResult) -> WaitCondition:
    """Return a wait condition that is always met. Use it for a change that takes effect as soon as it is committed."""
    del view, done
    return lambda view: "done"  # noqa: ARG005


def target_node_number(view: ClusterView, done: ChangeResult) -> int:
    """Return the number of the node that a change targets. `done` is the change's result. May raise Refused."""
    number = parse_uint(done.id)
    if number is None:
        raise Refused(
            [unknown_name_error("node", done.id, [known.record.name for known in view.nodes.values()], "follow")]
        )
    return number


class ApiCall[InputT: Value](LocalValue):
    """One API request: its caller, its target object and its input."""

    context: Context
    caller: Caller
    path: Mapping[str, str]
    query: Mapping[str, str]
    body: InputT
    query_node: NodeQuerier
    """Queries another node for data that only that node has."""
    on_committed: Callable[[], None] | None = None
    """Called when `run_change` has committed the change and only waits for its effect."""
    committed: CommittedChange[ChangeResult] | None = None
    """This request's change, if it is already committed. The request then only waits for its effect."""

    @property
    def name(self) -> str:
        """Return the name of the object in the path."""
        return self.path["name"]

    @property
    def author(self) -> str:
        """The caller's name, which the change history records as the author."""
        return self.caller.name

    @property
    def worker(self) -> Worker:
        """Return the worker process for the caller's role."""
        return worker_for_caller(self.caller, self.context)

    @property
    def wait_s(self) -> float | None:
        """Return how many seconds to wait for the operation to finish, or None for no waiting."""
        return parse_seconds_parameter(self.query.get("wait_s"), "wait_s")

    @property
    def is_preview(self) -> bool:
        """True if the request is a dry run (`preview`), so nothing may be changed."""
        return self.flag("preview")

    def flag(self, name: str) -> bool:
        """Return the value of a boolean query parameter."""
        return parse_flag_parameter(self.query.get(name), name)

    @property
    def page(self) -> PageRequest:
        """Return the requested page of a long list."""
        query = self.query
        return PageRequest(query.get("text", ""), query.get("after", ""), parse_limit_parameter(query.get("limit")))

    def change_context(self) -> ChangeContext:
        """Return the metadata for committing this request's change: author, reason and idempotency key."""
        made = self.step_context(self.query.get("change_id", ""))
        return replace(made, if_revision=parse_uint(self.query.get("if_revision", "")))

    def step_context(self, change_id: str = "") -> ChangeContext:
        """Return the metadata (author and reason) for an extra transaction that this request commits."""
        reason = self.query.get("reason", "")
        return new_change_context(self.context, self.author, reason, preview=self.is_preview, change_id=change_id)

    async def run_idempotently(
        self, handler: Callable[[ApiCall[InputT]], Awaitable[Value]], *, makes_one_change: bool = False
    ) -> Value:
        """Run the handler, but do not repeat a change whose idempotency key (`change_id`) is already committed.

        Set `makes_one_change` if the handler calls `run_change` exactly once. This saves a lookup of the key, because
        `run_change` detects the duplicate itself.
        """
        change_id, follow = self.query.get("change_id"), self.query.get("follow")
        if change_id is None or self.is_preview:
            if follow is not None:
                raise Refused([error("change_id_form", where="change_id", id=quote_name(""))])
            return await handler(self)
        looks_first = not makes_one_change or follow is not None or not is_recent_change_id(self.context, change_id)
        committed = await self._find_committed(handler, change_id) if looks_first else None
        if committed is None and follow is not None:
            committed = CommittedChange(ChangeResult(id=follow, name=follow, changed=False), 0)
        if committed is None:
            check_new_change_id(self.context, change_id)
            revision = self.context.view.position.revision
            try:
                return await handler(self)
            except Refused:
                # The original request may have just committed the change on another node.
                committed = await find_committed_change(self.context, change_id, self.author)
                was_outdated = not looks_first and self.context.view.position.revision > revision
                if committed is None and not was_outdated:
                    raise
        return await handler(replace(self, committed=committed))

    async def _find_committed(
        self, handler: Callable[[ApiCall[InputT]], Awaitable[Value]], change_id: str
    ) -> CommittedChange[ChangeResult] | None:
        """Return the change that is already committed under the idempotency key `change_id`, or None.

        If etcd is unavailable, raise TemporarilyRefused. A dry run of `handler` comes first, and may raise Refused.
        """
        try:
            return await find_committed_change(self.context, change_id, self.author)
        except TemporarilyRefused:
            with contextlib.suppress(DryRunFinished):
                await handler(replace(self, query={**self.query, "preview": "true"}))
            raise

    def write_check(self, override: str | None = "--ignore-agent") -> WriteCheck:
        """Return the rules that ask the machines about a change. `override` is the option that skips some of them."""
        checks: list[WriteCheck] = [LocalStateCheck(self.context, self.query_node)]
        if not self.flag("ignore_agent"):
            checks.insert(0, PrerequisiteCheck(self.context, self.query_node, override))

        async def verify(writes: Sequence[Write]) -> None:
            for check in checks:
                await check(writes)

        return verify

    async def run_change(
        self, command: Command, until: ConditionFactory | None = until_committed, *, steady: StartedIds | None = None
    ) -> ChangeResponse:
        """Commit the transaction that `command` builds. If the request has `wait_s`, wait for the effect.

        The callback `until` builds the condition to wait for. The programs that `steady` names must also stay up
        for some time, because a resource may fail right after it starts.
        """
        context, wait_s = self.context, self.wait_s  # reject an invalid parameter before changing anything
        began_s = context.wall_time_s()
        change_context = self.change_context()
        committed, change_id = self.committed, self.query.get("change_id", "")
        verify = self.write_check()
        begun = committed or await commit_command(context, command, change_context, verify)
        if change_id and committed is None and (begun.existed or not begun.result.changed):
            committed = await find_committed_change(context, change_id, self.author)
            begun = committed or begun
        done = begun.result
        if done.changed and committed is None:
            context.note("info", "change", operation=change_context.audit_id, author=self.author, object=done.name)
        if self.on_committed is not None:
            self.on_committed()
        outcome: ChangeOutcome = "accepted"
        warnings = done.warnings
        if wait_s is not None and until is not None:
            condition = _lazy_condition(until, done)
            started = steady(done) if steady is not None else set()
            outcome = await wait_until_stable(context, started, condition, wait_s, begun.revision)
            if outcome == "done":
                warnings += tuple(await wait_for_new_health_checks(context, started, wait_s, until_passed=True))
        problems = failure_reasons(context, done, began_s) if outcome == "failed" else ()
        problems = pending_reasons(context, done) if outcome == "pending" else problems
        return replace(to_response(done, outcome), warnings=warnings, problems=problems)


def to_response(done: ChangeResult, outcome: ChangeOutcome) -> ChangeResponse:
    """Return the response to a committed change."""
    return ChangeResponse(
        id=done.id, name=done.name, changed=done.changed, outcome=outcome, operation=done.operation,
        warnings=done.warnings, objects=done.objects,
    )  # fmt: skip


def _lazy_condition(until: ConditionFactory, done: ChangeResult) -> WaitCondition:
    """Return a wait condition that calls `until` on its first check to build the real condition."""
    found: list[WaitCondition] = []

    def check(view: ClusterView) -> WaitOutcome:
        if not found:
            found.append(until(view, done))
        return found[0](view)

    return check


SINGLE_CHANGE_HANDLERS: Final[set[Callable[[Any], Awaitable[Value]]]] = set()
"""The handlers that make exactly one change, with `ApiCall.run_change`. Such changes can be batched."""


def single_change_handler[HandlerT: Callable[[Any], Awaitable[Value]]](handler: HandlerT) -> HandlerT:
    """Register an API handler that makes exactly one `ApiCall.run_change` call, and so can be used in a batch."""
    SINGLE_CHANGE_HANDLERS.add(handler)
    return handler


def command_handler(
    command: Callable[..., Transaction[ChangeResult]],
    until: ConditionFactory | None = until_committed,
    *,
    steady: StartedIds | None = None,
) -> Callable[[ApiCall[Any]], Awaitable[ChangeResponse]]:
    """Turn `command`, a function that builds a cluster database transaction, into an API handler.

    `command` is called with the cluster state, any path parameters, any request body, and the `ChangeContext`. The
    route's own query parameters become boolean keyword arguments. For `until` and `steady`, see `ApiCall.run_change`.
    """

    @functools.wraps(command)
    async def handler(call: ApiCall[Any]) -> ChangeResponse:
        given = (*call.path.values(), *(() if isinstance(call.body, NoInput) else (call.body,)))
        flags = {name: call.flag(name) for name in call.query if name not in WRITE_QUERY_PARAMETERS}
        return await call.run_change(
            lambda view, change_context: command(view, *given, change_context, **flags), until, steady=steady
        )

    return single_change_handler(handler)


def query_handler[ResponseT: Value](
    query: Callable[..., ResponseT],
) -> Callable[[ApiCall[NoInput]], Awaitable[ResponseT]]:
    """Turn a read-only function into an API handler. `query` gets the node's context and the URL's object name."""

    @functools.wraps(query)
    async def handler(call: ApiCall[NoInput]) -> ResponseT:
        return query(call.context, *call.path.values())

    return handler


def async_query_handler[ResponseT: Value](
    query: Callable[..., Awaitable[ResponseT]],
) -> Callable[[ApiCall[NoInput]], Awaitable[ResponseT]]:
    """Like `query_handler`, for a coroutine function."""

    @functools.wraps(query)
    async def handler(call: ApiCall[NoInput]) -> ResponseT:
        return await query(call.context, *call.path.values())

    return handler


def threaded_handler[ResponseT: Value](
    query: Callable[[ReadContext], ResponseT],
) -> Callable[[ApiCall[NoInput]], Awaitable[ResponseT]]:
    """Return an API handler that runs `query` in a thread. Use it for queries that are slow in a large cluster."""

    @functools.wraps(query)
    async def handler(call: ApiCall[NoInput]) -> ResponseT:
        return await run_in_thread(query, call.context)

    return handler


def paged_handler[ResponseT: Value](
    query: Callable[[ReadContext, PageRequest], ResponseT],
) -> Callable[[ApiCall[NoInput]], Awaitable[ResponseT]]:
    """Return a handler for a paginated list. The query runs in a thread."""

    @functools.wraps(query)
    async def handler(call: ApiCall[NoInput]) -> ResponseT:
        return await run_in_thread(lambda context: query(context, call.page), call.context)

    return handler


STRANDED_PAIR_HANDLERS: Final[set[Callable[[Any], Awaitable[Value]]]] = set()


def works_in_stranded_pair[HandlerT: Callable[[Any], Awaitable[Value]]](handler: HandlerT) -> HandlerT:
    """Mark a handler that a node of a fenced pair runs without the cluster database."""
    STRANDED_PAIR_HANDLERS.add(handler)
    return handler
