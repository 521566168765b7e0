"""Capture the packets in the network namespace of a lab's machine, as somebody who taps its cables would."""

import contextlib
import subprocess
import sys
from collections.abc import Iterator

_CAPTURE = """
import select, socket, sys
packets, left = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(3)), 1_000_000
packets.setsockopt(socket.SOL_SOCKET, 33, 1 << 26)  # SO_RCVBUFFORCE
print(flush=True)
found = []
while len(found) < left and packets in select.select([packets, sys.stdin], [], [], 600)[0]:
    packet, (_, kind, *_) = packets.recvfrom(1 << 17)
    found += [packet.hex()] * (kind == 0x0800)
print(*found)
"""


@contextlib.contextmanager
def captured(lab, name) -> Iterator[list[bytes]]:
    """Yield a list that gets the IPv4 packets when the block ends."""
    packets = list[bytes]()
    (machine,) = (one for one in lab.plan.machines if one.name == name)  # `lab.machine` hides the switch
    command = lab.backend.network_command(machine, (sys.executable, "-I", "-c", _CAPTURE))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as capture:
        assert capture.stdout.readline() == "\n"
        try:
            yield packets
        finally:
            packets += map(bytes.fromhex, capture.communicate()[0].split())
