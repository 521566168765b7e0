"""Sends a change to the cluster, and waits for its effect."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping
from typing import Final, TypedDict, Unpack

from quorate.client.connection import Connection
from quorate.client.errors import ChangeFailed, NotFinished
from quorate.client.modes import Methods, Mode, method
from quorate.model.problems import Refused, error
from quorate.model.resources.properties import PropertyValue
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import ChangeResponse
from quorate.schema.previews import Preview

Properties = Mapping[str, PropertyValue]
"""Values by the names of their properties. A name ends with its unit, such as `_ms`."""

DEFAULT_WAIT_TIMEOUT_S: Final = 60.0
LONG_POLL_TIMEOUT_S: Final = 15.0
"""The maximum wait per request, in seconds. If a node stops responding, the next request goes to another node."""


class Options(TypedDict, total=False):
    """The keyword arguments of every method that changes the cluster."""

    reason: str
    """The reason for the change, which the history records. At most 1,000 characters."""
    dry_run: bool
    """Change nothing. The result's `preview` has the steps that the change would take."""
    if_preview: str
    """The `digest` of a preview. Raise Refused unless the change still has the effects of that preview."""
    wait_s: float | None
    """Return only when the change has taken effect, or after this many seconds. `response.outcome` says which."""


class Pending[M: Mode](Methods[M]):
    """A change that the cluster has accepted, but that may not have taken effect yet."""

    def __init__(self, connection: Connection, request: ApiRequest[ChangeResponse], response: ChangeResponse) -> None:
        super().__init__(connection)
        self._request = request
        self.response = response
        """The cluster's latest response about this change, with its `outcome` and `warnings`."""

    @property
    def preview(self) -> Preview:
        """The steps that the change would take. Raise ValueError if the change was not a dry run."""
        if self.response.preview is None:
            raise ValueError("the change was made, and is not a preview")
        return self.response.preview

    @method
    async def wait(self, timeout_s: float = DEFAULT_WAIT_TIMEOUT_S) -> ChangeResponse:
        """Wait until the change has taken effect, for example until a group is online on its new node.

        Raise ChangeFailed if the change cannot take effect. After `timeout_s` seconds, raise NotFinished, or
        NoConnection if no node has responded.
        """
        end_s = time.monotonic() + timeout_s
        while self.response.outcome in {"accepted", "pending"}:
            if "change_id" not in self._request.query:
                raise ValueError("nobody can wait for this change later; give wait_s with the change")
            left_s = max(end_s - time.monotonic(), 0.0)
            part_s = min(left_s, LONG_POLL_TIMEOUT_S)
            following = self._request.with_query(follow=self.response.id, wait_s=part_s)
            self.response = await self._connection.send(following, retry_for_s=left_s)
            if self.response.outcome == "pending" and part_s == left_s:
                name = self.response.name
                raise NotFinished([error("change_not_finished", where=name, name=name, timeout_s=f"{timeout_s:g}")])
        if self.response.outcome == "failed":
            raise ChangeFailed(self.response.problems)
        return self.response


class Subject[M: Mode](Methods[M]):
    """Base class of the methods for one subject, such as groups."""

    async def _change(self, request: ApiRequest[ChangeResponse], options: Options) -> Pending[M]:
        return Pending(self._connection, *await send_keyed_change(self._connection, request, options))


async def send_change(
    connection: Connection, request: ApiRequest[ChangeResponse], **options: Unpack[Options]
) -> ChangeResponse:
    """Send a change, and return the response. May raise Refused or CallFailed."""
    return (await send_keyed_change(connection, request, options))[1]


async def send_keyed_change(
    connection: Connection, request: ApiRequest[ChangeResponse], options: Options
) -> tuple[ApiRequest[ChangeResponse], ChangeResponse]:
    """Send a change. Return the request with its idempotency key, and the response."""
    check_keywords(options, Options.__optional_keys__)
    request = request.with_query(reason=options.get("reason", ""), preview=options.get("dry_run", False))
    has_key = "change_id" in request.operation.query and "preview" not in request.query

    async def attempt() -> tuple[ApiRequest[ChangeResponse], ChangeResponse]:
        keyed = request.with_query(change_id=await connection.new_change_id() if has_key else "")
        sent = keyed.with_query(wait_s=options.get("wait_s"), if_preview=options.get("if_preview", ""))
        return keyed, await connection.send(sent)

    try:
        return await attempt()
    except Refused as refused:
        if [problem.code for problem in refused.problems] != ["change_id_time"]:
            raise
    await connection.reset()  # the node's clock was stepped, or this machine was suspended
    return await attempt()


def as_names(given: Collection[str]) -> tuple[str, ...]:
    """Return names as a tuple. A string is one name, although type checkers take it as a sequence of letters."""
    return (given,) if isinstance(given, str) else tuple(given)


def check_keywords(given: Iterable[str], known: Collection[str]) -> None:
    """Raise TypeError for an unknown keyword argument. Python does not, and `dryrun=True` would make the change."""
    if unknown := sorted(set(given).difference(known)):
        raise TypeError(f"unexpected keyword argument {unknown[0]!r}")
