"""A vCenter with one guest, for the agent fence_vmware_rest."""

import contextlib
import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qs, urlsplit

GUEST = "node 3"


class VCenter(HTTPServer):
    def __init__(self, state):
        super().__init__(("127.0.0.1", 0), Request)
        self.state, self.operations = state, []
        self.parameters = {"ip": "127.0.0.1", "ipport": str(self.server_port), "power_wait": "0"}
        self.parameters |= {"username": "fence", "password": "hush-hush"}


class Request(BaseHTTPRequestHandler):
    def do_GET(self):
        query, state = parse_qs(urlsplit(self.path).query), self.server.state
        matches = GUEST in query.get("filter.names", [GUEST]) and state in query.get("filter.power_states", [state])
        self._answer([{"vm": "vm-1", "name": GUEST, "power_state": state}] if matches else [])

    def do_POST(self):
        if (operation := self.path.partition("/power/")[2]) in {"start", "stop"}:
            self.server.operations.append(operation)
            self.server.state = "POWERED_ON" if operation == "start" else "POWERED_OFF"
        self._answer("a session")

    def do_DELETE(self):
        self._answer(None)

    def _answer(self, value):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body := json.dumps({"value": value}).encode())))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Log nothing."""


@contextlib.contextmanager
def running_vcenter(state):
    """Serve on loopback until the end of the block. `state` is the guest's power state."""
    with VCenter(state) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
