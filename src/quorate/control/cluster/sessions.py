"""Set passwords for the web console, and create and end console sessions.

Sessions are replicated to all nodes, so users stay signed in when the cluster's virtual IP moves.

Each session or sign-in link records the credential that granted access, such as a password or certificate. Revoking the
credential invalidates the session or link.
"""

from __future__ import annotations

import hashlib
import itertools
from collections.abc import Container, Mapping
from typing import Final, get_args

from quorate.control.execution.access import Caller
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, delete, put, with_audit
from quorate.control.execution.credentials import node_credential, valid_credentials
from quorate.control.execution.names import name_problems, unknown_name_error, unknown_value_error
from quorate.control.execution.read_context import ReadContext, format_rfc3339
from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, quote_name, warning
from quorate.model.records import Write, unchanged_guard
from quorate.model.security.sessions import (
    SESSION_IDLE_TIMEOUT_S,
    SESSION_TTL_S,
    SIGN_IN_LINK_TTL_S,
    ConsoleSession,
    PasswordRecord,
    SignInLink,
)
from quorate.model.security.users import Role, RoleName
from quorate.schema.users import SessionList, SessionView

SESSION_ID_LENGTH: Final = 12
SESSION_EXTEND_INTERVAL_S: Final = 300.0
"""The minimum interval between extensions of a session, because each one is a write."""
MAX_SESSIONS_PER_USER: Final = 20
MAX_DELETES_PER_TRANSACTION: Final = 100


def token_hash(secret: str) -> str:
    """Return the SHA-256 hash under which a session or sign-in token is stored. Random tokens need no salt."""
    return hashlib.sha256(secret.encode()).hexdigest()


def _is_valid(record: ConsoleSession | SignInLink, valid: Container[str], now_s: float) -> bool:
    return record.until_s >= now_s and record.credential in valid


def set_password(
    view: ClusterView, name: str, role: str, hashed: str, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set a user's console password and role, and end all of the user's sessions.

    If `role` is empty, the user keeps the role. A user without a password gets the role of their valid certificates.
    """
    problems, current = name_problems(name, "name"), view.passwords.get(name.casefold())
    if not role:
        role = current.record.role if current is not None else _role_of_certificates(view, name, change_context.at_s)
    if not role:
        problems.append(error("role_needed", where="role", name=quote_name(name)))
    elif role not in get_args(RoleName):
        problems.append(unknown_value_error("role", role, get_args(RoleName), "role"))
    if problems:
        raise Refused(problems)
    key = keys.PASSWORD + name.casefold()
    chosen = next(one for one in get_args(RoleName) if one == role)
    record = PasswordRecord(name=name, role=chosen, hash=hashed, set_at=change_context.at, author=change_context.author)
    change = Transaction(
        (unchanged_guard(key, current),),
        (put(key, record), *session_deletions(view, name)),
        ChangeResult(id=name.casefold(), name=name, warnings=_higher_role_warnings(view, record, change_context.at_s)),
    )
    return with_audit(change, change_context, "set password", "user", role)


def _higher_role_warnings(view: ClusterView, password: PasswordRecord, now_s: float) -> tuple[Problem, ...]:
    highest = max((password.role, *_certificate_roles(view, password.name, now_s)), key=lambda role: Role[role.upper()])
    if highest == password.role:
        return ()
    return (warning("certificate_has_higher_role", where="role", user=password.name, role=highest),)


def _certificate_roles(view: ClusterView, name: str, now_s: float) -> set[RoleName]:
    valid = (known.record for known in view.users.values() if known.record.expires_s > now_s)
    return {record.role for record in valid if record.name.casefold() == name.casefold()}


def _role_of_certificates(view: ClusterView, name: str, now_s: float) -> str:
    """Return the role in a user's valid certificates, or "" unless they name exactly one role."""
    roles = _certificate_roles(view, name, now_s)
    return roles.pop() if len(roles) == 1 else ""


def create_session(view: ClusterView, session: str, record: ConsoleSession) -> Transaction[ConsoleSession]:
    """Sign a user in by storing `record` under `session`, the hash of the session token.

    Raises Refused if the user's credential is no longer valid. The transaction also deletes some expired sessions.
    """
    valid = valid_credentials(view, record.began_s)
    if record.credential not in valid:
        raise Refused([error("sign_in_refused", where="password")])
    unneeded = sessions_to_delete({own: known.record for own, known in view.sessions.items()}, record, valid)
    key, deletions = (
        keys.SESSION + session,
        [delete(keys.SESSION + own) for own in unneeded[:MAX_DELETES_PER_TRANSACTION]],
    )
    return Transaction((unchanged_guard(key, None),), (put(key, record), *deletions), record)


def sessions_to_delete(current: Mapping[str, ConsoleSession], new: ConsoleSession, valid: Container[str]) -> list[str]:
    """Return the invalid sessions, plus the user's oldest sessions that exceed the per-user limit."""
    ended = {own for own, record in current.items() if not _is_valid(record, valid, new.began_s)}
    same = [own for own, record in current.items() if own not in ended and _belongs_to_user(record, new.name)]
    same.sort(key=lambda own: -current[own].began_s)
    return [*same[MAX_SESSIONS_PER_USER - 1 :], *sorted(ended)]


def new_session(name: str, role: RoleName, credential: str, source: str, now_s: float) -> ConsoleSession:
    """Return the record of a session that starts now."""
    lasts_s = SESSION_IDLE_TIMEOUT_S if role == "administrator" else SESSION_TTL_S
    return ConsoleSession(
        name=name, role=role, began_s=now_s, until_s=now_s + lasts_s, source=source, credential=credential
    )


def extend_session(session: ConsoleSession, now_s: float) -> ConsoleSession | None:
    """Extend an administrator's session. Return None for other roles, or if it was extended recently."""
    until_s = min(now_s + SESSION_IDLE_TIMEOUT_S, session.began_s + SESSION_TTL_S)
    if session.role != "administrator" or until_s < session.until_s + SESSION_EXTEND_INTERVAL_S:
        return None
    return replace(session, until_s=until_s)


def create_sign_in_link(
    view: ClusterView, caller: Caller, own_node: int, code: str, change_context: ChangeContext
) -> Transaction[SignInLink]:
    """Create a one-time sign-in link for the caller. `code` is the hash of the code in the link.

    The caller's previous links, and all expired links, are deleted.
    """
    role = next(one for one in get_args(RoleName) if one == caller.role.name.lower())
    now_s, credential = change_context.at_s, caller.credential or node_credential(own_node)
    record = SignInLink(name=caller.name, role=role, until_s=now_s + SIGN_IN_LINK_TTL_S, credential=credential)
    links = {own: known.record for own, known in view.sign_in_links.items()}
    previous = [own for own, link in links.items() if link.name == caller.name]
    previous += [own for own, link in links.items() if link.name != caller.name and link.until_s < now_s]
    key, deletions = (
        keys.SIGN_IN_LINK + code,
        [delete(keys.SIGN_IN_LINK + own) for own in previous[:MAX_DELETES_PER_TRANSACTION]],
    )
    return Transaction((unchanged_guard(key, None),), (put(key, record), *deletions), record)


def find_valid_sign_in_link(view: ClusterView, code: str, now_s: float) -> Versioned[SignInLink]:
    """Return the valid sign-in link whose code has the hash `code`. Raises Refused if there is none."""
    known = view.sign_in_links.get(code)
    if known is None or not _is_valid(known.record, valid_credentials(view, now_s), now_s):
        raise Refused([error("link_used_up", where="code")])
    return known


def redeem_sign_in_link(
    view: ClusterView, code: str, session: str, source: str, change_context: ChangeContext
) -> Transaction[ConsoleSession]:
    """Create a session for the user of a one-time sign-in link, and delete the link. May raise Refused."""
    known = find_valid_sign_in_link(view, code, change_context.at_s)
    link, key = known.record, keys.SIGN_IN_LINK + code
    begun = create_session(
        view, session, new_session(link.name, link.role, link.credential, source, change_context.at_s)
    )
    return Transaction((*begun.guards, unchanged_guard(key, known)), (*begun.writes, delete(key)), begun.result)


def authenticate_session(view: ClusterView, known: ConsoleSession | None, now_s: float) -> Caller | None:
    """Return the user of a session, or None if the session is missing or no longer valid."""
    if known is None or not _is_valid(known, valid_credentials(view, now_s), now_s):
        return None
    return Caller(known.name, Role[known.role.upper()], has_session=True, credential=known.credential)


def end_session(view: ClusterView, session_id: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """End a web console session. `session_id` is a prefix of the hash of the session token."""
    found = {key: known for key, known in view.sessions.items() if session_id and key.startswith(session_id)}
    if len(found) != 1:
        raise Refused(
            [unknown_name_error("session", session_id, [key[:SESSION_ID_LENGTH] for key in view.sessions], "session")]
        )
    ((key, known),) = found.items()
    done = ChangeResult(id=key[:SESSION_ID_LENGTH], name=known.record.name)
    change = Transaction((unchanged_guard(keys.SESSION + key, known),), (delete(keys.SESSION + key),), done)
    return with_audit(change, change_context, "end session", "user")


def list_sessions(context: ReadContext) -> SessionList:
    """Return all valid sessions, newest first."""
    now_s = context.wall_time_s()
    valid = valid_credentials(context.view, now_s)
    known: list[tuple[str, Versioned[ConsoleSession]]] = sorted(
        context.view.sessions.items(), key=lambda item: -item[1].record.began_s
    )
    return SessionList(
        sessions=tuple(
            SessionView(
                id=own[:SESSION_ID_LENGTH],
                name=one.record.name,
                role=one.record.role,
                source=one.record.source,
                began_at=format_rfc3339(one.record.began_s),
                ends_at=format_rfc3339(one.record.until_s),
            )
            for own, one in known
            if _is_valid(one.record, valid, now_s)
        )
    )


def session_deletions(view: ClusterView, name: str) -> list[Write]:
    """Return writes that delete a user's sessions and sign-in links, but no more than fit into one transaction."""
    sessions = (keys.SESSION + own for own, known in view.sessions.items() if _belongs_to_user(known.record, name))
    links = (
        keys.SIGN_IN_LINK + own for own, known in view.sign_in_links.items() if _belongs_to_user(known.record, name)
    )
    return [delete(key) for found in (sessions, links) for key in itertools.islice(found, MAX_DELETES_PER_TRANSACTION)]


def _belongs_to_user(record: ConsoleSession | SignInLink, name: str) -> bool:
    return record.name.casefold() == name.casefold()
