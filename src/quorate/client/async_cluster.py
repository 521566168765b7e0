"""The asyncio client, which reads, watches and changes a cluster through the REST API.

`client.cluster` provides a blocking client with the same methods.
"""

from __future__ import annotations

import time
from collections.abc import AsyncGenerator, Collection, Mapping, Sequence
from typing import Final, TypeVar

from quorate.client.connection import RESPONSE_TIMEOUT_S, Connection
from quorate.client.endpoints import api_path
from quorate.client.errors import ChangeFailed, NotFinished
from quorate.model.base import LocalValue, Value
from quorate.model.problems import Refused, error
from quorate.schema.changes import ChangeResponse
from quorate.schema.checks import CheckList, CheckView
from quorate.schema.events import Event
from quorate.schema.explanations import GroupExplanation
from quorate.schema.groups import MoveRequest
from quorate.schema.history import PastChange, PastChanges
from quorate.schema.incidents import IncidentList, IncidentSummary
from quorate.schema.nodes import DrainRequest
from quorate.schema.objects import ClusterStatus, GroupList, GroupView, NodeList, NodeView, ResourceList, ResourceView
from quorate.schema.previews import Preview

V = TypeVar("V", bound=Value)

DEFAULT_WAIT_TIMEOUT_S: Final = 60.0
LONG_POLL_TIMEOUT_S: Final = 15.0
"""The maximum wait per request, in seconds. If a node stops responding, the next request goes to another node."""


def is_idempotent(path: Sequence[str]) -> bool:
    """Return True if a modifying request to this API path can be retried safely with the same idempotency key.

    This holds for all requests except those that stop or restart a node.
    """
    return path[0] != "nodes" or path[-1] not in {"stop", "restart"}


def _page_query(**parameters: str | int | None) -> dict[str, str]:
    return {name: str(value) for name, value in parameters.items() if value not in {"", None}}


class ChangeRequest(LocalValue):
    """An HTTP request that modifies the cluster, kept so that it can be resent to poll for the outcome."""

    method: str
    path: str
    query: Mapping[str, str]
    body: Value | Mapping[str, object] | None


class AsyncPendingChange:
    """A change that the cluster has accepted, but that may not have taken effect yet."""

    def __init__(self, connection: Connection, request: ChangeRequest, response: ChangeResponse) -> None:
        self._connection = connection
        self._request = request
        self.response = response
        """The cluster's latest response about this change."""

    @property
    def preview(self) -> Preview:
        """The steps that the change would take. Raise ValueError if the change was not a dry run."""
        if self.response.preview is None:
            raise ValueError("the change was made, and is not a preview")
        return self.response.preview

    async def wait(self, timeout_s: float = DEFAULT_WAIT_TIMEOUT_S) -> ChangeResponse:
        """Wait until the change has taken effect, for example until a group is online on its new node.

        Raise ChangeFailed if the change cannot take effect. After `timeout_s` seconds, raise NotFinished, or
        NoConnection if no node has responded.
        """
        end_s, request = time.monotonic() + timeout_s, self._request
        while self.response.outcome in {"accepted", "pending"}:
            if "change_id" not in request.query:
                raise ValueError("nobody can wait for this change later; give wait_s with the change")
            left_s = max(end_s - time.monotonic(), 0.0)
            part_s = min(left_s, LONG_POLL_TIMEOUT_S)
            self.response = await self._connection.send(
                request.method,
                request.path,
                ChangeResponse,
                query={**request.query, "follow": self.response.id, "wait_s": f"{part_s:g}"},
                body=request.body,
                timeout_s=RESPONSE_TIMEOUT_S + part_s,
                changes=False,
                retry_for_s=left_s,
            )
            if self.response.outcome == "pending" and part_s == left_s:
                name = self.response.name
                raise NotFinished([error("change_not_finished", where=name, name=name, timeout_s=f"{timeout_s:g}")])
        if self.response.outcome == "failed":
            raise ChangeFailed(self.response.problems)
        return self.response


class AsyncCluster:
    """An asyncio client for a cluster. It can connect through any node.

    Every method can raise Refused or CallFailed. The subclass of CallFailed tells whether anything was changed.
    """

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    # ---------------------------------------------------------------- reading

    async def status(self) -> ClusterStatus:
        """Return the state of the whole cluster, with its nodes, groups and problems."""
        return await self.fetch(ClusterStatus, "cluster")

    async def nodes(self) -> tuple[NodeView, ...]:
        """Return all nodes."""
        return (await self.fetch(NodeList, "nodes")).nodes

    async def checks(self) -> tuple[CheckView, ...]:
        """Return all node checks, with their result on each node."""
        return (await self.fetch(CheckList, "checks")).checks

    async def groups(self, *, text: str = "", after: str = "", limit: int | None = None) -> tuple[GroupView, ...]:
        """Return all groups with their resources, sorted by name.

        `text` selects the groups whose names contain it. For paging, `limit` is the maximum number of groups, and
        `after` is the last group of the previous page.
        """
        query = _page_query(text=text, after=after, limit=limit)
        return (await self.fetch(GroupList, "groups", query=query)).groups

    async def group(self, name: str) -> GroupView:
        """Return one group with its resources."""
        return await self.fetch(GroupView, "groups", name)

    async def resources(self, *, text: str = "", after: str = "", limit: int | None = None) -> tuple[ResourceView, ...]:
        """Return the resources of all groups, sorted by name. The parameters are the same as for `groups()`."""
        query = _page_query(text=text, after=after, limit=limit)
        return (await self.fetch(ResourceList, "resources", query=query)).resources

    async def history(self, *, about: str = "", after: str = "", limit: int | None = None) -> tuple[PastChange, ...]:
        """Return past changes, newest first. `limit` is the maximum number, and defaults to 50.

        `about` selects the changes of the object with this name or id. With `after`, return the changes that are older
        than the change with this id.
        """
        query = _page_query(object=about, after=after, limit=limit)
        return (await self.fetch(PastChanges, "history", query=query)).changes

    async def incidents(
        self, *, group: str = "", after: str = "", limit: int | None = None
    ) -> tuple[IncidentSummary, ...]:
        """Return the incidents, newest first. `group` selects those that affected this group.

        With `limit`, return only this number of incidents. With `after`, return those that are older than the incident
        with this id.
        """
        query = _page_query(group=group, after=after, limit=limit)
        return (await self.fetch(IncidentList, "incidents", query=query)).incidents

    async def explain_group(self, name: str) -> GroupExplanation:
        """Explain a group's placement: why it is on its node or is not running, and which commands would help."""
        return await self.fetch(GroupExplanation, "groups", name, "explanation")

    def watch(
        self, *, kinds: Collection[str] = (), after: str = "", idle_s: float | None = None
    ) -> AsyncGenerator[Event]:
        """Yield events as they happen, reconnecting if the connection is lost.

        An event of the kind `reconnected` means that events may have been missed: reread the objects that you need.
        Without `after`, the first event is always of this kind.

        `kinds` selects kinds of events. `after` is the id of an event after which to resume. With `idle_s`, the watch
        ends when no event has come for that many seconds.
        """
        return self._connection.events(after, kinds, idle_s, reconnects=True)

    # ---------------------------------------------------------------- changing

    async def start_group(
        self, name: str, *, to: str = "", accept_loss: bool = False, reason: str = "", preview: bool = False
    ) -> AsyncPendingChange:
        """Start a group and keep it online. `to` names the node on which to start it.

        With `accept_loss`, a replicated group starts even if replicas are missing, which can lose data. `reason` is
        saved in the change history. `preview` requests a dry run, whose result is in `AsyncPendingChange.preview`.
        """
        query = {**({"to": to} if to else {}), **({"accept_loss": "true"} if accept_loss else {})}
        return await self.change("POST", "groups", name, "start", query=query, reason=reason, preview=preview)

    async def stop_group(self, name: str, *, reason: str = "", preview: bool = False) -> AsyncPendingChange:
        """Stop a group and keep it offline. `start_group` describes `reason` and `preview`."""
        return await self.change("POST", "groups", name, "stop", reason=reason, preview=preview)

    async def move_group(
        self, name: str, *, to: str = "", reason: str = "", preview: bool = False
    ) -> AsyncPendingChange:
        """Move a group to the node `to`, or to the best other node. `start_group` describes `reason` and `preview`."""
        return await self.change(
            "POST", "groups", name, "move", body=MoveRequest(to=to), reason=reason, preview=preview
        )

    async def drain_node(self, name: str, *, reason: str = "", preview: bool = False) -> AsyncPendingChange:
        """Move all groups away from a node, and pause it. `start_group` describes the parameters."""
        return await self.change("POST", "nodes", name, "drain", body=DrainRequest(), reason=reason, preview=preview)

    async def resume_node(self, name: str, *, reason: str = "", preview: bool = False) -> AsyncPendingChange:
        """Let a drained node take groups again. `start_group` describes `reason` and `preview`."""
        return await self.change("POST", "nodes", name, "resume", reason=reason, preview=preview)

    async def register_type(
        self, name: str, code: str, *, reason: str = "", preview: bool = False
    ) -> AsyncPendingChange:
        """Register a resource type on all nodes, or replace its code. Call `wait()` before using the type."""
        return await self.change("PUT", "resource-types", name, body={"code": code}, reason=reason, preview=preview)

    async def unregister_type(self, name: str, *, reason: str = "", preview: bool = False) -> AsyncPendingChange:
        """Remove a registered resource type that no resource uses. `start_group` describes the parameters."""
        return await self.change("DELETE", "resource-types", name, reason=reason, preview=preview)

    # ---------------------------------------------------------------- every other route

    async def fetch(
        self, kind: type[V], *path: str, query: Mapping[str, str] | None = None, timeout_s: float = RESPONSE_TIMEOUT_S
    ) -> V:
        """Send a GET request to any route, and return the response.

        `path` has the parts of the route after `/v1`, and `kind` is the type of the response in `quorate.schema`. The
        request times out after `timeout_s` seconds.
        """
        return await self._connection.send(
            "GET", api_path(*path), kind, query=query, timeout_s=timeout_s, changes=False
        )

    async def change(
        self,
        method: str,
        *path: str,
        body: Value | Mapping[str, object] | None = None,
        query: Mapping[str, str] | None = None,
        reason: str = "",
        preview: bool = False,
        wait_s: float | None = None,
    ) -> AsyncPendingChange:
        """Change the cluster through any route that returns a `ChangeResponse`.

        `path` has the parts of the route after `/v1`, and `body` is a request in `quorate.schema`. With `wait_s`, wait
        up to that many seconds for the change to take effect. For a node's stop or restart, this is the only way to
        wait: `wait()` on the result cannot resend the request.
        """
        parameters = dict(query or {})
        if reason:
            parameters["reason"] = reason
        if preview:
            parameters["preview"] = "true"
        elif is_idempotent(path):
            parameters["change_id"] = await self._connection.new_change_id()
        request = ChangeRequest(method, api_path(*path), parameters, body)
        try:
            return await self._send_change(request, wait_s)
        except Refused as refused:
            if [problem.code for problem in refused.problems] != ["change_id_time"]:
                raise
        # The node's clock was stepped, or this machine was suspended.
        await self._connection.reset()
        parameters["change_id"] = await self._connection.new_change_id()
        return await self._send_change(request, wait_s)

    async def _send_change(self, request: ChangeRequest, wait_s: float | None) -> AsyncPendingChange:
        response = await self._connection.send(
            request.method,
            request.path,
            ChangeResponse,
            query=request.query if wait_s is None else {**request.query, "wait_s": f"{wait_s:g}"},
            body=request.body,
            timeout_s=RESPONSE_TIMEOUT_S + (wait_s or 0.0),
            is_idempotent="change_id" in request.query,
            changes="preview" not in request.query,
        )
        return AsyncPendingChange(self._connection, request, response)

    async def request(
        self,
        kind: type[V],
        method: str,
        *path: str,
        body: Value | Mapping[str, object] | None = None,
        query: Mapping[str, str] | None = None,
        timeout_s: float = RESPONSE_TIMEOUT_S,
    ) -> V:
        """Send a request that fits neither `fetch` nor `change`, such as creating a token. Return the response.

        The request is never retried. `fetch` describes the parameters.
        """
        return await self._connection.send(method, api_path(*path), kind, query=query, body=body, timeout_s=timeout_s)
