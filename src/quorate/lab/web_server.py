"""The tiny web server that is the clustered service in the demo and the benchmarks.

The server responds to every request with its machine's name. It imports very little, so that its start (about 20 ms)
hardly affects the measured failover times.
"""

import os
import socket
import sys

REQUEST_TIMEOUT_S = 0.5
"""A network outage can lose a client's request and its reset. All other clients wait behind that connection."""


def serve(address: str, port: int, node: str = "") -> None:
    """Serve HTTP requests one at a time. The response body is `node`, or the host name if `node` is empty.

    Passing `node` also enables SO_REUSEPORT. Two nodes that share an address can then both run the server, so a test
    can detect split brain.
    """
    listener = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, bool(node))
    listener.bind((address, port))
    listener.listen(128)
    body = (node or os.uname().nodename).encode()
    head = b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n" % len(body)
    while True:
        connection, _ = listener.accept()
        try:
            connection.settimeout(REQUEST_TIMEOUT_S)
            connection.recv(4096)
            connection.sendall(head + body)
        except OSError:
            pass  # this client has disconnected or timed out; continue with the next one
        finally:
            connection.close()


if __name__ == "__main__":
    serve(sys.argv[1], int(sys.argv[2]), *sys.argv[3:])
