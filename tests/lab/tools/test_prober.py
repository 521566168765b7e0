"""The prober as a real program, with servers that respond, refuse, or stay silent."""

from __future__ import annotations

import signal
import socket
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from free_ports import free_port

from quorate.lab.outages import Probe, read_probes
from quorate.lab.probes.protocols import parse_http_response, parse_query_response
from quorate.runtime.command_lines import python_module_argv

ENOUGH = 40
"""Connections after which a test has seen enough: more than the prober opens within one timeout."""


class Server:
    """A server that accepts every connection, and responds or stays silent."""

    def __init__(self, answer: bytes | None) -> None:
        self.socket = socket.create_server(("127.0.0.1", 0), backlog=256)
        self.enough = threading.Event()
        self._answer = answer
        self._held: list[socket.socket] = []
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    @property
    def target(self) -> str:
        return f"127.0.0.1:{self.socket.getsockname()[1]}"

    def close(self) -> None:
        self.socket.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self.socket.close()
        for held in self._held:
            held.close()

    def _serve(self) -> None:
        while True:
            try:
                connection, _ = self.socket.accept()
            except OSError:
                return
            self._held.append(connection)
            if self._answer is not None:
                connection.recv(4096)
                connection.sendall(self._answer)
                connection.close()
            if len(self._held) == ENOUGH:
                self.enough.set()


@contextmanager
def probing(target: str, record: Path) -> Iterator[None]:
    """Run the prober during this block. It must end with status 0 when it is stopped."""
    process = subprocess.Popen(
        [*python_module_argv("quorate.lab.probes.prober", "--target", target, "--record", str(record))]
    )
    try:
        yield
    finally:
        process.send_signal(signal.SIGTERM)
        code = process.wait(10)
    assert code == 0


def probe_server(answer: bytes | None, record: Path) -> list[Probe]:
    server = Server(answer)
    try:
        with probing(server.target, record):
            assert server.enough.wait(20)
    finally:
        server.close()
    return read_probes(record)


def test_prober_records_each_response_with_its_node(tmp_path: Path) -> None:
    probes = probe_server(b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nnode2 1234", tmp_path / "record")
    assert len(probes) >= ENOUGH
    assert {(probe.result, probe.node) for probe in probes} == {("ok", "node2")}


def test_prober_keeps_its_rate_when_a_server_does_not_respond(tmp_path: Path) -> None:
    probes = probe_server(None, tmp_path / "record")
    assert len(probes) >= ENOUGH, "a question was asked although all earlier ones were still open"
    assert {probe.result for probe in probes} == {"limit"}
    assert min(probe.latency_ms for probe in probes) >= 250
    assert any(later.sent_ms < earlier.completed_ms for earlier, later in zip(probes, probes[5:], strict=False))


def test_refused_connection_is_recorded_with_the_name_of_its_error(tmp_path: Path) -> None:
    port = free_port()
    record = tmp_path / "record"
    with probing(f"127.0.0.1:{port}", record):
        wait_for_lines(record, 5)
    assert {probe.result for probe in read_probes(record)} == {"ECONNREFUSED"}


def wait_for_lines(record: Path, count: int) -> None:
    """Wait until the record has enough lines. The prober has no other output."""
    asked = threading.Event()
    for _ in range(2000):
        if record.exists() and record.read_text().count("\n") >= count:
            return
        asked.wait(0.01)
    pytest.fail("the prober wrote too little")


@pytest.mark.parametrize(
    ("answer", "ended", "judged"),
    [
        (b"", False, None),
        (b"", True, ("closed", "")),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nnod", False, None),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nnod", True, ("closed", "")),
        (b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nnode1", False, ("ok", "node1")),
        (b"HTTP/1.0 200 OK\r\n\r\nnode1 ready\n", False, None),
        (b"HTTP/1.0 200 OK\r\n\r\nnode1 ready\n", True, ("ok", "node1")),
        (b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n", False, ("status", "")),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", False, ("ok", "")),
        (b"gibberish\r\n\r\n", True, ("status", "")),
    ],
)
def test_prober_distinguishes_complete_incomplete_and_bad_responses(
    answer: bytes, ended: bool, judged: tuple[str, str] | None
) -> None:
    assert parse_http_response(answer, ended) == judged


GREETING = b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I"
ROW = b"D\0\0\0\x0f\0\x01\0\0\0\x05node1"


@pytest.mark.parametrize(
    ("answer", "ended", "judged"),
    [
        (GREETING, False, None),
        (GREETING, True, ("closed", "")),
        (GREETING + ROW, False, None),
        (GREETING + ROW + b"C\0\0\0\x0dSELECT 1\0", False, ("ok", "node1")),
        (GREETING + ROW + b"C\0\0\0\x0dSELECT 1", False, None),
        (b"E\0\0\0\x06S\0\0", False, ("error", "")),
        (b"HTTP/1.1 400 Bad Request\r\n", True, ("closed", "")),
    ],
)
def test_prober_recognizes_a_query_that_was_carried_out(
    answer: bytes, ended: bool, judged: tuple[str, str] | None
) -> None:
    assert parse_query_response(answer, ended) == judged


def test_prober_refuses_a_target_without_a_port() -> None:
    command = [*python_module_argv("quorate.lab.probes.prober", "--record", "/dev/null", "--target")]
    done = subprocess.run([*command, "no-port"], capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert "write an address and a port" in done.stderr
