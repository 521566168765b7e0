"""A node with a REST server, for tests of the API over real sockets and real TLS. Everything behind it is a fake."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import pwd
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import httpx2
from in_memory.node_in_memory import NodeInMemory, faces_world, issue_client_certificate

from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.files import key_names
from quorate.node.config.paths import FilePaths

ME = pwd.getpwuid(os.geteuid()).pw_name
TIMEOUT_S = 60.0
SITE = {
    "name": "s", "group": "web", "type": "generic_application", "properties": {"command_line": "x", "user": "root"},
}  # fmt: skip
"""The request to create a resource in the group web."""


class Rest:
    """A node with a REST server, and clients of every kind."""

    def __init__(self, world: NodeInMemory, server: ApiServer, root: Path) -> None:
        self.world, self.server, self.root = world, server, root
        self.pki = FilePaths(root).pki
        self.port = server.ports[0]

    def local(self) -> httpx2.AsyncClient:
        transport = httpx2.AsyncHTTPTransport(uds=str(self.root / "service.sock"))
        return httpx2.AsyncClient(transport=transport, base_url="http://local", timeout=TIMEOUT_S)

    def remote(self, role: str | None) -> httpx2.AsyncClient:
        """Return a client with a certificate of that role, or without a certificate if the role is None."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.pki / key_names.NODE_CA_CERT_FILE)
        if role is not None:
            context.load_cert_chain(self.root / role / "client.pem", self.root / role / "client.key")
        url = f"https://127.0.0.1:{self.port}"
        return httpx2.AsyncClient(verify=context, base_url=url, trust_env=False, timeout=TIMEOUT_S)


@contextlib.asynccontextmanager
async def rest_server(directory: Path) -> AsyncIterator[Rest]:
    """Run a server, for which Ann has a certificate of each role."""
    async with faces_world(directory) as world:
        server = ApiServer()
        tls = TlsPaths.in_directory(FilePaths(directory).pki)
        problems = await server.start(world, directory / "service.sock", [("127.0.0.1", 0)], tls)
        assert not problems
        for role in ("viewer", "operator", "administrator"):
            await issue_client_certificate(world, directory / role, "ann", role)
        try:
            yield Rest(world, server, directory)
        finally:
            await server.stop()


def codes(answer: httpx2.Response) -> set[str]:
    return {problem["code"] for problem in answer.json()["problems"]}


async def read_events(
    http: httpx2.AsyncClient, count: int, after: str = "", ready: asyncio.Event | None = None, kinds: str = ""
) -> list[Any]:
    found: list[Any] = []
    headers = {"last-event-id": after} if after else {}
    async with http.stream("GET", "/v1/events", headers=headers, params={"kinds": kinds}, timeout=TIMEOUT_S) as answer:
        async for line in answer.aiter_lines():
            if line.startswith(":") and ready is not None:
                ready.set()
            if line.startswith("data: "):
                found.append(json.loads(line.removeprefix("data: ")))
                if len(found) == count:
                    break
    return found
