"""Ports for servers that a test starts, and ports at which nothing must listen.

A port that was free a moment ago can be taken before the server binds it: by an outgoing connection, by another test
process, or by the next call that looks for a free port. So each process reserves a block of ports below the kernel's
ephemeral range, and hands them out in turn.
"""

from __future__ import annotations

import itertools
import socket
from collections.abc import Iterator
from contextlib import suppress

BLOCK_SIZE = 200
FIRST_PORTS = range(15_000, 30_000, BLOCK_SIZE)


def _reserve_block() -> Iterator[int]:
    """Reserve a block of ports until the process exits. Return an iterator that cycles through the block.

    The lock is an abstract socket. Like a port, it belongs to the network namespace, and it leaves no file behind.
    """
    for first in FIRST_PORTS:
        with socket.socket(socket.AF_UNIX) as lock, suppress(OSError):
            lock.bind(f"\0quorate-test-ports-{first}")
            lock.detach()
            return itertools.cycle(range(first, first + BLOCK_SIZE))
    raise AssertionError("other test processes have reserved all blocks of ports; wait until they have ended")


_PORTS = _reserve_block()  # at import, or `leaks` would report the lock as a descriptor that a test left open


def free_port() -> int:
    """Return a port that is free for TCP and UDP on all IPv4 addresses, and that no other test process gets."""
    for port in itertools.islice(_PORTS, BLOCK_SIZE):
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp, suppress(OSError):
            tcp.bind(("", port))
            udp.bind(("", port))
            return port
    raise AssertionError(f"all {BLOCK_SIZE} ports of this process are in use; look for servers that tests left running")
