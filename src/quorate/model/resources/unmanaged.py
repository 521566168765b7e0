"""Node reports about servers that were started outside the cluster's control."""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value

VIRTUAL_MACHINE_TYPE: Final = "virtual_machine"


class UnmanagedServer(Value, frozen=True, kw_only=True):
    """A server that uses the data of a resource, although the cluster has not started it."""

    resource: str
    """The name of the resource, for a node that cannot read the cluster database."""
    what: str
    command: str
    """The command with which an administrator can stop it."""
    is_rival: bool = True
    """False if it is a standby, or has another database. Then the resource may start on other nodes."""
    is_allowed: bool = False
    """True in maintenance, and while the resource is stopped."""


class UnmanagedServersStatus(Value, frozen=True, kw_only=True):
    """A node's report of the servers that run on it outside the cluster's control, keyed by resource id."""

    incarnation: str = ""
    running: dict[str, UnmanagedServer] = {}
    stopped: dict[str, UnmanagedServer] = {}
    """The servers that this node has recently stopped."""
    guarded: dict[str, str] = {}
    """The domain of each virtual machine that should be online, and that this node has verified not to run here."""
    unchecked: tuple[str, ...] = ()
    """The resource types for which the search hangs or fails."""
