"""A server that responds to every connection with bytes that a test chooses, also slowly or without end."""

from __future__ import annotations

import contextlib
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Self

DRIP_S = 0.02


def dripping(start: bytes, drop: bytes = b"x") -> Iterator[bytes]:
    """Yield `start`, and then one `drop` after the other, without end."""
    yield start
    while True:
        time.sleep(DRIP_S)
        yield drop


def flooding(start: bytes, part: bytes = b"x" * 65_536) -> Iterator[bytes]:
    yield start
    while True:
        yield part


class UnfriendlyServer:
    """Sends `answer()` to each client, one after the other.

    A server that `speaks_first` waits for no request. A server that `hangs_up` closes the connection after its
    response.
    """

    def __init__(
        self, answer: Callable[[], Iterable[bytes]], *, speaks_first: bool = False, hangs_up: bool = False
    ) -> None:
        self._answer, self._speaks_first, self._hangs_up = answer, speaks_first, hangs_up
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.requests = list[bytes]()
        self.sent_bytes = 0
        self.client_has_left = threading.Event()

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                with self._listener.accept()[0] as connection, contextlib.suppress(OSError):
                    if not self._speaks_first:
                        self.requests.append(connection.recv(65_536))
                    for part in self._answer():
                        connection.sendall(part)
                        self.sent_bytes += len(part)
                    while not self._hangs_up and connection.recv(65_536):
                        pass
                self.client_has_left.set()
