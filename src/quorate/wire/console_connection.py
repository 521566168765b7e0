"""The name of a connection from the service to the console, which tells the console where the browser is.

Linux shows the name of a connection to its other end. Names that begin with a zero byte need no file.
"""

from __future__ import annotations

from typing import Final

_START: Final = "\0quorate-browser/"


def connection_name(address: str, port: int, number: int) -> str:
    """Return the name of a connection for the browser at this address. `number` makes the name unique."""
    return f"{_START}{address}/{port}/{number}"


def session_text(cookie: str, address: str) -> str:
    """Return the text by which the service knows the session of a browser.

    Browsers send a cookie to every port of a host, so another program on a node could get it. With the address in the
    text, the cookie works only at the machine from which the person has signed in.
    """
    return f"{cookie}@{address}"


def cookie_of(session: str) -> str:
    """Return the part of a session's text that the browser keeps."""
    return session.partition("@")[0]


def browser_of(name: str | bytes) -> tuple[str, int] | None:
    """Return the address and port of the browser, or None if the connection does not come from the service."""
    text = name.decode("ascii", "replace") if isinstance(name, bytes) else name
    if not text.startswith(_START):
        return None
    address, port, _ = text.removeprefix(_START).split("/")
    return address, int(port)
