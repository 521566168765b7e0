"""The client's methods for users and join tokens."""

from __future__ import annotations

from pathlib import Path
from typing import Unpack

from quorate.adapters.contexts import ClientContext, create_context_directory, write_context_files, write_scrape_files
from quorate.client.changes import Options, Pending, Subject
from quorate.client.modes import Mode, method
from quorate.model.security.users import DEFAULT_VALIDITY_DAYS, RoleName
from quorate.schema import api
from quorate.schema.tokens import DEFAULT_TOKEN_LIFETIME_H, NewTokenResponse, TokenRequest, TokenView
from quorate.schema.users import IssuedCertificate, PasswordRequest, SessionView, UserCertificateRequest, UserView


class Users[M: Mode](Subject[M]):
    """`quorate user`: client certificates, and the passwords and sessions of the web console."""

    @method
    async def list(self) -> tuple[UserView, ...]:
        """Return all users with their roles."""
        return (await self._connection.send(api.LIST_USERS())).users

    @method
    async def sessions(self) -> tuple[SessionView, ...]:
        """Return the open sessions of the web console."""
        return (await self._connection.send(api.LIST_SESSIONS())).sessions

    @method
    async def certificate(
        self, name: str, *, role: RoleName, directory: Path, days: int = DEFAULT_VALIDITY_DAYS, reason: str = ""
    ) -> IssuedCertificate:
        """Issue a client certificate that is valid for `days` days, and write a context into the new `directory`.

        The context has the private key, which is never sent. Anyone who has the directory can act as this user.
        For Prometheus, the directory also gets `nodes.pem` and `targets.json`.
        """
        from quorate.adapters import pki  # slow to import

        key = pki.generate_key()
        body = UserCertificateRequest(
            name=name, role=role, certificate_request=pki.create_csr(key, "user").decode(), days=days
        )
        with create_context_directory(directory) as opened:
            issued = await self._connection.send(api.ISSUE_USER_CERTIFICATE(body=body, reason=reason))
            context = ClientContext(
                cluster=issued.cluster,
                endpoints=issued.endpoints,
                certificate=issued.certificate,
                key=key.decode(),
                authority=issued.authority,
                servers=issued.servers,
            )
            write_context_files(opened, context)
            write_scrape_files(opened, issued.cluster, {one.address: one.certificate for one in issued.scrape_targets})
        return issued

    @method
    async def password(
        self, name: str, password: str, *, role: RoleName | None = None, **options: Unpack[Options]
    ) -> Pending[M]:
        """Set a user's password for the web console, and end the user's sessions.

        Raise Refused if it has fewer than 12 characters. Without `role`, the user keeps the current role.
        """
        return await self._change(
            api.SET_PASSWORD(name, body=PasswordRequest(password=password, role=role or "")), options
        )

    @method
    async def revoke(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Revoke a user's certificates, password and unused join tokens immediately."""
        return await self._change(api.REVOKE_USER(name), options)

    @method
    async def revoke_session(self, session_id: str, **options: Unpack[Options]) -> Pending[M]:
        """Sign out the console session with this id or prefix."""
        return await self._change(api.END_SESSION(session_id), options)


class Tokens[M: Mode](Subject[M]):
    """`quorate token`: the tokens with which machines join."""

    @method
    async def list(self) -> tuple[TokenView, ...]:
        """Return the ids and states of all tokens. The cluster does not store the tokens themselves."""
        return (await self._connection.send(api.LIST_TOKENS())).tokens

    @method
    async def create(
        self, *, hours: int = DEFAULT_TOKEN_LIFETIME_H, witness: bool = False, reason: str = ""
    ) -> NewTokenResponse:
        """Create a token with which one node, or one `witness` host, can join within `hours` hours.

        The result's `token` is secret, and cannot be read again.
        """
        return await self._connection.send(
            api.CREATE_TOKEN(body=TokenRequest(hours=hours, witness=witness), reason=reason)
        )

    @method
    async def revoke(self, token_id: str, **options: Unpack[Options]) -> Pending[M]:
        """Revoke the token with this id or prefix."""
        return await self._change(api.REVOKE_TOKEN(token_id), options)
