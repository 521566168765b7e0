"""Defines the inputs and answers of the API about people and their certificates."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.users import DEFAULT_DAYS, RoleName


class UserCertificateRequest(Value, frozen=True, kw_only=True):
    """The request for a certificate for a person. The private key stays with that person."""

    name: str
    role: str
    """`viewer`, `operator` or `administrator`."""
    certificate_request: str
    """The certificate signing request, in PEM format."""
    days: int = DEFAULT_DAYS


class CertificateRenewalRequest(Value, frozen=True, kw_only=True):
    """The request to renew the caller's certificate. The public key must be the one that the caller uses already."""

    certificate_request: str
    """The certificate signing request, in PEM format."""


class IssuedCertificate(Value, frozen=True, kw_only=True):
    """A new certificate, and what its owner needs to reach the cluster. All certificates are in PEM format."""

    certificate: str
    authority: str
    servers: tuple[str, ...]
    """The SHA-256 hashes of the nodes' public keys, by which the client identifies the nodes."""
    cluster: str
    endpoints: tuple[str, ...]
    expires_at: str


class UserView(Value, frozen=True, kw_only=True):
    """Shows one access of a person: a certificate for the API, or a password for the console."""

    name: str
    role: RoleName
    access: Literal["certificate", "password"] = "certificate"
    issued_at: str
    expires_at: str
    """Empty for a password, which does not expire."""
    author: str = ""


class UserList(Value, frozen=True, kw_only=True):
    """Lists the certificates and passwords of all people, sorted by name."""

    users: tuple[UserView, ...]


class PasswordRequest(Value, frozen=True, kw_only=True):
    """The request to give a person a password for the console."""

    password: str
    role: str = ""
    """`viewer`, `operator` or `administrator`. Empty: the person keeps the present role."""


class SignInRequest(Value, frozen=True, kw_only=True):
    """The request of the console to sign a person in: with name and password, or with the code of a link."""

    name: str = ""
    password: str = ""
    code: str = ""
    source: str = ""
    """The address of the person's browser."""
    only_look: bool = False
    """True to ask only whom the link signs in. The link works afterwards, too."""


class SignInAnswer(Value, frozen=True, kw_only=True):
    """The answer to a person who has signed in."""

    session: str
    """The text that identifies the session. Only the browser keeps its secret part. Empty if nobody was signed in."""
    name: str
    role: RoleName
    ends_s: float
    """When the session ends at the latest, in seconds since 1970."""
    only_here: bool = False
    """True if only the answering node knows the session, because the cluster has no majority."""


class SignInLinkAnswer(Value, frozen=True, kw_only=True):
    """A code that signs the caller in once, and the addresses of the web console."""

    code: str
    lasts_s: float
    addresses: tuple[str, ...] = ()


class SessionView(Value, frozen=True, kw_only=True):
    """One session of a person who uses the console."""

    id: str
    name: str
    role: RoleName
    source: str
    began_at: str
    ends_at: str


class SessionList(Value, frozen=True, kw_only=True):
    """Lists the sessions that have not ended, the newest first."""

    sessions: tuple[SessionView, ...] = ()
