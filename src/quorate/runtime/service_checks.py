"""Ask if a service answers over HTTP or TCP. Health checks of resources and checks of nodes share these functions."""

from __future__ import annotations

import asyncio
import contextlib
import os
from typing import Final

FIRST_ERROR: Final = 400
"""The lowest status of an HTTP answer that counts as a failure."""


async def request_from(url: str, limit_s: float) -> str:
    """Send a GET request. Return the status as text if it is an error, else an empty text. Raises without an answer."""
    from quorate.runtime.http_clients import HttpClient  # most resource hosts need no HTTP client
    from quorate.runtime.http_requests import HttpRequest

    # The check asks if the service works, not who answers. So certificates do not matter, and the body is not read.
    async with contextlib.aclosing(HttpClient(tls=False)) as client:
        status = (await client.send(HttpRequest("GET", url, limit_s=limit_s, most_bytes=0, cuts=True))).status
    return f"HTTP status {status}" if status >= FIRST_ERROR else ""


async def connect_to(host: str, port: int) -> None:
    """Open a TCP connection, and close it. The caller limits the time. Raises OSError."""
    _, writer = await asyncio.open_connection(host, port)
    writer.close()


def failure_reason(error: BaseException) -> str:
    """Return why a check has failed. Libraries hide the error of the system, which says the most, behind their own."""
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, OSError) and type(cause).__module__ == "builtins" and cause.errno:
            return os.strerror(cause.errno).lower()
        cause = cause.exceptions[0] if isinstance(cause, BaseExceptionGroup) else cause.__cause__ or cause.__context__
    return str(error) or repr(error)
