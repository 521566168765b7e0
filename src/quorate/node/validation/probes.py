"""Send probe packets to Quorate's ports on other machines, and count the packets that arrive from them.

Each packet carries a shared secret, the sender, the network and a sequence number. The receiver counts the packets,
which shows the direction of a one-way fault. It echoes small packets, and ignores packets without the secret.

A node of a running cluster does not count packets. It only replies to those with a token that its cluster has issued.
"""

from __future__ import annotations

import asyncio
import contextlib
import hmac
import socket
import statistics
import struct
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Final, cast, override

from quorate.node.validation.protocol import ReceivedProbeCount, ReceivedProbesReport
from quorate.runtime.service_checks import probe_tcp
from quorate.runtime.tasks import start_task
from quorate.schema.probes import MachineProbeResults, NetworkProbeResult, ProbePlan, ProbeTarget

SMALL_PACKET_COUNT: Final = 50
LARGE_PACKET_COUNT: Final = 5
PACKET_INTERVAL_S: Final = 0.01
REPLY_TIMEOUT_S: Final = 1.0
CONNECT_TIMEOUT_S: Final = 2.0
MAX_PACKET_BYTES: Final = 9000
_IP_MTU_DISCOVER: Final = 10
_IPV6_MTU_DISCOVER: Final = 23
_NEVER_FRAGMENT: Final = 3
"""IP_PMTUDISC_PROBE: send packets up to the interface's MTU, and forbid fragmentation (man 7 ip)."""
_HEAD: Final = struct.Struct(">16sBHH")
_HEADERS_BYTES: Final = {socket.AF_INET: 28, socket.AF_INET6: 48}


class ProbeListener:
    """Listens on a node's ports, and counts and echoes the probe packets that arrive."""

    def __init__(self, plan: ProbePlan) -> None:
        self._plan = plan
        self._received: Counter[tuple[int, int, bool]] = Counter()
        self._open: list[asyncio.DatagramTransport | asyncio.Server] = []

    async def start(self) -> None:
        """Listen on all local addresses. Skip ports that are in use; the validation reports those as blocked."""
        loop, plan, own = asyncio.get_running_loop(), self._plan, self._plan.machines[self._plan.own]
        for address in own.addresses.values():
            with contextlib.suppress(OSError):
                transport, _ = await loop.create_datagram_endpoint(
                    lambda: _Receiver(bytes.fromhex(plan.secret), self._received), local_addr=(address, own.udp_port)
                )
                self._open.append(transport)
        for address in (*own.addresses.values(), *own.fabric_addresses.values()):
            for port in own.tcp_ports:
                with contextlib.suppress(OSError):
                    self._open.append(await asyncio.start_server(_close_connection, address, port))

    def stop(self) -> None:
        """Close all ports."""
        for one in self._open:
            one.close()

    def heard(self) -> ReceivedProbesReport:
        """Return how many packets have arrived from each machine over each network."""
        networks = _networks(self._plan)
        paths = sorted({(sender, network) for sender, network, _ in self._received})
        return ReceivedProbesReport(
            probes=tuple(
                ReceivedProbeCount(
                    sender=sender,
                    network=networks[network],
                    small=self._received[sender, network, False],
                    large=self._received[sender, network, True],
                )
                for sender, network in paths
                if network < len(networks)
            )
        )


class _Receiver(asyncio.DatagramProtocol):
    def __init__(self, secret: bytes, heard: Counter[tuple[int, int, bool]]) -> None:
        self._secret, self._received = secret, heard

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.DatagramTransport", transport)  # asyncio's own class is not derived from it

    @override
    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        if len(data) < _HEAD.size or not hmac.compare_digest(data[: len(self._secret)], self._secret):
            return
        _, sender, network, _ = _HEAD.unpack_from(data)
        is_large = len(data) > _HEAD.size
        self._received[sender, network, is_large] += 1
        if not is_large:
            self._transport.sendto(data, addr)


async def _close_connection(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.close()


async def send_probes(plan: ProbePlan, mtu_of: Mapping[str, int]) -> MachineProbeResults:
    """Probe all other machines over all common networks. This takes about two seconds.

    `mtu_of` has the MTU for each of this machine's addresses.
    """
    own = plan.machines[plan.own]
    return MachineProbeResults(
        probes=tuple(
            await asyncio.gather(
                *(
                    _probe(plan, receiver, network, own.addresses[network], mtu_of)
                    for receiver, target in enumerate(plan.machines)
                    if receiver != plan.own and not (own.permit and target.permit)
                    for network in sorted(own.addresses.keys() & target.addresses.keys())
                )
            )
        )
    )


async def _probe(
    plan: ProbePlan, receiver: int, network: str, own: str, mtu_of: Mapping[str, int]
) -> NetworkProbeResult:
    target = plan.machines[receiver]
    address, permit = target.addresses[network], bytes.fromhex(target.permit)
    size = min(mtu_of.get(own, 0), MAX_PACKET_BYTES)
    secret, number = bytes.fromhex(plan.secret), _networks(plan).index(network)
    trips_us, blocked, fabric_failure = await asyncio.gather(
        _send_datagrams(
            own, (address, target.udp_port), lambda count: permit + _HEAD.pack(secret, plan.own, number, count), size
        ),
        asyncio.gather(*(probe_tcp(address, port, CONNECT_TIMEOUT_S, source=own) for port in target.tcp_ports)),
        _fabric_failure(plan, target, network),
    )
    small = [trip_us for count, trip_us in trips_us.items() if count < SMALL_PACKET_COUNT]
    return NetworkProbeResult(
        receiver=receiver,
        network=network,
        sent=SMALL_PACKET_COUNT,
        large_bytes=size,
        answered=len(small),
        large_answered=len(trips_us) - len(small),
        round_trip_us=round(statistics.median(small)) if small else -1,
        shortest_us=round(min(small, default=-1)),
        blocked_ports=tuple(
            f"{port}/tcp" for port, is_blocked in zip(target.tcp_ports, blocked, strict=True) if is_blocked
        ),
        fabric_failure=fabric_failure,
    )


async def _send_datagrams(
    own: str, target: tuple[str, int], build: Callable[[int], bytes], mtu: int
) -> dict[int, float]:
    """Send UDP probes to `target`. Return the round-trip time of each echoed probe in µs, by probe number."""
    loop = asyncio.get_running_loop()
    sent_s: dict[int, float] = {}
    trips_us: dict[int, float] = {}
    with socket.socket(socket.AF_INET6 if ":" in own else socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.setblocking(False)
        try:
            _refuse_fragments(sock)
            sock.bind((own, 0))
            sock.connect(target)
        except OSError:
            return trips_us

        async def receive() -> None:
            while sum(number < SMALL_PACKET_COUNT for number in trips_us) < SMALL_PACKET_COUNT:
                with contextlib.suppress(OSError):  # the other machine reports a closed port
                    data = await loop.sock_recv(sock, _HEAD.size)
                    number = _HEAD.unpack(data)[3]
                    trips_us[number] = (loop.time() - sent_s[number]) * 1e6

        receiving = start_task(receive(), "answers to probes")
        large = range(SMALL_PACKET_COUNT, SMALL_PACKET_COUNT + LARGE_PACKET_COUNT)
        for number in (*large, *range(SMALL_PACKET_COUNT)):  # so the last small reply is the last of all
            packet = build(number)
            sent_s[number] = loop.time()
            with contextlib.suppress(OSError):
                sock.send(packet.ljust(mtu - _HEADERS_BYTES[sock.family], b"\0") if number in large else packet)
            await asyncio.sleep(PACKET_INTERVAL_S)
        await asyncio.wait({receiving}, timeout=REPLY_TIMEOUT_S)
        receiving.cancel()
        await asyncio.gather(receiving, return_exceptions=True)
    return trips_us


def _refuse_fragments(sock: socket.socket) -> None:
    if sock.family is socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, _IPV6_MTU_DISCOVER, _NEVER_FRAGMENT)
    else:
        sock.setsockopt(socket.IPPROTO_IP, _IP_MTU_DISCOVER, _NEVER_FRAGMENT)


async def _fabric_failure(plan: ProbePlan, target: ProbeTarget, network: str) -> str:
    """Connect from this machine's fabric address to etcd's ports on `target`. Return the first failure, or ""."""
    own = plan.machines[plan.own]
    source, address = own.fabric_addresses.get(network), target.fabric_addresses.get(network)
    if not (source and address) or (plan.has_nodes and not own.permit):
        return ""
    if own.permit:  # a running node gets no route to the fabric address of a machine that has not joined
        address = target.addresses[network]
    probes = (probe_tcp(address, port, CONNECT_TIMEOUT_S, source=source) for port in target.fabric_ports)
    return next(filter(None, await asyncio.gather(*probes)), "")


def _networks(plan: ProbePlan) -> list[str]:
    return sorted({network for machine in plan.machines for network in machine.addresses})
