"""API requests and responses for users, their certificates and their sessions."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.security.users import DEFAULT_VALIDITY_DAYS, RoleName


class UserCertificateRequest(Value, frozen=True, kw_only=True):
    """The request for a user's client certificate. The private key stays with the user."""

    name: str
    role: str
    """`viewer`, `operator` or `administrator`."""
    certificate_request: str
    """The certificate signing request, in PEM format."""
    days: int = DEFAULT_VALIDITY_DAYS


class CertificateRenewalRequest(Value, frozen=True, kw_only=True):
    """The request to renew the caller's certificate. The public key must be the one that the caller uses already."""

    certificate_request: str
    """The certificate signing request, in PEM format."""


class IssuedCertificate(Value, frozen=True, kw_only=True):
    """A new client certificate, with the CA and the endpoints of the cluster. Certificates are in PEM format."""

    certificate: str
    authority: str
    servers: tuple[str, ...]
    """The SHA-256 hashes of the nodes' public keys, by which the client identifies the nodes."""
    cluster: str
    endpoints: tuple[str, ...]
    expires_at: str


class UserView(Value, frozen=True, kw_only=True):
    """One credential of a user: a certificate for the API, or a password for the console."""

    name: str
    role: RoleName
    access: Literal["certificate", "password"] = "certificate"
    issued_at: str
    expires_at: str
    """Empty for a password, which does not expire."""
    author: str = ""


class UserList(Value, frozen=True, kw_only=True):
    """The certificates and passwords of all users, sorted by name."""

    users: tuple[UserView, ...]


class PasswordRequest(Value, frozen=True, kw_only=True):
    """The request to set a user's password for the console."""

    password: str
    role: str = ""
    """`viewer`, `operator` or `administrator`. If empty, the user keeps the current role."""


class SignInRequest(Value, frozen=True, kw_only=True):
    """The console's request to sign a user in, with name and password or with a one-time code."""

    name: str = ""
    password: str = ""
    code: str = ""
    source: str = ""
    """The address of the user's browser."""
    only_look: bool = False
    """True to only query whom the link would sign in, without consuming it."""


class SignInResponse(Value, frozen=True, kw_only=True):
    """The response to a successful sign-in."""

    session: str
    """The session token. Only the browser keeps its secret part. Empty if nobody was signed in."""
    name: str
    role: RoleName
    ends_s: float
    """The Unix time at which the session expires at the latest."""
    only_here: bool = False
    """True if only the responding node knows the session, because the cluster has no quorum."""


class SignInLinkResponse(Value, frozen=True, kw_only=True):
    """A one-time code that signs the caller in, and the addresses of the web console."""

    code: str
    lasts_s: float
    addresses: tuple[str, ...] = ()


class SessionView(Value, frozen=True, kw_only=True):
    """One console session of a user."""

    id: str
    name: str
    role: RoleName
    source: str
    began_at: str
    ends_at: str


class SessionList(Value, frozen=True, kw_only=True):
    """The valid sessions, newest first."""

    sessions: tuple[SessionView, ...] = ()
