"""Open this node's metrics port, and publish its self-signed certificate."""

from __future__ import annotations

import contextlib
import ipaddress
import ssl
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.certificates import parse_certificate
from quorate.files import key_names
from quorate.model import keys
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.security.users import MetricsEndpoint
from quorate.node.config.identity import write_file_atomically
from quorate.node.config.paths import FilePaths
from quorate.node.context import NodeContext
from quorate.node.tasks.reports import StoreChangeWaiter, write_status
from quorate.ports.store import StoreError
from quorate.runtime import file_status
from quorate.runtime.threads import in_thread

RETRY_INTERVAL_S: Final = 10.0


class MetricsEndpointTask:
    """Serves metrics with a certificate that depends on no shared key, so that a key rotation does not affect it."""

    def __init__(
        self,
        context: NodeContext,
        api_started: Callable[[], Awaitable[object]],
        listen: Callable[[set[str]], Awaitable[None]],
    ) -> None:
        self._context, self._api_started, self._listen = context, api_started, listen
        self.wake = StoreChangeWaiter((keys.member_key(context.node),), RETRY_INTERVAL_S)

    async def run(self) -> None:
        """Open the port, and keep this node's report of it current. Never returns."""
        context, endpoint = self._context, MetricsEndpoint(port=0)
        await self._api_started()
        addresses, listening = list[str](), set[str]()
        while True:
            node = context.local_spec()
            if (port := context.settings.metrics_port) and addresses != list(node.addresses.values()):
                addresses = list(node.addresses.values())
                certificate = await in_thread(self_signed_certificate, context.file_paths, node)
                endpoint = MetricsEndpoint(port=port, certificate=certificate)
                await self._listen({*addresses} - listening)
                listening.update(addresses)
            known = context.view.metrics_endpoints.get(context.node)
            if context.is_up() and (known is None or known.record != endpoint):
                with contextlib.suppress(StoreError):  # the next round tries again
                    await write_status(context, "metrics", known, endpoint)
            await self.wake.wait()


def self_signed_certificate(file_paths: FilePaths, node: NodeSpec) -> str:
    """Return the node's self-signed certificate in PEM, and create it if it is missing. May raise OSError.

    Clients compare it byte for byte. So it is renewed only if it lacks the node's first address.
    """
    file = file_paths.self_signed_certificate
    first = {ipaddress.ip_address(address) for address in list(node.addresses.values())[:1]}
    if (
        not file_status.exists(file)
        or not first <= parse_certificate(ssl.PEM_cert_to_DER_cert(file.read_text())).addresses
    ):
        from quorate.adapters import pki

        key, names = (file_paths.pki / key_names.API_KEY_FILE).read_bytes(), (*node.addresses.values(), node.name)
        created = pki.create_self_signed_certificate(key, f"Quorate node {node.node}", names)
        write_file_atomically(file, created, mode=0o644)
    return file.read_text()
