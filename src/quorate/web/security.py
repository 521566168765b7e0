"""Protects the console against CSRF and other cross-site attacks.

Each form carries a CSRF token and must come from the same origin. Security headers forbid browsers to load from, or
send to, any other origin.
"""

from __future__ import annotations

import hashlib
import hmac
from http import HTTPStatus
from typing import Final
from urllib.parse import parse_qsl

from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from quorate.wire.request_body import receive_body

SECURITY_HEADERS: Final = {
    "content-security-policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src "
    "'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    "referrer-policy": "no-referrer",
    "x-content-type-options": "nosniff",
    "cache-control": "no-store",
}
MAX_FORM_BYTES: Final = 65_536


def csrf_token(session: str) -> str:
    """Return the CSRF token for this session's forms."""
    return hmac.new(session.encode(), b"quorate form", hashlib.sha256).hexdigest()


async def passes_csrf_check(request: Request, session: str) -> bool:
    """Return True if the form is same-origin and has this session's CSRF token."""
    form = await read_form(request)
    return is_same_origin(request) and hmac.compare_digest(form.get("csrf_token", ""), csrf_token(session))


async def read_form(request: Request) -> dict[str, str]:
    """Return the fields of a form. Multiple values of one field are joined with commas."""
    form = dict[str, str]()
    for name, value in parse_qsl((await request.body()).decode("utf-8", "replace"), keep_blank_values=True):
        text = value.replace("\r\n", "\n")
        form[name] = f"{form[name]},{text}" if name in form else text
    return form


def is_same_origin(request: Request) -> bool:
    """Return True if the request comes from a page of this console."""
    site = request.headers.get("sec-fetch-site")
    if site is not None:
        return site == "same-origin"
    return request.headers.get("origin", "").partition("://")[2] == request.headers.get("host", "")


class BodyLimitMiddleware:
    """Middleware that buffers each request body before any page sees it, and rejects one that is too large."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request."""
        try:
            body = await receive_body(Request(scope, receive).stream(), MAX_FORM_BYTES)
        except ClientDisconnect:
            return
        if body is None:
            text = f"The form is larger than {MAX_FORM_BYTES} bytes. Nothing was changed. Go back and shorten it."
            await PlainTextResponse(text, HTTPStatus.REQUEST_ENTITY_TOO_LARGE)(scope, receive, send)
            return
        unread: list[Message] = [{"type": "http.request", "body": body}]

        async def receive_again() -> Message:
            return unread.pop() if unread else await receive()

        await self._app(scope, receive_again, send)


class SecurityHeadersMiddleware:
    """Middleware that adds the security headers, such as the Content Security Policy."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request."""

        async def with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                known = {name for name, _ in message["headers"]}
                added = [(name.encode(), value.encode()) for name, value in SECURITY_HEADERS.items()]
                message["headers"] = [*message["headers"], *(pair for pair in added if pair[0] not in known)]
            await send(message)

        await self._app(scope, receive, with_headers)
