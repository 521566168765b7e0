"""API types for modifying the cluster: change responses, batches, renames and long-running operations."""

from __future__ import annotations

from typing import Annotated, Any, Literal, TypeAlias

from quorate.model.base import Value
from quorate.model.cluster.procedures import ProcedureState
from quorate.model.formats import Timestamp, TimestampOrEmpty, one_of
from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness
from quorate.schema.previews import Preview

ChangeOutcome = Literal["accepted", "done", "failed", "pending", "preview"]


class ChangeResponse(Value, frozen=True, kw_only=True):
    """The response to a request that modifies the cluster.

    If the caller did not wait for the change to take effect, `outcome` is `accepted`.
    """

    id: str
    """The id of the changed object. For a node, this is its number. Pass it as `follow` to wait for the change
    later."""
    name: str
    """The name of the changed object."""
    changed: bool
    """False if nothing was written: the object was in the requested state already, or this is a preview."""
    outcome: ChangeOutcome
    """`accepted`: the request did not wait for the effect. `done`: the change has taken effect. `failed`: it has not,
    and `problems` says why. `pending`: `wait_s` passed first. `preview`: nothing was changed."""
    operation: str = ""
    """The id of the operation that the change started, such as a move or a drain. Empty if it started none."""
    warnings: tuple[Problem, ...] = ()
    """Risks and side effects that did not prevent the change."""
    problems: tuple[Problem, ...] = ()
    """The reasons why the requested operation failed, or what the operation still waits for."""
    objects: tuple[ObjectChange, ...] = ()
    """What a configuration file changes, or what changes in the objects that refer to a renamed or deleted one."""
    preview: Preview | None = None
    """The effects that the change would have, if the caller requested a preview.

    A preview changes nothing, and its `outcome` is `preview`."""


OperationVerb: TypeAlias = Literal[
    "move", "online", "drain", "evict", "rebuild-member", "upgrade", "rolling-update", "delete", "rolling-restart"
]
"""What an operation does. `online` starts a group on a node other than its owner."""


class Operation(Value, frozen=True, kw_only=True):
    """A long-running operation, which outlasts the request that started it."""

    id: str
    """The id of the change that started the operation. The response to that change has it as `operation`."""
    verb: OperationVerb
    """What the operation does. `online` starts a group on a node other than its owner."""
    kind: Literal["group", "node"]
    """The kind of object that the operation acts on."""
    name: str
    """The name of that group or node."""
    to: str = ""
    """The node that the request names as the target. Empty if it names none."""
    author: str = ""
    """The user who requested the operation. Known only for operations on groups, evictions and rolling updates."""
    reason: str = ""
    """The reason that `author` gave. Empty if there is none."""
    began_at: Timestamp = ""
    """When the operation was requested."""
    progress: str = ""
    """The current step of a deletion or a rolling restart, as text. Empty for other operations."""
    state: ProcedureState = "running"
    """Whether the operation is in progress, or how it has ended."""
    ended_at: TimestampOrEmpty = ""
    """When the operation ended. Empty while it runs."""
    problems: tuple[Problem, ...] = ()
    """Why the operation has failed, or was cancelled."""


class OperationList(Value, frozen=True, kw_only=True):
    """The operations in progress, oldest first."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    operations: tuple[Operation, ...] = ()
    """The unfinished operations, oldest first. Empty if nothing is in progress."""
    ended: tuple[Operation, ...] = ()
    """The last deletion or rolling restart of each group, if it has ended within the last hour, oldest first."""


class RenameRequest(Value, frozen=True, kw_only=True):
    """The request to rename an object."""

    name: str
    """The new name. The object keeps its id."""


class ChangeRequest(Value, frozen=True, kw_only=True):
    """One change in a batch, given as the method, path and body of the equivalent single request."""

    method: Annotated[str, one_of("POST", "PATCH", "PUT", "DELETE")] = "POST"
    """The HTTP method of the single request."""
    path: str
    """The path, such as `/v1/groups`."""
    body: dict[str, Any] = {}
    """The JSON body of the single request. Empty if its route takes none."""


class BatchRequest(Value, frozen=True, kw_only=True):
    """The request to apply a batch of changes atomically. Each change sees the effects of the earlier ones."""

    changes: tuple[ChangeRequest, ...]
    """The changes, in the order in which they apply. If one is refused, none is made."""
    title: str = ""
    """A summary of the changes, for the history, which keeps the first 200 characters."""


class PropertyChange(Value, frozen=True, kw_only=True):
    """The request to atomically set the standard properties of an object, such as a group's priority.

    A property can be given by its Quorate name or its Windows Server Failover Clustering (WSFC) name. Null resets a
    property to its default.
    """

    properties: dict[str, PropertyValue] = {}
    """The new values by property name. Properties that are not named stay unchanged."""
