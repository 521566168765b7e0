"""HTTP and TCP probes, shared by resource health checks and node checks."""

from __future__ import annotations

import asyncio
import contextlib
import os
from typing import Final

MIN_HTTP_ERROR_STATUS: Final = 400


async def probe_http(url: str, timeout_s: float) -> str:
    """Send a GET request. Return "" on success, or a message for an HTTP error status. May raise NoResponse."""
    from quorate.runtime.http_clients import HttpClient  # most resource hosts need no HTTP client
    from quorate.runtime.http_requests import HttpRequest

    # This tests liveness, not identity. So certificates are not verified, and the body is not read.
    async with contextlib.aclosing(HttpClient(tls=False)) as client:
        status = (await client.send(HttpRequest("GET", url, timeout_s=timeout_s, max_bytes=0, truncate=True))).status
    return f"HTTP status {status}" if status >= MIN_HTTP_ERROR_STATUS else ""


async def probe_tcp(host: str, port: int) -> None:
    """Open and close a TCP connection. The caller applies the timeout. May raise OSError."""
    _, writer = await asyncio.open_connection(host, port)
    writer.close()


def describe_probe_error(error: BaseException) -> str:
    """Describe a probe's exception. If it wraps an OSError, describe the OSError instead."""
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, OSError) and type(cause).__module__ == "builtins" and cause.errno:
            return os.strerror(cause.errno).lower()
        cause = cause.exceptions[0] if isinstance(cause, BaseExceptionGroup) else cause.__cause__ or cause.__context__
    return str(error) or repr(error)
