"""Migrates a running database from `replication_password` to certificate authentication.

The migration state is stored in the database itself. While the replication role has that password, all replicas may use
it, so nodes of both versions can follow each other. The primary removes the password once no node needs it. From then
on, no replica ever sends it again.
"""

from __future__ import annotations

import hashlib
import unicodedata
from typing import Final

from quorate.resources.postgresql import statements
from quorate.resources.postgresql.server import Server
from quorate.resources.postgresql.tls import password_check
from quorate.runtime.clock import running_time_s
from quorate.runtime.threads import in_thread
from quorate.sdk.resource_type import Context, ResourceProblem

UNUSED_S: Final = 30.0
"""The primary removes the password once no replica has connected without a certificate for this long."""


class FormerPassword:
    """Tracks whether one replica's database still has the legacy replication password."""

    def __init__(self, context: Context, server: Server) -> None:
        self.password = ""
        """The password with which replicas log in. Empty if the database does not have it, or if that is unknown."""
        self.users = ""
        """The addresses of the replicas without a certificate that are connected to this primary."""
        self._context, self._server = context, server
        self._is_over = False
        self._used_s: float | None = None

    async def look(self) -> None:
        """Query the server to see if the database still has the password. Raise QueryFailed."""
        if self._is_over:
            return
        password = await self._read_secret()
        check = password_check(password, self._context.resource_id)
        self._is_over = not password or await self._server.query(statements.PASSWORD_CHECK) != [(check,)]
        self.password = "" if self._is_over else password

    def begin_as_primary(self) -> None:
        """Restart the grace period in which the other replicas can connect."""
        self._used_s = None

    async def end_if_unused(self) -> None:
        """Retire the password if no replica of this primary needs it anymore. Raise QueryFailed."""
        rows = await self._server.query(statements.WITHOUT_CERTIFICATE) if self.password else []
        self.users = ", ".join(address for (address,) in rows)
        if self.users or self._used_s is None:
            self._used_s = running_time_s()
        elif self.password and running_time_s() - self._used_s >= UNUSED_S:
            self._context.log("all replicas have certificates, so replication_password is not accepted any more")
            self._is_over, self.password = True, ""

    async def _read_secret(self) -> str:
        try:
            secret = await self._context.secret("replication_password")
        except ResourceProblem:  # it was lost in a restore, so no node can use it
            return ""
        if not isinstance(secret, str):
            return ""
        if self.password:
            return self.password
        normal = unicodedata.normalize("NFKC", secret).encode()
        return (await in_thread(hashlib.pbkdf2_hmac, "sha256", normal, b"quorate replication", 20_000)).hex()
