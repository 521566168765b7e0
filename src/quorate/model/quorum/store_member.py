"""Defines the report of a node about its own member of the cluster database (decision 0077).

`node.etcd.member_health` examines the member.
"""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.problems import Problem

DiskAge = Literal["", "older", "ahead"]
"""The age of a member's disk. `older`: the other members know later entries of this member. `ahead`: the disk has
changes that the database lacks."""


class FullDisk(Value, frozen=True, kw_only=True):
    """A file system that a node needs, and that is nearly full."""

    folder: str
    """A folder of the node on this file system."""
    percent: int
    of_inodes: bool = False
    """True if `percent` counts the inodes, and not the space."""
    resource: str = ""
    """The name of the resource whose data are in the folder. Empty for a folder of the node itself."""


class MemberFact(Value, frozen=True, kw_only=True):
    """The state of a node's member, as this node sees it in its present incarnation."""

    node: int
    incarnation: str
    fails: bool = False
    """True if the member has or should have a vote, but does not work: it ends again and again, or does not answer."""
    detail: str = ""
    """The most helpful line of the member's log."""
    port: int = 0
    """The TCP port that another program uses, so that the member cannot start. 0 means none. `detail` names the
    program."""
    age: DiskAge = ""
    """The age of the member's disk compared with the database (decision 0130). Empty if the age is not the cause of a
    failure."""
    data_difference: str = ""
    """A description of the difference between the data of this member and of another one, if no majority can decide
    which is right."""
    slow_ms: int = 0
    """How long the disk takes to make a write durable, if that is too long. 0 means that the disk is fast enough."""
    election_ms: int = 0
    """The election timeout with which the member runs, if the profile has changed. Otherwise 0."""
    full_disks: tuple[FullDisk, ...] = ()
    """The nearly full disks of the node. A node without a member reports them, too."""
    failed_tasks: dict[str, str] = {}
    """The background tasks of the node's service that have failed lately, each with the class of its error."""
    lost_changes: Problem | None = None
    """The problem that the database lacks changes which this node had read, for example after a forced quorum."""
