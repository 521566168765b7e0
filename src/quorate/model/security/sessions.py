"""Passwords and sessions of console users.

The store has only hashes of passwords and session keys, so a backup or an evicted node gives nobody a way to sign in.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value
from quorate.model.security.users import RoleName

SESSION_TTL_S: Final = 12 * 3600.0
"""Maximum lifetime of a session."""
SESSION_IDLE_TIMEOUT_S: Final = 1800.0
"""Idle timeout of an administrator's session."""
SIGN_IN_LINK_TTL_S: Final = 60.0
"""Lifetime of a sign-in link."""


class PasswordRecord(Value, frozen=True, kw_only=True):
    """A user's password record."""

    name: str
    role: RoleName
    hash: str
    """The hash with its salt and parameters, in the PHC string format."""
    set_at: str
    author: str = ""


class ConsoleSession(Value, frozen=True, kw_only=True):
    """A console session, stored under the hash of its session key."""

    name: str
    role: RoleName
    began_s: float
    until_s: float
    """When the session expires. Each request extends an administrator's session."""
    source: str = ""
    """The address from which the user signed in."""
    credential: str = ""
    """The password, certificate or node that granted access. The session is valid only as long as that is."""


class SignInLink(Value, frozen=True, kw_only=True):
    """A one-time code for signing in without a password."""

    name: str
    role: RoleName
    until_s: float
    credential: str = ""
    """The certificate or node that gave access, as in `ConsoleSession`."""
