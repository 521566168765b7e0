"""API requests and responses for users, their certificates and their sessions."""

from __future__ import annotations

from typing import Annotated, Literal, get_args

from quorate.model.base import Value
from quorate.model.formats import Timestamp, TimestampOrEmpty, one_of
from quorate.model.security.users import DEFAULT_VALIDITY_DAYS, RoleName


class UserCertificateRequest(Value, frozen=True, kw_only=True):
    """The request for a user's client certificate. The private key stays with the user."""

    name: str
    """The user's name, which the history records as the author of changes."""
    role: Annotated[str, one_of(*get_args(RoleName))]
    """What the user may do with this certificate. Each role includes the lower ones."""
    certificate_request: str
    """The certificate signing request, in PEM format."""
    days: int = DEFAULT_VALIDITY_DAYS
    """How long the certificate is valid, at most 1,095 days. One for fewer than 120 days cannot be renewed."""


class CertificateRenewalRequest(Value, frozen=True, kw_only=True):
    """The request to renew the caller's certificate. The public key must be the one that the caller uses already."""

    certificate_request: str
    """The certificate signing request, in PEM format."""


class ScrapeTarget(Value, frozen=True, kw_only=True):
    """Where Prometheus scrapes one node, and how it verifies the node."""

    address: str
    """The node's first IP address and its metrics port, such as `10.77.1.1:7405`."""
    certificate: str
    """The node's self-signed certificate, in PEM format."""


class IssuedCertificate(Value, frozen=True, kw_only=True):
    """A new client certificate, with the CA and the endpoints of the cluster. Certificates are in PEM format."""

    certificate: str
    """The client certificate for the public key of the request."""
    authority: str
    """The certificates of the node CA, against which the client verifies the nodes."""
    servers: tuple[str, ...]
    """The SHA-256 hashes of the nodes' public keys, by which the client identifies the nodes."""
    cluster: str
    """The name of the cluster that issued the certificate."""
    endpoints: tuple[str, ...]
    """The URLs of the API. The cluster's virtual IP comes first, if it has one."""
    expires_at: Timestamp
    """When the certificate expires."""
    scrape_targets: tuple[ScrapeTarget, ...] = ()
    """The nodes that have a metrics port."""


class UserView(Value, frozen=True, kw_only=True):
    """One credential of a user: a certificate for the API, or a password for the console."""

    name: str
    """The user's name, which the history records as the author of changes."""
    role: RoleName
    """What the user may do with this credential."""
    access: Literal["certificate", "password"] = "certificate"
    """The kind of credential. A user can have both kinds."""
    issued_at: Timestamp
    """When the certificate was issued, or the password was set."""
    expires_at: TimestampOrEmpty
    """When the certificate expires. Empty for a password, which does not expire."""
    author: str = ""
    """The user who issued the certificate or set the password."""


class UserList(Value, frozen=True, kw_only=True):
    """The certificates and passwords of all users, sorted by name."""

    users: tuple[UserView, ...]
    """One entry for each credential, so a user can appear several times."""


class PasswordRequest(Value, frozen=True, kw_only=True):
    """The request to set a user's password for the console."""

    password: str
    """The new password in plain text. The cluster stores only a hash."""
    role: Annotated[str, one_of("", *get_args(RoleName))] = ""
    """What the user may do in the console. If empty, the user keeps the current role."""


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
    """The secret that signs in to the console once, with the caller's name and role."""
    lasts_s: float
    """The seconds for which the code is valid."""
    addresses: tuple[str, ...] = ()
    """The URLs of the console, the cluster's virtual IP first. Empty if the responding node has no console."""


class SessionView(Value, frozen=True, kw_only=True):
    """One console session of a user."""

    id: str
    """The id with which `DELETE /v1/sessions/ID` ends the session. It is not the session's secret."""
    name: str
    """The name of the user who signed in."""
    role: RoleName
    """What the user may do in this session."""
    source: str
    """The address of the browser that signed in."""
    began_at: Timestamp
    """When the user signed in."""
    ends_at: Timestamp
    """When the session expires, unless it is extended."""


class SessionList(Value, frozen=True, kw_only=True):
    """The valid sessions, newest first."""

    sessions: tuple[SessionView, ...] = ()
    """The sessions in the cluster database that have not expired."""
