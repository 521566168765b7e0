"""Pass a browser's IP address from the daemon, which proxies the connection, to the web console.

The daemon binds its Unix socket to an abstract name that contains the address. The console calls getpeername(2).
"""

from __future__ import annotations

from typing import Final

_START: Final = "\0quorate-browser/"


def browser_socket_name(address: str, port: int, number: int) -> str:
    """Return the name of the Unix socket that proxies a browser connection. `number` makes the name unique."""
    return f"{_START}{address}/{port}/{number}"


def make_session_key(cookie: str, address: str) -> str:
    """Return the key by which the daemon identifies a browser session: the cookie and the client address.

    Browsers send a cookie to every port of a host, so another program on a node could steal the cookie. With the
    address in the key, the cookie works only from the machine where the user signed in.
    """
    return f"{cookie}@{address}"


def cookie_from_session_key(session: str) -> str:
    """Return the cookie part of a session key."""
    return session.partition("@")[0]


def parse_browser_address(name: str | bytes) -> tuple[str, int] | None:
    """Parse a socket name into the browser's address and port. Return None if it is not from the daemon."""
    text = name.decode("ascii", "replace") if isinstance(name, bytes) else name
    if not text.startswith(_START):
        return None
    address, port, _ = text.removeprefix(_START).split("/")
    return address, int(port)
