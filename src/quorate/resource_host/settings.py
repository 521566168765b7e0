"""Defines the options of a resource host."""

from __future__ import annotations

from pathlib import Path

from quorate.model.base import LocalValue


class HostSettings(LocalValue, kw_only=True):
    """The options of a resource host from its command line. None stands for `-`: the host runs without this part."""

    name: str
    socket: Path
    lease: Path | None
    holdings: Path | None
    guard: str | None
    secret_keys: Path
    heartbeat_keys: Path
    """The file with the keys from which the authorities of resources are derived."""
    replicas: Path
    """The folder with what the node must know about its replicas after a restart."""
    start_notes: Path
    stop: tuple[str, ...] = ()
    """The ids of resources. If there are any, the host only stops their agents, and takes no commands."""
