"""The kernel enforces the lease: protected addresses respond only while the lease is valid."""

from __future__ import annotations

import asyncio
import os
import socket
import subprocess
import threading
import time
from contextlib import closing, suppress

import pytest
from real_nodes.cable import ADDRESS, ADDRESS_6, Namespace, cable, run, six, who_has

from quorate.adapters.kernel.address_probe import AddressProber
from quorate.adapters.kernel.interfaces import (
    AddressRemoved,
    InterfaceAddress,
    LinkChanged,
    NetworkChange,
    NetworkChangeSocket,
    RouteSocket,
)
from quorate.adapters.kernel.packet_filter import AddressGuard, AddressGuardMissing, IsolationFilter

PORT = 7777
TIMEOUT_S = 60.0
TICKS_S = 0.05
"""The kernel counts time in ticks."""
__all__ = ["cable"]


def family(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


class Echo:
    """Respond to every datagram to one address until the test ends."""

    def __init__(self, owner: Namespace, address: str = ADDRESS) -> None:
        self._socket = owner.inside(lambda: socket.socket(family(address), socket.SOCK_DGRAM))
        self._socket.bind((address, PORT))
        self._socket.settimeout(0.2)
        self._stop = False
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def _serve(self) -> None:
        while not self._stop:
            try:
                data, sender = self._socket.recvfrom(64)
                self._socket.sendto(data, sender)
            except TimeoutError, PermissionError:  # the kernel dropped the response
                continue

    def close(self) -> None:
        self._stop = True
        self._thread.join()
        self._socket.close()


def client_socket(client: Namespace, address: str = ADDRESS) -> socket.socket:
    opened = client.inside(lambda: socket.socket(family(address), socket.SOCK_DGRAM))
    opened.connect((address, PORT))
    return opened


def answers(asking: socket.socket, wait_s: float = 0.05) -> bool:
    asking.settimeout(wait_s)
    question = os.urandom(8)
    deadline_s = time.monotonic() + wait_s
    try:
        asking.send(question)
        while asking.recv(64) != question:  # a response to an earlier request
            asking.settimeout(max(deadline_s - time.monotonic(), 0.001))
    except OSError:
        return False
    return True


def let_lease_expire(guard: AddressGuard, owner: Namespace, address: str, receiver: str) -> None:
    """Give a short lease, and send until the kernel refuses. That must happen neither before nor after its end.

    Each time is taken on the side on which a slow machine does no harm.
    """
    with owner.inside(lambda: socket.socket(family(address), socket.SOCK_DGRAM)) as sending:
        sending.bind((address, 0))
        earliest_s = time.monotonic() + 0.4 - TICKS_S
        guard.renew(400)
        latest_s = time.monotonic() + 0.4 + TICKS_S
        with suppress(PermissionError):
            while True:
                before_s = time.monotonic()
                sending.sendto(b"", (receiver, PORT))
                assert before_s < latest_s
                time.sleep(0.005)
        assert time.monotonic() > earliest_s


@pytest.mark.root
def test_protected_address_stops_responding_when_the_lease_is_not_renewed(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable
    guard, route = owner.inside(AddressGuard), owner.inside(RouteSocket)
    index = next(link.index for link in route.links() if link.name == "link0")
    guard.install()
    guard.protect(ADDRESS)
    route.add_address(InterfaceAddress(index, ADDRESS, 24), 60)
    echo, asking = Echo(owner), client_socket(client)
    free_echo, free_asking = Echo(owner, owner.own), client_socket(client, owner.own)
    try:
        assert not answers(asking), "no lease was ever given"
        assert who_has(client) is None
        guard.renew(600_000)
        assert who_has(client, 10_000) is not None
        let_lease_expire(guard, owner, ADDRESS, client.own)
        assert not answers(asking)
        assert who_has(client) is None, "the kernel must not answer for it either"
        assert answers(free_asking, TIMEOUT_S), "what is not guarded goes on"
        guard.renew(60_000)
        assert answers(asking, TIMEOUT_S)
        guard.revoke()
        assert not answers(asking)
    finally:
        for opened in (echo, asking, free_echo, free_asking):
            opened.close()
        guard.close()
        route.close()


@pytest.mark.root
def test_hundred_renewals_of_the_lease_lose_no_packet(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable
    guard, route = owner.inside(AddressGuard), owner.inside(RouteSocket)
    index = next(link.index for link in route.links() if link.name == "link0")
    guard.install()
    guard.protect(ADDRESS)
    guard.renew(600_000)
    route.add_address(InterfaceAddress(index, ADDRESS, 24), 60)
    echo, asking = Echo(owner), client_socket(client)
    sent = 0
    stop = threading.Event()

    def renew() -> None:
        renewals = 0
        while (renewals < 100 or sent <= 100) and not stop.is_set():
            guard.renew(600_000)
            renewals += 1
        stop.set()

    try:
        assert answers(asking, TIMEOUT_S)
        renewing = threading.Thread(target=renew)
        renewing.start()
        while not stop.is_set():
            sent += 1
            assert answers(asking, TIMEOUT_S), f"packet {sent} was lost"
        renewing.join()
    finally:
        stop.set()
        echo.close()
        asking.close()
        guard.close()
        route.close()


@pytest.mark.root
def test_reinstalled_guard_keeps_its_addresses_and_a_removed_guard_is_reported(
    cable: tuple[Namespace, Namespace],
) -> None:
    owner, _ = cable
    guard = owner.inside(AddressGuard)
    try:
        with pytest.raises(AddressGuardMissing):
            guard.renew(100)
        guard.install()
        for address in ("192.0.2.9", "192.0.2.8", "192.0.2.9"):
            guard.protect(address)
        guard.install()
        assert guard.list_protected() == ("192.0.2.8", "192.0.2.9")
        guard.unprotect("192.0.2.8")
        guard.unprotect("192.0.2.8")
        assert guard.list_protected() == ("192.0.2.9",)
        listed = subprocess.run(
            ["ip", "netns", "exec", owner.name, "nft", "list", "ruleset"], check=True, capture_output=True, text=True
        ).stdout
        assert listed.count("meta protocol != @lease drop") == 6
        guard.remove()
        guard.remove()
        for call in (guard.list_protected, guard.revoke, lambda: guard.renew(10), lambda: guard.protect("192.0.2.9")):
            with pytest.raises(AddressGuardMissing):
                call()
    finally:
        guard.close()


@pytest.mark.root
def test_isolation_blocks_only_the_given_addresses_and_the_kernel_ends_it(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable
    isolation = owner.inside(lambda: IsolationFilter("quorate_drill"))
    echo, asking = Echo(owner, owner.own), client_socket(client, owner.own)
    try:
        isolation.block(["192.0.2.200", "fd00:77::200"], 60_000)
        assert answers(asking, TIMEOUT_S), "other machines still reach the node"
        isolation.block([client.own, "fd00:77::2"], 60_000)
        assert not answers(asking)
        began_s = time.monotonic()
        isolation.block([client.own, "fd00:77::2"], 300)
        isolation.close()  # nobody is left who could end it
        assert not answers(asking) or time.monotonic() > began_s + 0.3 - TICKS_S
        until = time.monotonic() + 30
        while not answers(asking) and time.monotonic() < until:
            pass
        assert answers(asking, TIMEOUT_S)
        with closing(owner.inside(lambda: IsolationFilter("quorate_drill"))) as later:
            later.remove()
        listing = ["ip", "netns", "exec", owner.name, "nft", "list", "ruleset"]
        assert not subprocess.run(listing, check=True, capture_output=True).stdout
    finally:
        echo.close()
        asking.close()


@pytest.mark.root
def test_added_addresses_are_listed_and_lost_addresses_and_links_are_reported(
    cable: tuple[Namespace, Namespace],
) -> None:
    owner, _ = cable
    heard: list[NetworkChange] = []
    route, news = owner.inside(RouteSocket), owner.inside(lambda: NetworkChangeSocket(heard.append))
    try:
        link = next(link for link in route.links() if link.name == "link0")
        assert link.has_link
        address = InterfaceAddress(link.index, ADDRESS, 24)
        route.add_address(address, 30)
        route.add_address(address, 60)
        assert address in route.addresses()
        assert route.delete_address(address)
        assert not route.delete_address(address)
        run("ip", "-n", owner.name, "link", "set", "link0", "down")
        for _ in range(20):
            news.read()
        assert AddressRemoved(link.index, ADDRESS) in heard
        assert LinkChanged(link.index, has_link=False) in heard
        with pytest.raises(OSError, match="No such device"):
            route.add_address(InterfaceAddress(9999, ADDRESS, 24), 30)
    finally:
        route.close()
        news.close()


@pytest.mark.root
def test_kernel_gets_the_lifetime_of_an_added_address(cable: tuple[Namespace, Namespace]) -> None:
    owner, _ = cable
    route = owner.inside(RouteSocket)
    try:
        link = next(link for link in route.links() if link.name == "link0")
        route.add_address(InterfaceAddress(link.index, ADDRESS, 24), 7)
        shown = subprocess.run(
            ["ip", "-n", owner.name, "addr", "show", "dev", "link0"], check=True, capture_output=True, text=True
        ).stdout
        assert "valid_lft 7sec" in shown or "valid_lft 6sec" in shown
    finally:
        route.close()


@pytest.mark.root
def test_ipv6_address_responds_immediately_and_stops_when_the_lease_expires(
    cable: tuple[Namespace, Namespace],
) -> None:
    owner, client = six(cable)
    guard, route = owner.inside(AddressGuard), owner.inside(RouteSocket)
    heard: list[NetworkChange] = []
    news = owner.inside(lambda: NetworkChangeSocket(heard.append))
    index = next(link.index for link in route.links() if link.name == "link0")
    guard.install()
    guard.protect(ADDRESS_6)
    assert guard.list_protected() == (ADDRESS_6,)
    assert who_has(client, address=ADDRESS_6) is None
    address = InterfaceAddress(index, ADDRESS_6, 64)
    guard.renew(60_000)
    route.add_address(address, 60)
    assert address in route.addresses()
    echo, asking = Echo(owner, ADDRESS_6), client_socket(client, ADDRESS_6)
    try:
        shown = subprocess.run(
            ["ip", "-6", "-n", owner.name, "addr", "show", "to", ADDRESS_6], check=True, capture_output=True, text=True
        ).stdout
        assert ADDRESS_6 in shown
        assert "tentative" not in shown, "the kernel's own detection would keep it silent for a second"
        assert answers(asking, TIMEOUT_S)
        assert who_has(client, 10_000, address=ADDRESS_6) == next(
            x.hardware_address for x in route.links() if x.index == index
        )
        let_lease_expire(guard, owner, ADDRESS_6, "fd00:77::2")
        assert not answers(asking)
        assert who_has(client, address=ADDRESS_6) is None, "the kernel must not advertise it either"
        guard.renew(60_000)
        assert answers(asking, TIMEOUT_S)
        guard.revoke()
        assert not answers(asking)
        assert route.delete_address(address)
        assert not route.delete_address(address)
        guard.unprotect(ADDRESS_6)
        assert guard.list_protected() == ()
        deadline_s = time.monotonic() + TIMEOUT_S
        while AddressRemoved(index, ADDRESS_6) not in heard and time.monotonic() < deadline_s:
            news.read()
        assert AddressRemoved(index, ADDRESS_6) in heard
    finally:
        for opened in (echo, asking, guard, route, news):
            opened.close()


@pytest.mark.root
def test_neighbours_learn_the_new_hardware_address_from_an_ipv6_announcement(
    cable: tuple[Namespace, Namespace],
) -> None:
    owner, client = six(cable)

    def remembered() -> str:
        words = ("ip", "-6", "-n", client.name, "neigh", "show", ADDRESS_6)
        return subprocess.run(words, check=True, capture_output=True, text=True).stdout

    run("ip", "-n", client.name, "neigh", "add", ADDRESS_6, "lladdr", "02:00:00:00:00:99", "dev", "link0",
        "nud", "reachable")  # fmt: skip
    turns = iter([True, False])

    async def announce() -> None:
        with closing(AddressProber()) as neighbours:
            await neighbours.announce("link0", ADDRESS_6, lambda: next(turns))

    owner.inside(lambda: asyncio.run(announce()))
    hardware = owner.inside(RouteSocket)
    try:
        link = next(link for link in hardware.links() if link.name == "link0")
    finally:
        hardware.close()
    assert link.hardware_address in remembered()
