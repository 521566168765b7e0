"""Troubleshooting data from a node: information about its machine, and excerpts of its logs."""

from __future__ import annotations

from quorate.model.base import Value


class LogFile(Value, frozen=True, kw_only=True):
    """The name and size of one log of a node."""

    name: str
    size_bytes: int
    """The end offset of the log. For the systemd journal, this is a Unix time in microseconds."""


class MachineDescription(Value, frozen=True, kw_only=True):
    """Diagnostic information about the machine of a node."""

    node: str
    time_s: float
    """The node's Unix time when it responded."""
    facts: dict[str, str]
    """Text such as the list of disks, by file name."""
    logs: tuple[LogFile, ...]


class LogRequest(Value, frozen=True, kw_only=True):
    """The request for a chunk of a log. `end` is a byte offset, or a timestamp for the systemd journal."""

    name: str
    end: int


class LogChunk(Value, frozen=True, kw_only=True):
    """A chunk of a log, starting at a line boundary. The cluster's secrets are masked as `***`."""

    start: int
    """The byte offset or time at which the part starts. The next older part ends there. 0 if there is none."""
    text: bytes
    """The text, compressed by gzip."""


class ResourceLogRequest(Value, frozen=True, kw_only=True):
    """The request for the most recent log lines that one node has about a resource."""

    resource: str
    """The id of the resource."""
    limit: int
    after_us: int = 0
    """Only lines after this time on the node's clock, as Unix time in microseconds."""


class LogLine(Value, frozen=True, kw_only=True):
    """One line that a resource or its systemd unit has written."""

    at_us: int
    """The time on the node's clock, as Unix time in microseconds."""
    node: str = ""
    level: str = "info"
    text: str


class ResourceLog(Value, frozen=True, kw_only=True):
    """The most recent log lines of a resource, oldest first. The cluster's secrets are masked as `***`."""

    lines: tuple[LogLine, ...] = ()
    unreachable: tuple[str, ...] = ()
    """The nodes whose lines are missing, because they are down or did not respond."""
    after: str = ""
    """A cursor: with this value for the parameter `after`, the next request gets only newer lines."""
