"""Holds a PostgreSQL replica's credentials, and chooses how replicas authenticate to each other."""

from __future__ import annotations

from quorate.resources.postgresql.config.configuration import REPLICATION_ROLE
from quorate.resources.postgresql.config.tls import AuthMethod, ReplicationLogin, custom_tls_files, scram_verifier
from quorate.resources.postgresql.server import statements
from quorate.resources.postgresql.server.postmaster import Server
from quorate.sdk.authority import Credentials, NoCredentials
from quorate.sdk.resource_type import CannotComeOnlineHere, Context


class LoginManager:
    """Holds one replica's replication credentials, and chooses the login method. Call `renew` first."""

    def __init__(self, context: Context, server: Server) -> None:
        self.accepted: ReplicationLogin | None = None
        """The method and password with which this replica last logged in to another one."""
        self._context, self._server = context, server
        self._credentials: Credentials | None = None
        self._stored_verifier = ""

    async def renew(self) -> None:
        """Fetch the current credentials. Raise CannotComeOnlineHere if that fails and none are cached."""
        try:
            self._credentials = await self._context.authority.credentials(REPLICATION_ROLE)
        except NoCredentials as problem:
            if self._credentials is None:
                raise CannotComeOnlineHere(f"this replica has no certificate: {problem}") from problem

    @property
    def credentials(self) -> Credentials:
        """Return the credentials that `renew` fetched."""
        assert self._credentials is not None
        return self._credentials

    @property
    def required_method(self) -> AuthMethod:
        """Return the authentication method that this server requires of other replicas."""
        return "bound password" if custom_tls_files(self._server.settings) else "certificate"

    def role_setup_statements(self, generation: int) -> tuple[str, ...]:
        """Return the SQL statements that create the replication role on a new primary and set its password."""
        self._stored_verifier = self._verifier
        return statements.create_replication_role_sql(generation), *statements.set_password_sql(self._stored_verifier)

    async def update_role_password(self) -> None:
        """Keep the replication role's password up to date. May raise QueryFailed."""
        if (wanted := self._verifier) != self._stored_verifier:
            await self._server.query(*statements.set_password_sql(wanted))
            self._stored_verifier = wanted

    async def problem(self) -> str:
        """Return a warning if the server ignores TLS settings from ALTER SYSTEM, or else "". May raise QueryFailed."""
        names = ", ".join(name for (name,) in await self._server.query(statements.IGNORED_TLS_SETTINGS_QUERY))
        return names and f"ALTER SYSTEM cannot set {names}; use the property settings"

    @property
    def _verifier(self) -> str:
        """Return the SCRAM verifier of the replication role's password, or "" if certificates are used."""
        if self.required_method == "certificate":
            return ""
        return scram_verifier(self.credentials.passwords[0], self._context.resource_id)

    def is_current(self, login: ReplicationLogin | None) -> bool:
        """Return True if this login is still valid, that is, no key rotation has replaced its CA or password."""
        return login is not None and login in self.candidates

    @property
    def candidates(self) -> list[ReplicationLogin]:
        """Return the credentials to try when logging in to the primary, most likely first.

        There are several because the primary may have other TLS settings, or be at another step of a key rotation.
        """
        issuer = self.credentials.issuers[0]
        plain = [ReplicationLogin("certificate", issuer)]
        bound = [ReplicationLogin("bound password", issuer, password) for password in self.credentials.passwords]
        logins = [*bound, *plain] if custom_tls_files(self._server.settings) else [*plain, *bound]
        return sorted(logins, key=lambda login: login != self.accepted)
