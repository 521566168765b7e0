"""Heartbeats over real sockets on loopback: authentic heartbeats arrive, and all other datagrams are dropped."""

from __future__ import annotations

import contextlib
import selectors
import socket
from collections.abc import Iterator

import pytest
from free_ports import free_port
from real_nodes.real_processes import close_sockets, turn_until

from quorate.core.authority.messages import Acknowledgement, Heartbeat, Peer
from quorate.core.network.sessions import SessionHeader
from quorate.node.sentinel.heartbeat_sockets import LOOPBACK_MTU, MAX_DATAGRAMS_PER_READ, HeartbeatSockets
from quorate.wire.heartbeat import MAX_FRAME_BYTES, Frame, decode_frame, encode_frame
from quorate.wire.probe_permit import ECHO_PAYLOAD_BYTES, NONCE_BYTES, create_permit

KEY = b"k" * 32
ADDRESSES = {
    1: {"a": "127.88.40.1", "b": "127.88.41.1"},
    2: {"a": "127.88.40.2", "b": "127.88.41.2"},
}


def beat(node: int, serial: int, *, large: bool = False) -> Frame:
    heartbeat = Heartbeat(sender=Peer(node, f"{node}.x"), epoch=1, sent_at=1.0, serial=serial)
    return Frame(heartbeat, SessionHeader(node, 0, serial), large=large)


class Node:
    """The sockets of one node, with the datagrams that they received."""

    def __init__(self, node: int, port: int, selector: selectors.BaseSelector, key: bytes = KEY) -> None:
        self.received: list[tuple[str, Frame]] = []
        self.sockets = HeartbeatSockets(
            node, key, port, selector, lambda network, frame: self.received.append((network, frame))
        )
        self.sockets.set_addresses(ADDRESSES)


@pytest.fixture
def selector() -> Iterator[selectors.BaseSelector]:
    made = selectors.DefaultSelector()
    yield made
    close_sockets(made)


@pytest.fixture
def port() -> int:
    return free_port()


def test_a_heartbeat_arrives_on_the_network_it_was_sent_over(selector: selectors.BaseSelector, port: int) -> None:
    one, two = Node(1, port, selector), Node(2, port, selector)
    one.sockets.send(2, "b", beat(1, 1))
    turn_until(selector, lambda: bool(two.received))
    answer = Frame(Acknowledgement(Peer(2, "2.x"), Peer(1, "1.x"), 1, 1.0), SessionHeader(2, 1, 1))
    two.sockets.send(1, "a", answer)
    turn_until(selector, lambda: bool(one.received))
    assert two.received == [("b", beat(1, 1))]
    assert one.received == [("a", answer)]
    assert one.sockets.peers() == {2: ("a", "b")}


def test_each_request_gets_one_response_at_the_address_that_sent_it(
    selector: selectors.BaseSelector, port: int
) -> None:
    """A copy of a machine has other addresses. It can show that it runs only if its datagrams get responses."""
    one = Node(1, port, selector)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as copy:
        copy.bind(("127.88.40.9", port))
        copy.settimeout(60.0)

        def asks(session: int) -> None:
            copy.sendto(
                encode_frame(Frame(beat(2, 1).message, SessionHeader(session, 0, 1)), KEY), (ADDRESSES[1]["a"], port)
            )
            before = len(one.received)
            turn_until(selector, lambda: len(one.received) > before)

        def answer(to: int, reply: int, serial: int) -> Frame:
            return Frame(beat(1, serial).message, SessionHeader(1, to, serial, reply=reply))

        asks(77)
        one.sockets.send(2, "a", answer(77, 0, 1))  # a normal heartbeat
        one.sockets.send(2, "a", answer(66, 1, 2))  # the response to another machine
        asks(77)
        one.sockets.send(2, "a", answer(77, 1, 3))
        one.sockets.send(2, "a", answer(77, 1, 4))  # no request is pending
        assert decode_frame(copy.recv(MAX_FRAME_BYTES), KEY) == answer(77, 1, 3)
        copy.setblocking(False)
        with pytest.raises(BlockingIOError):
            copy.recv(MAX_FRAME_BYTES)


def test_machine_with_a_permit_gets_its_own_bytes_back(selector: selectors.BaseSelector, port: int) -> None:
    """So a machine without a heartbeat key detects if its packets arrive. Nobody else gets a response."""
    one, own = Node(1, port, selector), bytes(range(ECHO_PAYLOAD_BYTES))
    permit, foreign = (create_permit(b"r" * NONCE_BYTES, key) for key in (KEY, b"x" * 32))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as machine:
        machine.bind(("127.88.40.9", 0))
        machine.setblocking(False)
        for datagram in (foreign + own, permit, own, permit + own + bytes(1000)):
            machine.sendto(datagram, (ADDRESSES[1]["a"], port))
        answers = list[bytes]()

        def has_answer() -> bool:
            with contextlib.suppress(BlockingIOError):
                answers.append(machine.recv(MAX_FRAME_BYTES))
            return bool(answers)

        turn_until(selector, has_answer)
        assert answers == [own], "only to the last packet"
        assert one.received == []


def test_invalid_datagrams_are_dropped(selector: selectors.BaseSelector, port: int) -> None:
    one, two = Node(1, port, selector), Node(2, port, selector)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as rubbish:
        for content in (b"", b"hello", b"x" * 3000):
            rubbish.sendto(content, (ADDRESSES[2]["a"], port))
    one.sockets.send(2, "a", beat(1, 1))
    turn_until(selector, lambda: bool(two.received))
    assert two.received == [("a", beat(1, 1))]


def test_heartbeats_with_the_key_of_another_cluster_are_dropped(selector: selectors.BaseSelector, port: int) -> None:
    """Each node then gets a heartbeat with its own key from the same address: it arrives, and all before it did not."""
    foreign = b"x" * 32
    stranger, two = Node(1, port, selector, foreign), Node(2, port, selector)
    for serial in range(1, 10):
        stranger.sockets.send(2, "a", beat(1, serial))
        two.sockets.send(1, "a", beat(2, serial))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as machine:
        machine.sendto(encode_frame(beat(1, 10), KEY), (ADDRESSES[2]["a"], port))
        machine.sendto(encode_frame(beat(2, 10), foreign), (ADDRESSES[1]["a"], port))
    turn_until(selector, lambda: bool(two.received and stranger.received))
    assert two.received == [("a", beat(1, 10))]
    assert stranger.received == [("a", beat(2, 10))]


def test_missing_network_does_not_stop_heartbeats_over_another_network(
    selector: selectors.BaseSelector, port: int
) -> None:
    one, two = Node(1, port, selector), Node(2, port, selector)
    one.sockets.set_addresses(
        {**ADDRESSES, 1: {**ADDRESSES[1], "c": "192.0.2.1"}}
    )  # this machine does not have the address
    one.sockets.send(2, "c", beat(1, 1))
    one.sockets.send(3, "a", beat(1, 2))
    one.sockets.send(2, "a", beat(1, 3))
    turn_until(selector, lambda: bool(two.received))
    assert two.received == [("a", beat(1, 3))]


def test_address_that_was_in_use_is_tried_again_when_the_peers_are_set_again(
    selector: selectors.BaseSelector, port: int
) -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as squatter:
        squatter.bind((ADDRESSES[2]["a"], port))
        two = Node(2, port, selector)
    one = Node(1, port, selector)
    two.sockets.set_addresses(ADDRESSES)
    one.sockets.send(2, "a", beat(1, 1))
    turn_until(selector, lambda: bool(two.received))


def test_one_step_reads_a_limited_number_of_datagrams(selector: selectors.BaseSelector, port: int) -> None:
    """So the run loop still checks its timers if very many datagrams arrive."""
    one, two = Node(1, port, selector), Node(2, port, selector)
    for serial in range(1, MAX_DATAGRAMS_PER_READ + 100):
        one.sockets.send(2, "b", beat(1, serial))
    for key, _ in selector.select(60.0):
        key.data()
    assert 0 < len(two.received) <= MAX_DATAGRAMS_PER_READ


def test_missing_address_is_logged_once_and_used_when_it_is_available(
    selector: selectors.BaseSelector, port: int, capsys: pytest.CaptureFixture[str]
) -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other:  # the address is in use, so it counts as missing
        other.bind((ADDRESSES[1]["b"], port))
        one, two = Node(1, port, selector), Node(2, port, selector)
        one.sockets.bind_missing()
    assert capsys.readouterr().err.count("127.88.41.1") == 1, "told once"
    one.sockets.bind_missing()
    assert "are possible now" in capsys.readouterr().err
    one.sockets.send(2, "b", beat(1, 1))
    turn_until(selector, lambda: bool(two.received))
    assert two.received[0][0] == "b"


def test_renamed_network_receives_heartbeats_of_nodes_that_know_the_old_name(
    selector: selectors.BaseSelector, port: int
) -> None:
    one, two = Node(1, port, selector), Node(2, port, selector)
    renamed = {node: {"x": where["a"], "b": where["b"]} for node, where in ADDRESSES.items()}
    two.sockets.set_addresses(renamed)
    one.sockets.send(2, "a", beat(1, 1))  # the sender does not know the new name yet
    turn_until(selector, lambda: bool(two.received))
    assert two.received == [("x", beat(1, 1))]


def test_removed_network_carries_no_heartbeats_and_the_other_network_does(
    selector: selectors.BaseSelector, port: int
) -> None:
    one, two = Node(1, port, selector), Node(2, port, selector)
    for node in (one, two):
        node.sockets.set_addresses({number: {"b": where["b"]} for number, where in ADDRESSES.items()})
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as squatter:
        squatter.bind((ADDRESSES[2]["a"], port))  # succeeds only if no other socket has this address
        squatter.setblocking(False)
        one.sockets.send(2, "a", beat(1, 1))
        one.sockets.send(2, "b", beat(1, 2))
        turn_until(selector, lambda: bool(two.received))
        with pytest.raises(BlockingIOError):
            squatter.recv(2048)
    assert two.received == [("b", beat(1, 2))]
    assert one.sockets.peers() == {2: ("b",)}


def test_node_ignores_its_own_heartbeats_if_they_come_back(selector: selectors.BaseSelector, port: int) -> None:
    one = Node(1, port, selector)
    one.sockets.set_addresses(
        {1: ADDRESSES[1], 2: {"a": ADDRESSES[1]["a"]}}
    )  # a bridge with the same address on all machines
    one.sockets.send(2, "a", beat(1, 1))
    for _ in range(10):
        for key, _ in selector.select(0.01):
            key.data()
    assert one.received == []


def test_heartbeats_are_sent_and_received_over_ipv6(selector: selectors.BaseSelector, port: int) -> None:
    """A machine has only one IPv6 address on loopback, so two ports represent two machines."""
    here = {1: {"six": "::1"}, 2: {"six": "::1"}}
    one, two = Node(1, port, selector), Node(2, port + 1, selector)
    one.sockets.set_addresses(here)
    two.sockets.set_addresses(here)
    one.sockets._port, two.sockets._port = port + 1, port

    def met() -> bool:
        one.sockets.send(2, "six", beat(1, 1))
        two.sockets.send(1, "six", beat(2, 1))
        return bool(one.received and two.received)

    turn_until(selector, met)
    assert one.received[0] == ("six", beat(2, 1))


def test_a_large_datagram_fills_the_largest_packet_of_its_network(selector: selectors.BaseSelector, port: int) -> None:
    one = Node(1, port, selector)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
        peer.bind((ADDRESSES[2]["a"], port))
        one.sockets.send(2, "a", beat(1, 1, large=True))
        assert len(peer.recv(1 << 16)) == MAX_FRAME_BYTES, "nothing is known of an address that no interface has"
        one.sockets.set_addresses({1: {"a": "127.0.0.1"}, 2: ADDRESSES[2]})
        one.sockets.send(2, "a", beat(1, 2, large=True))
        assert len(peer.recv(1 << 16)) == LOOPBACK_MTU - 28


def test_no_other_program_can_use_the_heartbeat_address_of_a_node(selector: selectors.BaseSelector, port: int) -> None:
    """Once, any user of the machine could bind the same address, and received all heartbeats."""
    Node(1, port, selector)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as thief:
        thief.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        with pytest.raises(OSError, match="in use"):
            thief.bind((ADDRESSES[1]["a"], port))
