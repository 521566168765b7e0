"""Keeps the replication working while some nodes still run Redis as release 2 does (decision 0226).

A server of release 2 has no TLS, and replicates with the password of the clients. A newer server does the same only if
release 2 has made its data, and only until the data are *secured*. The primary secures them when no replica has
followed it without TLS for some time, and the replicas learn that from its data. Nothing undoes it. So nobody can make
a secured replica send the password of the clients, for example by blocking the port for TLS.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.resources.redis.server import Server
from quorate.runtime.clock import running_time_s

QUIET_S: Final = 60.0
"""How long a primary waits for replicas of release 2, since its start or since the last one has left."""
CONNECTION_LIMIT_S: Final = 0.5


class Changeover:
    """Decides if one server still replicates without TLS."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._needed_s = 0.0
        self.plain_followers = 0
        """How many replicas follow this primary without TLS."""

    async def needs_plain(self, address: str) -> bool:
        """Return True if this replica must follow the primary at `address` without TLS."""
        server, own = self._server, self._server.settings
        # A newer server opens both ports at once. In this order, one that starts meanwhile does not look older.
        return (
            not server.is_secured
            and (server.follows_plain or await _accepts(address, own.port))
            and not await _accepts(address, own.tls_port)
        )

    def begin_as_primary(self) -> None:
        """Give the replicas of release 2 time to find this primary."""
        self._needed_s, self.plain_followers = running_time_s(), 0

    async def check_primary(self) -> None:
        """Secure the data if no replica needs the password of the clients any more. Raise NoAnswer."""
        if self._server.is_secured:
            return
        replicas = await self._server.send("CLIENT", "LIST", "TYPE", "replica")
        self.plain_followers = replicas.split().count("user=default")
        if self.plain_followers:
            self._needed_s = running_time_s()
        elif running_time_s() >= self._needed_s + QUIET_S:
            await self._server.secure()


async def _accepts(address: str, port: int) -> bool:
    """Return True if a program accepts a connection. Nothing is sent."""
    try:
        async with asyncio.timeout(CONNECTION_LIMIT_S):
            _, writer = await asyncio.open_connection(address, port)
    except OSError:
        return False
    writer.close()
    return True
