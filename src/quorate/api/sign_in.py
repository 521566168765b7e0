"""Sign people in who use the console, and find the person of each session.

The console has no rights of its own. It passes on the text of the session that a browser has sent, and the service
finds the person. So a fault in the console gives nobody more rights than that person has.

After wrong passwords, further attempts from the same address must wait longer and longer. A name alone is never
blocked: otherwise, anybody could lock an administrator out.
"""

from __future__ import annotations

import asyncio
import secrets
from typing import Final

from starlette.requests import Request

from quorate.adapters.passwords import NOBODYS_HASH, hash_password, is_password
from quorate.control.cluster import sessions
from quorate.control.execution.access import Caller
from quorate.control.execution.context import Context
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused, execute, new_change_context
from quorate.core.authority.authority_view import Known
from quorate.model import keys
from quorate.model.base import MutableState, encode
from quorate.model.problems import Refused, error
from quorate.model.records import Put, guard
from quorate.model.sessions import Password, SignedIn
from quorate.ports.store import StoreError
from quorate.runtime.threads import in_thread
from quorate.schema.users import SignInAnswer, SignInRequest

BEARER: Final = "Bearer "
SECRET_BYTES: Final = 32
MIN_PASSWORD: Final = 12
FREE_ATTEMPTS: Final = 3
"""Wrong passwords from one address that cause no delay."""
LONGEST_DELAY_S: Final = 60.0
REMEMBERED_SOURCES: Final = 1000
MAX_WAITING: Final = 20
"""How many people can wait until their passwords are checked."""
SIMULTANEOUS_CHECKS: Final = 2
"""Each check takes 19 MiB of memory and much processor time."""


class _Failures(MutableState):
    count: int = 0
    until_s: float = 0.0


class SignIns:
    """Signs people in at one node."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._failures: dict[str, _Failures] = {}
        self._only_here: dict[str, tuple[SignedIn, Known[Password]]] = {}
        """The sessions that began while the cluster had no majority. They can only read, and end with the password."""
        self._waiting = 0
        self._checks = asyncio.Semaphore(SIMULTANEOUS_CHECKS)
        self._extensions = set[asyncio.Task[None]]()

    def caller(self, request: Request) -> Caller | None:
        """Return the person in whose session the console sends this request, or None."""
        own, now_s = _session_of(request), self._context.wall_time_s()
        known = self._context.view.sessions.get(own)
        if known is None:
            here, password = self._only_here.get(own, (None, None))
            if here is None or self._context.view.passwords.get(here.name.casefold()) != password:
                return None
            return sessions.caller_of_session(here, now_s)
        if (later := sessions.extended(known.record, now_s)) is not None and known.record.until_s >= now_s:
            key = keys.SESSION + own
            task = asyncio.create_task(self._extend(key, guard(key, known), later))
            self._extensions.add(task)
            task.add_done_callback(self._extensions.discard)
        return sessions.caller_of_session(known.record, now_s)

    async def sign_in(self, request: SignInRequest) -> SignInAnswer:
        """Begin a session for a person who knows the password, or has a link. Raises Refused."""
        session = secrets.token_urlsafe(SECRET_BYTES)
        own = sessions.hash_of(session)
        if request.code:
            code = sessions.hash_of(request.code)
            if request.only_look:
                link = sessions.valid_link(self._context.view, code, self._context.wall_time_s()).record
                return SignInAnswer(session="", name=link.name, role=link.role, ends_s=link.until_s)
            begun = await execute(
                self._context,
                lambda view, change_context: sessions.redeem_link(view, code, own, request.source, change_context),
                new_change_context(self._context, "", ""),
            )
            return _answer(session, begun)
        password = await self._check_password(request)
        name, role = password.record.name, password.record.role
        try:
            begun = await execute(
                self._context,
                lambda view, change_context: sessions.begin_session(
                    view, own, name, role, request.source, change_context, password
                ),
                new_change_context(self._context, name, ""),
            )
        except (TemporarilyRefused, ChangeOutcomeUnknown):
            begun = sessions.new_session(name, "viewer", request.source, self._context.wall_time_s())
            self._only_here[own] = begun, password
            return _answer(session, begun, only_here=True)
        return _answer(session, begun)

    async def sign_out(self, request: Request) -> None:
        """End the session in which the console sends this request."""
        own = _session_of(request)
        self._only_here.pop(own, None)
        if own in self._context.view.sessions:
            await execute(
                self._context,
                lambda view, change_context: sessions.end_session(view, own, change_context),
                new_change_context(self._context, self._context.view.sessions[own].record.name, ""),
            )

    async def _check_password(self, request: SignInRequest) -> Known[Password]:
        """Return the record of the password, if the person knows it. Raises Refused."""
        failures = self._failures.setdefault(request.source, _Failures())
        self._demand_patience(failures)
        if self._waiting >= MAX_WAITING:
            raise Refused([error("sign_in_delayed", where="password", seconds=1)])
        self._waiting += 1
        try:
            async with self._checks:
                self._demand_patience(failures)  # others from the same address have failed meanwhile
                known = self._context.view.passwords.get(request.name.casefold())
                expected = known.record.hash if known is not None else NOBODYS_HASH
                is_right = await in_thread(is_password, request.password, expected)
        finally:
            self._waiting -= 1
        if known is not None and is_right:
            self._failures.pop(request.source, None)
            return known
        failures.count += 1
        if failures.count > FREE_ATTEMPTS:
            delay_s = min(2.0 ** (failures.count - FREE_ATTEMPTS), LONGEST_DELAY_S)
            failures.until_s = asyncio.get_running_loop().time() + delay_s
        while len(self._failures) > REMEMBERED_SOURCES:
            del self._failures[next(iter(self._failures))]
        raise Refused([error("sign_in_refused", where="password")])

    def _demand_patience(self, failures: _Failures) -> None:
        left_s = failures.until_s - asyncio.get_running_loop().time()
        if left_s > 0:
            raise Refused([error("sign_in_delayed", where="password", seconds=int(left_s) + 1)])

    async def _extend(self, key: str, unchanged: object, later: SignedIn) -> None:
        try:
            await self._context.store.commit([unchanged], [Put(key, encode(later))])  # type: ignore[list-item]
        except StoreError:
            return  # the next use extends the session


def _session_of(request: Request) -> str:
    """Return the hash of the session that a request names, or "" if it names none."""
    header = request.headers.get("authorization", "")
    return sessions.hash_of(header.removeprefix(BEARER)) if header.startswith(BEARER) else ""


async def hashed(password: str) -> str:
    """Return the hash of a new password. Raises Refused if the password is too short."""
    if len(password) < MIN_PASSWORD:
        raise Refused([error("password_short", where="password", least=MIN_PASSWORD)])
    return await in_thread(hash_password, password)


def _answer(session: str, begun: SignedIn, *, only_here: bool = False) -> SignInAnswer:
    return SignInAnswer(session=session, name=begun.name, role=begun.role, ends_s=begun.until_s, only_here=only_here)
