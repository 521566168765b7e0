"""Outages of all networks on real nodes, and a client whose connection stays open across them."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import Any, Final

from real_nodes.made_labs import node_states
from real_nodes.process_watch import can_run
from real_nodes.under_watch import TIMEOUT_S, Cluster, until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import PYTHON, Scenario, group_processes
from quorate.runtime.clock import boot_time_s

ECHO_ADDRESS: Final = "10.77.9.111"
_SERVER: Final = (
    f"import socket; s = socket.create_server(('{ECHO_ADDRESS}', 7)); "
    "[[c.send(line) for line in c.makefile('rb')] for c, _ in iter(s.accept, None)]"
)
_CLIENT: Final = f"""
import socket, sys
with socket.create_connection(("{ECHO_ADDRESS}", 7)) as connection:
    for line in sys.stdin.buffer:
        connection.sendall(line)
        print(connection.recv(100).decode(), end="", flush=True)
"""


@contextlib.contextmanager
def program_group(cluster: Cluster, name: str, node: str, command: str, *settings: str) -> Iterator[None]:
    """Run a group with one program on a node during this context. `settings` are properties of the group."""
    cli = cluster.scenario.cli
    cli(node, "group", "create", name, "--preferred", node)
    try:
        if settings:
            cli(node, "group", "set", name, *settings)
        program = ("--type", "generic_application", "--set", f"command_line={command}", "--set", "user=root")
        cli(node, "resource", "create", name, "--group", name, *program)
        cli(node, "group", "start", name, "--wait")
        yield
    finally:
        cluster.restore()
        cli(node, "group", "delete", "--stop", name, "--yes")


@contextlib.contextmanager
def open_connection(cluster: Cluster, node: str) -> Iterator[Callable[[str], Callable[[], str]]]:
    """Connect a client to a new group `echo` with its own address.

    The result sends a word, and returns the function that waits for the response.
    """
    cli, backend = cluster.scenario.cli, cluster.lab.backend
    with program_group(cluster, "echo", node, "/bin/sleep 86400"):
        address = ("--type", "ip_address", "--set", f"address={ECHO_ADDRESS}")
        cli(node, "resource", "create", "echo-address", "--group", "echo", *address)
        server = (
            "--type",
            "generic_application",
            "--set",
            f'command_line={PYTHON} -I -c "{_SERVER}"',
            "--set",
            "user=root",
        )
        cli(node, "resource", "create", "echo-server", "--group", "echo", *server, "--depends-on", "[echo-address]")
        cli(node, "group", "start", "echo", "--wait")
        until("it listens", lambda: f"{ECHO_ADDRESS}:7" in cluster.execute(node, "ss", "-Hltn"))
        words = backend.network_command(cluster.lab.machine("client"), (PYTHON, "-I", "-c", _CLIENT))
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:

            def send(word: str) -> Callable[[], str]:
                assert client.stdin is not None
                answers = client.stdout
                assert answers is not None
                print(word, file=client.stdin, flush=True)
                return lambda: answers.readline().strip()

            try:
                yield send
            finally:
                client.kill()


def processes(cluster: Cluster, node: str, word: str) -> list[int]:
    """Return the processes of a machine whose command line contains this word."""
    return group_processes(cluster.lab, cluster.lab.machine(node), lambda line: word.encode() in line)


def until_suspended(cluster: Cluster, *nodes: str) -> None:
    """Wait until each of these nodes says of itself that it is suspended."""
    for node in nodes:
        cluster.until_state(node, "suspended", node)


@contextlib.contextmanager
def frozen_by_a_silence(lab: Lab, pids: Collection[int], at_least_s: float = 0.0) -> Iterator[None]:
    """Partition all networks during this context, which begins when these processes are frozen. They must resume."""
    assert pids
    assert all(map(can_run, pids))
    began_s = lab.partition_all()
    try:
        until("the processes are frozen", lambda: not any(map(can_run, pids)))
        yield
        until("the silence was long enough", lambda: boot_time_s() > began_s + at_least_s, at_least_s + TIMEOUT_S)
        assert not any(map(can_run, pids))
    finally:
        lab.heal()
    until("the same processes go on", lambda: all(map(can_run, pids)))


def check_survivor_keeps_its_program(lab: Lab, survivor: int, lose_other: Callable[[], object]) -> None:
    """Let the idle one of two nodes fail. A program on the other node must keep its process."""
    cli = partial(Scenario(lab, print).cli, survivor)
    command = f"/bin/sleep 86392.{os.getpid()}"  # a lab on the loopback does not know the programs of its machines
    program = ("--type", "generic_application", "--set", f"command_line={command}", "--set", "user=root")
    cli("group", "create", "kept", "--preferred", f"node{survivor}")
    cli("resource", "create", "kept", "--group", "kept", *program)
    cli("group", "start", "kept", "--wait")
    kept = int(subprocess.check_output(("pgrep", "--full", "--exact", command)))
    lose_other()
    until("the other node is down", lambda: "down" in node_states(lab, survivor).values(), 3 * TIMEOUT_S)
    until("the same process goes on", lambda: can_run(kept))
    cli("group", "delete", "--stop", "kept", "--yes")


def listed(cluster: Cluster, node: str, key: str, *words: str) -> list[dict[str, Any]]:
    """Return one list from the response to a command."""
    found = cluster.read_json(node, *words)[key]
    assert isinstance(found, list)
    return found
