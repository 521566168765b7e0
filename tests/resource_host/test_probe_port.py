"""The program of a Probe Port, and routed addresses in memory."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
import sys

import pytest
from free_ports import free_port

from quorate.model.resources.resource_type import resolve_properties
from quorate.resources import ip_address, probe_server
from quorate.resources.probe_port import ProbePort
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import ResourceFailed
from quorate.sdk.testing import run_calls


async def test_probes_get_responses_although_many_clients_are_silent() -> None:
    port = free_port()
    resource = ProbePort(MemoryContext({"port": port}, World()))
    assert [one.passed for one in await resource.check_node()] == [True]
    words = (sys.executable, "-I", "-S", probe_server.__file__, str(port))
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(subprocess.Popen(words, start_new_session=True))  # noqa: ASYNC220
        stack.callback(os.killpg, first.pid, signal.SIGKILL)
        assert first.wait() == 0
        clients = [
            stack.enter_context(socket.create_connection(("127.0.0.1", port), 60))
            for _ in range(probe_server.MAX_CONNECTIONS + 1)
        ]
        assert clients[0].recv(1) == b"", "the oldest connection has made room"
        clients[-1].sendall(b"GET / HTTP/1.1\r\n\r\n")
        assert clients[-1].recv(100).startswith(b"HTTP/1.1 200 ")
        assert ["uses port" in one.reason for one in await resource.check_node()] == [True]


async def test_thorough_check_fails_if_a_probe_gets_no_response() -> None:
    resource = ProbePort(MemoryContext({"port": 61001}, World(answer_call=lambda *_: (0, True))))
    await resource.online()
    assert await resource.looks_alive()
    with pytest.raises(ResourceFailed, match="port 61001 does not respond"):
        await resource.is_alive()


async def test_port_that_cannot_be_opened_fails_the_start_with_the_reason() -> None:
    world = World(answer_call=lambda *_: (1, False), output="Address already in use\n")
    problem = (await run_calls(ProbePort, {"port": 61000}, world, "online")).problem
    assert isinstance(problem, ResourceFailed)
    assert str(problem) == "port 61000 cannot be opened: Address already in use"


async def test_routed_address_is_guarded_but_neither_probed_nor_announced() -> None:
    values = resolve_properties(ip_address.MANIFEST, {"address": "192.0.2.0", "mode": "routed"})
    context = MemoryContext(values, World(answering={"192.0.2.0": "a cloud that answers every request"}))
    resource = ip_address.IpAddress(context)
    assert [one.passed for one in await resource.check_node()] == [True]
    await resource.prepare()
    await resource.online()
    await resource.control("announce", None)
    await resource.offline()
    assert context.addresses.calls == ["protect", "add", "remove"]
