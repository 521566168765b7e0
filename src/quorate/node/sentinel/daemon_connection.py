"""The Unix socket on which the sentinel (the node's supervisor process) talks to the daemon.

There is at most one connection at a time.
"""

from __future__ import annotations

import contextlib
import selectors
import socket
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from quorate.core.authority.messages import SentinelReport
from quorate.node.hardening import log
from quorate.wire import sentinel_channel as channel


def listen(path: Path, selector: selectors.BaseSelector, on_accept: Callable[[socket.socket], None]) -> None:
    """Listen on a Unix socket that only root can open."""
    path.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    listener.bind(str(path))
    path.chmod(0o600)
    listener.listen(16)

    def accept() -> None:
        with contextlib.suppress(OSError):
            connection, _ = listener.accept()
            connection.setblocking(False)
            on_accept(connection)

    selector.register(listener, selectors.EVENT_READ, accept)


class DaemonConnection:
    """Sends messages to the daemon, and passes each of the daemon's messages to `on_message`."""

    def __init__(
        self,
        path: Path,
        selector: selectors.BaseSelector,
        on_message: Callable[[channel.ToSentinel | channel.ToDaemon], None],
        on_connect: Callable[[], None],
        previous: int = -1,
    ) -> None:
        """Listen at `path`. `previous` is the file descriptor of a connection kept across a re-exec, or -1."""
        self._selector = selector
        self._on_message = on_message
        self._on_connect = on_connect
        self._connection: socket.socket | None = None
        self._lines = channel.LineDecoder()
        self._unsent = b""
        self._waiting: dict[type, channel.ToDaemon] = {}
        listen(path, selector, self._accept)
        if previous >= 0:
            self._use(socket.socket(fileno=previous))

    @property
    def descriptor(self) -> int | None:
        """The connection's file descriptor, to be kept across a re-exec of this process; -1 if disconnected.

        None means that a re-exec must wait, because a message is only partly sent or received.
        """
        if self._connection is None:
            return -1
        return None if self._unsent or self._waiting or self._lines.is_incomplete else self._connection.fileno()

    @property
    def connected(self) -> bool:
        """True if a daemon is connected."""
        return self._connection is not None

    def _accept(self, connection: socket.socket) -> None:
        self._drop()  # a new daemon replaces the previous one
        self._use(connection)
        self._on_connect()

    def _use(self, connection: socket.socket) -> None:
        self._connection, self._lines = connection, channel.LineDecoder()
        self._selector.register(connection, selectors.EVENT_READ, self._read_and_write)

    def _drop(self) -> None:
        if self._connection is not None:
            self._selector.unregister(self._connection)
            self._connection.close()
            self._connection = None
        self._unsent = b""
        self._waiting.clear()

    def _read_and_write(self) -> None:
        if self._unsent:
            self._flush()
        if self._connection is None:
            return
        try:
            data = self._connection.recv(1 << 16)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        try:
            messages = self._lines.feed(data)
        except channel.ChannelProtocolError as problem:
            log(f"the connection to the daemon failed: {problem}")
            data, messages = b"", []
        if not data:
            self._drop()
        for message in messages:
            self._on_message(message)

    def send(self, message: channel.ToDaemon) -> None:
        """Send a message to the daemon. If the socket is full, queue only the newest message of each type."""
        if self._connection is None:
            return
        previous = self._waiting.get(type(message))
        if isinstance(message, SentinelReport) and isinstance(previous, SentinelReport) and message.order is None:
            message = replace(message, order=previous.order)  # keep the order of a report that was never sent
        self._waiting[type(message)] = message
        self._flush()

    def _flush(self) -> None:
        if self._connection is None:
            return
        try:
            while self._unsent or self._waiting:
                if not self._unsent:
                    self._unsent = channel.encode(self._waiting.pop(next(iter(self._waiting))))
                self._unsent = self._unsent[self._connection.send(self._unsent) :]
        except BlockingIOError:
            pass
        except OSError:  # the daemon has exited, but its last messages must still be read: they can stop the node
            self._unsent = b""
            self._waiting.clear()
        events = selectors.EVENT_READ | (selectors.EVENT_WRITE if self._unsent else 0)
        if self._selector.get_key(self._connection).events != events:
            self._selector.modify(self._connection, events, self._read_and_write)
