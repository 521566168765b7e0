"""API requests for resources, and responses for checkpoints (replicated files) and scheduled job runs."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.resources.job_runs import RunCause
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness


class NewResource(Value, frozen=True, kw_only=True):
    """The request to create a resource.

    `properties` holds the type-specific properties. There, a key `NAME@NODE` overrides a property on one node. `common`
    holds the properties that every resource has (behaviours 05 §4).
    """

    name: str
    group: str
    type: str
    properties: dict[str, PropertyValue] = {}
    secrets: tuple[str, ...] = ()
    """The names of the given properties that must be stored as secrets. Parameters of OCF agents need this if their
    names do not look secret. The request is refused if one of these properties cannot be secret."""
    common: dict[str, PropertyValue] = {}
    depends_on: str = ""
    """The resources that the new resource depends on, as an expression: `address and (disk1 or disk2)`."""
    possible_owners: tuple[str, ...] = ()
    starts_after: tuple[str, ...] = ()
    """The resources of the group that start before the new resource and stop after it.

    The start order matters only if both resources start or stop together.
    """


class ResourceChange(Value, frozen=True, kw_only=True):
    """The request to change a resource.

    Fields that the request does not contain stay the same. A property with the value null gets its default.
    """

    properties: dict[str, PropertyValue] = {}
    secrets: tuple[str, ...] = ()
    """The names of the given properties that must be stored as secrets. Parameters of OCF agents need this if their
    names do not look secret. The request is refused if one of these properties cannot be secret."""
    common: dict[str, PropertyValue] = {}
    depends_on: str | None = None
    possible_owners: tuple[str, ...] | None = None
    starts_after: tuple[str, ...] | None = None


class CopyRequest(Value, frozen=True, kw_only=True):
    """The request to copy a resource.

    The request contains the name and the group of the copy, and what should differ from the original. Everything else
    is copied from the original.
    """

    name: str
    group: str = ""
    with_dependencies: bool = False
    """True if the resources that the original depends on should be copied, too.

    A copy in another group always includes these resources.
    """
    names: dict[str, str] = {}
    """The names for copies of the resources that the original depends on, by the name of the copied resource.

    A copy keeps the name if that is free in its group. Otherwise it gets `<name of the copy>-<name of the original>`.
    """
    properties: dict[str, PropertyValue] = {}
    """The private properties of the copy that should differ from those of the original."""


class MoveResourceRequest(Value, frozen=True, kw_only=True):
    """The request to move a resource to another group. `group` is the new group."""

    group: str


class NewCheckpoint(Value, frozen=True, kw_only=True):
    """The request to add a checkpoint: a file or directory that is replicated to the resource's next owner."""

    path: str
    secret: bool = False


class CheckpointView(Value, frozen=True, kw_only=True):
    """Shows a checkpoint, a file or directory that follows its resource, and when and where it was saved."""

    path: str
    secret: bool
    saved_at: str = ""
    """The time when the checkpoint was last saved, or empty if it was never saved."""
    saved_by: str = ""
    size_bytes: int = 0
    problem: str = ""


class CheckpointList(Value, frozen=True, kw_only=True):
    """Lists a resource's checkpoints: the files and directories that are replicated to its next owner."""

    resource: str
    checkpoints: tuple[CheckpointView, ...]


JobRunState = Literal["running", "succeeded", "failed", "interrupted"]
"""*interrupted* means that the node was lost, or that the resource was stopped during the run."""


class JobRunView(Value, frozen=True, kw_only=True):
    """One run of a Scheduled Job."""

    due_at: str
    cause: RunCause
    node: str
    began_at: str
    duration_s: float | None = None
    """None if the run has not finished."""
    state: JobRunState
    result: str = ""


class JobRunList(Value, frozen=True, kw_only=True):
    """The recent runs of a Scheduled Job, newest first."""

    as_of: Freshness
    resource: str
    runs: tuple[JobRunView, ...] = ()
