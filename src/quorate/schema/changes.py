"""API types for modifying the cluster: change responses, batches, renames and long-running operations."""

from __future__ import annotations

from typing import Any, Literal, TypeAlias

from quorate.model.base import Value
from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import Freshness
from quorate.schema.previews import Preview


class ChangeResponse(Value, frozen=True, kw_only=True):
    """The response to a request that modifies the cluster.

    If the caller did not wait for the change to take effect, `outcome` is `accepted`.
    """

    id: str
    name: str
    changed: bool
    outcome: str
    """`accepted`, `done`, `failed`, `pending` or `preview`."""
    operation: str = ""
    warnings: tuple[Problem, ...] = ()
    problems: tuple[Problem, ...] = ()
    """The reasons why the requested operation failed, or what the operation still waits for."""
    objects: tuple[ObjectChange, ...] = ()
    """What changes in each object, if the request contained a configuration file."""
    preview: Preview | None = None
    """The effects that the change would have, if the caller requested a preview.

    A preview changes nothing, and its `outcome` is `preview`."""


OperationVerb: TypeAlias = Literal["move", "online", "drain", "evict", "rebuild-member", "upgrade"]
"""What an operation does. `online` starts a group on a node other than its owner."""


class Operation(Value, frozen=True, kw_only=True):
    """A long-running operation, which outlasts the request that started it."""

    id: str
    """The id of the change that started the operation. The response to that change has it as `operation`."""
    verb: OperationVerb
    kind: str
    """`group` or `node`."""
    name: str
    to: str = ""
    """The node that the request names as the target."""
    author: str = ""
    reason: str = ""
    began_at: str = ""


class OperationList(Value, frozen=True, kw_only=True):
    """The operations in progress, oldest first."""

    as_of: Freshness
    operations: tuple[Operation, ...] = ()


class RenameRequest(Value, frozen=True, kw_only=True):
    """The request to rename an object. `name` is the new name."""

    name: str


class ChangeRequest(Value, frozen=True, kw_only=True):
    """One change in a batch, given as the method, path and body of the equivalent single request."""

    method: str = "POST"
    """`POST`, `PATCH`, `PUT` or `DELETE`."""
    path: str
    """The path, such as `/v1/groups`."""
    body: dict[str, Any] = {}


class BatchRequest(Value, frozen=True, kw_only=True):
    """The request to apply a batch of changes atomically. Each change sees the effects of the earlier ones."""

    changes: tuple[ChangeRequest, ...]
    title: str = ""
    """A summary of the changes, for the history, which keeps the first 200 characters."""


class PropertyChange(Value, frozen=True, kw_only=True):
    """The request to atomically set the standard properties of an object, such as a group's priority.

    A property can be given by its Quorate name or its Windows Server Failover Clustering (WSFC) name. Null resets a
    property to its default.
    """

    properties: dict[str, PropertyValue] = {}
