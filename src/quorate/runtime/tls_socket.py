"""Work around a socket leak in Python 3.11 if the server resets a connection before the TLS handshake."""

from __future__ import annotations

import errno
import ssl

from quorate.runtime.overriding import override


class TlsSocket(ssl.SSLSocket):
    """An SSLSocket that closes itself if the server resets before the handshake. Python 3.11 would leak it."""

    @override
    def getpeername(self) -> object:
        """Return the peer address, or close the socket if it was reset. `ssl` calls this before the handshake."""
        try:
            return super().getpeername()
        except OSError as problem:
            self.close()
            raise ConnectionResetError(errno.ECONNRESET, "the server has closed the connection") from problem


def patch_socket_leak(context: ssl.SSLContext) -> ssl.SSLContext:
    """Make the context create its blocking sockets as `TlsSocket`, and return it."""
    if not issubclass(context.sslsocket_class, TlsSocket):
        context.sslsocket_class = TlsSocket
    return context
