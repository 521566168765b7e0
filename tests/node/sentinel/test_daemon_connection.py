"""The sentinel's connection to the daemon, over a real socket: one daemon at a time; an invalid line closes it."""

from __future__ import annotations

import selectors
import socket
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest
from in_memory.task_context import REPORT
from real_nodes.real_processes import close_sockets, turn_until

from quorate.core.authority.messages import SentinelDesiredState
from quorate.node.sentinel.daemon_connection import DaemonConnection
from quorate.wire.sentinel_channel import (
    DaemonExiting,
    DaemonKeepalive,
    LineDecoder,
    ProcessListReport,
    RunProcess,
    StopNode,
    ToDaemon,
    ToSentinel,
    encode,
)


class Caller:
    """The daemon's end of a connection. It reads without waiting."""

    def __init__(self, path: Path) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(str(path))
        self.socket.setblocking(False)
        self.ended = False
        self.heard: list[ToSentinel | ToDaemon] = []
        self._lines = LineDecoder()

    def listen(self) -> bool:
        """Read what has arrived. Return True if any message has ever arrived."""
        with suppress(BlockingIOError):
            data = self.socket.recv(1 << 20)
            self.ended = data == b""
            self.heard += self._lines.feed(data) if data else []
        return bool(self.heard)

    def is_ended(self) -> bool:
        """Return True if the sentinel has ended the connection."""
        self.listen()
        return self.ended


class ConnectionUnderTest:
    """The sentinel's end of the connection, with all messages that it received."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.selector = selectors.DefaultSelector()
        self.received: list[ToSentinel | ToDaemon] = []
        self.callers: list[Caller] = []
        self.connection = DaemonConnection(path, self.selector, self.received.append, self._greet)

    def _greet(self) -> None:
        self.connection.send(REPORT)

    def call(self) -> Caller:
        """Connect, and wait for the first report."""
        caller = Caller(self.path)
        self.callers.append(caller)
        turn_until(self.selector, caller.listen)
        return caller

    def close(self) -> None:
        for caller in self.callers:
            caller.socket.close()
        close_sockets(self.selector)


@pytest.fixture
def connection(tmp_path: Path) -> Iterator[ConnectionUnderTest]:
    made = ConnectionUnderTest(tmp_path / "sentinel.sock")
    yield made
    made.close()


def test_daemon_gets_a_report_when_it_connects_and_its_messages_arrive(connection: ConnectionUnderTest) -> None:
    assert not connection.connection.connected
    service = connection.call()
    assert connection.connection.connected
    assert service.heard == [REPORT]
    service.socket.sendall(encode(DaemonKeepalive()) + encode(RunProcess("etcd", ("etcd", "--help"))))
    turn_until(connection.selector, lambda: len(connection.received) == 2)
    assert connection.received == [DaemonKeepalive(), RunProcess("etcd", ("etcd", "--help"))]


def test_second_daemon_replaces_the_connection_of_the_first(connection: ConnectionUnderTest) -> None:
    first, second = connection.call(), connection.call()
    turn_until(connection.selector, first.is_ended)
    connection.connection.send(StopNode())
    turn_until(connection.selector, lambda: second.listen() and len(second.heard) == 2)
    assert second.heard == [REPORT, StopNode()]


def test_incomplete_message_of_the_first_daemon_does_not_affect_the_second(connection: ConnectionUnderTest) -> None:
    first = connection.call()
    first.socket.sendall(encode(DaemonKeepalive())[:-4])
    second = connection.call()
    second.socket.sendall(encode(DaemonKeepalive()))
    turn_until(connection.selector, lambda: bool(connection.received))
    assert connection.received == [DaemonKeepalive()]
    assert connection.connection.connected


def test_invalid_line_ends_the_connection_and_the_next_connection_works(connection: ConnectionUnderTest) -> None:
    bad = connection.call()
    bad.socket.sendall(b"nonsense\n" + encode(DaemonKeepalive()))
    turn_until(connection.selector, bad.is_ended)
    assert connection.received == []
    assert not connection.connection.connected
    good = connection.call()
    good.socket.sendall(encode(DaemonKeepalive()))
    turn_until(connection.selector, lambda: connection.received == [DaemonKeepalive()])


def test_lost_daemon_is_noticed_and_sending_to_it_does_no_harm(connection: ConnectionUnderTest) -> None:
    connection.call().socket.close()
    turn_until(connection.selector, lambda: not connection.connection.connected)
    connection.connection.send(REPORT)
    assert not connection.connection.connected


def test_slow_daemon_gets_complete_lines_without_outdated_messages(connection: ConnectionUnderTest) -> None:
    service = connection.call()
    flood = ProcessListReport({f"process{number}": number for number in range(1, 2000)})
    for _ in range(400):
        connection.connection.send(flood)
    assert connection.connection.connected
    connection.connection.send(StopNode())  # the socket is full, so this message must wait
    latest = ProcessListReport({"service": 7})
    connection.connection.send(latest)
    turn_until(
        connection.selector, lambda: service.listen() and latest in service.heard and StopNode() in service.heard
    )
    assert service.heard.count(StopNode()) == 1
    assert len(service.heard) < 400, "what is out of date is not sent"


def test_order_in_a_report_is_still_sent_if_a_newer_report_replaces_that_one(connection: ConnectionUnderTest) -> None:
    service = connection.call()
    for _ in range(400):
        connection.connection.send(ProcessListReport({f"process{number}": number for number in range(1, 2000)}))
    order = SentinelDesiredState(serial=4, incarnation="1.a", up=True)
    connection.connection.send(replace(REPORT, order=order))
    connection.connection.send(replace(REPORT, now=3.0))
    turn_until(connection.selector, lambda: service.listen() and replace(REPORT, now=3.0, order=order) in service.heard)


def test_only_the_owner_of_the_socket_can_connect_to_the_sentinel(connection: ConnectionUnderTest) -> None:
    assert connection.path.stat().st_mode & 0o777 == 0o600


def test_last_message_of_a_daemon_is_read_although_a_report_could_not_be_sent(connection: ConnectionUnderTest) -> None:
    """Otherwise the sentinel would restart the daemon of a node that has just left the cluster."""
    caller, last = connection.call(), DaemonExiting(stop_node=True)
    caller.socket.sendall(encode(last))
    caller.socket.close()
    connection.connection.send(REPORT)
    turn_until(connection.selector, lambda: not connection.connection.connected)
    assert connection.received == [last]
