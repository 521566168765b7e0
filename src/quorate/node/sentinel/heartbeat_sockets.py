"""The UDP sockets for heartbeats: one per network, bound to this node's address and to its interface.

Outgoing datagrams are signed, and incoming ones that fail authentication are dropped. Binding to the interface keeps
out heartbeats that arrive over another network. Sockets on loopback and tunnel interfaces are bound to the address
only.

A cloned VM may lack the node's configured address. It then sends from its actual address in the same subnet. The other
nodes reply to both addresses, and so can detect the clone.
"""

from __future__ import annotations

import contextlib
import errno
import selectors
import socket
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from quorate.adapters.kernel.announcer import Announcer
from quorate.adapters.kernel.interfaces import Link, list_links_and_addresses
from quorate.core.authority.heartbeat_intervals import routed_peer_addresses
from quorate.core.network.address_announcements import AnnouncementSchedule
from quorate.node.hardening import log
from quorate.node.sentinel.heartbeat_exchange import HeartbeatExchange
from quorate.runtime.netlink import pack_address
from quorate.wire import heartbeat as frames
from quorate.wire import probe_permit

MAX_DATAGRAMS_PER_READ: Final = 256
"""The maximum number of datagrams read in one step, so that a flood cannot starve the loop's timers."""
HEARTBEAT_KEY_BYTES: Final = 32
MAX_DATAGRAM_BYTES: Final = 65_535
LOOPBACK_MTU: Final = 9_000
"""The MTU that is assumed for a loopback interface. Large datagrams for its real MTU, 64 KiB, would only cost time."""
ANNOUNCEMENT_CHECK_INTERVAL_S: Final = 0.05
_MAX_DEVICE_NAME_BYTES: Final = 16
_IP_MTU_DISCOVER: Final = 10
_IPV6_MTU_DISCOVER: Final = 23
_NEVER_FRAGMENT: Final = 3
"""IP_PMTUDISC_PROBE: send datagrams up to the interface's MTU, and forbid fragmentation (man 7 ip)."""
_IPV4_HEADERS, _IPV6_HEADERS = 28, 48

ReceiveCallback = Callable[[str, frames.Frame], None]


@dataclass(frozen=True, slots=True)
class HeartbeatSocket:
    """An open heartbeat socket, described so that it can be passed on when the sentinel re-executes."""

    recorded: str
    """The address of this node in the cluster configuration for which the socket is used."""
    descriptor: int
    device: str
    size: int
    address: str


@dataclass(frozen=True, slots=True)
class _BoundSocket:
    socket: socket.socket
    device: str
    size: int
    address: str
    """The address that the socket uses: the recorded address of this node, or the address that this machine has
    instead."""


@dataclass(frozen=True, slots=True)
class LocalAddress:
    """An address of this machine, and the interface that has it."""

    link: Link
    prefix_length: int


class HeartbeatSockets:
    """Sends and receives the datagrams of one node on all networks."""

    def __init__(
        self, node: int, keys: bytes, port: int, selector: selectors.BaseSelector, receive: ReceiveCallback
    ) -> None:
        """`keys` is the content of the heartbeat key file. The first key signs datagrams; all keys verify them."""
        self.addresses: dict[int, dict[str, str]] = {}
        """The address of each node on each network."""
        self._peers: dict[int, dict[str, str]] = {}
        """The address of each other node, for each network of this node from which the other node can be reached."""
        self._networks: dict[str, str] = {}
        self._node = node
        self._keys: tuple[bytes, ...] = ()
        self.use_keys(keys)
        self._port = port
        self._selector = selector
        self._receive = receive
        self._bound: dict[str, _BoundSocket] = {}
        self._refused: dict[str, str] = {}
        """The addresses of this node that no socket can use, each with the reason."""
        self._unrecorded_senders: dict[tuple[int, str], tuple[int, str]] = {}
        """For each node and network, the last session that sent from an address that is not recorded, and that address.
        """
        self._buffer = bytearray(MAX_DATAGRAM_BYTES)

    def use_keys(self, keys: bytes) -> None:
        """Load the heartbeat keys from the content of the key file."""
        self._keys = tuple(keys[at : at + HEARTBEAT_KEY_BYTES] for at in range(0, len(keys), HEARTBEAT_KEY_BYTES))

    def set_addresses(self, addresses: dict[int, dict[str, str]]) -> None:
        """Set the addresses of all nodes. Open sockets for this node's new addresses, and close obsolete ones."""
        self.addresses = addresses
        self._peers = {node: self._addresses_to(node) for node in addresses if node != self._node}
        self._networks = {address: network for network, address in addresses.get(self._node, {}).items()}
        self._refused.clear()
        own = set(addresses.get(self._node, {}).values())
        for address in [known for known in self._bound if known not in own]:
            self._close(address)
        self.bind_missing()

    def bind_missing(self) -> None:
        """Open a socket for each local address that has none yet, or whose interface is not the same any more.

        A repeated failure is logged only once.
        """
        here = local_addresses()
        for network, recorded in self.addresses.get(self._node, {}).items():
            address = recorded if recorded in here else self._replacement_address(network, here) or recorded
            device, size = _device(here.get(address), address)
            if (bound := self._bound.get(recorded)) is not None:
                if (bound.device, bound.size, bound.address) == (device, size, address) and _has_device(bound.socket):
                    continue
                self._close(recorded)
            self._bind(network, recorded, address, device, size)

    def _replacement_address(self, network: str, here: Mapping[str, LocalAddress]) -> str:
        peers = [at for node in self.addresses if node != self._node and (at := self.addresses[node].get(network))]
        return next((own for own in here if any(_in_subnet(peer, own, here[own]) for peer in peers)), "")

    def peers(self) -> dict[int, tuple[str, ...]]:
        """Map each other node to the networks on which this node can send heartbeats to it.

        Shared networks are used if there are any, and routed networks otherwise.
        """
        return {node: tuple(addresses) for node, addresses in self._peers.items()}

    def _addresses_to(self, node: int) -> dict[str, str]:
        own, peer = self.addresses.get(self._node, {}), self.addresses.get(node, {})
        return {network: at for network, at in peer.items() if network in own} or routed_peer_addresses(own, peer)

    def open_sockets(self) -> tuple[HeartbeatSocket, ...]:
        """Return the open heartbeat sockets, to be passed on when the sentinel re-executes."""
        return tuple(
            HeartbeatSocket(recorded, bound.socket.fileno(), bound.device, bound.size, bound.address)
            for recorded, bound in self._bound.items()
        )

    def take_over(self, previous: Iterable[HeartbeatSocket]) -> None:
        """Adopt the sockets from before a re-exec. Call this before the first `set_addresses`."""
        for one in previous:
            self._use(
                one.recorded, _BoundSocket(socket.socket(fileno=one.descriptor), one.device, one.size, one.address)
            )

    @property
    def lacks_socket(self) -> bool:
        """True if one of this node's configured addresses has no heartbeat socket bound to it."""
        own = self.addresses.get(self._node, {}).values()
        return any(address not in self._bound or self._bound[address].address != address for address in own)

    def _use(self, recorded: str, bound: _BoundSocket) -> None:
        self._bound[recorded] = bound
        self._selector.register(bound.socket, selectors.EVENT_READ, self._read_all)

    def _close(self, address: str) -> None:
        previous_socket = self._bound.pop(address).socket
        self._selector.unregister(previous_socket)
        previous_socket.close()

    def _bind(self, network: str, recorded: str, address: str, device: str, size: int) -> None:
        family = address_family(address)
        try:
            sock = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        except OSError as problem:
            log(f"heartbeats on network {network} are not possible: {problem}")
            return
        # Never set SO_REUSEADDR: any user of the machine could then bind the same address, and would get the
        # heartbeats.
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, _IPV6_MTU_DISCOVER, _NEVER_FRAGMENT)
        else:
            sock.setsockopt(socket.IPPROTO_IP, _IP_MTU_DISCOVER, _NEVER_FRAGMENT)
        try:
            if device:
                with contextlib.suppress(PermissionError):  # heartbeats also work without root
                    sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, device.encode())
            sock.bind((address, self._port))
        except OSError as problem:
            if self._refused.get(address) != str(problem):
                log(
                    f"heartbeats on network {network} are not possible yet, because address {address} cannot be "
                    f"used: {problem}"
                )
            self._refused[address] = str(problem)
            sock.close()
            return
        if self._refused.pop(address, None) is not None:
            log(f"heartbeats on network {network} are possible now: address {address} can be used")
        self._use(recorded, _BoundSocket(sock, device, size, address))

    def _read_all(self) -> None:
        """Read all sockets as soon as one is readable, because a node sends on all networks at the same time."""
        for address, bound in tuple(self._bound.items()):
            self._read(bound.socket, address)

    def _read(self, sock: socket.socket, address: str) -> None:
        for _ in range(MAX_DATAGRAMS_PER_READ):
            try:
                size, source = sock.recvfrom_into(self._buffer)
            except OSError:
                return
            datagram = bytes(memoryview(self._buffer)[:size])
            frame = self._authenticate(datagram)
            if frame is None:
                if reply := probe_permit.build_probe_reply(datagram, self._keys):
                    with contextlib.suppress(OSError):
                        sock.sendto(reply, source)
                continue
            network = self._networks.get(address)
            # If this machine also has the address of another node, a datagram to that node comes back to this machine.
            # Ignore such a datagram, because no other node has sent it.
            if network and frame.message.sender.node != self._node:
                self._remember_sender(network, frame, source[0])
                self._receive(network, frame)

    def _authenticate(self, datagram: bytes) -> frames.Frame | None:
        for key in self._keys:
            with contextlib.suppress(frames.BadDatagram):
                return frames.decode_frame(datagram, key)
        return None

    def _remember_sender(self, network: str, frame: frames.Frame, source: str) -> None:
        """Remember a peer's source address if it differs from the configured one. Replies then go to both."""
        node = frame.message.sender.node
        if source != self._peers.get(node, {}).get(network):
            self._unrecorded_senders[node, network] = frame.envelope.session, source

    def send(self, node: int, network: str, frame: frames.Frame) -> None:
        """Send one datagram to a node. If the network is down, it is silently lost.

        A reply also goes to the request's source address, so that a cloned machine with a different address can be
        detected and reported. All other datagrams go only to configured addresses.
        """
        bound = self._bound.get(self.addresses.get(self._node, {}).get(network, ""))
        address = self._peers.get(node, {}).get(network)
        if bound is None or address is None:
            return
        receivers = [address]
        if frame.envelope.reply:
            session, source = self._unrecorded_senders.pop((node, network), (0, ""))
            receivers += [source] if session == frame.envelope.to_session else []
        data = frames.encode_frame(frame, self._keys[0], bound.size)
        for receiver in receivers:
            with contextlib.suppress(OSError):
                bound.socket.sendto(data, (receiver, self._port))


def address_family(address: str) -> socket.AddressFamily:
    """Return AF_INET or AF_INET6 for an IP address string."""
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def local_addresses() -> dict[str, LocalAddress]:
    """Return every address of this machine with its interface; empty if the kernel does not respond."""
    found_links, addresses = list_links_and_addresses() or ([], [])
    links = {link.index: link for link in found_links}
    found = [one for one in addresses if one.interface_index in links]
    return {one.address: LocalAddress(links[one.interface_index], one.prefix_length) for one in found}


def _in_subnet(peer: str, address: str, own: LocalAddress) -> bool:
    there, here = pack_address(peer), pack_address(address)
    others = 8 * len(here) - own.prefix_length
    return (
        own.link.has_neighbours
        and len(there) == len(here)
        and int.from_bytes(there) >> others == int.from_bytes(here) >> others
    )


def _has_device(sock: socket.socket) -> bool:
    """Return False if the socket's interface was deleted.

    The kernel binds a socket to the index. A VLAN, bond or bridge that is created again has its old name, but a new
    index.
    """
    try:
        sock.getsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, _MAX_DEVICE_NAME_BYTES)
    except OSError as problem:
        return problem.errno != errno.ENODEV
    return True


def _device(own: LocalAddress | None, address: str) -> tuple[str, int]:
    """Return the interface and the MTU probe size for a socket at `address`. "" means any interface."""
    headers = _IPV6_HEADERS if ":" in address else _IPV4_HEADERS
    link = own.link if own is not None else None
    if link is None or not link.mtu:
        return "", frames.MAX_FRAME_BYTES
    mtu = LOOPBACK_MTU if link.loopback else min(link.mtu, MAX_DATAGRAM_BYTES)
    return link.name if link.has_neighbours else "", mtu - headers


class AddressAnnouncer:
    """Sends gratuitous ARP or NDP for this node's addresses on networks where no heartbeats arrive.

    A clone of this machine may have taken over these addresses in the peers' ARP caches. An announcement corrects the
    caches. `core.network.address_announcements` decides when to announce.
    """

    def __init__(self, exchange: HeartbeatExchange) -> None:
        self._exchange = exchange
        self._announcements = AnnouncementSchedule()
        self._announcer = Announcer()
        self._check_at = 0.0

    def announce(self, addresses: Mapping[str, str], now: float) -> None:
        """Send the gratuitous ARP or NDP packets that are due. `addresses` maps each network to the local IP."""
        if now < self._check_at:
            return
        self._check_at = now + ANNOUNCEMENT_CHECK_INTERVAL_S
        silent = self._exchange.paths.silent_networks(now)
        due = self._announcements.due(silent, now, refused=bool(self._exchange.refused_at))
        if not due:
            return
        here = local_addresses()
        for network in due:
            address = addresses.get(network, "")
            if address in here and here[address].link.has_neighbours:
                self._announcer.announce(here[address].link.name, here[address].link.hardware_address, address)
