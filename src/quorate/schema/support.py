"""Defines what a node tells people who look for a fault: facts about its machine, and parts of its logs."""

from __future__ import annotations

from quorate.model.base import Value


class LogFile(Value, frozen=True, kw_only=True):
    """One log of a node."""

    name: str
    size_bytes: int
    """Where the log ends. For the journal of systemd, this is a time in microseconds since 1970."""


class MachineDescription(Value, frozen=True, kw_only=True):
    """Facts about the machine of a node."""

    node: str
    time_s: float
    """The wall time of the node when it answered, in seconds since 1970."""
    facts: dict[str, str]
    """Texts such as the list of disks, each under the name of a file."""
    logs: tuple[LogFile, ...]


class LogRequest(Value, frozen=True, kw_only=True):
    """The request for the part of a log that ends at a certain byte, or before a certain time in the journal."""

    name: str
    end: int


class LogPart(Value, frozen=True, kw_only=True):
    """A part of a log, which begins with a whole line. Secrets of the cluster are replaced by `***`."""

    start: int
    """The byte or the time at which the part begins. The next older part ends there. 0 if there is no older part."""
    text: bytes
    """The text, compressed by gzip."""


class ResourceLogRequest(Value, frozen=True, kw_only=True):
    """The request for the newest lines that one node has about a resource."""

    resource: str
    """The id of the resource."""
    limit: int
    after_us: int = 0
    """Only lines after this time of the node, in microseconds since 1970."""


class LogLine(Value, frozen=True, kw_only=True):
    """One line that a resource or its systemd unit has written."""

    at_us: int
    """The time by the clock of the node, in microseconds since 1970."""
    node: str = ""
    level: str = "info"
    text: str


class ResourceLog(Value, frozen=True, kw_only=True):
    """The newest lines of a resource, the oldest first. Secrets of the cluster are replaced by `***`."""

    lines: tuple[LogLine, ...] = ()
    silent: tuple[str, ...] = ()
    """The nodes whose lines are missing, because they are down or have not answered."""
    after: str = ""
    """With this value of the parameter `after`, the next request gets only newer lines."""
