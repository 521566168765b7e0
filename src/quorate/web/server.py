"""The process of the console.

It listens at a socket of its own, to which the service passes on the browsers, and asks the service at another socket.
It knows no key and no password of the cluster.
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path
from typing import Final

from uvicorn import Config, Server

from quorate.adapters.http_connection import TimedProtocol
from quorate.runtime.overriding import override
from quorate.web.app import Console
from quorate.web.service import Service
from quorate.wire.console_connection import browser_of

MAX_REQUESTS: Final = 1000
"""How many requests the console works on at a time. The service limits connections, but a request can outlive its
connection."""
STOP_LIMIT_S: Final = 2
STOP_CHECK_INTERVAL_S: Final = 0.5


class BrowserProtocol(TimedProtocol):
    """Handles the requests of one browser, whose address the service tells."""

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Read the address of the browser from the name of the connection."""
        assert isinstance(transport, asyncio.Transport)
        super().connection_made(transport)
        self.client = browser_of(transport.get_extra_info("peername") or "")
        self.scheme = "https"


class QuietServer(Server):
    """Looks only now and then if it must stop. uvicorn looks ten times a second, which costs processor time."""

    @override
    async def main_loop(self) -> None:
        """Return when the process must stop."""
        await self.on_tick(0)
        while not self.should_exit:  # noqa: ASYNC110 - uvicorn sets it in the handler of a signal
            await asyncio.sleep(STOP_CHECK_INTERVAL_S)


def console_config(console: Console, own_socket: Path) -> Config:
    """Return the settings of the server."""
    return Config(
        console.app(),
        uds=str(own_socket),
        http=BrowserProtocol,
        lifespan="off",
        ws="none",
        access_log=False,
        server_header=False,
        date_header=False,
        proxy_headers=False,
        limit_concurrency=MAX_REQUESTS,
        timeout_graceful_shutdown=STOP_LIMIT_S,
    )


async def serve(service_socket: Path, own_socket: Path) -> None:
    """Answer browsers until the process is asked to stop."""
    async with Service(service_socket) as service:
        console = Console(service)
        await QuietServer(console_config(console, own_socket)).serve()
        await console.stop()


if __name__ == "__main__":
    Path(sys.argv[2]).unlink(missing_ok=True)  # a former console may have left it
    asyncio.run(serve(Path(sys.argv[1]), Path(sys.argv[2])))
