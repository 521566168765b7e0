"""The fence device of a lab (a test cluster): a simulated power switch that turns lab machines off.

The switch runs in the process that created the lab. The fence agent `fence_lab` reaches the switch through a Unix
socket in the lab's shared directory.
"""

from __future__ import annotations

import contextlib
import socketserver
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, override

from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT, LabError

FENCE_AGENT_NAME: Final = "fence_lab"
SOCKET_NAME: Final = "power-switch"

FENCE_AGENT_SOURCE: Final = f"""#!/usr/bin/python3
import socket, sys
given = dict(line.rstrip("\\n").split("=", 1) for line in sys.stdin if "=" in line)
with socket.socket(socket.AF_UNIX) as switch:
    switch.connect("{SHARED_MOUNT_POINT}/{SOCKET_NAME}")
    switch.sendall(f"{{given['action']}} {{given.get('plug', '-')}}\\n".encode())
    answer = switch.makefile().read()
print(answer)
sys.exit({{"on": 0, "off": 0 if given["action"] == "off" else 2}}.get(answer, 1))
"""
"""The fence agent's source code. For the action `status`, it exits with 0 for *on* and 2 for *off*."""


@contextlib.contextmanager
def run_power_switch(lab: Lab, power_off: Callable[[str], object]) -> Iterator[None]:
    """Run the lab's fence device during the `with` block. It calls `power_off` to fence a machine."""

    class Connection(socketserver.StreamRequestHandler):
        @override
        def handle(self) -> None:
            action, _, name = self.rfile.readline().decode().strip().partition(" ")
            try:
                self.wfile.write(_handle_request(lab, power_off, action, name).encode())
            except LabError as problem:
                self.wfile.write(str(problem).encode())

    path = lab.directory / SHARED_DIRECTORY / SOCKET_NAME
    with socketserver.ThreadingUnixStreamServer(str(path), Connection) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True)
        thread.start()
        try:
            yield
        finally:
            server.shutdown()
            Path(path).unlink()


def _handle_request(lab: Lab, power_off: Callable[[str], object], action: str, name: str) -> str:
    if action == "monitor":
        return "on"
    machine = lab.machine(name)
    if action == "off":
        power_off(name)
    return "on" if lab.backend.is_on(machine) else "off"
