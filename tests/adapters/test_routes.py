"""Addresses and routes in the kernel: routes return after their interface did, and addresses are deleted one by one."""

from __future__ import annotations

import contextlib
import json
import math
import selectors
import socket
import subprocess

import pytest
from real_nodes.cable import ADDRESS_6, Namespace, cable, run, six
from real_nodes.real_processes import close_sockets, turn_until

from quorate.adapters.kernel.interfaces import InterfaceAddress, RouteSocket
from quorate.adapters.kernel.static_routes import list_static_routes, restore_routes
from quorate.core.authority.messages import Heartbeat, Peer
from quorate.core.network.sessions import SessionHeader
from quorate.node.sentinel.fabric_routes import EtcdPeerRoutes
from quorate.node.sentinel.heartbeat_sockets import HeartbeatSockets
from quorate.wire.heartbeat import Frame

__all__ = ["cable"]
pytestmark = pytest.mark.root


def shown(end: Namespace, *words: str) -> str:
    return subprocess.run(["ip", "-n", end.name, *words], check=True, capture_output=True, text=True).stdout


def test_fabric_routes_are_restored_after_their_interface_was_down(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable
    networks = {1: {"a": owner.own}, 2: {"a": client.own}}
    fabrics = {1: "100.64.9.1", 2: "100.64.9.2"}

    def lose_and_repeat() -> None:
        fabric = EtcdPeerRoutes(fabrics[1], networks[1], managed=True)
        assert fabric.update(2, fabrics[2], networks[2], ("a",), ("a",), now=0.0) == "a"
        assert fabrics[2] in shown(owner, "route")
        for words in (("link", "set", "link0", "down"), ("link", "set", "link0", "up"), ("addr", "flush", "dev", "lo")):
            subprocess.run(["ip", "-n", owner.name, *words], check=True, capture_output=True)
        assert fabrics[2] not in shown(owner, "route")
        fabric.restore(fabrics, networks)
        assert f"{fabrics[2]} via {client.own}" in shown(owner, "route")
        assert fabrics[1] in shown(owner, "addr", "show", "dev", "lo")
        fabric.close()
        fabric = EtcdPeerRoutes(fabrics[1], networks[1], managed=True)
        fabric.close()

    owner.inside(lose_and_repeat)
    assert fabrics[1] not in shown(owner, "addr", "show", "dev", "lo"), "a clean stop leaves nothing"


def test_peer_that_no_network_reaches_is_logged_once_for_each_network(
    cable: tuple[Namespace, Namespace], capfd: pytest.CaptureFixture[str]
) -> None:
    """A node that is off and known by previous addresses alone: two lines at every poll once filled the log."""
    owner, _ = cable
    previous = {"a": "203.0.113.2", "b": "203.0.113.3"}

    def look() -> None:
        fabric = EtcdPeerRoutes("100.64.9.1", {"a": owner.own}, managed=True)
        for now in range(20):
            assert fabric.update(2, "100.64.9.2", previous, ("a", "b"), ("a", "b"), now=float(now)) is None
            fabric.restore({2: "100.64.9.2"}, {2: previous})
        fabric.close()

    owner.inside(look)
    assert capfd.readouterr().err.count("route to node 2 over") == 2


def test_other_addresses_of_the_subnet_stay_when_the_first_one_is_deleted(cable: tuple[Namespace, Namespace]) -> None:
    owner, _ = cable

    def delete_the_first() -> None:
        link = socket.if_nametoindex("link0")
        first, second = (InterfaceAddress(link, f"198.51.100.{last}", 24) for last in (10, 11))
        sock = RouteSocket()
        try:
            sock.promote_secondaries(link)
            sock.add_address(first, 60)
            sock.add_address(second, 60)
            sock.delete_address(first)
        finally:
            sock.close()

    owner.inside(delete_the_first)
    addresses = shown(owner, "addr", "show", "dev", "link0")
    assert "198.51.100.10" not in addresses
    assert "198.51.100.11" in addresses


def test_fabric_connects_two_nodes_over_a_network_with_only_ipv6(cable: tuple[Namespace, Namespace]) -> None:
    fabrics = {1: "100.64.9.1", 2: "100.64.9.2"}
    networks = {1: {"six": "fd00:77::1"}, 2: {"six": "fd00:77::2"}}
    owner, client = six(cable)
    made = []
    for end, own, peer in ((owner, 1, 2), (client, 2, 1)):

        def route(own: int = own, peer: int = peer) -> EtcdPeerRoutes:
            fabric = EtcdPeerRoutes(fabrics[own], networks[own], managed=True)
            assert fabric.update(peer, fabrics[peer], networks[peer], ("six",), ("six",), now=0.0) == "six"
            return fabric

        subprocess.run(["ip", "-n", end.name, "addr", "flush", "dev", "link0", "scope", "global", "to", "192.0.2.0/24"],
                       check=True, capture_output=True)  # fmt: skip
        made.append(end.inside(route))
    assert f"{fabrics[2]} via inet6 fd00:77::2" in shown(owner, "route")
    with (
        client.inside(lambda: socket.create_server((fabrics[2], 7777))) as server,
        owner.inside(lambda: socket.create_connection((fabrics[2], 7777), timeout=60)) as connected,
    ):
        accepted, sender = server.accept()
        accepted.close()
        assert sender[0] == fabrics[1]
        assert connected.getpeername()[0] == fabrics[2]
    for fabric in made:
        fabric.close()


def test_network_with_a_lower_metric_is_used_after_it_has_worked_for_five_seconds(
    cable: tuple[Namespace, Namespace],
) -> None:
    owner, client = six(cable)
    ways = {"four": client.own, "six": "fd00:77::2"}

    def prefer() -> list[str | None]:
        fabric = EtcdPeerRoutes("100.64.9.1", {"four": owner.own}, managed=True)
        fabric.choice.metrics = {"four": 100, "six": 90}

        def moved(now: float, *working: str, ways: dict[str, str] = ways) -> str | None:
            return fabric.update(2, "100.64.9.2", ways, working, working, now)

        found = [moved(0.0, "four"), moved(1.0, "four", "six"), moved(5.9, "four", "six")]
        found.append(moved(5.95, "four"))  # the better network does not work steadily
        found += [moved(now, "four", "six") for now in (6.0, 10.9, 11.0)]
        found.append(moved(12.0, "four", "six", ways={"four": client.own}))  # the role of the better network changed
        fabric.close()
        return found

    assert owner.inside(prefer) == ["four", None, None, None, None, None, "six", "four"]


def create_again(cable: tuple[Namespace, Namespace]) -> None:
    """Delete the cable and make an equal one, as a restart of the network does with a VLAN, bond or bridge."""
    owner, client = cable
    run("ip", "-n", owner.name, "link", "del", "link0")
    run("ip", "link", "add", "link0", "netns", owner.name, "type", "veth", "peer", "link0", "netns", client.name)
    for end in cable:
        run("ip", "-n", end.name, "addr", "add", f"{end.own}/24", "dev", "link0")
        run("ip", "-n", end.name, "link", "set", "link0", "up")


def test_heartbeats_return_after_their_interface_was_created_again(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable
    selector, received = selectors.DefaultSelector(), []

    def start(node: int) -> HeartbeatSockets:
        made = HeartbeatSockets(node, b"k" * 32, 7401, selector, lambda network, _: received.append((node, network)))
        made.set_addresses({1: {"a": owner.own}, 2: {"a": client.own}})
        return made

    def both_hear() -> bool:
        for node, sockets in ((1, one), (2, two)):
            heartbeat = Heartbeat(sender=Peer(node, f"{node}.x"), epoch=1, sent_at=1.0, serial=1)
            sockets.send(3 - node, "a", Frame(heartbeat, SessionHeader(node, 0, 1)))
        return set(received) == {(1, "a"), (2, "a")}

    one, two = owner.inside(lambda: start(1)), client.inside(lambda: start(2))
    try:
        create_again(cable)
        owner.inside(one.bind_missing)
        client.inside(two.bind_missing)
        turn_until(selector, both_hear)
    finally:
        close_sockets(selector)


def test_saved_route_returns_on_an_interface_that_was_created_again(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable
    run("ip", "-n", owner.name, "route", "add", "198.51.100.0/24", "via", client.own, "src", owner.own)
    saved = owner.inside(list_static_routes)
    create_again(cable)
    owner.inside(lambda: restore_routes(saved))
    assert f"198.51.100.0/24 via {client.own} dev link0 src {owner.own}" in shown(owner, "route")


def test_saved_multipath_route_returns_on_an_interface_that_was_created_again(cable) -> None:
    owner, client = cable
    hops = (f"nexthop via {client.own} dev link0 weight 2", "nexthop via 203.0.113.1 dev link0 weight 1 onlink")
    run("ip", "-n", owner.name, "route", "add", "198.51.100.0/24", "src", owner.own, *" ".join(hops).split())
    saved = owner.inside(list_static_routes)
    create_again(cable)
    owner.inside(lambda: restore_routes(saved))
    assert all(hop in shown(owner, "route") for hop in hops)


def test_route_on_a_network_that_is_gone_does_not_keep_other_routes_away(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable
    networks = {1: {"a": owner.own}, 2: {"b": "203.0.113.2"}, 3: {"a": client.own}}
    fabrics = {node: f"100.64.9.{node}" for node in networks}

    def restore() -> None:
        fabric = EtcdPeerRoutes(fabrics[1], networks[1], managed=True)
        fabric.choice.record_route(2, "b")
        fabric.choice.record_route(3, "a")
        fabric.restore(fabrics, networks)
        assert f"{fabrics[3]} via {client.own}" in shown(owner, "route")
        fabric.close()

    owner.inside(restore)


@pytest.mark.parametrize(
    "before",
    [
        ["fd00:77::1/64 valid_lft 3600 preferred_lft 3600"],  # as from a router advertisement
        ["fd00:77::1/64", f"{ADDRESS_6}/64"],  # the virtual IP is taken over from another program
    ],
)
def test_virtual_ipv6_address_does_not_shorten_the_route_to_its_subnet(cable, before: list[str]) -> None:
    owner, _ = cable
    for words in before:
        run("ip", "-n", owner.name, "address", "add", *words.split(), "dev", "link0", "nodad")

    def hold_and_release() -> None:
        with contextlib.closing(RouteSocket()) as kernel:
            address = InterfaceAddress(socket.if_nametoindex("link0"), ADDRESS_6, 64)
            kernel.add_address(address, 3, is_first=True)
            kernel.add_address(address, 3)
            kernel.delete_address(address)

    owner.inside(hold_and_release)
    routes = json.loads(shown(owner, "-json", "-6", "route", "show", "fd00:77::/64"))
    assert any(route.get("expires", math.inf) > 1000 for route in routes), routes
