"""The server side of an HTTP connection, for the REST API and the console."""

from __future__ import annotations

import asyncio
from typing import override

import h11
from uvicorn.protocols.http.h11_impl import H11Protocol


class RequestTimeoutProtocol(H11Protocol):
    """Adds a timeout for receiving a request. uvicorn waits for headers and body indefinitely."""

    request_limit_s = 20.0
    """Seconds to receive a complete request, from connecting or from the last response. Responses have no timeout."""
    _deadline: asyncio.TimerHandle | None = None

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Start the timeout for the first request."""
        assert isinstance(transport, asyncio.Transport)
        super().connection_made(transport)
        self._set_deadline(is_receiving=True)

    @override
    def handle_events(self) -> None:
        """Process received data. uvicorn also calls this after each response."""
        super().handle_events()
        self._set_deadline(is_receiving=self.conn.their_state in {h11.IDLE, h11.SEND_BODY})

    @override
    def connection_lost(self, exc: Exception | None) -> None:
        """Drop all references to this connection, so that its memory is freed immediately."""
        super().connection_lost(exc)
        self._set_deadline(is_receiving=False)
        self._unset_keepalive_if_required()
        self.cycle = None  # type: ignore[assignment]

    def _set_deadline(self, *, is_receiving: bool) -> None:
        if is_receiving and self._deadline is None:
            self._deadline = self.loop.call_later(self.request_limit_s, self._abort)
        elif not is_receiving and self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None

    def _abort(self) -> None:
        self.transport.abort()
