"""API responses for past changes."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.enrolment import AuditRecord


class PastChange(Value, frozen=True, kw_only=True):
    """One past change.

    `id` is the ULID of the change. `revision` is the revision of the cluster database that the change created.
    """

    id: str
    revision: int
    record: AuditRecord
    result: str = ""
    """The outcome for the groups that the change moved, once the moves have finished.

    The cluster keeps the results of the last 100 changes that moved groups."""


class PastChanges(Value, frozen=True, kw_only=True):
    """Past changes, newest first. `total` is the number of all changes that match the request."""

    changes: tuple[PastChange, ...]
    total: int
    damaged: tuple[str, ...] = ()
    """The keys of audit records in the cluster database that are corrupt."""
