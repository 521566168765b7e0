"""A management controller for the agent fence_redfish."""

from __future__ import annotations

import base64
import contextlib
import json
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import ClassVar, Final, override

from servers.etcd_pki import certificates

SYSTEM: Final = "/redfish/v1/Systems/1"


class Controller(ThreadingHTTPServer):
    """The management controller of one machine, with the part of Redfish that switches it."""

    def __init__(self, directory: Path, listener: socket.socket, switch_off: Callable[[], object]) -> None:
        super().__init__(listener.getsockname(), Request, bind_and_activate=False)
        self.socket.close()
        self.switch_off = switch_off
        self.switch_on: Callable[[], object] = lambda: None
        files, tls = certificates(directory), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(files.certificate, files.key)
        self.socket = tls.wrap_socket(listener, server_side=True, do_handshake_on_connect=False)
        self.password, self.power = "the password", "On"
        self.resets: list[str] = []

    @override
    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore a client that was killed or has lost power."""
        if not isinstance(sys.exception(), OSError):
            raise  # noqa: PLE0704 - the server calls this while it handles the error

    @property
    def parameters(self) -> dict[str, str]:
        address, port = self.socket.getsockname()
        place = {"ip": address, "ipport": str(port), "systems_uri": SYSTEM}
        return {**place, "username": "fence", "ssl_insecure": "1"}


class Request(BaseHTTPRequestHandler):
    server: Controller
    timeout: ClassVar[float | None] = 10.0

    def do_GET(self) -> None:
        actions = {"#ComputerSystem.Reset": {"target": f"{SYSTEM}/Actions/ComputerSystem.Reset"}}
        if self._is_allowed():
            self._answer(200, {"PowerState": self.server.power, "Actions": actions})

    def do_POST(self) -> None:
        reset = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["ResetType"]
        if self._is_allowed():
            self.server.resets.append(reset)
            (self.server.switch_off if reset == "ForceOff" else self.server.switch_on)()
            self.server.power = "Off" if reset == "ForceOff" else "On"
            self._answer(200, {})

    def _is_allowed(self) -> bool:
        expected = base64.b64encode(f"fence:{self.server.password}".encode()).decode()
        if self.headers["Authorization"] != f"Basic {expected}":
            self._answer(401, {})
            return False
        return True

    def _answer(self, status: int, body: object) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(text := json.dumps(body).encode())))
        self.end_headers()
        self.wfile.write(text)

    @override
    def log_message(self, *_: object) -> None:
        """Log nothing."""


@contextlib.contextmanager
def running_controller(
    directory: Path, listener: socket.socket, switch_off: Callable[[], object] = lambda: None
) -> Iterator[Controller]:
    """Serve on `listener` until the end of the block, and close it then."""
    with Controller(directory, listener, switch_off) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
