"""An asyncio connection to one node. Blocking clients do not load this module."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator

from quorate.client.endpoints import Endpoint
from quorate.client.responses import Response, raise_for_status
from quorate.client.transports import LineSplitter, Request, translate_transport_errors, transport_options
from quorate.runtime.http_clients import HttpClient


class AsyncTransport:
    """An asyncio HTTP connection to one node."""

    def __init__(self, endpoint: Endpoint) -> None:
        options = transport_options(endpoint)
        self._url, self._http = endpoint.url, HttpClient(**{**options, "tls": options["tls"] or False})

    async def send(self, request: Request) -> Response:
        """Send a request, and return the response. May raise TransportError."""
        with translate_transport_errors():
            response = await self._http.send(request.to(self._url))
        return Response(response.status, response.content)

    async def lines(self, request: Request) -> AsyncGenerator[bytes]:
        """Yield the lines of a streaming response. May raise TransportError, Refused or CallFailed."""
        lines = LineSplitter()
        with translate_transport_errors():
            async with self._http.stream(request.to(self._url)) as response:
                async for chunk in response.aiter_raw():
                    for line in lines.split(chunk):
                        if response.is_success:
                            yield line
        raise_for_status(Response(response.status_code, lines.rest))

    async def close(self) -> None:
        """Close the connection."""
        await self._http.aclose()

    @staticmethod
    async def pause(seconds: float) -> None:
        """Wait before the next attempt to connect."""
        await asyncio.sleep(seconds)
