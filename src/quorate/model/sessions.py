"""Defines the passwords and sessions of people who use the console.

The database never has a password or the text of a session, but only hashes of them. So nobody can sign in with what a
backup or an evicted node knows.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value
from quorate.model.users import RoleName

SESSION_S: Final = 12 * 3600.0
"""How long a session lasts at most."""
IDLE_S: Final = 1800.0
"""How long a session of an administrator lasts without a request."""
LINK_S: Final = 60.0
"""How long a link that signs in works."""


class Password(Value, frozen=True, kw_only=True):
    """The password of a person."""

    name: str
    role: RoleName
    hash: str
    """The hash with its salt and parameters, in the PHC string format."""
    set_at: str
    author: str = ""


class SignedIn(Value, frozen=True, kw_only=True):
    """A session in which a person uses the console. Its key in the database is the hash of the session's text."""

    name: str
    role: RoleName
    began_s: float
    until_s: float
    """When the session ends. Each use extends the session of an administrator."""
    source: str = ""
    """The address from which the person signed in."""
    credential: str = ""
    """The password, certificate or node that gave access. The session counts only as long as this does."""


class SignInLink(Value, frozen=True, kw_only=True):
    """A code that signs in once, without a password."""

    name: str
    role: RoleName
    until_s: float
    credential: str = ""
    """The certificate or node that gave access, as in `SignedIn`."""
