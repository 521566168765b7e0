"""The web server of the demo and the benchmarks, as a real program."""

from __future__ import annotations

import contextlib
import socket
import subprocess

import pytest
from free_ports import free_port
from real_nodes.under_watch import until

from quorate.lab.scenario import WEB_SERVER_ARGV


def is_listening(address: tuple[str, int]) -> bool:
    with socket.socket() as connection:
        return connection.connect_ex(address) == 0


@pytest.mark.slow
def test_client_that_vanishes_before_its_request_does_not_block_the_others() -> None:
    """A network outage loses the request and the reset of a client that has just connected."""
    address = "127.0.0.1", free_port()
    with subprocess.Popen((*WEB_SERVER_ARGV, *map(str, address), "node1")) as server, contextlib.ExitStack() as stack:
        stack.callback(server.kill)
        until("the server listens", lambda: is_listening(address))
        stack.enter_context(socket.create_connection(address))
        client = stack.enter_context(socket.create_connection(address, timeout=30))
        client.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert client.recv(4096).endswith(b"node1")
