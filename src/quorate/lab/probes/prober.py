"""Sends a request to a service every few milliseconds, and records each result for `lab.outages`.

    python -m quorate.lab.probes.prober --target 10.77.9.100:80 --record FILE

Each request uses a new connection, so an unresponsive server cannot delay later requests. The requests are HTTP, or
PostgreSQL queries with `--query`. Each result is one JSON line:

    {"sent_ms": 81234.071, "result": "ok", "latency_ms": 0.83, "node": "node2"}

`sent_ms` is on CLOCK_BOOTTIME, and `node` is the node that responded. `result` is `ok`, `status` (an HTTP status other
than 200), `error` (a failed query), `closed` (the connection closed early), `limit` (a timeout), or an errno name.

After SIGTERM or SIGINT, the prober waits for its open requests, and exits with status 0.
"""

from __future__ import annotations

import argparse
import errno
import json
import math
import os
import selectors
import signal
import socket
import struct
import sys
from collections import deque
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from quorate.lab.probes.protocols import ProbeProtocol, http_probe, postgresql_probe
from quorate.runtime.clock import boot_time_s

MAX_RESPONSE_BYTES: Final = 65536
_RESET_ON_CLOSE: Final = struct.pack("ii", 1, 0)


@dataclass(frozen=True, slots=True)
class ProberSettings:
    """The prober's options: target, interval, probe timeout, record file and protocol."""

    host: str
    port: int
    interval_s: float
    timeout_s: float
    record: Path
    protocol: ProbeProtocol


@dataclass(slots=True, eq=False)
class _Probe:
    socket: socket.socket
    sent_s: float
    is_sent: bool = False
    response: bytearray = field(default_factory=bytearray)


class Prober:
    """Probes one target until a signal arrives."""

    def __init__(self, settings: ProberSettings) -> None:
        self._settings = settings
        found = socket.getaddrinfo(settings.host, settings.port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
        self._family, self._address = found[0][0], found[0][4]
        self._selector = selectors.DefaultSelector()
        self._in_flight: deque[_Probe] = deque()  # oldest first; all have the same timeout
        self._file = os.open(settings.record, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)
        self._stop_read, stop_write = os.pipe()
        os.set_blocking(stop_write, False)
        self._stopping = False
        signal.set_wakeup_fd(stop_write, warn_on_full_buffer=False)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: None)
        self._selector.register(self._stop_read, selectors.EVENT_READ)

    def run(self) -> None:
        """Send requests until a signal arrives, then wait for the last responses."""
        due_s = boot_time_s()
        while not self._stopping or self._in_flight:
            now = boot_time_s()
            if not self._stopping and now >= due_s:
                self._open(now)
                # Skip missed ticks, because a burst of requests would measure nothing.
                due_s += self._settings.interval_s * (1 + math.floor((now - due_s) / self._settings.interval_s))
            wakes = [] if self._stopping else [due_s]
            if self._in_flight:
                wakes.append(self._in_flight[0].sent_s + self._settings.timeout_s)
            for key, _ in self._selector.select(max(0.0, min(wakes) - boot_time_s())):
                if isinstance(key.data, _Probe):
                    self._advance(key.data)
                else:
                    self._stopping = True
                    self._selector.unregister(self._stop_read)
            now = boot_time_s()
            while self._in_flight and now >= self._in_flight[0].sent_s + self._settings.timeout_s:
                self._finish(self._in_flight[0], "limit")
        os.close(self._file)

    def _open(self, now: float) -> None:
        probe = _Probe(socket.socket(self._family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK), now)
        # Close with a reset, or thousands of connections would stay in TIME_WAIT and exhaust the ports.
        probe.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
        self._in_flight.append(probe)
        self._selector.register(probe.socket, selectors.EVENT_WRITE, probe)
        code = probe.socket.connect_ex(self._address)
        if code not in {0, errno.EINPROGRESS}:
            self._finish(probe, _error_name(code))

    def _advance(self, probe: _Probe) -> None:
        try:
            if not probe.is_sent:
                if code := probe.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                    self._finish(probe, _error_name(code))
                    return
                probe.socket.send(self._settings.protocol.request)
                probe.is_sent = True
                self._selector.modify(probe.socket, selectors.EVENT_READ, probe)
                return
            data = probe.socket.recv(MAX_RESPONSE_BYTES)
        except BlockingIOError:
            return
        except OSError as problem:
            self._finish(probe, _error_name(problem.errno or 0))
            return
        probe.response += data
        ended = not data or len(probe.response) > MAX_RESPONSE_BYTES
        parsed = self._settings.protocol.parse(bytes(probe.response), ended)
        if parsed is not None:
            self._finish(probe, *parsed)

    def _finish(self, probe: _Probe, result: str, node: str = "") -> None:
        latency_s = boot_time_s() - probe.sent_s
        self._selector.unregister(probe.socket)
        probe.socket.close()
        self._in_flight.remove(probe)
        line = {
            "sent_ms": round(probe.sent_s * 1000, 3),
            "result": result,
            "latency_ms": round(latency_s * 1000, 3),
            "node": node,
        }
        os.write(self._file, json.dumps(line).encode() + b"\n")


def _error_name(code: int) -> str:
    return errno.errorcode.get(code, f"errno {code}")


def main(arguments: list[str]) -> None:
    """Parse the command line and run the prober."""
    parser = argparse.ArgumentParser(
        prog="quorate.lab.probes.prober", description="Ask a service every few milliseconds."
    )
    parser.add_argument(
        "--target",
        required=True,
        metavar="ADDR:PORT",
        help="address and port of the service; put an IPv6 address in brackets",
    )
    parser.add_argument("--every-ms", type=float, default=10.0)
    parser.add_argument("--limit-ms", type=float, default=250.0)
    parser.add_argument(
        "--record", required=True, type=Path, metavar="FILE", help="append the results to this file, as JSON lines"
    )
    parser.add_argument("--query", default="", help="the service is a PostgreSQL server that must execute this query")
    given = parser.parse_args(arguments)
    host, separator, port = given.target.rpartition(":")
    if not separator or not port.isdigit():
        parser.error(f"--target {given.target}: write an address and a port, for example 10.77.9.100:80")
    if not 0 < given.every_ms <= given.limit_ms:
        parser.error("--every-ms must be more than 0 and at most --limit-ms")
    host = host.strip("[]")
    protocol = postgresql_probe(given.query) if given.query else http_probe(host)
    settings = ProberSettings(host, int(port), given.every_ms / 1000, given.limit_ms / 1000, given.record, protocol)
    Prober(settings).run()


if __name__ == "__main__":
    main(sys.argv[1:])
