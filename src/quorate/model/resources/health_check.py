"""A resource's user-defined health check: an HTTP request, a TCP connection or a command.

Any resource can have such a check, in addition to the built-in checks of its resource type.
"""

from __future__ import annotations

import ipaddress
import re
import shlex
from typing import Final, Literal

from quorate.model.base import LocalValue, Value

COMMAND_CHECK_PREFIX: Final = "command:"

_ADDRESS: Final = re.compile(
    r"(?P<scheme>https?|tcp)://(?P<host>\[[0-9A-Fa-f:.]{2,45}\]|[A-Za-z0-9.-]{1,253})(?::(?P<port>[0-9]{1,5}))?(?P<path>/[!-~]*)?"
)
_LABEL: Final = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?")


class HttpCheck(LocalValue):
    """A health check that passes if an HTTP GET request returns a status from 200 to 399."""

    url: str

    @property
    def endpoint(self) -> TcpCheck:
        """The host and the port to which the request is sent."""
        found = _ADDRESS.fullmatch(self.url)
        assert found is not None
        return TcpCheck(found["host"].strip("[]"), int(found["port"] or (443 if found["scheme"] == "https" else 80)))


class TcpCheck(LocalValue):
    """A health check that passes if a TCP connection is accepted."""

    host: str
    port: int


class CommandCheck(LocalValue):
    """A health check that passes if a command exits with status 0."""

    arguments: tuple[str, ...]


HealthCheck = HttpCheck | TcpCheck | CommandCheck


class HealthCheckResult(Value, frozen=True, kw_only=True):
    """The latest result of an online resource's user-defined health check."""

    check_id: str
    """Identifies the settings of the check to which this result belongs (`probation.health_check_digest`)."""
    state: Literal["passing", "failing", "failed"]
    """*failing*: the check has not passed yet, but time or attempts remain. *failed*: none remain."""
    problem: str = ""
    """Why the last attempt failed. Empty if the check is passing."""
    has_passed: bool = False
    """True if a check has passed since the resource came online, so that its start is over."""


def parse_health_check(text: str) -> HealthCheck | None:
    """Parse a health check. Return None if it is invalid.

    Valid forms are `http://ADDRESS:PORT/PATH`, `https://…`, `tcp://ADDRESS:PORT` and `command:/PATH ARGUMENTS`.
    """
    if text.startswith(COMMAND_CHECK_PREFIX):
        try:
            arguments = shlex.split(text.removeprefix(COMMAND_CHECK_PREFIX))
        except ValueError:
            return None
        return CommandCheck(tuple(arguments)) if arguments and arguments[0].startswith("/") else None
    found = _ADDRESS.fullmatch(text)
    if found is None or not 0 < int(found["port"] or 80) < 65536 or not _is_host(found["host"]):
        return None
    if found["scheme"] != "tcp":
        return HttpCheck(text)
    return TcpCheck(found["host"].strip("[]"), int(found["port"])) if found["port"] and not found["path"] else None


def parse_port_range(text: str) -> range:
    """Parse `8080` or `600-1023`. The range is empty if the text is invalid."""
    found = re.fullmatch(r"([1-9][0-9]{0,4})(?:-([0-9]{1,5}))?", text)
    last = int(found[2] or found[1]) if found is not None else 0
    return range(int(found[1]), last + 1) if found is not None and last < 65536 else range(0)


def _is_host(host: str) -> bool:
    """Return True if `host` is a valid IP address or DNS name. Reject mistyped addresses such as 10.0.0.999."""
    labels = host.removesuffix(".").split(".")
    if not host.startswith("[") and not labels[-1].isdigit():
        return all(_LABEL.fullmatch(label) for label in labels)
    try:
        return ipaddress.ip_address(host.strip("[]")).version == (6 if host.startswith("[") else 4)
    except ValueError:
        return False
