"""Check that a server's ports are free before its start, and that the server itself listens on them.

A test connection would prove nothing, because another program might accept it.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import ipaddress
import socket
from collections.abc import Iterable
from itertools import chain
from typing import Final

from quorate.files.listening import Address, listening_program, listening_sockets, open_files, process_ids
from quorate.model.resources.node_check import NodeCheck
from quorate.runtime.connection_errors import connection_failure
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import Sandbox
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

IPV4_WILDCARD: Final = "0.0.0.0"  # noqa: S104 - nothing listens here
IPV6_WILDCARD: Final = "::"
MIN_LISTEN_POLL_INTERVAL_S: Final = 0.005
MAX_LISTEN_POLL_INTERVAL_S: Final = 0.1
RESPONSE_TIMEOUT_S: Final = 5.0
_SHARES: Final = "shares port"


class PortChecker:
    """Checks that a server's ports are free before its start, and that the server then listens on them.

    `hosts` are the server's listen addresses. Those in `optional`, and those that this node cannot bind, may be
    missing. With `dual_stack`, the server's IPv6 wildcard socket also accepts IPv4. With `one_per_name`, the server
    binds only one IPv4 address per host name.
    """

    def __init__(
        self,
        hosts: Iterable[str] = (),
        *ports: int,
        dual_stack: bool = False,
        one_per_name: bool = False,
        optional: Iterable[str] = (),
    ) -> None:
        self._hosts, self._ports, self._dual_stack = tuple(hosts), ports, dual_stack
        self._one_per_name, self._optional = one_per_name, frozenset(optional)
        self._resolved: dict[str, list[str]] | None = None
        self._usable_at_start = set[str]()
        self._own = set[str]()

    async def node_check(self) -> NodeCheck:
        """Check that no other program uses one of the ports."""
        taken, words = await in_thread(self._taken), f"the port {self._ports[0]} is free"
        return NodeCheck(code="port_free", words=words, passed=not taken, reason=taken, property="port")

    async def require_free(self, advice: str = "") -> None:
        """Raise CannotComeOnlineHere if another program uses one of the ports."""
        if taken := await in_thread(self._taken):
            raise CannotComeOnlineHere(f"{taken}; stop and disable that program, or set another port{advice}")

    async def listen_error(self, sandbox: Sandbox) -> str:
        """Return an error message if the server is not listening or shares a port with another program, else ""."""
        # The kernel's list can miss a socket while other programs open theirs, so a fault must be seen twice.
        return await in_thread(lambda: self._fault(sandbox) and self._fault(sandbox))

    async def wait_until_listening(self, sandbox: Sandbox) -> None:
        """Wait until the server listens. Raise ResourceFailed if it exits or another program listens on its port."""
        pause_s = MIN_LISTEN_POLL_INTERVAL_S
        while listen_error := await self.listen_error(sandbox):
            if not sandbox.running:
                raise ResourceFailed("the server exited immediately; its messages are in the cluster log")
            if listen_error.startswith(_SHARES):
                raise ResourceFailed(f"the server {listen_error}")
            await asyncio.sleep(pause_s)
            pause_s = min(pause_s + MIN_LISTEN_POLL_INTERVAL_S, MAX_LISTEN_POLL_INTERVAL_S)

    def _addresses(self) -> dict[str, list[str]]:
        if self._resolved is None:
            found = dict[str, list[str]]()
            for host in self._hosts:
                family = socket.AF_INET if self._one_per_name and ":" not in host else socket.AF_UNSPEC
                with contextlib.suppress(OSError, UnicodeError):  # the server reports a name that does not resolve
                    found[host] = [str(one[4][0]) for one in socket.getaddrinfo(host, None, family, socket.SOCK_STREAM)]
            self._usable_at_start = {one for one in chain(*found.values()) if try_bind(one, 0) == 0}
            self._resolved = found
        return self._resolved

    def _taken(self) -> str:
        for port in self._ports:
            for address in chain(*self._addresses().values()):
                if try_bind(address, port) == errno.EADDRINUSE:
                    return f"{listening_program(address, port) or 'another program'} uses port {port}"
        return ""

    def _fault(self, sandbox: Sandbox) -> str:
        for port in self._ports:
            own, others = self._listeners(sandbox, port)
            for host, addresses in self._addresses().items():
                served = [one for one in addresses if self._is_served(ipaddress.ip_address(one), own)]
                for wanted in map(ipaddress.ip_address, served):
                    if wanted in others or (
                        wanted.is_unspecified and any(one.version == wanted.version for one in others)
                    ):
                        return f"{_SHARES} {port} with another program, which gets some of its clients"
                if host in self._optional or (served and self._one_per_name):
                    continue
                for address in addresses:
                    if address not in served and (address in self._usable_at_start or _is_local(address)):
                        return f"does not listen at {address}, port {port}"
        return ""

    def _is_served(self, wanted: Address, own: set[Address]) -> bool:
        wildcards = {one.version for one in own if one.is_unspecified}
        return wanted in own or wanted.version in wildcards or (self._dual_stack and 6 in wildcards)

    def _listeners(self, sandbox: Sandbox, port: int) -> tuple[set[Address], set[Address]]:
        found = listening_sockets(port)
        for pid in filter(sandbox.contains, process_ids() if found.keys() - self._own else ()):
            self._own |= found.keys() & open_files(pid)
            if found.keys() <= self._own:
                break
        return {found[name] for name in found.keys() & self._own}, {found[name] for name in found.keys() - self._own}


async def request_error(host: str, port: int, request: bytes) -> str:
    """Send a request on a new connection, as a client does. Return why nothing came back, or ""."""
    try:
        async with asyncio.timeout(RESPONSE_TIMEOUT_S):
            reader, writer = await asyncio.open_connection(host, port)
            try:
                writer.write(request)
                return "" if await reader.read(1) else "it closed the connection"
            finally:
                writer.close()
    except OSError as problem:
        return connection_failure(host, port, problem, timeout_s=RESPONSE_TIMEOUT_S)


def _is_local(address: str) -> bool:
    """Return True if this node has the IP address. The test also works if `ip_nonlocal_bind` is enabled."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as sock:
            if family == socket.AF_INET:  # IPv4 has no route from a non-local source; IPv6 prefers the target as source
                sock.bind((address, 0))
            sock.connect((address, 9))  # sends nothing
            return str(sock.getsockname()[0]) == address
    except OSError:
        return False


def try_bind(address: str, port: int) -> int:
    """Try to bind a socket as a server would. Return the errno, or 0."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as tried:
            tried.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if ":" in address:
                tried.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            tried.bind((address, port))
    except OSError as problem:
        return problem.errno or errno.EINVAL
    return 0
