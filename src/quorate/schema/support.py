"""Troubleshooting data from a node: information about its machine, and excerpts of its logs."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.formats import UnixMicroseconds, UnixTime


class LogFile(Value, frozen=True, kw_only=True):
    """The name and size of one log of a node."""

    name: str
    """The name with which `POST /v1/nodes/NAME/log` reads the log."""
    size_bytes: int
    """The end offset of the log. For the systemd journal, this is a Unix time in microseconds."""


class MachineDescription(Value, frozen=True, kw_only=True):
    """Diagnostic information about the machine of a node."""

    node: str
    """The name of the described node."""
    time_s: UnixTime
    """The node's Unix time when it responded."""
    facts: dict[str, str]
    """Text such as the list of disks, by file name."""
    logs: tuple[LogFile, ...]
    """The logs that can be read from the node."""


class LogRequest(Value, frozen=True, kw_only=True):
    """The request for a chunk of a log."""

    name: str
    """The name of the log, as `GET /v1/nodes/NAME/machine` lists it."""
    end: int
    """Where the chunk ends: the log's `size_bytes` for the newest chunk, or `start` of the previous response."""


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
    """The largest number of lines. The node returns the newest ones, and has a maximum of its own."""
    after_us: UnixMicroseconds = 0
    """Only lines after this time on the node's clock, as Unix time in microseconds."""


class LogLine(Value, frozen=True, kw_only=True):
    """One line that a resource or its systemd unit has written."""

    at_us: UnixMicroseconds
    """The time on the node's clock, as Unix time in microseconds."""
    node: str = ""
    """The name of the node that has the line. Empty in the response of a single node."""
    level: str = "info"
    """The log level, such as `info` or `warning`. Lines from the systemd journal always have `info`."""
    text: str
    """The line, with secrets masked. A very long line is truncated."""


class ResourceLog(Value, frozen=True, kw_only=True):
    """The most recent log lines of a resource, oldest first. The cluster's secrets are masked as `***`."""

    lines: tuple[LogLine, ...] = ()
    """The lines, sorted by the clocks of their nodes."""
    unreachable: tuple[str, ...] = ()
    """The nodes whose lines are missing, because they are down or did not respond."""
    after: str = ""
    """A cursor: with this value for the parameter `after`, the next request gets only newer lines."""
