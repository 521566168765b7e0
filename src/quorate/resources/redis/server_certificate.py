"""Checks the certificate that Redis shows to clients that use TLS."""

from __future__ import annotations

import contextlib
import os
import re
import ssl
import time
from typing import Final

from quorate import _compat
from quorate.model.base import LocalValue

EXPIRY_WARNING_DAYS: Final = 14
_CERTIFICATE: Final = re.compile(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)
_MAX_HANDSHAKE_ROUNDS: Final = 4


class UnusableCertificate(Exception):
    """Raised if replicas would reject a certificate. The message says why."""


class ServerCertificate(LocalValue):
    """A private key with its chain of certificates, which has passed a TLS handshake."""

    pem: str
    root: str
    """The last certificate of the chain. Replicas must trust it, because they connect to the same port."""
    expires_s: int
    """The end of the first certificate's validity, in Unix time."""

    def expiry_warning(self) -> str:
        """Return a warning if the certificate expires soon, or else ""."""
        days = int(self.expires_s - time.time()) // 86_400  # noqa: TID251 - certificates have wall times
        return (
            f"tls_certificate expires in less than {days + 1} days; set a new one" if days < EXPIRY_WARNING_DAYS else ""
        )


def check_certificate(pem: str) -> ServerCertificate:
    """Do a TLS handshake in memory, as a replica does with its primary. May raise UnusableCertificate."""
    root = "".join(f"{one}\n" for one in _CERTIFICATE.findall(pem)[-1:])
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.minimum_version = False, ssl.TLSVersion.TLSv1_3
    client.verify_flags &= ~ssl.VERIFY_X509_PARTIAL_CHAIN  # Redis demands a root
    try:
        with os.fdopen(_compat.memfd_create("certificate"), "w", encoding="utf-8") as file:  # OpenSSL reads only files
            file.write(pem)
            file.flush()
            server.load_cert_chain(f"/proc/self/fd/{file.fileno()}", password="")
        client.load_verify_locations(cadata=root)
        up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
        ends = client.wrap_bio(down, up), server.wrap_bio(up, down, server_side=True)
        for end in ends * _MAX_HANDSHAKE_ROUNDS:
            with contextlib.suppress(ssl.SSLWantReadError):
                end.do_handshake()
        return ServerCertificate(pem, root, ssl.cert_time_to_seconds(str((ends[0].getpeercert() or {})["notAfter"])))
    except ssl.SSLCertVerificationError as problem:
        hint = "; the file must end with the root certificate" if "issuer" in problem.verify_message else ""
        raise UnusableCertificate(f"{problem.verify_message}{hint}") from problem
    except (OSError, ValueError) as problem:
        why = "the private key does not match the first certificate" if "KEY_" in str(problem) else str(problem)
        raise UnusableCertificate(why) from problem
