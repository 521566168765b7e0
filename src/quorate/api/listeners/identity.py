"""Authenticates the API caller once per connection, when the connection is opened.

uvicorn exposes neither the client certificate nor the peer of a Unix socket to the application. So
`AuthenticatingProtocol` stores the caller in the connection state, which every request on the connection carries.
`control.execution.access` does the authorization.
"""

from __future__ import annotations

import asyncio
import os
import pwd
import socket
import ssl
import struct
from collections.abc import Callable
from pathlib import Path
from typing import Final, override

from quorate.adapters.http_connection import RequestTimeoutProtocol
from quorate.api.listeners.unauthenticated import UnauthenticatedConnections
from quorate.certificates import parse_certificate
from quorate.control.execution.access import ANONYMOUS_CALLER, CONSOLE_CALLER, Caller, local_caller
from quorate.model.base import LocalValue

UNAUTHENTICATED_CONN_TTL_S: Final = 10.0
"""Maximum lifetime of an unauthenticated connection, in seconds. Long enough to join, but too short to tie up many
connections."""

MAX_CONNECTIONS_PER_USER: Final = 32
"""Maximum network connections per user. One more closes the oldest, so that a viewer cannot lock out administrators
and nodes."""


class TlsPaths(LocalValue):
    """The REST server's TLS files: this node's certificate chain and key, and both CA certificates."""

    certificate: Path
    key: Path
    node_ca: Path
    user_ca: Path

    @staticmethod
    def in_directory(pki: Path) -> TlsPaths:
        """Return the paths in a node's `pki` directory."""
        return TlsPaths(pki / "api.pem", pki / "api.key", pki / "node-ca.pem", pki / "user-ca.pem")


def server_tls_context(paths: TlsPaths) -> ssl.SSLContext:
    """Return the API server's TLS context for mutual TLS.

    The client certificate is optional, because a machine that is joining the cluster has none yet. Routes that are not
    meant for such machines reject clients without a certificate.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.load_cert_chain(paths.certificate, paths.key)
    context.load_verify_locations(paths.user_ca)
    context.load_verify_locations(paths.node_ca)
    context.verify_mode = ssl.CERT_OPTIONAL
    return context


def peer_uid(connection: socket.socket) -> int:
    """Return the UID of a Unix socket's peer. May raise OSError."""
    packed = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    _, user_id, _ = struct.unpack("3i", packed)
    return int(user_id)


class AuthenticatingProtocol(RequestTimeoutProtocol):
    """Serves the HTTP requests of one connection, and authenticates its caller."""

    caller_with_key: Callable[[str], Caller] | None = None
    """Looks up a caller by the SHA-256 of its public key."""
    unauthenticated: UnauthenticatedConnections | None = None
    from_console = False
    """True if only this node's console can open this connection."""
    request_limit_s = 120.0
    """A request can contain a whole backup."""
    _unauthenticated_timer: asyncio.TimerHandle | None = None

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Identify the caller before the first request."""
        assert isinstance(transport, asyncio.Transport)
        super().connection_made(transport)
        caller = self._identify_caller(transport)
        self._closed = asyncio.Event()
        self.app_state = {**self.app_state, "caller": caller, "closed": self._closed}
        self.caller, self.connected_s = caller, self.loop.time()
        if not caller.name and not caller.is_console:
            self._unauthenticated_timer = self.loop.call_later(UNAUTHENTICATED_CONN_TTL_S, transport.close)
        elif self.unauthenticated is not None:
            self.unauthenticated.untrack(transport.get_extra_info("socket").fileno())
            self._close_oldest_connection()

    @override
    def connection_lost(self, exc: Exception | None) -> None:
        """Notify the running request that the client has disconnected, and cancel the authentication timeout."""
        self._closed.set()
        super().connection_lost(exc)
        if self._unauthenticated_timer is not None:
            self._unauthenticated_timer.cancel()

    def check_access(self) -> None:
        """Close the connection if the caller was revoked or evicted, or its role changed."""
        if (
            self.caller.key
            and self.caller_with_key is not None
            and self.caller_with_key(self.caller.key) != self.caller
        ):
            self.transport.abort()

    def _close_oldest_connection(self) -> None:
        if self.caller.is_node:
            return
        same = [
            each for each in self.connections if isinstance(each, AuthenticatingProtocol) and each.caller == self.caller
        ]
        if len(same) > MAX_CONNECTIONS_PER_USER:
            min(same, key=lambda each: each.connected_s).transport.abort()

    def _identify_caller(self, transport: asyncio.Transport) -> Caller:
        if self.from_console:
            return CONSOLE_CALLER
        tls = transport.get_extra_info("ssl_object")
        if tls is not None:
            certificate = tls.getpeercert(binary_form=True)
            if certificate is None or self.caller_with_key is None:
                return ANONYMOUS_CALLER
            try:
                key = parse_certificate(certificate).key_hash
            except ValueError:  # TLS accepts some certificates that the library rejects
                return ANONYMOUS_CALLER
            return self.caller_with_key(key)
        peer = transport.get_extra_info("socket")
        if peer is None or peer.family != socket.AF_UNIX:
            return ANONYMOUS_CALLER
        user_id = peer_uid(peer)
        try:
            user_name = pwd.getpwuid(user_id).pw_name
        except KeyError:
            user_name = f"user {user_id}"
        return local_caller(user_id, user_name, os.geteuid())
