"""Read HTTP request bodies with a size limit. Bytes are counted, because `Content-Length` can lie."""

from __future__ import annotations

from collections.abc import AsyncIterable


async def receive_body(parts: AsyncIterable[bytes], max_bytes: int) -> bytes | None:
    """Return the whole body, or stop reading and return None as soon as it exceeds `max_bytes`."""
    body = bytearray()
    async for part in parts:
        body += part
        if len(body) > max_bytes:
            return None
    return bytes(body)
