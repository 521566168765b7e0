"""Send ICMP echo requests (RFC 792, RFC 4443) without spawning ping(8)."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import struct
from typing import Final

RETRANSMIT_INTERVAL_S: Final = 0.5


async def ping(address: str) -> None:
    """Wait for an echo reply from the address. The caller applies the timeout. May raise OSError."""
    family, *_, target = socket.getaddrinfo(address, 0, flags=socket.AI_NUMERICHOST)[0]
    protocol, request, reply = (
        (socket.IPPROTO_ICMP, 8, 0) if family == socket.AF_INET else (socket.IPPROTO_ICMPV6, 128, 129)
    )
    body = os.urandom(20)  # identifier, sequence number and data
    total = sum(struct.unpack("!10H", body), request << 8)
    packet = struct.pack("!BBH", request, 0, -total % 0xFFFF) + body
    try:
        sock = socket.socket(family, socket.SOCK_RAW, protocol)
    except PermissionError:
        sock = socket.socket(family, socket.SOCK_DGRAM, protocol)  # net.ipv4.ping_group_range may allow this
    with sock:
        sock.setblocking(False)
        sock.connect(target)
        while True:
            sock.send(packet)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RETRANSMIT_INTERVAL_S):
                    while True:
                        received = (await asyncio.get_running_loop().sock_recv(sock, 256))[-len(packet) :]
                        if received[0] == reply and received.endswith(body[2:]):
                            return
