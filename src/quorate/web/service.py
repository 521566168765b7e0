"""Send the requests of people to the service of this node, each in the session of its person.

The package `client` does not fit here. It has one identity for each connection, and repeats requests on other nodes.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Mapping
from pathlib import Path
from types import TracebackType
from typing import Final, Self, TypeVar
from urllib.parse import quote

from quorate.model.base import Value, decode, encode
from quorate.model.problems import Problem, error
from quorate.runtime.http_clients import HttpClient
from quorate.runtime.http_requests import HttpRequest, NoAnswer
from quorate.schema.alerts import AlertTest
from quorate.schema.can_run import CanRunAnswer, question_about
from quorate.schema.changes import ChangeResponse
from quorate.schema.events import DatabaseChange
from quorate.schema.history import PastChanges
from quorate.schema.problems import ProblemDocument
from quorate.schema.resources import NewResource
from quorate.schema.tokens import NewToken, TokenRequest
from quorate.schema.users import SignInAnswer, SignInRequest

LIMIT_S: Final = 20.0
HISTORY_LIMIT_S: Final = 2.0
"""The history is read from the database. A page must not wait for a database that does not answer."""
EVENTS_SILENCE_S: Final = 30.0
"""The service sends a sign of life in the stream of events more often than this."""
MAX_CONNECTIONS: Final = 64
KEEP_ALIVE_S: Final = 2.0
"""An idle connection is not used again after this time, because the service closes it soon."""
ANSWER_LIMIT_BYTES: Final = 64 << 20
SERVICE_URL: Final = "http://service"
SIGN_IN_PATH: Final = "/v1/sign-in"
V = TypeVar("V", bound=Value)


class NotDone(Exception):
    """The service has refused a request, or has not answered. `status` is the status of HTTP."""

    def __init__(self, status: int, problems: tuple[Problem, ...]) -> None:
        super().__init__("; ".join(problem.what for problem in problems))
        self.status, self.problems = status, problems


class Service:
    """The service of this node."""

    def __init__(self, socket: Path) -> None:
        self._http = HttpClient(tls=False, uds=str(socket), most_connections=MAX_CONNECTIONS, keep_s=KEEP_ALIVE_S)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._http.aclose()

    async def read(self, session: str, path: str, kind: type[V], /, **query: str) -> V:
        """Return a view. Raises NotDone."""
        return decode(await self._send(session, "GET", path, query=query), kind, "answer")

    async def history(self, session: str, /, **query: str) -> PastChanges:
        """Return past changes, or none if the database does not answer. Raises NotDone if the person may not."""
        return await or_no_changes(self.read(session, "/v1/history", PastChanges, **query))

    async def change(
        self, session: str, method: str, path: str, body: Mapping[str, object] | Value, /, **query: str
    ) -> ChangeResponse:
        """Change something, or ask for a preview. Raises NotDone."""
        changes = query.get("preview") != "true"
        answer = await self._send(session, method, path, query=query, body=encode(body), changes=changes)
        return decode(answer, ChangeResponse, "answer")

    async def can_run(self, session: str, resource: NewResource) -> CanRunAnswer:
        """Ask the possible owners of a new resource if they could run it. Raises NotDone."""
        answer = await self._send(session, "POST", "/v1/can-run", body=encode(question_about(resource)))
        return decode(answer, CanRunAnswer, "answer")

    async def send_test(self, session: str, receiver: str) -> AlertTest:
        """Let this node send a test message to a receiver of alerts. Raises NotDone."""
        answer = await self._send(session, "POST", f"/v1/alert-receivers/{quote(receiver, safe='')}/test")
        return decode(answer, AlertTest, "answer")

    async def make_token(self, session: str) -> NewToken:
        """Return a new token with which one machine can join. Raises NotDone."""
        answer = await self._send(session, "POST", "/v1/tokens", body=encode(TokenRequest()), changes=True)
        return decode(answer, NewToken, "answer")

    async def changes(self, session: str) -> AsyncIterator[DatabaseChange | None]:
        """Yield None at the beginning, and then each change of the database. Raises NotDone."""
        headers = {"authorization": f"Bearer {session}"}
        url = f"{SERVICE_URL}/v1/events?changes=true"
        request = HttpRequest("GET", url, limit_s=EVENTS_SILENCE_S, most_bytes=ANSWER_LIMIT_BYTES, headers=headers)
        try:
            async with self._http.stream(request) as answer:
                if answer.status_code >= 300:
                    raise NotDone(answer.status_code, ())
                yield None
                async for line in answer.aiter_lines():
                    if line.startswith("data:"):
                        yield decode(line.removeprefix("data:").encode(), DatabaseChange, "event")
        except NoAnswer as problem:
            raise NotDone(503, (error("service_silent", problem=problem),)) from problem

    async def sign_in(self, request: SignInRequest) -> SignInAnswer:
        """Begin a session. Raises NotDone."""
        return decode(await self._send("", "POST", SIGN_IN_PATH, body=encode(request)), SignInAnswer, "answer")

    async def sign_out(self, session: str) -> None:
        """End a session. Raises NotDone."""
        await self._send(session, "DELETE", SIGN_IN_PATH)

    async def _send(
        self,
        session: str,
        method: str,
        path: str,
        *,
        query: Mapping[str, str] | None = None,
        body: bytes | None = None,
        changes: bool = False,
    ) -> bytes:
        """Return the body of the answer. If the request `changes` something, a lost answer leaves that unknown."""
        headers = {"authorization": f"Bearer {session}"} if session else {}
        request = HttpRequest(
            method,
            SERVICE_URL + path,
            limit_s=LIMIT_S,
            most_bytes=ANSWER_LIMIT_BYTES,
            query=query,
            headers=headers,
            body=body,
        )
        try:
            answer = await self._http.send(request)
        except NoAnswer as problem:
            if changes and problem.was_sent:
                lost = error("answer_lost", receiver="the daemon of this node", problem=problem)
                raise NotDone(504, (lost,)) from problem
            raise NotDone(503, (error("service_silent", problem=problem),)) from problem
        if answer.status >= 300:
            raise NotDone(answer.status, decode(answer.content, ProblemDocument, "answer").problems)
        return answer.content


async def or_no_changes(changes: Awaitable[PastChanges]) -> PastChanges:
    """Return past changes, or none if the database does not answer. Raises NotDone if this person has no right."""
    return await or_none(changes) or PastChanges(changes=(), total=0)


async def or_none(view: Awaitable[V]) -> V | None:
    """Return a view, or None if the database does not answer, because this node has no majority.

    Raises NotDone if this person has no right to see the view.
    """
    try:
        async with asyncio.timeout(HISTORY_LIMIT_S):
            return await view
    except TimeoutError:
        return None
    except NotDone as problem:
        if problem.status < 500:
            raise
        return None
