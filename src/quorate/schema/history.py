"""API responses for the configuration history."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.enrolment import AuditRecord


class PastChange(Value, frozen=True, kw_only=True):
    """An entry of the configuration history.

    `id` is the ULID of the change. `revision` is the revision of the cluster database that the change created.
    """

    id: str
    revision: int
    record: AuditRecord
    result: str = ""
    """The outcome for the groups that the change moved, once the moves have finished.

    The cluster keeps the results of the last 100 changes that moved groups."""


class PastChanges(Value, frozen=True, kw_only=True):
    """A page of the configuration history, newest first. `total` counts all entries that match the request."""

    changes: tuple[PastChange, ...]
    total: int
    damaged: tuple[str, ...] = ()
    """The keys of audit records in the cluster database that are corrupt."""
