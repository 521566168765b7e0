"""The TLS context for servers outside the cluster, such as webhooks, mail servers and object stores."""

from __future__ import annotations

import ssl


def system_ca_context(extra_ca: bytes = b"") -> ssl.SSLContext:
    """Return a client context that verifies servers against the machine's CAs and `extra_ca` (PEM).

    Like curl, it accepts a CA without the key usage extension, such as one from `openssl req -x509`. Python's default
    refuses such a CA (`VERIFY_X509_STRICT`).
    """
    context = ssl.create_default_context()
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if extra_ca:
        context.load_verify_locations(cadata=extra_ca.decode())
    return context
