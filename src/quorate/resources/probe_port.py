"""The resource type Probe Port: a TCP port that tells a load balancer which node has the service.

A frozen process would keep the port open, because the kernel accepts connections on its behalf. So a separate process
serves the port, and Quorate always kills that process instead of freezing it.
"""

from __future__ import annotations

import sys
from typing import ClassVar, Final, override

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.resources import probe_server
from quorate.resources.sandboxed_service import SandboxedService
from quorate.resources.server_ports import IPV4_WILDCARD, IPV6_WILDCARD, PortChecker, request_error
from quorate.sdk.facilities import Program
from quorate.sdk.resource_type import ResourceFailed

PROBE_SERVER_START_TIMEOUT_MS: Final = 20_000

MANIFEST: Final = Manifest(
    name="probe_port",
    display_name="Probe Port",
    description="A TCP port that is open only where the group runs, for the health probes of a load balancer.",
    handle_kinds=("process",),
    can_have_copies=True,
    separate_monitor=False,
    properties=(
        PropertyDefinition(
            name="port",
            kind=PropertyKind.INTEGER,
            required=True,
            exclusive=True,
            minimum=1,
            maximum=65_535,
            example="port=61000",
            words="TCP port that the load balancer probes; each group needs its own",
        ),
    ),
)


class ProbePort(SandboxedService):
    """A resource that keeps a TCP port open on the group's owner, for a load balancer's health probes."""

    manifest: ClassVar[Manifest] = MANIFEST

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that no other program uses the port. The load balancer would mistake its responses for ours."""
        return (await self._ports().node_check(),)

    @property
    def _port(self) -> int:
        return int(str(self.context.properties["port"]))

    def _ports(self) -> PortChecker:
        return PortChecker((IPV4_WILDCARD, IPV6_WILDCARD), self._port)

    @override
    async def online(self) -> None:
        """Start the process that serves the probe port, and return when it listens."""
        await self.terminate()
        await self._ports().require_free()
        await self._open_sandbox()
        assert self._sandbox is not None
        port = self._port
        arguments = (sys.executable, "-I", "-S", probe_server.__file__, str(port))
        result = await self._sandbox.call(
            Program(arguments=arguments, user="", uses_cluster=False), limit_ms=PROBE_SERVER_START_TIMEOUT_MS
        )
        if result.exit_code != 0:
            raise ResourceFailed(f"port {port} cannot be opened: {result.error}")
        self._left_processes = True

    @override
    async def offline(self) -> None:
        """Kill the process that serves the probe port, which closes the port."""
        await self.terminate()

    @override
    async def looks_alive(self) -> bool:
        """Return True if the process that serves the probe port is running."""
        return self._sandbox is not None and self._sandbox.running

    @override
    async def is_alive(self) -> bool:
        """Send a request as a load balancer does. Raise ResourceFailed if it gets no response."""
        if not await self.looks_alive():
            return False
        if problem := await request_error("127.0.0.1", self._port, b"GET / HTTP/1.0\r\n\r\n"):
            raise ResourceFailed(f"port {self._port} does not respond: {problem}")
        return True
