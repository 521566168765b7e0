"""The `Transaction` that a command returns: preconditions (guards), writes to the store, and a result.

A command is a pure function of the cached cluster state, its input and a `ChangeContext`. It returns a `Transaction`,
or raises Refused. After a write conflict, `control.execution.executor` reruns the command. New object ids must come
from the `ChangeContext`, so that a rerun uses the same ids.
"""

from __future__ import annotations

from quorate.control.execution.resource_types import EMPTY_TYPE_CATALOG, TypeCatalogue
from quorate.model import keys
from quorate.model.base import LocalValue, Value, encode, replace
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem
from quorate.model.records import Delete, Guard, KeyAbsent, Put, Write
from quorate.ports.secret_keys import SecretKeys


class ChangeContext(LocalValue):
    """The author, reason and time of a change, and the new ids that its command may use."""

    author: str
    reason: str
    at: str
    """The wall-clock time of the change, as human-readable text."""
    at_s: float
    id: str
    """A new UUID for the one object or request that the change creates."""
    audit_id: str
    """A new ULID for the audit record of the change."""
    preview: bool = False
    """True if the caller only wants to see the effects of the change. A preview changes nothing."""
    if_revision: int | None = None
    """The change is refused if any configuration has changed after this revision."""
    types: TypeCatalogue = EMPTY_TYPE_CATALOG
    """The resource types of the node that makes the change."""
    secret_keys: SecretKeys | None = None
    """The keys that encrypt the secrets which the change sets. None if the change sets no secrets."""


class Transaction[A: Value](LocalValue):
    """The writes of a command, committed atomically if all guards hold.

    `result` is returned to the command's caller.
    """

    guards: tuple[Guard, ...]
    writes: tuple[Write, ...]
    result: A


class ChangeResult(Value, frozen=True, kw_only=True):
    """The result of a command: the id and name of the object that was changed."""

    id: str
    name: str
    changed: bool = True
    """False if the object was in the requested state already, so that the command wrote nothing."""
    operation: str = ""
    """The id of the move or drain that the change started."""
    left: int = 0
    """The number of the source node, if the change moves a group."""
    warnings: tuple[Problem, ...] = ()
    objects: tuple[ObjectChange, ...] = ()
    """What a configuration file changes, or what a command changes in other objects than its own."""


def put(key: str, value: Value) -> Put:
    """Return the write that stores a value under a key."""
    return Put(key, encode(value))


def delete(key: str) -> Delete:
    """Return the write that deletes a key."""
    return Delete(key)


def no_change[A: Value](result: A) -> Transaction[A]:
    """Return an empty transaction, for an object that is already in the requested state."""
    return Transaction((), (), result)


def with_audit(
    change: Transaction[ChangeResult], change_context: ChangeContext, verb: str, kind: str, detail: str = ""
) -> Transaction[ChangeResult]:
    """Return the transaction with an audit record added for the object that `change.result` names."""
    done = change.result
    return with_audit_record(
        change,
        change_context,
        verb=verb,
        kind=kind,
        object_id=done.id,
        object_name=done.name,
        detail=detail,
        operation=done.operation,
        left=done.left,
    )


def with_audit_record[A: Value](
    change: Transaction[A],
    change_context: ChangeContext,
    *,
    verb: str,
    kind: str,
    object_id: str,
    object_name: str,
    detail: str = "",
    operation: str = "",
    left: int = 0,
    objects: tuple[str, ...] = (),
) -> Transaction[A]:
    """Return the transaction with an audit record added.

    The transaction commits only if the audit record does not exist yet. So a resent transaction is never applied twice,
    and the record is proof of the commit.
    """
    key = keys.AUDIT + change_context.audit_id
    record = AuditRecord(
        at=change_context.at,
        author=change_context.author,
        verb=verb,
        kind=kind,
        object_id=object_id,
        object_name=object_name,
        reason=change_context.reason,
        detail=detail,
        operation=operation,
        left=left,
        objects=objects,
    )
    return replace(change, guards=(*change.guards, KeyAbsent(key)), writes=(*change.writes, put(key, record)))
