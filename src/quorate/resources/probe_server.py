"""The program of a Probe Port. It accepts TCP connections, and answers everything with the HTTP status 200.

It gets the port as its argument. If it can listen, it goes on in the background, and the first process exits with 0.
It runs as a file and loads only a few standard modules, so that it starts quickly and needs little memory.
"""

from __future__ import annotations

import contextlib
import os
import selectors
import socket
import sys

ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
MOST_CONNECTIONS = 500
"""A further connection ends the oldest one. So clients that send nothing cannot keep a load balancer out."""
NOBODY = 65_534


def listen(port: int) -> socket.socket:
    """Listen at all IPv4 addresses, and at all IPv6 addresses if the machine has IPv6. Raise OSError."""
    has_ipv6 = socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if has_ipv6 else socket.AF_INET
    return socket.create_server(("", port), family=family, backlog=MOST_CONNECTIONS, dualstack_ipv6=has_ipv6)


def serve(listener: socket.socket) -> None:
    """Answer probes for ever. A connection stays until the client closes it, because an earlier end can be a reset."""
    selector, is_answered = selectors.DefaultSelector(), dict[socket.socket, bool]()

    def close(connection: socket.socket) -> None:
        selector.unregister(connection)
        del is_answered[connection]
        connection.close()

    def accept() -> None:
        with contextlib.suppress(OSError):
            connection = listener.accept()[0]
            connection.setblocking(False)
            selector.register(connection, selectors.EVENT_READ)
            is_answered[connection] = False
        if len(is_answered) > MOST_CONNECTIONS:
            close(next(iter(is_answered)))

    def answer(connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            if connection.recv(4096):
                if not is_answered[connection]:
                    is_answered[connection] = True
                    connection.send(ANSWER)
                    connection.shutdown(socket.SHUT_WR)
                return
        close(connection)

    listener.setblocking(False)
    selector.register(listener, selectors.EVENT_READ)
    while True:
        for ready in [key.fileobj for key, _ in selector.select()]:
            if ready is listener:
                accept()
            elif isinstance(ready, socket.socket) and ready in is_answered:
                answer(ready)


def main() -> None:
    """Listen, give up the rights of root, and serve in the background."""
    try:
        listener = listen(int(sys.argv[1]))
    except OSError as problem:
        sys.exit(os.strerror(problem.errno or 0))
    if os.geteuid() == 0:
        os.setgroups([])
        os.setgid(NOBODY)
        os.setuid(NOBODY)
    if os.fork() == 0:
        nothing = os.open(os.devnull, os.O_RDWR)
        for stream in range(3):
            os.dup2(nothing, stream)
        serve(listener)


if __name__ == "__main__":
    main()
