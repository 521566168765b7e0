"""Keeps the credentials of one replica, and says how it logs in to others, and what it demands of them."""

from __future__ import annotations

from quorate.resources.postgresql import statements
from quorate.resources.postgresql.configuration import ROLE
from quorate.resources.postgresql.former_password import FormerPassword
from quorate.resources.postgresql.server import Server
from quorate.resources.postgresql.tls import Login, Proof, files_of_administrator, password_check
from quorate.sdk.authority import Credentials, NoCredentials
from quorate.sdk.resource_type import CannotComeOnlineHere, Context


class Logins:
    """The logins of one replica. Call `renew` before everything else."""

    def __init__(self, context: Context, server: Server) -> None:
        self.former = FormerPassword(context, server)
        self.accepted: Login | None = None
        """The login that another replica has accepted last."""
        self._context, self._server = context, server
        self._credentials: Credentials | None = None
        self._stored_check = ""

    async def renew(self) -> None:
        """Get the present credentials. Raise CannotComeOnlineHere if there are none, and never were any."""
        try:
            self._credentials = await self._context.authority.credentials(ROLE)
        except NoCredentials as problem:
            if self._credentials is None:
                raise CannotComeOnlineHere(f"this replica has no certificate: {problem}") from problem

    @property
    def credentials(self) -> Credentials:
        """Return the credentials that `renew` has got."""
        assert self._credentials is not None
        return self._credentials

    @property
    def demanded(self) -> Proof:
        """Return the proof that this server demands of other replicas."""
        if self.former.password:
            return "password"
        return "bound password" if files_of_administrator(self._server.settings) else "certificate"

    def begin_as_primary(self, generation: int) -> tuple[str, ...]:
        """Return the statements with which a new primary lets the replicas log in."""
        self.former.begin_as_primary()
        self._stored_check = self._password_check
        return statements.prepare_role(generation), *statements.set_password(self._stored_check)

    async def step_as_primary(self) -> None:
        """Give the role its present password. Raise QueryFailed."""
        await self.former.end_if_unused()
        if (wanted := self._password_check) != self._stored_check:
            await self._server.query(*statements.set_password(wanted))
            self._stored_check = wanted

    async def problem(self) -> str:
        """Return what people must know about the logins to this primary, or an empty text. Raise QueryFailed."""
        if users := self.former.users:
            return f"the replicas at {users} still log in with replication_password, which is not safe; upgrade them"
        names = ", ".join(name for (name,) in await self._server.query(statements.IGNORED_TLS))
        return names and f"ALTER SYSTEM cannot set {names}; use the property settings"

    @property
    def _password_check(self) -> str:
        """Return what a primary stores as password of the role. Empty if the role must have no password."""
        if self.demanded == "certificate":
            return ""
        return password_check(self.former.password or self.credentials.passwords[0], self._context.resource_id)

    def is_final(self, login: Login | None) -> bool:
        """Return True if a replica that receives changes with this login need not look for another one."""
        return login is not None and login.proof != "password" and login in self.possible

    @property
    def possible(self) -> list[Login]:
        """Return the logins that this replica may try, the likeliest first.

        The primary can have other properties than this replica, and be a step ahead or behind in a key replacement.
        """
        issuer, former = self.credentials.issuers[0], self.former.password
        plain = [Login("certificate", issuer)]
        bound = [Login("bound password", issuer, password) for password in self.credentials.passwords]
        logins = [*bound, *plain] if files_of_administrator(self._server.settings) else [*plain, *bound]
        if former:  # with its certificate, a replica shows that it does not need this password
            logins = [Login("bound password", issuer, former), *logins, Login("password", issuer, former)]
        return sorted(logins, key=lambda login: login != self.accepted or login.proof == "password")
