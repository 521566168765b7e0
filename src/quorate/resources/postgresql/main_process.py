"""Asks if the main process of a PostgreSQL server, which accepts all connections, does so."""

from __future__ import annotations

import asyncio
import pwd
import socket
import struct
from typing import Final

SSL_REQUEST: Final = struct.pack("!ii", 8, 80_877_103)
"""The question of a client if the server can encrypt. A new process answers it before it reads anything from a disk."""


async def accepts_clients(socket_path: str, user: str, limit_s: float) -> bool:
    """Return True if a server of `user` answers a new client in time.

    Only the main process is needed for that. So a server whose disk or whose sessions are busy answers, too. The user
    can replace the socket by a link, so nothing is sent to a program of another user.
    """
    try:
        async with asyncio.timeout(limit_s):
            reader, writer = await asyncio.open_unix_connection(socket_path)
            try:
                peer = writer.get_extra_info("socket").getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
                if struct.unpack("iII", peer)[1] != pwd.getpwnam(user).pw_uid:
                    return False
                writer.write(SSL_REQUEST)
                return bool(await reader.read(1))
            finally:
                writer.close()
    except (OSError, TimeoutError, KeyError):
        return False
