"""Keep a user's saved context up to date while it is in use.

If the addresses or keys of the nodes have changed, the context gets the new ones. The user's certificate is renewed
before it expires, with the same key. A failed renewal is harmless, because the next command tries again.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from typing import Final

from quorate.adapters.contexts import ClientContext, write_context
from quorate.client.endpoints import Endpoint
from quorate.model.base import CorruptData, Value, decode, replace
from quorate.schema.objects import WhoAmI
from quorate.schema.users import CertificateRenewalRequest, IssuedCertificate

RENEW_BEFORE_EXPIRY_DAYS: Final = 60
"""A user's certificate is renewed when it has fewer than this many days left."""


async def renew_context(
    endpoint: Endpoint, me: WhoAmI, post: Callable[[str, Value], Awaitable[bytes]]
) -> ClientContext | None:
    """Save the new addresses, public keys and certificate in the user's context, if they have changed.

    Return the context, or None if there is none. `me` is the node's response to `GET /v1/me`. `post` sends a request to
    a path and returns the response body, and can raise OSError.
    """
    context, directory = endpoint.context, endpoint.context_directory
    if context is None or directory is None or not me.servers:
        return context  # without servers, the node has not read the cluster database yet
    try:
        given = () if endpoint.url in me.endpoints else (endpoint.url,)  # an address that only this user uses
        current = replace(context, endpoints=(*given, *me.endpoints), servers=me.servers)
        if me.authority:
            current = replace(current, authority=me.authority)  # the CA is replaced after each eviction
        if (
            me.certificate_renews
            and me.certificate_expires_s - datetime.now(UTC).timestamp() < RENEW_BEFORE_EXPIRY_DAYS * 86_400
        ):
            current = await _with_new_certificate(current, post)
        if current != context:
            write_context(directory, current)
    except (CorruptData, OSError):
        return context
    return current


async def _with_new_certificate(
    context: ClientContext, post: Callable[[str, Value], Awaitable[bytes]]
) -> ClientContext:
    """Raise CorruptData or OSError if the renewal fails."""
    from quorate.adapters import pki

    request = pki.create_csr(context.key.encode(), "user").decode()
    issued = decode(
        await post("/v1/me/certificate", CertificateRenewalRequest(certificate_request=request)),
        IssuedCertificate,
        "response",
    )
    if not pki.certificate_matches_key(issued.certificate.encode(), context.key.encode()):
        return context  # a certificate for another key would lock the user out
    return replace(context, certificate=issued.certificate, authority=issued.authority)
