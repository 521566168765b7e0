"""The one way to receive the body of an HTTP request. It counts bytes, because `Content-Length` can lie."""

from __future__ import annotations

from collections.abc import AsyncIterable


async def receive_body(parts: AsyncIterable[bytes], most_bytes: int) -> bytes | None:
    """Return the whole body. Return None as soon as it is larger than `most_bytes`, and read no further part."""
    body = bytearray()
    async for part in parts:
        body += part
        if len(body) > most_bytes:
            return None
    return bytes(body)
