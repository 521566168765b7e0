"""CSRF protection: rejects cross-site requests from browsers.

A browser sends the administrator's client certificate with every request to a node, even if another site starts the
request. It reports that site in the `Origin` or `Sec-Fetch-Site` header, which no page can forge. Other clients send
neither header. TLS proves that the name in `Host` belongs to this server.
"""

from __future__ import annotations

from starlette.requests import Request

from quorate.model.problems import Refused, error


def require_same_origin(request: Request) -> None:
    """Raise Refused if this is a cross-site request from a browser."""
    own = f"{request.scope['scheme']}://{request.headers.get('host', '')}".casefold()
    origins = [origin for origin in request.headers.getlist("origin") if origin.casefold() != own]
    sites = [site for site in request.headers.getlist("sec-fetch-site") if site not in {"same-origin", "none"}]
    if origins or sites:
        raise Refused([error("foreign_page", where="header", sites=", ".join([*origins, *sites]))])
