"""Data types for a node's health report about its local etcd member and disks."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value, field
from quorate.model.problems import Problem

DiskDivergence = Literal["", "older", "ahead"]
"""How an etcd member's disk differs from the cluster. `older`: it was rolled back, and lacks log entries that it
once had. `ahead`: it has changes that the store lacks."""


class NearlyFullDisk(Value, frozen=True, kw_only=True):
    """A file system that a node needs, and that is nearly full."""

    directory: str = field(name="folder")
    """One of the node's directories on this file system."""
    percent: int
    of_inodes: bool = False
    """True if `percent` counts the inodes, and not the space."""
    resource: str = ""
    """Name of the resource whose data is in the directory. Empty for Quorate's directories."""


class EtcdMemberStatus(Value, frozen=True, kw_only=True):
    """A node's health report about its local etcd member, its disks and its background tasks."""

    node: int
    incarnation: str
    fails: bool = False
    """True if the member has or should have a vote, but is crash-looping or unresponsive."""
    detail: str = ""
    """The most helpful line of the member's log."""
    port: int = 0
    """The TCP port that another program uses, so that the member cannot start. 0 means none. `detail` names the
    program."""
    age: DiskDivergence = ""
    """How the member's disk compares with the store. Empty unless that causes a failure."""
    data_difference: str = ""
    """A description of the difference between the data of this member and of another one, if no majority can decide
    which is right."""
    slow_ms: int = 0
    """The disk's fsync latency, if it is too high. Otherwise 0."""
    election_ms: int = 0
    """The member's election timeout, if it differs from the profile's or the profile is changing. Otherwise 0."""
    full_disks: tuple[NearlyFullDisk, ...] = ()
    """The nearly full disks of the node. A node without a member reports them, too."""
    failed_tasks: dict[str, str] = {}
    """The daemon's recently failed background tasks, each with its exception type."""
    lost_changes: Problem | None = None
    """Set if the store lacks changes that this node had already read, for example after a forced quorum."""
