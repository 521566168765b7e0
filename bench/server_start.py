"""The part of an outage that belongs to the web server, and not to Quorate."""

from __future__ import annotations

import socket
import subprocess
import time

from quorate.lab.scenario import WEB_SERVER_ARGV


def server_start_ms() -> float:
    """Measure how long the web server alone takes from its start to its first response, in milliseconds."""
    times: list[float] = []
    for attempt in range(3):
        port = 18080 + attempt
        began = time.monotonic()
        process = subprocess.Popen([*WEB_SERVER_ARGV, "127.0.0.1", str(port)])
        try:
            while True:
                try:
                    with socket.create_connection(("127.0.0.1", port), timeout=0.25) as connection:
                        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                        connection.recv(100)
                    break
                except OSError:
                    time.sleep(0.001)
        finally:
            times.append((time.monotonic() - began) * 1000)
            process.kill()
            process.wait()
    return sorted(times)[1]
