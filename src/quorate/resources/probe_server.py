"""The server that answers a load balancer's health probes for a Probe Port resource, always with HTTP 200.

This script takes the port as its argument, and daemonizes once it is listening. It imports only a few standard modules,
so that it starts quickly and needs little memory.
"""

from __future__ import annotations

import contextlib
import os
import selectors
import socket
import sys

HTTP_OK_RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
MAX_CONNECTIONS = 500
"""Beyond this, the oldest connection is closed, so idle clients cannot lock out a load balancer."""
NOBODY_UID = 65_534


def listen(port: int) -> socket.socket:
    """Listen on all IPv4 addresses, and on all IPv6 addresses if the machine has IPv6. May raise OSError."""
    has_ipv6 = socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if has_ipv6 else socket.AF_INET
    return socket.create_server(("", port), family=family, backlog=MAX_CONNECTIONS, dualstack_ipv6=has_ipv6)


def serve(listener: socket.socket) -> None:
    """Answer health probes forever. Let each client close first, because closing early could send a TCP RST."""
    selector, has_responded = selectors.DefaultSelector(), dict[socket.socket, bool]()

    def close(connection: socket.socket) -> None:
        selector.unregister(connection)
        del has_responded[connection]
        connection.close()

    def accept() -> None:
        with contextlib.suppress(OSError):
            connection = listener.accept()[0]
            connection.setblocking(False)
            selector.register(connection, selectors.EVENT_READ)
            has_responded[connection] = False
        if len(has_responded) > MAX_CONNECTIONS:
            close(next(iter(has_responded)))

    def respond(connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            if connection.recv(4096):
                if not has_responded[connection]:
                    has_responded[connection] = True
                    connection.send(HTTP_OK_RESPONSE)
                    connection.shutdown(socket.SHUT_WR)
                return
        close(connection)

    listener.setblocking(False)
    selector.register(listener, selectors.EVENT_READ)
    while True:
        for ready in [key.fileobj for key, _ in selector.select()]:
            if ready is listener:
                accept()
            elif isinstance(ready, socket.socket) and ready in has_responded:
                respond(ready)


def main() -> None:
    """Listen, drop root privileges, and serve in the background."""
    try:
        listener = listen(int(sys.argv[1]))
    except OSError as problem:
        sys.exit(os.strerror(problem.errno or 0))
    if os.geteuid() == 0:
        os.setgroups([])
        os.setgid(NOBODY_UID)
        os.setuid(NOBODY_UID)
    if os.fork() == 0:
        devnull = os.open(os.devnull, os.O_RDWR)
        for stream in range(3):
            os.dup2(devnull, stream)
        serve(listener)


if __name__ == "__main__":
    main()
