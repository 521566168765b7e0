"""The web console's process.

The Quorate daemon proxies browser connections to the console's Unix socket. The console calls the daemon's API over a
second socket, and holds no cluster keys or passwords.
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path
from typing import Final, override

from uvicorn import Config, Server

from quorate.adapters.http_connection import RequestTimeoutProtocol
from quorate.web.app import Console
from quorate.web.daemon_client import DaemonClient
from quorate.wire.console_connection import parse_browser_address

MAX_CONCURRENT_REQUESTS: Final = 1000
"""Maximum concurrent requests. The daemon limits connections, but a request can outlive its connection."""
SHUTDOWN_TIMEOUT_S: Final = 2
EXIT_POLL_INTERVAL_S: Final = 0.5


class BrowserProtocol(RequestTimeoutProtocol):
    """The HTTP protocol for a browser connection that the daemon proxies over a Unix socket."""

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Read the browser's IP address, which the daemon has encoded in the name of the connecting socket."""
        assert isinstance(transport, asyncio.Transport)
        super().connection_made(transport)
        self.client = parse_browser_address(transport.get_extra_info("peername") or "")
        self.scheme = "https"


class SlowPollServer(Server):
    """A uvicorn server that polls its exit flag less often. The default of 10 times a second wastes CPU time."""

    @override
    async def main_loop(self) -> None:
        """Return when the process must stop."""
        await self.on_tick(0)
        while not self.should_exit:  # noqa: ASYNC110 - uvicorn sets it in the handler of a signal
            await asyncio.sleep(EXIT_POLL_INTERVAL_S)


def uvicorn_config(console: Console, listen_socket: Path) -> Config:
    """Return the uvicorn configuration."""
    return Config(
        console.app(),
        uds=str(listen_socket),
        http=BrowserProtocol,
        lifespan="off",
        ws="none",
        access_log=False,
        server_header=False,
        date_header=False,
        proxy_headers=False,
        limit_concurrency=MAX_CONCURRENT_REQUESTS,
        timeout_graceful_shutdown=SHUTDOWN_TIMEOUT_S,
    )


async def serve(daemon_socket: Path, listen_socket: Path) -> None:
    """Serve browsers until the process is told to stop."""
    async with DaemonClient(daemon_socket) as daemon:
        console = Console(daemon)
        await SlowPollServer(uvicorn_config(console, listen_socket)).serve()
        await console.stop()


if __name__ == "__main__":
    Path(sys.argv[2]).unlink(missing_ok=True)  # left over from a previous console
    asyncio.run(serve(Path(sys.argv[1]), Path(sys.argv[2])))
