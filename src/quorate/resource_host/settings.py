"""The command-line options of a resource host."""

from __future__ import annotations

from pathlib import Path

from quorate.model.base import LocalValue


class HostSettings(LocalValue, kw_only=True):
    """The command-line options of a resource host. A path is None if its option was `-`, which only tests use."""

    name: str
    socket: Path
    lease: Path | None
    handles: Path | None
    guard: str | None
    secret_keys: Path
    heartbeat_keys: Path
    """The file with the keys from which the resources' CAs are derived."""
    replicas: Path
    """The directory with the persistent state of this node's replicas."""
    start_notes: Path
    stop: tuple[str, ...] = ()
    """The IDs of OCF resources to stop. If any are given, the process stops them and exits without serving commands."""
    stops_leftovers: bool = False
    """If True, the process stops every OCF resource that has a start marker and still runs, and then exits."""
