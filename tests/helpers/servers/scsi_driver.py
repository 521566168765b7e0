"""Lets loop devices handle SCSI commands, because the kernels of test machines have no iSCSI initiator.

Python programs with the driver's directory in their PYTHONPATH send the call SG_IO to a socket instead of the kernel.
The driver passes each command on to a real SCSI target, with one session for each loop device. So the reservations are
real, but they do not refuse the writes to a loop device.
"""

from __future__ import annotations

import pickle
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import override

from servers.iscsi_target import Session, running_target

_HOOK = """
import fcntl, os

def ioctl(descriptor, request, *more, real=fcntl.ioctl):
    if request != 0x2285:
        return real(descriptor, request, *more)
    import ctypes, pickle, socket
    (header,) = more
    command, data = ctypes.string_at(header.cmdp, header.cmd_len), ctypes.string_at(header.dxferp, header.dxfer_len)
    with socket.socket(socket.AF_UNIX) as link:
        link.connect(os.path.join(os.path.dirname(__file__), "socket"))
        link.sendall(pickle.dumps((os.fstat(descriptor).st_rdev, command, data, header.dxfer_direction == -3)))
        with link.makefile("rb") as answer:
            header.status, received, key, code = pickle.load(answer)
    ctypes.memmove(header.dxferp, received, len(received))
    ctypes.memmove(header.sbp, bytes((0x72, key, code >> 8, code & 0xFF)), 4)
    header.resid, header.sb_len_wr = header.dxfer_len - len(received), 4
    return 0

fcntl.ioctl = ioctl
"""


@contextmanager
def scsi_driver(directory: Path) -> Iterator[Session]:
    """Run the driver in a new directory until the end of the block. Return the session of one more machine."""
    directory.mkdir()
    (directory / "sitecustomize.py").write_text(_HOOK)
    sessions: dict[int, Session] = {}
    with running_target(directory) as target:

        class Command(socketserver.StreamRequestHandler):
            @override
            def handle(self) -> None:
                device, command, data, reads = pickle.load(self.rfile)
                if device not in sessions:
                    sessions[device] = target.path(f"device{device}")
                session = sessions[device]
                answer = session.receive(command, len(data)) if reads else session.send(command, data)
                self.wfile.write(pickle.dumps((answer.status, answer.data, answer.sense_key, answer.sense_code)))

        with socketserver.UnixStreamServer(str(directory / "socket"), Command) as server:
            serving = threading.Thread(target=server.serve_forever, args=(0.02,))
            serving.start()
            try:
                yield target.path("observer")
            finally:
                server.shutdown()
                serving.join()
