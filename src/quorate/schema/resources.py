"""API requests for resources, and responses for checkpoints (replicated files) and scheduled job runs."""

from __future__ import annotations

from typing import Any, Literal

from quorate.model.base import Value
from quorate.model.formats import Timestamp, TimestampOrEmpty
from quorate.model.resources.job_runs import RunCause
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness


class NewResource(Value, frozen=True, kw_only=True):
    """The request to create a resource."""

    name: str
    """The name, unique within the group. The full name is `GROUP/NAME`."""
    group: str
    """The name of the existing group that gets the resource."""
    type: str
    """The name of the resource type, such as `ip_address` or `systemd:nginx`."""
    properties: dict[str, PropertyValue] = {}
    """The type-specific properties. A key `NAME@NODE` overrides a property on one node."""
    secrets: tuple[str, ...] = ()
    """The names of the given properties that must be stored as secrets. Parameters of OCF agents need this if their
    names do not look secret. The request is refused if one of these properties cannot be secret."""
    common: dict[str, PropertyValue] = {}
    """Values for the properties that every resource has, such as `restart_threshold`."""
    depends_on: str = ""
    """The resources that the new resource depends on, as an expression: `address and (disk1 or disk2)`."""
    possible_owners: tuple[str, ...] = ()
    """The names of the nodes that may run the resource. Empty means all nodes."""
    starts_after: tuple[str, ...] = ()
    """The resources of the group that start before the new resource and stop after it.

    The start order matters only if both resources start or stop together.
    """


class ResourceChange(Value, frozen=True, kw_only=True):
    """The request to change a resource.

    Fields that the request does not contain stay the same. A property with the value null gets its default.
    """

    properties: dict[str, PropertyValue] = {}
    """The type-specific properties to set. A key `NAME@NODE` overrides a property on one node."""
    secrets: tuple[str, ...] = ()
    """The names of the given properties that must be stored as secrets. Parameters of OCF agents need this if their
    names do not look secret. The request is refused if one of these properties cannot be secret."""
    common: dict[str, PropertyValue] = {}
    """The properties to set among those that every resource has, such as `restart_threshold`."""
    depends_on: str | None = None
    """The new dependency expression, such as `address and (disk1 or disk2)`. Empty removes all dependencies."""
    possible_owners: tuple[str, ...] | None = None
    """The names of the nodes that may run the resource. Empty means all nodes."""
    starts_after: tuple[str, ...] | None = None
    """The names of the resources that start before this one and stop after it, without being dependencies."""


class CopyRequest(Value, frozen=True, kw_only=True):
    """The request to copy a resource.

    The request contains the name and the group of the copy, and what should differ from the original. Everything else
    is copied from the original.
    """

    name: str
    """The name of the copy, unique within its group."""
    group: str = ""
    """The name of the group that gets the copy. Empty means the group of the original."""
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
    """The request to move a resource to another group."""

    group: str
    """The name of the group that gets the resource."""


class NewCheckpoint(Value, frozen=True, kw_only=True):
    """The request to add a checkpoint: a file or directory that is replicated to the resource's next owner."""

    path: str
    """The absolute path of the file or directory on the nodes."""
    secret: bool = False
    """True if the content is encrypted in the cluster database and in backups."""


class CheckpointView(Value, frozen=True, kw_only=True):
    """Shows a checkpoint, a file or directory that follows its resource, and when and where it was saved."""

    path: str
    """The absolute path of the file or directory on the nodes."""
    secret: bool
    """True if the content is encrypted in the cluster database and in backups."""
    saved_at: TimestampOrEmpty = ""
    """The time when the checkpoint was last saved, or empty if it was never saved."""
    saved_by: str = ""
    """The name of the node that last saved the checkpoint. Empty if it was never saved."""
    size_bytes: int = 0
    """The size of the saved checkpoint. 0 if it was never saved."""
    problem: str = ""
    """Why the checkpoint could not be saved. Empty if there is no such problem."""


class CheckpointList(Value, frozen=True, kw_only=True):
    """Lists a resource's checkpoints: the files and directories that are replicated to its next owner."""

    resource: str
    """The name of the resource that has the checkpoints."""
    checkpoints: tuple[CheckpointView, ...]
    """Each replicated path, with its last save."""


JobRunState = Literal["running", "succeeded", "failed", "interrupted"]
"""*interrupted* means that the node was lost, or that the resource was stopped during the run."""


class JobRunView(Value, frozen=True, kw_only=True):
    """One run of a Scheduled Job."""

    due_at: Timestamp
    """When the run was scheduled."""
    cause: RunCause
    """`late`: no node could run the job at its scheduled time. `repeated`: an earlier run was interrupted."""
    node: str
    """The name of the node that ran the job."""
    began_at: Timestamp
    """When the run started."""
    duration_s: float | None = None
    """How long the run took, in seconds. None if it has not finished."""
    state: JobRunState
    """`interrupted` means that the node was lost, or that the resource was stopped during the run."""
    result: str = ""
    """How the program exited, as text. Empty while it runs, and if that is unknown."""


class JobRunList(Value, frozen=True, kw_only=True):
    """The recent runs of a Scheduled Job, newest first."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    resource: str
    """The name of the job's resource."""
    runs: tuple[JobRunView, ...] = ()
    """The recorded runs, newest first. Empty if the job has never run."""


class ControlVerbRequest(Value, frozen=True, kw_only=True):
    """The request to call the method `control` of a custom resource type."""

    verb: str
    """The name of the operation, as the type defines it. The history records it."""
    body: Any = None
    """The input of the operation: any JSON value. The history does not record it."""


class ControlVerbResult(Value, frozen=True, kw_only=True):
    """What the method `control` of a custom resource type has returned."""

    resource: str
    """The name of the resource, with its group if the name is ambiguous."""
    verb: str
    """The name of the operation."""
    result: Any = None
    """The output of the operation: any JSON value."""
