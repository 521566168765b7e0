"""Public key pinning: connect by TLS only to nodes whose public keys the client has saved.

Trusting the cluster's CA would not be enough, because an evicted node still has the CA's key. The cluster replaces its
CA after an eviction, but a client that was offline would not know the new CA.
"""

from __future__ import annotations

import ssl
from collections.abc import Iterable
from typing import override

from quorate.certificates import parse_certificate
from quorate.client.errors import UNKNOWN_SERVER_KEY_MESSAGE


class _PinnedSocket(ssl.SSLSocket):
    """Closes a connection to an unknown server before anything is sent."""

    @override
    def do_handshake(self, block: bool = False) -> None:
        super().do_handshake(block)
        try:
            _check_server(self)
        except ssl.SSLCertVerificationError:
            self.close()
            raise


class _PinnedSSLObject(ssl.SSLObject):
    """Aborts an asyncio connection to an unknown server before anything is sent."""

    @override
    def do_handshake(self) -> None:
        super().do_handshake()
        _check_server(self)


def _check_server(connection: ssl.SSLSocket | ssl.SSLObject) -> None:
    shown, context = connection.getpeercert(binary_form=True), connection.context
    assert isinstance(context, PinnedKeysSSLContext)
    try:
        key = parse_certificate(shown or b"").key_hash
    except ValueError as problem:
        raise ssl.SSLCertVerificationError(UNKNOWN_SERVER_KEY_MESSAGE) from problem
    if key not in context.keys:
        raise ssl.SSLCertVerificationError(UNKNOWN_SERVER_KEY_MESSAGE)


class PinnedKeysSSLContext(ssl.SSLContext):
    """An SSL context that accepts only servers with certain public keys, given by their SHA-256 hashes.

    It does not matter who signed the servers' certificates.
    """

    keys: frozenset[str] = frozenset()

    @staticmethod
    def with_keys(keys: Iterable[str]) -> PinnedKeysSSLContext:
        """Return a client SSL context that accepts only servers with these public keys."""
        context = PinnedKeysSSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        context.sslsocket_class = _PinnedSocket
        context.sslobject_class = _PinnedSSLObject
        context.keys = frozenset(keys)
        return context
