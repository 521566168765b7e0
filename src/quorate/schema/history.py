"""API responses for the configuration history."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.enrolment import AuditRecord


class PastChange(Value, frozen=True, kw_only=True):
    """An entry of the configuration history."""

    id: str
    """The ULID of the change, with which it can be shown or reverted."""
    revision: int
    """The revision of the cluster database that the change created."""
    record: AuditRecord
    """Who made the change, when, and to which object."""
    result: str = ""
    """The outcome for the groups that the change moved, once the moves have finished.

    The cluster keeps the results of the last 100 changes that moved groups."""


class PastChanges(Value, frozen=True, kw_only=True):
    """A page of the configuration history."""

    changes: tuple[PastChange, ...]
    """The changes on this page, newest first."""
    total: int
    """The number of changes that match the request, including those that are not on this page."""
    damaged: tuple[str, ...] = ()
    """The keys of audit records in the cluster database that are corrupt."""
