"""The types of an API operation and of one request for it. `schema.api` lists the operations."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal, TypedDict, Unpack, overload
from urllib.parse import quote

from quorate.model.base import LocalValue, Value, encode, replace, to_builtins_with_defaults
from quorate.model.security.users import Role
from quorate.schema.changes import ChangeRequest, ChangeResponse

Method = Literal["GET", "POST", "PUT", "PATCH", "DELETE"]

RESPONSE_TIMEOUT_S: Final = 20.0
"""How long a client waits for a response, in seconds. If it has the cluster wait for a change, that time is added."""

CHECKED_CHANGE_TIMEOUT_S: Final = 120.0
"""The response timeout, in seconds, of a change that agents and nodes check first. The option `ignore_agent` marks it.

The checks run one after the other, and a node that hangs delays each by `PREFLIGHT_TIMEOUT_S`."""

SUDO_USER_HEADER: Final = "x-quorate-sudo-user"
"""The URL-quoted name of the person behind `sudo`. It counts only for root on the node's Unix socket."""

WRITE_QUERY_PARAMETERS: Final = ("reason", "wait_s", "preview", "if_preview", "if_revision", "change_id", "follow")
"""The query parameters of every operation that changes something.

A client that retries a request sends the same `change_id`. With `follow`, the request changes nothing and only waits
for the effect of change `change_id` on the object with that id."""

PAGINATION_PARAMETERS: Final = ("text", "after", "limit")
"""The query parameters for filtering and paginating a list of named objects."""


class NoInput(Value, frozen=True, kw_only=True):
    """The body type of an operation without a request body."""


class Query(TypedDict, total=False):
    """The types of all query parameters. `api.query_parameters` has their meanings. None, False and "" are not sent."""

    accept_loss: bool
    after: str
    all: bool
    change_id: str
    changes: bool
    drop_dependencies: bool
    follow: str
    force: bool
    group: str
    idle_s: float | None
    if_preview: str
    if_revision: str
    ignore_agent: bool
    ignore_locked: bool
    kind: str
    kinds: str
    limit: int | None
    managed_by: str
    month: str
    now: bool
    object: str
    on: str
    path: str
    preview: bool
    reason: str
    since: str
    states: bool
    text: str
    to: str
    until: str
    wait_s: float | None
    with_resources: bool
    without: str


class ApiOperation[BodyT: Value, ResponseT: Value](LocalValue):
    """One operation of the REST API. Call it to build a request: `MOVE_GROUP("web", body=MoveRequest(to="n2"))`."""

    method: Method
    path: str
    """The path, with `{name}` in place of the object's name."""
    role: Role
    """The lowest role that may send the request."""
    body_type: type[BodyT]
    response_type: type[ResponseT]
    query: tuple[str, ...] = ()
    """The names of the query parameters."""
    runs_on_named_node: bool = False
    """True if only the node in the path can execute the request, or the owner of the resource in the path. Other nodes
    forward it there."""
    timeout_s: float = RESPONSE_TIMEOUT_S

    @overload
    def __call__(
        self: ApiOperation[NoInput, ResponseT], name: str = "", /, **query: Unpack[Query]
    ) -> ApiRequest[ResponseT]: ...

    @overload
    def __call__(self, name: str = "", /, *, body: BodyT, **query: Unpack[Query]) -> ApiRequest[ResponseT]: ...

    def __call__(
        self, name: str = "", /, *, body: BodyT | None = None, **query: Unpack[Query]
    ) -> ApiRequest[ResponseT]:
        """Build a request. `name` is the name or id of the object, if the path has one."""
        return ApiRequest(self, name, body).with_query(**query)


class ApiRequest[ResponseT: Value](LocalValue):
    """One request for an operation. Its type parameter is the type of the response."""

    operation: ApiOperation[Any, ResponseT]
    name: str = ""
    body: Value | Mapping[str, object] | None = None
    """A mapping is for JSON that a user wrote, which only the cluster validates."""
    query: Mapping[str, str] = {}

    @property
    def path(self) -> str:
        """The path, with the URL-quoted name."""
        return self.operation.path.format(name=quote(self.name, safe=""))

    @property
    def content(self) -> bytes | None:
        """The body as JSON, or None if the operation takes none."""
        return None if self.body is None else encode(self.body)

    def with_query(self, **query: Unpack[Query]) -> ApiRequest[ResponseT]:
        """Return the request with more query parameters."""
        given = {
            name: "true" if value is True else str(value)
            for name, value in query.items()
            if value is not None and value is not False and value != ""
        }
        return replace(self, query={**self.query, **given})

    def in_batch(self: ApiRequest[ChangeResponse]) -> ChangeRequest:
        """Return the request as one change of a batch. Raise ValueError if it has query parameters."""
        if self.query:
            raise ValueError(f"a change in a batch cannot have query parameters: {', '.join(self.query)}")
        body = to_builtins_with_defaults(self.body or {})
        return ChangeRequest(method=self.operation.method, path=self.path, body=body)


def read[ResponseT: Value](
    path: str,
    response_type: type[ResponseT],
    *query: str,
    role: Role = Role.VIEWER,
    runs_on_named_node: bool = False,
    timeout_s: float = RESPONSE_TIMEOUT_S,
) -> ApiOperation[NoInput, ResponseT]:
    """Declare an operation that only reads. A client retries it on any node."""
    return ApiOperation("GET", path, role, NoInput, response_type, query, runs_on_named_node, timeout_s)


def change[BodyT: Value](
    method: Method, path: str, role: Role, body_type: type[BodyT], *query: str, runs_on_named_node: bool = False
) -> ApiOperation[BodyT, ChangeResponse]:
    """Declare an operation that changes the cluster. It has a dry run, and a client can wait for its effect."""
    # A forwarded request cannot be retried, because its effect is not only in the cluster database.
    common = ("reason", "wait_s", "preview", "if_preview") if runs_on_named_node else WRITE_QUERY_PARAMETERS
    timeout_s = CHECKED_CHANGE_TIMEOUT_S if "ignore_agent" in query else RESPONSE_TIMEOUT_S
    return ApiOperation(method, path, role, body_type, ChangeResponse, (*common, *query), runs_on_named_node, timeout_s)


def post[BodyT: Value, ResponseT: Value](
    path: str,
    role: Role,
    body_type: type[BodyT],
    response_type: type[ResponseT],
    *query: str,
    runs_on_named_node: bool = False,
    timeout_s: float = RESPONSE_TIMEOUT_S,
) -> ApiOperation[BodyT, ResponseT]:
    """Declare any other operation, such as the creation of a token. A client never retries it."""
    return ApiOperation("POST", path, role, body_type, response_type, query, runs_on_named_node, timeout_s)
