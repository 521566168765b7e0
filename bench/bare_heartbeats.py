"""Exchange as many datagrams as the sentinels of three nodes, and do nothing else. `idle.py` measures this floor.

The datagrams are neither signed nor read, and they stay on loopback. All three processes send at the same moments, so
that they wake as seldom as possible.
"""

from __future__ import annotations

import contextlib
import multiprocessing
import select
import socket
import time
from collections.abc import Iterator, Sequence

NODES, NETWORKS, DATAGRAM = 3, 2, bytes(250)


@contextlib.contextmanager
def running(interval_s: float) -> Iterator[list[int]]:
    """Run the three processes. Yield their ids."""
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(NODES * NETWORKS)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        for node in range(NODES):
            own = sockets[node::NODES]
            others = [one.getsockname() for one in sockets if one not in own]
            process = multiprocessing.Process(target=_exchange, args=(own, others, interval_s), daemon=True)
            process.start()
            stack.callback(process.kill)
        yield [child.pid for child in multiprocessing.active_children() if child.pid]


def _exchange(own: Sequence[socket.socket], others: Sequence[tuple[str, int]], interval_s: float) -> None:
    while True:
        due_s = (time.monotonic() // interval_s + 1) * interval_s
        while (left_s := due_s - time.monotonic()) > 0:
            for readable in select.select(own, (), (), left_s)[0]:
                readable.recv(len(DATAGRAM))
        for address in others:
            own[0].sendto(DATAGRAM, address)
