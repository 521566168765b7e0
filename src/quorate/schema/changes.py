"""Defines how the API answers a change, and the inputs that several kinds of change have in common."""

from __future__ import annotations

from typing import Any, Literal, TypeAlias

from quorate.model.base import Value
from quorate.model.history import ObjectChange
from quorate.model.problems import Problem
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import AsOf
from quorate.schema.previews import Preview


class ChangeResponse(Value, frozen=True, kw_only=True):
    """The answer of the API to a request that changes something.

    `outcome` is `accepted` if the caller did not ask the API to wait for the effect of the change.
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
    """The effects that the change would have, if the caller asked for a preview.

    A preview changes nothing. In the answer to a preview, `outcome` is `preview`.
    """


OperationVerb: TypeAlias = Literal["move", "online", "drain", "evict", "rebuild-member", "upgrade"]
"""What an operation does. `online` brings a group online on another node than its owner."""


class Operation(Value, frozen=True, kw_only=True):
    """An operation that lasts longer than the request that began it."""

    id: str
    """The id of the change that began the operation. The answer to the change has it as `operation`."""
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
    """The operations that are under way, the oldest first."""

    as_of: AsOf
    operations: tuple[Operation, ...] = ()


class NewName(Value, frozen=True, kw_only=True):
    """The request to rename an object. `name` is the new name."""

    name: str


class ChangeRequest(Value, frozen=True, kw_only=True):
    """One change, written as the request that would make it alone."""

    method: str = "POST"
    """`POST`, `PATCH`, `PUT` or `DELETE`."""
    path: str
    """The path, such as `/v1/groups`."""
    body: dict[str, Any] = {}


class SeveralChanges(Value, frozen=True, kw_only=True):
    """The request to make several changes as one. Each change sees the changes before it."""

    changes: tuple[ChangeRequest, ...]
    title: str = ""
    """What the changes do together, for the history. It keeps the first 200 characters."""


class PropertyChange(Value, frozen=True, kw_only=True):
    """The request to set common properties of an object.

    The caller can use the property names of Quorate or those of WSFC. A property with the value null gets its default.
    Either all given properties are changed or none.
    """

    properties: dict[str, PropertyValue] = {}
