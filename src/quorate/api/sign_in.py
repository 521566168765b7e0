"""Signs users in to the web console, and resolves session tokens to users.

The console process has no permissions of its own: it forwards the browser's session token to the daemon. So a bug in
the console grants only the permissions of a signed-in user.

Sign-in attempts go to the log, because they could flood the change history. The log's rate limit is per user name, so
an attacker cannot hide attempts on one account by flooding another.
"""

from __future__ import annotations

import asyncio
import secrets
from collections import Counter
from typing import Final, Literal

from starlette.requests import Request

from quorate.adapters.passwords import DUMMY_HASH, hash_password, verify_password
from quorate.control.cluster import sessions
from quorate.control.execution.access import Caller
from quorate.control.execution.context import Context
from quorate.control.execution.credentials import password_credential, valid_credentials
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused, execute, new_change_context
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.problems import Refused, error
from quorate.model.records import Put, unchanged_guard
from quorate.model.security.sessions import ConsoleSession, PasswordRecord
from quorate.model.text.log_rate_limit import LogRateLimiter
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.schema.users import SignInRequest, SignInResponse
from quorate.wire.console_connection import make_session_key

BEARER_PREFIX: Final = "Bearer "
TOKEN_BYTES: Final = 32
MIN_PASSWORD_LENGTH: Final = 12
MAX_PASSWORD_LENGTH: Final = 4096
"""A longer password might not fit into the request of a sign-in."""
MAX_PENDING_SIGN_INS: Final = 20
MAX_SIGN_IN_LINKS_PER_MINUTE: Final = 30
MAX_CONCURRENT_PASSWORD_CHECKS: Final = 2
"""Each check takes 19 MiB of memory and much CPU time."""
ATTEMPTS_BEFORE_BACKOFF: Final = 3
MAX_SIGN_IN_BACKOFF_S: Final = 60
FAILED_ATTEMPT_TTL_S: Final = 3600.0
MAX_TRACKED_CLIENT_IPS: Final = 1000


class SessionManager:
    """Manages sign-ins and sessions on one node."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._backoff, self._lines = SignInBackoff(), LogRateLimiter()
        self._links = LogRateLimiter(MAX_SIGN_IN_LINKS_PER_MINUTE)
        self._local_sessions: dict[str, ConsoleSession] = {}
        """Sessions started while the cluster had no majority. They are read-only, and valid only as long as the
        password."""
        self._waiting = 0
        self._checks = asyncio.Semaphore(MAX_CONCURRENT_PASSWORD_CHECKS)
        self._extensions = set[asyncio.Task[None]]()

    def caller(self, request: Request) -> Caller | None:
        """Return the user whose session token this console request carries, or None."""
        own, now_s = _session_token_hash(request), self._context.wall_time_s()
        view = self._context.view
        known = view.sessions.get(own)
        user = sessions.authenticate_session(view, known.record if known else self._local_sessions.get(own), now_s)
        if (
            user is not None
            and known is not None
            and (later := sessions.extend_session(known.record, now_s)) is not None
        ):
            key = keys.SESSION + own
            task = start_task(self._extend(key, unchanged_guard(key, known), later), "longer session")
            self._extensions.add(task)
            task.add_done_callback(self._extensions.discard)
        return user

    def count_link(self, caller: Caller) -> None:
        """Count a request for a sign-in link. Raises Refused if the caller exceeds the rate limit."""
        if caller.role and self._links.admit((caller.name, caller.role), boot_time_s()) is None:
            raise Refused([error("too_many_links", caller=caller.name, maximum=MAX_SIGN_IN_LINKS_PER_MINUTE)])

    async def sign_in(self, request: SignInRequest) -> SignInResponse:
        """Start a session for a user with a valid password or link. May raise Refused."""
        session = make_session_key(secrets.token_urlsafe(TOKEN_BYTES), request.source)
        own = sessions.token_hash(session)
        if request.code:
            code = sessions.token_hash(request.code)
            if request.only_look:
                link = sessions.find_valid_sign_in_link(self._context.view, code, self._context.wall_time_s()).record
                return SignInResponse(session="", name=link.name, role=link.role, ends_s=link.until_s)
            begun = await execute(
                self._context,
                lambda view, change_context: sessions.redeem_sign_in_link(
                    view, code, own, request.source, change_context
                ),
                new_change_context(self._context, "", ""),
            )
            return self._report_sign_in(session, begun, "link")
        password = await self._check_password(request)
        name, credential = password.name, password_credential(password)
        begun = sessions.new_session(name, password.role, credential, request.source, self._context.wall_time_s())
        try:
            await execute(
                self._context,
                lambda view, _: sessions.create_session(view, own, begun),
                new_change_context(self._context, name, ""),
            )
        except TemporarilyRefused, ChangeOutcomeUnknown:
            reading = sessions.new_session(name, "viewer", credential, request.source, begun.began_s)
            valid = valid_credentials(self._context.view, reading.began_s)
            for unneeded in sessions.sessions_to_delete(self._local_sessions, reading, valid):
                del self._local_sessions[unneeded]
            self._local_sessions[own] = reading
            return self._report_sign_in(session, reading, "password", only_here=True)
        return self._report_sign_in(session, begun, "password")

    def _report_sign_in(
        self, session: str, begun: ConsoleSession, method: str, *, only_here: bool = False
    ) -> SignInResponse:
        self._log("info", "signed in", begun.name, source=begun.source, role=begun.role, method=method)
        return SignInResponse(
            session=session, name=begun.name, role=begun.role, ends_s=begun.until_s, only_here=only_here
        )

    def _log(self, level: Literal["warning", "info"], event: str, user: str, **fields: str) -> None:
        if (counted := self._lines.admit((event, user), boot_time_s())) is not None:
            self._context.note(level, event, user=user, **fields, **counted)

    async def sign_out(self, request: Request) -> None:
        """End the session whose token this console request carries."""
        own = _session_token_hash(request)
        self._local_sessions.pop(own, None)
        if own in self._context.view.sessions:
            await execute(
                self._context,
                lambda view, change_context: sessions.end_session(view, own, change_context),
                new_change_context(self._context, self._context.view.sessions[own].record.name, ""),
            )

    async def _check_password(self, request: SignInRequest) -> PasswordRecord:
        self._check_backoff(request.source)
        if self._waiting >= MAX_PENDING_SIGN_INS:
            raise Refused([error("sign_in_delayed", where="password", seconds=1)])
        self._waiting += 1
        try:
            async with self._checks:
                self._check_backoff(request.source)  # other attempts from this address may have failed
                known = self._context.view.passwords.get(request.name.casefold())
                expected = known.record.hash if known is not None else DUMMY_HASH
                is_right = await in_thread(verify_password, request.password, expected)
        finally:
            self._waiting -= 1
        # Do not log an unknown name: it is often a password typed into the wrong field.
        name = known.record.name if known is not None else ""
        if known is not None and is_right:
            self._backoff.reset(request.source, name)
            return known.record
        self._backoff.add(request.source, name, boot_time_s())
        self._log("warning", "wrong password", name or "(unknown name)", source=request.source)
        raise Refused([error("sign_in_refused", where="password")])

    def _check_backoff(self, source: str) -> None:
        if left_s := self._backoff.wait_s(source, boot_time_s()):
            raise Refused([error("sign_in_delayed", where="password", seconds=int(left_s) + 1)])

    async def _extend(self, key: str, unchanged: object, later: ConsoleSession) -> None:
        try:
            await self._context.store.commit([unchanged], [Put(key, encode(later))])  # type: ignore[list-item]
        except StoreError:
            return  # the next use extends the session


def _session_token_hash(request: Request) -> str:
    header = request.headers.get("authorization", "")
    return sessions.token_hash(header.removeprefix(BEARER_PREFIX)) if header.startswith(BEARER_PREFIX) else ""


async def hash_new_password(password: str) -> str:
    """Return the hash of a new password. Raises Refused if the password is too short or too long."""
    if len(password) < MIN_PASSWORD_LENGTH:
        raise Refused([error("password_short", where="password", minimum=MIN_PASSWORD_LENGTH)])
    if len(password) > MAX_PASSWORD_LENGTH:
        raise Refused([error("field_too_long", where="password", field="password", maximum=MAX_PASSWORD_LENGTH)])
    return await in_thread(hash_password, password)


class SignInBackoff:
    """Applies exponential backoff to sign-ins from an IP address that has sent wrong passwords.

    The backoff is not per user name, because then anyone could lock out an administrator.
    """

    def __init__(self) -> None:
        self._by_source: dict[str, tuple[Counter[str], float]] = {}
        """Per address: the failed attempts by name, and the time of the last one. Oldest first."""

    def wait_s(self, source: str, now_s: float) -> float:
        """Return the seconds until the IP address `source` may try to sign in again, under any user name."""
        by_name, last_s = self._by_source.get(source, (Counter[str](), now_s))
        beyond = by_name.total() - ATTEMPTS_BEFORE_BACKOFF
        return max(last_s + min(1 << beyond, MAX_SIGN_IN_BACKOFF_S) - now_s, 0.0) if beyond > 0 else 0.0

    def add(self, source: str, name: str, now_s: float) -> None:
        """Record a failed attempt. `name` is empty if there is no such user."""
        by_name, last_s = self._by_source.pop(source, (Counter[str](), now_s))
        if now_s - last_s >= FAILED_ATTEMPT_TTL_S:
            by_name.clear()
        by_name[name] += 1
        self._by_source[source] = by_name, now_s
        if len(self._by_source) > MAX_TRACKED_CLIENT_IPS:
            del self._by_source[next(iter(self._by_source))]

    def reset(self, source: str, name: str) -> None:
        """Clear an address's failed attempts for one user name, after that user has signed in."""
        if source in self._by_source:
            del self._by_source[source][0][name]
