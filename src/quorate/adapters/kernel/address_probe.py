"""Detect IP address conflicts, and announce addresses, with ARP or NDP (RFC 5227, RFC 4861).

To keep failover fast, the probe timeout is much shorter than RFC 5227 requires. So a missing reply does not prove that
the address is free. Only the lease guarantees that two nodes never use the same address.

An nftables filter blocks the node's virtual IPs when its lease expires, but packet sockets bypass that filter. So
`announce` calls the `may_announce` callback before every announcement.
"""

from __future__ import annotations

import asyncio
import ctypes
import socket
import struct
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from typing import Final, Protocol

from quorate.adapters.kernel import arp, ndp
from quorate.runtime.netlink import format_address, pack_address
from quorate.runtime.threads import start_thread

PROBE_COUNT: Final = 3
ANNOUNCE_SCHEDULE_S: Final = (0.0, 0.1, 0.5, 1.0, 2.0)
"""Times of the announcements, in seconds after the address starts.

They are repeated because hosts and switches may miss the first ones while a port comes up."""

SOCKET_IDLE_TIMEOUT_S: Final = 5.0
_FRAMES_PER_READ: Final = 100
"""Maximum frames read per event loop iteration, so that a busy network starves nothing else."""
_FRAME_BYTES: Final = 128
_ATTACH_FILTER: Final = 26
"""The socket option SO_ATTACH_FILTER, for which Python has no name."""


class _Protocol(Protocol):
    @property
    def ETHER_TYPE(self) -> int: ...  # noqa: N802 - a constant of the module
    def build_probe(self, hardware: bytes, address: str) -> bytes: ...
    def build_announcements(self, hardware: bytes, address: str) -> tuple[bytes, ...]: ...
    def parse_claim(self, frame: bytes) -> tuple[str, bytes] | None: ...


class AddressProber:
    """Detects IP address conflicts and announces addresses, with ARP or NDP. Use it from one event loop.

    If `ignores_probes` is True, another machine that probes for the same address does not count as a conflict.
    """

    def __init__(self, *, ignores_probes: bool = False) -> None:
        self._ignores_probes = ignores_probes
        self._sockets: dict[tuple[str, _Protocol], _PacketSocket] = {}

    async def probe(
        self, interface_name: str, address: str, timeout_ms: int, ignored: Collection[str] = ()
    ) -> str | None:
        """Probe for an address conflict. Return the other machine's MAC address, or None after the timeout.

        Return None immediately if the interface has no MAC address. Replies from the `ignored` MAC addresses are
        skipped. Raises OSError (no permission, no such interface).
        """
        loop = asyncio.get_running_loop()
        with self._socket(interface_name, address) as packets, packets.watch_claims(address, ignored) as claim:
            packet = packets.protocol.build_probe(packets.hardware, address)
            deadline_s = loop.time() + timeout_ms / 1000
            for number in range(1, PROBE_COUNT + 1) if packets.has_neighbours else ():
                packets.send(packet)
                wait_s = deadline_s - loop.time() - (PROBE_COUNT - number) * timeout_ms / 1000 / PROBE_COUNT
                await asyncio.wait({claim}, timeout=max(wait_s, 0))
                if claim.done():
                    return claim.result().hex(":")
        return None

    async def announce(
        self,
        interface_name: str,
        address: str,
        may_announce: Callable[[], bool],
        times_s: tuple[float, ...] = ANNOUNCE_SCHEDULE_S,
    ) -> None:
        """Announce the address after each delay in `times_s`. Stop as soon as `may_announce` returns False.

        Raises OSError (no permission, no such interface, no link).
        """
        with self._socket(interface_name, address) as packets:
            passed_s = 0.0
            for after_s in times_s if packets.has_neighbours else ():
                if after_s > passed_s:
                    await asyncio.sleep(after_s - passed_s)
                    passed_s = after_s
                if not may_announce():
                    return
                for packet in packets.protocol.build_announcements(packets.hardware, address):
                    packets.send(packet)

    def close(self) -> None:
        """Close all sockets."""
        for packets in self._sockets.values():
            packets.close()
        self._sockets.clear()

    @contextmanager
    def _socket(self, interface_name: str, address: str) -> Iterator[_PacketSocket]:
        key: tuple[str, _Protocol] = (interface_name, ndp) if ":" in address else (interface_name, arp)
        packets = self._sockets.get(key)
        if packets is None or not packets.is_current():
            packets = self._sockets[key] = _PacketSocket(*key, ignores_probes=self._ignores_probes)
        packets.users += 1
        try:
            yield packets
        finally:
            packets.users -= 1
            if not packets.users:
                asyncio.get_running_loop().call_later(SOCKET_IDLE_TIMEOUT_S, self._close_unused, key, packets)

    def _close_unused(self, key: tuple[str, _Protocol], packets: _PacketSocket) -> None:
        if not packets.users:
            packets.close()
            if self._sockets.get(key) is packets:
                del self._sockets[key]


class _PacketSocket:
    def __init__(self, interface_name: str, protocol: _Protocol, *, ignores_probes: bool) -> None:
        # Use protocol 0 until the bind. Otherwise the kernel would first attach the socket to all interfaces, and then
        # wait until it is detached again.
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_CLOEXEC, 0)
        try:
            if protocol is ndp:
                _accept_only_discovery(self._socket)
            self._socket.bind((interface_name, protocol.ETHER_TYPE))
            self._socket.setblocking(False)
            self.hardware: bytes = self._socket.getsockname()[4]
        except BaseException:
            self._socket.close()
            raise
        self._interface_name, self._ignores_probes = interface_name, ignores_probes
        self.protocol = protocol
        self.users = 0
        self._claims: defaultdict[str, dict[asyncio.Future[bytes], Collection[str]]] = defaultdict(dict)
        """For each probed address: the futures that await a conflicting MAC address, and the MACs they ignore."""
        asyncio.get_running_loop().add_reader(self._socket, self._read)

    @property
    def has_neighbours(self) -> bool:
        """True if the interface has a MAC address."""
        return len(self.hardware) == 6 and any(self.hardware)

    def is_current(self) -> bool:
        """Return False if the interface was removed, or its MAC address has changed."""
        name, _, _, _, hardware = self._socket.getsockname()
        return (name, hardware) == (self._interface_name, self.hardware)

    def send(self, packet: bytes) -> None:
        """Send a packet. May raise OSError."""
        self._socket.send(packet)

    @contextmanager
    def watch_claims(self, address: str, ignored: Collection[str]) -> Iterator[asyncio.Future[bytes]]:
        """Yield a future that resolves to the MAC address of the next machine that claims the IP `address`."""
        claim: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        address = format_address(pack_address(address))
        self._claims[address][claim] = ignored
        try:
            yield claim
        finally:
            del self._claims[address][claim]
            if not self._claims[address]:
                del self._claims[address]

    def close(self) -> None:
        """Close the socket in a thread, because closing a packet socket blocks until in-flight packets drain."""
        if self._socket.fileno() != -1:
            asyncio.get_running_loop().remove_reader(self._socket)
            opened = socket.socket(fileno=self._socket.detach())
            _ = start_thread(opened.close, "close packet socket", daemon=True)

    def _read(self) -> None:
        for _ in range(_FRAMES_PER_READ):
            try:
                frame = self._socket.recv(_FRAME_BYTES)
            except OSError:  # nothing is left, or the interface went down
                return
            claimed = self.protocol.parse_claim(frame)
            if claimed is None or claimed[1] == self.hardware:
                continue
            if not self._ignores_probes or not frame.startswith(self.protocol.build_probe(claimed[1], claimed[0])):
                for claim, ignored in self._claims.get(claimed[0], {}).items():
                    if not claim.done() and claimed[1].hex(":") not in ignored:
                        claim.set_result(claimed[1])


def _accept_only_discovery(packets: socket.socket) -> None:
    code = b"".join(
        struct.pack("=HBBI", *step)
        for step in (
            (0x30, 0, 0, 20),  # load the next header
            (0x15, 0, 4, 58),  # if it is ICMPv6
            (0x30, 0, 0, 54),  # load the ICMPv6 type
            (0x15, 1, 0, 135),
            (0x15, 0, 1, 136),
            (0x06, 0, 0, _FRAME_BYTES),
            (0x06, 0, 0, 0),
        )
    )
    kept = ctypes.create_string_buffer(code)
    packets.setsockopt(socket.SOL_SOCKET, _ATTACH_FILTER, struct.pack("HL", len(code) // 8, ctypes.addressof(kept)))
