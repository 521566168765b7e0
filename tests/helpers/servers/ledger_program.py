"""A service that keeps numbers: `ledger_program.py PORT [FILE]`. Without a file, it uses a key of its group.

`GET /?NUMBER` stores a number, and responds only when it is durable. `GET /` returns all numbers.
"""

import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import override

from quorate.sdk.application import Cluster


class InFile:
    def __init__(self, path):
        self._file = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
        os.fsync(os.open(os.path.dirname(path), os.O_RDONLY))  # noqa: PTH120

    def read(self):
        return os.pread(self._file, 1 << 20, 0)

    def add(self, line):
        os.pwrite(self._file, line, os.fstat(self._file).st_size)
        os.fsync(self._file)


class InKey:
    def read(self):
        return Cluster().get("numbers")[0] or b""

    def add(self, line):
        Cluster().put("numbers", self.read() + line)


class Request(BaseHTTPRequestHandler):
    timeout = 5

    def do_GET(self):
        if number := self.path.partition("?")[2]:
            LEDGER.add(f"{number}\n".encode())
        body = b"" if number else LEDGER.read()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    @override
    def log_message(self, *_):
        pass


class Server(HTTPServer):
    @override
    def server_bind(self):  # HTTPServer would wait for a name server
        super(HTTPServer, self).server_bind()


if __name__ == "__main__":
    LEDGER = InFile(sys.argv[2]) if sys.argv[2:] else InKey()
    Server(("", int(sys.argv[1])), Request).serve_forever()
