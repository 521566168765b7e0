"""Check that a server gets all its addresses, and that its own processes listen there (decision 0299).

A connection proves nothing, because another program can answer it.
"""

from __future__ import annotations

import contextlib
import errno
import ipaddress
import socket
from collections.abc import Iterable
from typing import Final

from quorate.files.listening import Address, listeners, listening_program, open_files, process_ids
from quorate.model.resources.node_check import NodeCheck
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import Sandbox
from quorate.sdk.resource_type import CannotComeOnlineHere

ALL_IPV4: Final = "0.0.0.0"  # noqa: S104 - nothing listens here
ALL_IPV6: Final = "::"


class ServerPorts:
    """The addresses of one run of a server. An address counts only while this node could listen there.

    With `dual_stack`, the server accepts IPv4 clients at its socket for all IPv6 addresses.
    """

    def __init__(self, hosts: Iterable[str] = (), *ports: int, dual_stack: bool = False) -> None:
        self._hosts, self._ports, self._dual_stack = tuple(hosts), ports, dual_stack
        self._resolved: list[str] | None = None
        self._own = set[str]()
        """The sockets that were found in processes of the server."""

    async def node_check(self) -> NodeCheck:
        """Check that no other program has a port."""
        taken, words = await in_thread(self._taken), f"the port {self._ports[0]} is free"
        return NodeCheck(code="port_free", words=words, passed=not taken, reason=taken, property="port")

    async def require_free(self, advice: str = "") -> None:
        """Raise CannotComeOnlineHere if another program has a port."""
        if taken := await in_thread(self._taken):
            raise CannotComeOnlineHere(f"{taken}; stop and disable that program, or set another port{advice}")

    async def fault(self, sandbox: Sandbox) -> str:
        """Return at which address no process of the sandbox listens, or an empty text."""
        # The kernel can leave out a socket while other programs open theirs. So a fault must show twice.
        return await in_thread(lambda: self._fault(sandbox) and self._fault(sandbox))

    def _addresses(self) -> list[str]:
        if self._resolved is None:
            found = list[str]()
            for host in self._hosts:
                with contextlib.suppress(OSError, UnicodeError):  # the server reports a name without an address
                    found += (str(one[4][0]) for one in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM))
            self._resolved = found
        return self._resolved

    def _taken(self) -> str:
        for port in self._ports:
            for address in self._addresses():
                if bind_error(address, port) == errno.EADDRINUSE:
                    return f"{listening_program(address, port) or 'another program'} uses port {port}"
        return ""

    def _fault(self, sandbox: Sandbox) -> str:
        for port in self._ports:
            own, others = self._listeners(sandbox, port)
            for address in self._addresses():
                wanted = ipaddress.ip_address(address)
                wildcards = {one.version for one in own if one.is_unspecified}
                is_served = wanted in own or wanted.version in wildcards or (self._dual_stack and 6 in wildcards)
                if not is_served and bind_error(address, 0) == 0:
                    return f"does not listen at {address}, port {port}"
                if any(one == wanted or (wanted.is_unspecified and one.version == wanted.version) for one in others):
                    return f"shares port {port} with another program, which gets some of its clients"
        return ""

    def _listeners(self, sandbox: Sandbox, port: int) -> tuple[set[Address], set[Address]]:
        """Return the addresses at which the sandbox listens, and those of other programs."""
        found = listeners(port)
        for pid in filter(sandbox.contains, process_ids() if found.keys() - self._own else ()):
            self._own |= found.keys() & open_files(pid)
            if found.keys() <= self._own:
                break
        return {found[name] for name in found.keys() & self._own}, {found[name] for name in found.keys() - self._own}


def bind_error(address: str, port: int) -> int:
    """Try to bind a socket as a server does. Return the number of the error, or 0."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as tried:
            tried.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if ":" in address:
                tried.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            tried.bind((address, port))
    except OSError as problem:
        return problem.errno or errno.EINVAL
    return 0
