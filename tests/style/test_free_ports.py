"""Tests get ports from `free_port` only. Two servers once got the same port from a search that did not reserve it."""

from __future__ import annotations

import ast
import os
import socket
import subprocess
import sys
from pathlib import Path

import free_ports
import pytest
from free_ports import BLOCK_SIZE, free_port

from quorate.files.listening import ephemeral_ports

TESTS = Path(__file__).parents[1]


def released_ports(source: str) -> list[int]:
    """Return the line numbers of `with` statements that read a socket's address and then close the socket."""
    if "getsockname" not in source:
        return []
    return [
        block.lineno
        for block in ast.walk(ast.parse(source))
        if isinstance(block, ast.With)
        and isinstance(last := block.body[-1], ast.Assign | ast.Return)
        and "getsockname" in ast.unparse(last)
    ]


def test_no_test_closes_a_socket_to_use_its_port() -> None:
    refused = [f"{path}:{line}" for path in sorted(TESTS.rglob("*.py")) for line in released_ports(path.read_text())]
    assert not refused, "use free_port of tests/helpers/free_ports.py:\n" + "\n".join(refused)


@pytest.mark.parametrize(
    ("statement", "is_refused"),
    [("port = one.getsockname()[1]", True), ("return one.getsockname()", True), ("yield one.getsockname()", False)],
)
def test_port_of_a_closed_socket_is_refused_but_that_of_an_open_one_is_not(statement: str, *, is_refused: bool) -> None:
    assert bool(released_ports(f"def port():\n    with socket.socket() as one:\n        {statement}")) == is_refused


def test_ports_are_given_once_although_nothing_has_bound_them() -> None:
    count = BLOCK_SIZE // 4
    program = f"from free_ports import free_port; print(*(free_port() for _ in range({count})))"
    variables = {**os.environ, "PYTHONPATH": str(Path(free_ports.__file__).parent)}
    of_other_process = [
        int(one) for one in subprocess.check_output((sys.executable, "-c", program), env=variables).split()
    ]
    own = [free_port() for _ in range(2 * BLOCK_SIZE)]
    assert len(set(own[:count])) == len(set(of_other_process)) == count
    assert set(own).isdisjoint(of_other_process)
    assert set(own).isdisjoint(ephemeral_ports())


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_port_in_use_is_left_out(kind: int) -> None:
    with socket.socket(type=kind) as server:
        server.bind(("127.0.0.1", taken := free_port()))
        assert taken not in [free_port() for _ in range(BLOCK_SIZE)]
