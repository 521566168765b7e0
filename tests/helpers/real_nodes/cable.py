"""Two network namespaces that are joined by a cable. A test that asks for them gets new ones."""

from __future__ import annotations

import asyncio
import itertools
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass

import pytest

from quorate.adapters.kernel.address_probe import AddressProber
from quorate.adapters.process import syscalls

CLONE_NEWNET = 0x4000_0000
ADDRESS = "192.0.2.77"
ADDRESS_6 = "fd00:77::77"
_numbers = itertools.count()


def run(*words: str) -> None:
    subprocess.run(words, check=True, capture_output=True)


@dataclass(frozen=True)
class Namespace:
    """One end of the cable. `link` is its interface, `own` its address."""

    name: str
    own: str
    link: str = "link0"

    def inside[T](self, act: Callable[[], T]) -> T:
        """Run a function in the network of this namespace, in a thread: a single thread can enter a namespace."""
        results: list[T | BaseException] = []

        def work() -> None:
            descriptor = os.open(f"/run/netns/{self.name}", os.O_RDONLY)
            try:
                syscalls.enter_namespace(descriptor, CLONE_NEWNET)
                results.append(act())
            except BaseException as problem:  # noqa: BLE001 - handed to the test
                results.append(problem)
            finally:
                os.close(descriptor)

        thread = threading.Thread(target=work)
        thread.start()
        thread.join()
        (result,) = results
        if isinstance(result, BaseException):
            raise result
        return result


@pytest.fixture
def cable() -> Iterator[tuple[Namespace, Namespace]]:
    """Return the namespace of the owner and the namespace of a client."""
    tag = f"q{os.getpid()}-{next(_numbers)}"
    owner, client = Namespace(f"{tag}a", "192.0.2.1"), Namespace(f"{tag}b", "192.0.2.2")
    try:
        for end in (owner, client):
            run("ip", "netns", "add", end.name)
        run("ip", "link", "add", "link0", "netns", owner.name, "type", "veth", "peer", "link0", "netns", client.name)
        for end in (owner, client):
            run("ip", "-n", end.name, "addr", "add", f"{end.own}/24", "dev", "link0")
            run("ip", "-n", end.name, "link", "set", "link0", "up")
            run("ip", "-n", end.name, "link", "set", "lo", "up")
        yield owner, client
    finally:
        for end in (owner, client):
            subprocess.run(["ip", "netns", "del", end.name], check=False, capture_output=True)


def who_has(client: Namespace, timeout_ms: int = 60, address: str = ADDRESS) -> str | None:
    async def ask() -> str | None:
        with closing(AddressProber()) as neighbours:
            return await neighbours.probe("link0", address, timeout_ms)

    return client.inside(lambda: asyncio.run(ask()))


def six(cable: tuple[Namespace, Namespace]) -> tuple[Namespace, Namespace]:
    """Return the same namespaces with additional IPv6 addresses, which can be used immediately."""
    for end, address in zip(cable, ("fd00:77::1", "fd00:77::2"), strict=True):
        run("ip", "-n", end.name, "addr", "add", f"{address}/64", "dev", "link0", "nodad")
    return cable


_LISTENER = """
import signal, socket, sys
card, address, count, limit_s = sys.argv[1], socket.inet_aton(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4])
signal.alarm(limit_s)
packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
packets.bind((card, 0x0806))
while count:
    frame = packets.recv(100)
    count -= frame[21] == 1 and frame[28:32] == frame[38:42] == address
"""


def hear_announcements(card: str, address: str, count: int, timeout_s: int) -> tuple[str, ...]:
    """Return a command that succeeds if an IPv4 address is announced so often on this interface within the limit."""
    return (sys.executable, "-I", "-c", _LISTENER, card, address, str(count), str(timeout_s))
