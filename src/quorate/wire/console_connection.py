"""Pass a browser's address from the daemon to the console, in the name of the connecting socket.

The console reads it with getpeername(2). The names are in the abstract namespace, so they need no file.
"""

from __future__ import annotations

from typing import Final

_START: Final = "\0quorate-browser/"


def browser_socket_name(address: str, port: int, number: int) -> str:
    """Return the socket name for a connection from this browser address. `number` makes it unique."""
    return f"{_START}{address}/{port}/{number}"


def bind_session_to_address(cookie: str, address: str) -> str:
    """Return the key by which the daemon identifies a browser session: the cookie and the client address.

    Browsers send a cookie to every port of a host, so another program on a node could obtain it. Binding it to the
    address makes it valid only from the machine where the user signed in.
    """
    return f"{cookie}@{address}"


def cookie_of(session: str) -> str:
    """Return the cookie part of a session key."""
    return session.partition("@")[0]


def parse_browser_address(name: str | bytes) -> tuple[str, int] | None:
    """Parse a socket name into the browser's address and port. Return None if it is not from the daemon."""
    text = name.decode("ascii", "replace") if isinstance(name, bytes) else name
    if not text.startswith(_START):
        return None
    address, port, _ = text.removeprefix(_START).split("/")
    return address, int(port)
